// The command that gives an application all that it needs: role, user, and token or certificate.
//
// It checks everything before its first change, and each change leaves a state from which the same
// command goes on. It never alters the grants of a role or user that exists.

#include <sys/stat.h>

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <optional>
#include <ostream>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "api/identity/authority.h"
#include "api/identity/certificate.h"
#include "api/identity/certificate_folder.h"
#include "api/identity/cluster_secret.h"
#include "api/identity/identity.h"
#include "api/identity/names.h"
#include "api/identity/pem.h"
#include "api/identity/secret_file.h"
#include "api/identity/token.h"
#include "client/auth.h"
#include "client/cli/commands/commands.h"
#include "client/cli/commands/security/credential_files.h"
#include "client/cli/commands/security/grant_text.h"
#include "client/cli/commands/security/limit_flags.h"
#include "client/cli/commands/security/permissions_change.h"
#include "client/cli/context/exit_code.h"
#include "client/cli/output/output.h"
#include "client/cli/syntax/command_line.h"
#include "client/internal/tls/credentials.h"
#include "client/internal/tls/probe.h"
#include "client/internal/tls/tls_session.h"
#include "rasputin/auth/v1/auth.pb.h"
#include "rasputin/type/v1/rights.pb.h"

namespace rasputin::client {
namespace {

constexpr uint64_t kCredentialDaysMax = 36500;

// Holds what the command line asks for.
struct CredentialOrder {
  std::string name;
  std::vector<type::v1::Grant> grants;
  LimitFlags limit;
  std::string folder;  // It is empty if the files go to standard output.
  bool as_secret = false;
  bool as_certificate = false;
  int64_t days = 0;
};

absl::Status CheckDestination(const Context& context, const CredentialOrder& order) {
  const CommandLine& line = context.line;
  if (order.as_secret ? line.Has("out") : line.Text("out").empty()) {
    return absl::InvalidArgumentError(
        "say where the files go, with one of --out=FOLDER, --out=- and --kubernetes");
  }
  if (order.as_secret && !IsKubernetesSecretName(order.name)) {
    return absl::InvalidArgumentError(
        "NAME cannot be that of a Secret; leave out '_', and put a letter or digit at its end and "
        "beside each '.'");
  }
  if (line.Text("out") == "-" && (context.streams.out_terminal || context.json)) {
    return absl::InvalidArgumentError(
        "--out=- prints a tar archive, not text or JSON; add `| tar -x`, and give docker or "
        "kubectl no -t");
  }
  return absl::OkStatus();
}

absl::StatusOr<CredentialOrder> ReadCredentialOrder(const Context& context) {
  const CommandLine& line = context.line;
  CredentialOrder order;
  order.name = line.Operand(0);
  order.folder = line.Text("out") == "-" ? "" : line.Text("out");
  order.as_secret = line.Has("kubernetes");
  order.as_certificate = line.Has("certificate");
  const absl::StatusOr<uint64_t> days = line.Number("days", 1, kCredentialDaysMax);
  absl::Status status = api::CheckName("user", order.name);
  status.Update(days.status());
  status.Update(order.limit.Read(line));
  status.Update(CheckDestination(context, order));
  if (!status.ok()) return status;
  order.days = static_cast<int64_t>(*days);
  for (const std::string& text : line.Texts("allow")) {
    const auto grants = ParseGrants(text);
    if (!grants.ok()) {
      return absl::InvalidArgumentError(absl::StrCat("flag --allow: ", grants.status().message()));
    }
    order.grants.insert(order.grants.end(), grants->begin(), grants->end());
  }
  if (order.name == api::kRootUser) {
    return absl::InvalidArgumentError(
        "root is no application; choose another NAME, and say with --allow what it may do");
  }
  if (!context.options.uses_tls()) {
    return absl::InvalidArgumentError(
        "only a secured cluster has credentials; name its secret with --secret-file, or the folder "
        "of an administrator with --certs-dir");
  }
  if (order.as_certificate && context.options.secret_file.empty()) {
    return absl::InvalidArgumentError(
        "--certificate needs --secret-file; with --certs-dir only the authority can sign, so use "
        "`rasputin role create`, `user create` and `certs user`");
  }
  return order;
}

template <typename Grants>
std::set<std::string> GrantSet(const Grants& grants) {
  const std::vector<std::string> texts = GrantTexts(grants);
  return {texts.begin(), texts.end()};
}

std::string GrantSetText(const std::set<std::string>& grants) {
  return grants.empty() ? "nothing" : absl::StrJoin(grants, " ");
}

// Holds what the cluster knows under the ordered name.
struct KnownHolder {
  std::optional<type::v1::User> user;
  // These are the grants of the user, or without one those of the role. Without both it is not set.
  std::optional<std::set<std::string>> grants;
  std::vector<type::v1::Token> tokens;  // Those of all users.
};

absl::StatusOr<KnownHolder> ReadKnownHolder(const std::string& name, Auth* auth) {
  const auto users = auth->ListUsers(name);
  if (!users.ok()) return users.status();
  KnownHolder known;
  std::vector<std::string> role_names = {name};
  if (!users->empty()) {
    known.user = users->front();
    known.grants.emplace();
    role_names.assign(known.user->roles().begin(), known.user->roles().end());
  }
  for (const std::string& role_name : role_names) {
    const auto roles = auth->ListRoles(role_name);
    if (!roles.ok()) return roles.status();
    if (roles->empty()) continue;
    if (!known.grants.has_value()) known.grants.emplace();
    known.grants->merge(GrantSet(roles->front().grants()));
  }
  auto tokens = auth->ListTokens();
  if (!tokens.ok()) return tokens.status();
  known.tokens = *std::move(tokens);
  return known;
}

absl::Status CheckOrderedGrants(const CredentialOrder& order, const KnownHolder& known) {
  const bool has_user = known.user.has_value();
  if (order.grants.empty()) {
    if (has_user) return absl::OkStatus();
    return absl::FailedPreconditionError(absl::StrCat(
        "there is no user ", order.name, " yet; say what it may do, as in --allow read:orders"));
  }
  if (!known.grants.has_value() || *known.grants == GrantSet(order.grants)) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      has_user ? "user " : "role ", order.name, " exists with other grants (",
      GrantSetText(*known.grants), "); ",
      has_user ? "leave out --allow to keep them, change them with `rasputin role update`"
               : "remove it with `rasputin role delete`",
      ", or choose another NAME"));
}

bool SharesAnAuthority(const std::string& file, const std::string& authorities_pem) {
  const auto theirs = api::ReadCertificates(file);
  const auto ours = api::ParseCertificates(authorities_pem);
  const auto same = [](const api::CertificatePtr& a, const api::CertificatePtr& b) {
    return api::KeyIdOf(a.get()) == api::KeyIdOf(b.get());
  };
  return theirs.ok() && ours.ok() &&
         std::find_first_of(theirs->begin(), theirs->end(), ours->begin(), ours->end(), same) !=
             theirs->end();
}

// A token that the cluster does not know was revoked, and may be replaced.
bool HoldsTokenOf(const std::string& file, const std::string& user, const KnownHolder& known) {
  const absl::StatusOr<std::string> text = api::ReadTokenFile(file);
  const auto parts = text.ok() ? api::ParseToken(*text) : std::nullopt;
  const auto is_foreign = [&](const type::v1::Token& token) {
    return token.id() == parts->id && token.user() != user;
  };
  return parts.has_value() && std::none_of(known.tokens.begin(), known.tokens.end(), is_foreign);
}

// Refuses a folder that holds anything but an earlier credential of the same kind and user.
absl::Status CheckOrderedFolder(const CredentialOrder& order, const KnownHolder& known,
                                const std::string& authorities_pem) {
  const auto path = [&](const char* name) { return absl::StrCat(order.folder, "/", name); };
  const auto exists = [&](const char* name) {
    struct stat file = {};
    return lstat(path(name).c_str(), &file) == 0;
  };
  const auto refuse = [&](const char* name, const std::string& why) {
    return absl::FailedPreconditionError(
        absl::StrCat(path(name), " ", why, "; remove it, or choose another --out"));
  };
  if (exists(api::kAuthoritiesFile) &&
      !SharesAnAuthority(path(api::kAuthoritiesFile), authorities_pem)) {
    return refuse(api::kAuthoritiesFile, "names no authority of this cluster");
  }
  if (exists(kTokenFileName)) {
    if (order.as_certificate) return refuse(kTokenFileName, "is renewed without --certificate");
    if (!HoldsTokenOf(path(kTokenFileName), order.name, known)) {
      return refuse(kTokenFileName, "is not a private file with a token of user " + order.name);
    }
  }
  if (!exists(api::kCertificateFile) && !exists(api::kKeyFile)) return absl::OkStatus();
  const absl::StatusOr<api::Identity> holder = api::ReadIdentity(path(api::kCertificateFile));
  if (!holder.ok() || holder->user != order.name) {
    return refuse(exists(api::kCertificateFile) ? api::kCertificateFile : api::kKeyFile,
                  "does not belong to user " + order.name);
  }
  return order.as_certificate ? absl::OkStatus()
                              : refuse(api::kCertificateFile, "is renewed with --certificate");
}

// No call tells how a node was started, so this tries a handshake without the own certificate.
absl::Status CheckTokensAreAdmitted(const ClientOptions& options, const Credentials& own) {
  Credentials bare = own;
  bare.folder = api::CertificateFolder();
  bare.folder.authorities_pem = own.folder.authorities_pem;
  const std::atomic<bool> stop = false;
  for (const std::string& endpoint : options.endpoints) {
    if (Probe(endpoint, TlsClientContext(bare), stop).ok()) continue;
    if (!Probe(endpoint, TlsClientContext(own), stop).ok()) continue;
    return absl::FailedPreconditionError(absl::StrCat(
        endpoint, " has --client-auth=certificate, so a token alone cannot connect; ",
        own.secret_file.empty() ? "use `rasputin role create`, `user create` and `certs user`"
                                : "add --certificate"));
  }
  return absl::OkStatus();
}

struct MadeCredential {
  CredentialFiles files;
  std::string id;  // That of the token, or of the certificate's key.
  int64_t expires_at_seconds = 0;
  type::v1::RateLimit limit;
  auth::v1::Change change;  // It is the last one, and so includes all others.
};

absl::StatusOr<MadeCredential> SignCredential(const CredentialOrder& order,
                                              const std::string& secret_file, int64_t now_seconds) {
  const absl::StatusOr<api::ClusterSecret> secret = api::ClusterSecret::Read(secret_file);
  if (!secret.ok()) return secret.status();
  api::Identity holder;
  holder.user = order.name;
  const auto issued = secret->Issue(holder, api::Validity::Days(now_seconds, order.days));
  if (!issued.ok()) return issued.status();
  MadeCredential made;
  // The certificate comes first, because it tells a repeat whose key lies beside it.
  made.files = {{api::kCertificateFile, issued->chain_pem}, {api::kKeyFile, issued->key_pem, true}};
  made.id = issued->identity.value_or(api::Identity()).key_id;
  made.expires_at_seconds = issued->expires_at_seconds;
  return made;
}

// Makes what the cluster lacks, and waits until all stores know the credential.
absl::Status EnterCredential(const CredentialOrder& order, const KnownHolder& known, bool waits,
                             Auth* auth, MadeCredential* made) {
  if (known.user.has_value()) made->limit = known.user->limit();
  if (!known.grants.has_value()) {
    auth::v1::PutRoleRequest request;
    request.mutable_role()->set_name(order.name);
    std::set<std::string> added;
    for (const type::v1::Grant& grant : order.grants) {
      if (added.insert(GrantText(grant)).second) *request.mutable_role()->add_grants() = grant;
    }
    request.set_expected_revision(0);
    if (const auto role = auth->PutRole(request); !role.ok()) return role.status();
  }
  // A certificate changes nothing in the cluster. Writing its user again gives a change to await.
  if (!known.user.has_value() || order.as_certificate || !order.limit.empty()) {
    type::v1::User fresh;
    fresh.set_name(order.name);
    fresh.add_roles(order.name);
    auth::v1::PutUserRequest request;
    *request.mutable_user() = known.user.value_or(fresh);
    order.limit.ApplyTo(request.mutable_user());
    request.set_expected_revision(request.user().revision());
    request.set_wait(waits && order.as_certificate);
    const auto user = auth->PutUser(request);
    if (!user.ok()) return user.status();
    made->change = user->change();
    made->limit = request.user().limit();
  }
  if (order.as_certificate) return absl::OkStatus();
  auth::v1::CreateTokenRequest request;
  request.set_user(order.name);
  request.set_lifetime_seconds(static_cast<uint64_t>(order.days * api::Validity::kDaySeconds));
  request.set_wait(waits);
  const auto token = auth->CreateToken(request);
  if (!token.ok()) return token.status();
  made->files = {{kTokenFileName, token->text() + "\n", true}};
  made->id = token->token().id();
  made->expires_at_seconds = static_cast<int64_t>(token->token().expires_at_seconds());
  made->change = token->change();
  return absl::OkStatus();
}

absl::Status DeliverCredential(const Context& context, const CredentialOrder& order,
                               const CredentialFiles& files, int64_t now_seconds) {
  if (!order.folder.empty()) return WriteCredentialFiles(order.folder, files);
  if (order.as_secret) {
    context.Print(CredentialSecret(order.name, files));
  } else {
    *context.streams.out << CredentialArchive(order.name, files, now_seconds) << std::flush;
  }
  return context.streams.out->good()
             ? absl::OkStatus()
             : absl::DataLossError("standard output cannot be written; repair what reads it");
}

void NoteEarlierCredentials(const Context& context, const CredentialOrder& order,
                            const KnownHolder& known, int64_t now_seconds) {
  std::vector<std::string> ids;
  for (const type::v1::Token& token : known.tokens) {
    const bool is_valid = static_cast<int64_t>(token.expires_at_seconds()) > now_seconds;
    if (token.user() == order.name && is_valid) ids.push_back(token.id());
  }
  if (!ids.empty()) {
    context.Note(absl::StrCat("the user's earlier tokens stay valid (", absl::StrJoin(ids, ", "),
                              "); when no program uses one, run `rasputin token revoke ID`"));
  }
  if (order.as_certificate && known.user.has_value()) {
    context.Note(
        "the user's earlier certificates stay valid; when no program uses one, run `rasputin "
        "certs refuse KEY_ID`");
  }
}

int ReportCredential(const Context& context, const CredentialOrder& order,
                     const std::set<std::string>& grants, const MadeCredential& made) {
  const char* kind = order.as_certificate ? "certificate" : "token";
  std::string whom = absl::StrCat("user ", order.name, " is allowed ", GrantSetText(grants));
  if (made.limit.ByteSizeLong() != 0)
    absl::StrAppend(&whom, ", and may use ", LimitText(made.limit), " at each store");
  const std::string what = absl::StrCat(
      order.as_certificate ? "its certificate with the key id " : "its token ", made.id,
      " lasts until ", api::DateText(made.expires_at_seconds), "; the same command renews it");
  if (order.folder.empty()) {
    context.Note(whom);
    context.Note(what);
    return ReportUnconfirmed(context, made.change) ? kNo : kDone;
  }
  const std::string use = absl::StrCat(
      "use it with --certs-dir=", order.folder,
      order.as_certificate ? ""
                           : absl::StrCat(" --token-file=", order.folder, "/", kTokenFileName));
  return ReportChange(context, Confirmation::kRequired, made.change,
                      absl::StrCat(whom, "\n", what, "\n", use),
                      {{"user", order.name},
                       {"grants", grants},
                       {"limit", LimitJson(made.limit)},
                       {"credential", kind},
                       {"credential_id", made.id},
                       {"expires_at_seconds", made.expires_at_seconds},
                       {"folder", order.folder}});
}

}  // namespace

int CredentialCreate(const Context& context) {
  const absl::StatusOr<CredentialOrder> order = ReadCredentialOrder(context);
  if (!order.ok()) return context.FailUsage(order.status());
  const ClientOptions options = OptionsOfChange(context, Confirmation::kRequired);
  const auto own = ReadCredentials(options.certs_dir, options.token_file, options.secret_file);
  if (!own.ok()) return context.FailUsage(own.status());
  const std::string& authorities_pem = own->folder.authorities_pem;
  const auto now_seconds = static_cast<int64_t>(Context::NowMs() / 1000);
  absl::StatusOr<MadeCredential> made = MadeCredential();
  if (order->as_certificate) made = SignCredential(*order, options.secret_file, now_seconds);
  if (!made.ok()) return context.FailUsage(made.status());

  Auth auth(options);
  const absl::StatusOr<KnownHolder> known = ReadKnownHolder(order->name, &auth);
  if (!known.ok()) return context.Fail(known.status(), false);
  const bool to_folder = !order->folder.empty();
  absl::Status status = CheckOrderedGrants(*order, *known);
  if (status.ok() && to_folder) status = CheckOrderedFolder(*order, *known, authorities_pem);
  if (status.ok() && !order->as_certificate) status = CheckTokensAreAdmitted(options, *own);
  if (status.ok() && to_folder) status = PrepareCredentialFolder(order->folder);
  if (!status.ok()) {
    context.Note(absl::StrCat("nothing was changed: ", status.message()));
    return kRefused;
  }

  const bool waits = WaitsLong(context, Confirmation::kRequired);
  status = EnterCredential(*order, *known, waits, &auth, &*made);
  if (!status.ok()) {
    const int code = context.Fail(status, true);
    context.Note("no file was written; the same command goes on from what it has made");
    return code;
  }
  // The credential comes last, so that nothing can fail once a token has replaced the old one.
  made->files.insert(made->files.begin(), {api::kAuthoritiesFile, authorities_pem});
  status = DeliverCredential(context, *order, made->files, now_seconds);
  if (!status.ok()) {
    context.Note(absl::StrCat(status.message(), ", and repeat the command"));
    return order->as_certificate ? kRefused : TakeTokenBack(context, &auth, made->id);
  }
  const int code =
      ReportCredential(context, *order, known->grants.value_or(GrantSet(order->grants)), *made);
  order->limit.NoteIfLow(context);
  NoteEarlierCredentials(context, *order, *known, now_seconds);
  return code;
}

}  // namespace rasputin::client
