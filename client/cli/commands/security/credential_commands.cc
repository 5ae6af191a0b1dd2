// The commands that ask the cluster about tokens and certificates.
//
// These are the group `token`, `certs refuse` and `whoami`.

#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdint>
#include <cstdlib>
#include <cstring>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/strip.h"
#include "api/identity/certificate.h"
#include "api/identity/names.h"
#include "api/identity/secret_file.h"
#include "api/identity/token.h"
#include "client/auth.h"
#include "client/cli/commands/commands.h"
#include "client/cli/commands/security/grant_text.h"
#include "client/cli/commands/security/limit_flags.h"
#include "client/cli/commands/security/permissions_change.h"
#include "client/cli/context/admin_permission.h"
#include "client/cli/output/output.h"
#include "client/cli/syntax/command_line.h"
#include "rasputin/auth/v1/auth.pb.h"
#include "rasputin/type/v1/rights.pb.h"

namespace rasputin::client {
namespace {

constexpr uint64_t kDaySeconds = uint64_t{24} * 3600;
constexpr uint64_t kDaysMax = 36500;

std::string DateOfSeconds(uint64_t seconds) { return api::DateText(static_cast<int64_t>(seconds)); }

Columns TokenColumns(const type::v1::Token& token) {
  const uint64_t start = token.created_at_seconds();
  const uint64_t end = token.expires_at_seconds();
  return Columns()
      .Add("ID", "id", token.id())
      .Add("USER", "user", token.user())
      .Add("CREATED", "created_at_seconds", start, DateOfSeconds(start))
      .Add("EXPIRES", "expires_at_seconds", end,
           DateOfSeconds(end) + (end <= Context::NowMs() / 1000 ? " (expired)" : ""));
}

absl::Status CheckOptionalUser(const CommandLine& line) {
  return line.operands().empty() ? absl::OkStatus() : api::CheckName("user", line.Operand(0));
}

// A token is shown only once, so its file is checked before it is made.
absl::Status CheckTokenDestination(const std::string& path) {
  if (path.empty()) {
    return absl::InvalidArgumentError("flag --out needs a path; without it the token is printed");
  }
  struct stat file = {};
  if (lstat(path.c_str(), &file) == 0 &&
      !(S_ISREG(file.st_mode) && (file.st_size == 0 || api::ReadTokenFile(path).ok()))) {
    return absl::InvalidArgumentError(absl::StrCat(
        path, " exists and is not a private file with a token; remove it or choose another --out"));
  }
  std::string trial = path + ".XXXXXX";
  const int descriptor = mkstemp(trial.data());
  if (descriptor < 0) {
    return absl::InvalidArgumentError(absl::StrCat(
        path, " cannot be written (", std::strerror(errno), "); choose another --out"));
  }
  close(descriptor);
  unlink(trial.c_str());
  return absl::OkStatus();
}

absl::StatusOr<type::v1::RefusedCertificate> CertificateOf(const CommandLine& line) {
  type::v1::RefusedCertificate certificate;
  certificate.set_key_id(absl::AsciiStrToLower(absl::StripAsciiWhitespace(line.Operand(0))));
  if (!api::IsKeyId(certificate.key_id())) {
    // Tools print the hash of a whole certificate with colons. Refusing that would stop nobody.
    if (api::IsKeyId(absl::StrReplaceAll(certificate.key_id(), {{":", ""}}))) {
      return absl::InvalidArgumentError(
          "CERTIFICATE looks like a fingerprint, which is not the id of a key; name the "
          "certificate's file, or the key id that `rasputin certs show` prints");
    }
    const auto holder = api::ReadIdentity(line.Operand(0));
    if (!holder.ok()) {
      return absl::InvalidArgumentError(absl::StrCat(
          "CERTIFICATE is no key id of 64 hexadecimal digits, and ", holder.status().message()));
    }
    certificate.set_key_id(holder->key_id);
    certificate.set_note(api::IdentityUri(*holder));
  }
  if (line.Has("note")) certificate.set_note(line.Text("note"));
  if (!IsUtf8(certificate.note())) {
    return absl::InvalidArgumentError("flag --note must be text in UTF-8; see `locale`");
  }
  return certificate;
}

int ListRefused(const Context& context) {
  if (context.line.Has("undo") || context.line.Has("note") || context.line.Has("wait")) {
    return context.FailUsage(absl::InvalidArgumentError("name a certificate's file or key id"));
  }
  const auto refused = Auth(context.options).ListRefusedCertificates();
  if (!refused.ok()) return context.Fail(refused.status(), false);
  return context.Print(ListOf(*refused, [](const type::v1::RefusedCertificate& one) {
    return Columns()
        .Add("KEY ID", "key_id", one.key_id())
        .Add("NOTE", "note", one.note(), Show(one.note(), /*hex=*/false));
  }));
}

std::string CredentialName(auth::v1::Credential credential) {
  if (credential == auth::v1::CREDENTIAL_UNSPECIFIED) return "none";
  return absl::AsciiStrToLower(
      absl::StripPrefix(auth::v1::Credential_Name(credential), "CREDENTIAL_"));
}

}  // namespace

int TokenCreate(const Context& context) {
  const CommandLine& line = context.line;
  const absl::StatusOr<uint64_t> days = line.Number("days", 1, kDaysMax);
  absl::Status usage = days.status();
  usage.Update(CheckOptionalUser(line));
  const bool to_file = line.Has("out") && line.Text("out") != "-";
  if (to_file) usage.Update(CheckTokenDestination(line.Text("out")));
  if (!usage.ok()) return context.FailUsage(usage);
  auth::v1::CreateTokenRequest request;
  request.set_user(line.Operand(0));
  request.set_lifetime_seconds(*days * kDaySeconds);
  request.set_wait(line.Has("wait"));
  Auth auth(OptionsOfChange(context, Confirmation::kWithFlag));
  const auto response = auth.CreateToken(request);
  if (!response.ok()) return context.Fail(response.status(), true);

  const type::v1::Token& token = response->token();
  // This asks before the file is replaced, which may be that of the caller's own token.
  if (const auto me = auth.WhoAmI(); me.ok() && !HasAdminPermission(*me)) {
    context.Note(absl::StrCat("the new token ENDS WITH THE ",
                              absl::AsciiStrToUpper(CredentialName(me->credential())), " ",
                              me->credential_id(),
                              " that made it, so do not revoke that; to renew a token, ask a user "
                              "with the right admin"));
  }
  const std::string sentence =
      absl::StrCat("token ", token.id(), " of user ", token.user(), " lasts until ",
                   DateOfSeconds(token.expires_at_seconds()));
  Json json = TokenColumns(token).json();
  if (!to_file) {
    json["token"] = response->text();
    const int code =
        ReportChange(context, Confirmation::kWithFlag, response->change(), response->text(), json);
    if (!context.streams.out->good()) return TakeTokenBack(context, &auth, token.id());
    context.Note(sentence + " and is shown only this once");
    return code;
  }
  const absl::Status written = api::ReplaceFile(line.Text("out"), response->text() + "\n", 0600);
  if (!written.ok()) {
    context.Note(std::string(written.message()));
    return TakeTokenBack(context, &auth, token.id());
  }
  return ReportChange(context, Confirmation::kWithFlag, response->change(),
                      absl::StrCat(sentence, " and is in ", line.Text("out")), json);
}

int TokenRevoke(const Context& context) {
  const std::string text =
      absl::AsciiStrToLower(absl::StripAsciiWhitespace(context.line.Operand(0)));
  // Whoever has found a leaked token may paste it whole. Only its id is sent and shown.
  const auto whole = api::ParseToken(text);
  auth::v1::DeleteTokenRequest request;
  request.set_id(whole.has_value() ? std::string(whole->id) : text);
  request.set_wait(WaitsLong(context, Confirmation::kRequired));
  if (!api::IsTokenId(request.id())) {
    return context.FailUsage(absl::InvalidArgumentError(
        "ID must be 16 hexadecimal digits, as `rasputin token ls` shows them"));
  }
  const auto response =
      Auth(OptionsOfChange(context, Confirmation::kRequired)).DeleteToken(request);
  if (!response.ok()) return context.Fail(response.status(), true);
  return ReportChange(context, Confirmation::kRequired, response->change(),
                      absl::StrCat("token ", request.id(), " is revoked"));
}

int TokenLs(const Context& context) {
  const absl::Status named = CheckOptionalUser(context.line);
  if (!named.ok()) return context.FailUsage(named);
  const auto tokens = Auth(context.options).ListTokens(context.line.Operand(0));
  if (!tokens.ok()) return context.Fail(tokens.status(), false);
  return context.Print(ListOf(*tokens, TokenColumns));
}

int CertsRefuse(const Context& context) {
  if (context.line.operands().empty()) return ListRefused(context);
  const auto certificate = CertificateOf(context.line);
  if (!certificate.ok()) return context.FailUsage(certificate.status());
  auth::v1::RefuseCertificateRequest request;
  *request.mutable_certificate() = *certificate;
  request.set_undo(context.line.Has("undo"));
  const auto confirmation = request.undo() ? Confirmation::kWithFlag : Confirmation::kRequired;
  request.set_wait(WaitsLong(context, confirmation));
  const auto response = Auth(OptionsOfChange(context, confirmation)).RefuseCertificate(request);
  if (!response.ok()) return context.Fail(response.status(), true);
  const std::string& id = certificate->key_id();
  return ReportChange(
      context, confirmation, response->change(),
      absl::StrCat("key ", id, request.undo() ? " is accepted again" : " is refused"),
      {{"key_id", id}});
}

int WhoAmI(const Context& context) {
  const auto me = Auth(context.options).WhoAmI();
  if (!me.ok()) return context.Fail(me.status(), false);
  const std::vector<std::string> grants = GrantTexts(me->grants());
  const std::string credential = CredentialName(me->credential());
  const char* nobody = me->credential() == auth::v1::CREDENTIAL_NODE ? "(a node)" : "(anonymous)";
  const uint64_t end = me->expires_at_seconds();
  Columns columns;
  columns.Add("user", "user", me->user(), me->user().empty() ? nobody : me->user())
      .Add("credential", "credential", credential, credential + " " + me->credential_id())
      .Field("credential_id", me->credential_id())
      .Add(end != 0 ? "expires" : "", "expires_at_seconds", end, DateOfSeconds(end))
      .Add("roles", "roles", me->roles())
      .Add("grants", "grants", grants, grants.empty() ? "-" : grants.front());
  for (size_t i = 1; i < grants.size(); ++i) columns.Cell("", grants[i]);
  columns.Add(me->has_limit() ? "limit" : "", "limit", LimitJson(me->limit()),
              LimitText(me->limit()) + " at each store");
  return context.Print(columns.Description());
}

}  // namespace rasputin::client
