// The command `etcd import`.
//
// It reads the flags, and connects client/cli/etcd/import.h to the terminal and to signals.

#include <signal.h>
#include <stdlib.h>

#include <chrono>
#include <memory>
#include <optional>
#include <sstream>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "api/identity/secret_file.h"
#include "api/restores/revision_rule.h"
#include "client/cli/backup/keyspace_client.h"
#include "client/cli/commands/commands.h"
#include "client/cli/commands/etcd/content_text.h"
#include "client/cli/commands/etcd/finish_order.h"
#include "client/cli/context/exit_code.h"
#include "client/cli/context/interrupt.h"
#include "client/cli/context/line_reader.h"
#include "client/cli/context/progress.h"
#include "client/cli/context/text_input.h"
#include "client/cli/etcd/import.h"

namespace rasputin::client {
namespace {

// Returns the first line of --password-file.
absl::StatusOr<std::string> ReadPassword(const Context& context) {
  constexpr size_t kPasswordBytesMax = 64 << 10;
  const std::string path = context.line.Text("password-file");
  const absl::StatusOr<std::string> text = path == "-" ? std::string() : api::ReadSecretFile(path);
  if (!text.ok()) return text.status();
  std::istringstream file(*text);
  const auto input = TextInput::Open(path == "-" ? context.streams.in : &file, "");
  std::string password;
  if (input.ok()) LineReader(input->get(), kPasswordBytesMax).Next(&password);
  if (!input.ok() || password.find('\0') != std::string::npos)
    return absl::InvalidArgumentError("save --password-file as text in UTF-8");
  return password;
}

absl::StatusOr<etcd::EtcdAccess> ReadEtcdAccess(const Context& context) {
  const CommandLine& line = context.line;
  etcd::EtcdAccess access{line.Text("from"),       line.Text("cacert"), line.Text("cert"),
                          line.Text("key"),        line.Text("user"),   line.Text("password"),
                          context.options.deadline};
  if (line.Has("password-file")) {
    const absl::StatusOr<std::string> password = ReadPassword(context);
    if (!password.ok()) return password.status();
    access.password = *password;
  } else if (const size_t colon = access.user.find(':');
             colon != std::string::npos && !line.Has("password")) {
    access.password = access.user.substr(colon + 1);
    access.user.resize(colon);
  }
  if (access.user.empty() != access.password.empty() || !IsUtf8(access.user + access.password)) {
    return absl::InvalidArgumentError(
        "give --user together with --password or --password-file, both as text in UTF-8");
  }
  return access;
}

absl::Status CheckImportFlags(const CommandLine& line, bool has_file) {
  if (line.Has("with-users") && line.Has("without-users")) {
    return absl::InvalidArgumentError("leave out --with-users or --without-users");
  }
  if (line.Has("quiet-time") && !line.Has("follow")) {
    return absl::InvalidArgumentError("flag --quiet-time needs --follow");
  }
  if (!has_file) {
    if (line.Has("from") && !line.Has("skip-hash-check")) return absl::OkStatus();
    return absl::InvalidArgumentError(
        line.Has("from") ? "flag --skip-hash-check is for a FILE; leave it out"
                         : "give the FILE of a snapshot, or --from with a member of etcd, like "
                           "https://10.0.0.1:2379");
  }
  for (const char* flag :
       {"from", "follow", "cacert", "cert", "key", "user", "password", "password-file"}) {
    if (!line.Has(flag)) continue;
    return absl::InvalidArgumentError(
        absl::StrCat("flag --", flag, " is for a running etcd; leave out that or FILE"));
  }
  return absl::OkStatus();
}

absl::StatusOr<etcd::ImportOptions> ReadImportOptions(const CommandLine& line, bool has_file) {
  if (absl::Status usage = CheckImportFlags(line, has_file); !usage.ok()) return usage;
  const absl::StatusOr<std::chrono::milliseconds> quiet_time = line.Duration("quiet-time");
  if (!quiet_time.ok()) return quiet_time.status();
  const absl::StatusOr<uint64_t> revision_min =
      line.Number("revision-min", 0, api::kNamedRevisionMax);
  if (!revision_min.ok()) return revision_min.status();
  etcd::ImportOptions options;
  options.keyspace = line.Operand(0);
  options.follow = line.Has("follow");
  options.quiet_time = *quiet_time;
  options.awaits_pauses = !line.Has("quiet-time");
  options.revision_min = *revision_min;
  options.needs_checksum = !line.Has("skip-hash-check");
  options.shows_certificate = line.Has("cert");
  if (line.Has("with-users")) options.users = etcd::UsersWanted::kYes;
  if (line.Has("without-users")) options.users = etcd::UsersWanted::kNo;
  const char* const folder = getenv("TMPDIR");
  options.scratch_folder = folder != nullptr && *folder != '\0' ? folder : "/tmp";
  return options;
}

// A script reads the output of --follow line by line, so each object has only one.
void WriteImportLine(const Context& context, const Json& json, const std::string& text) {
  if (!context.line.Has("follow")) return context.Write(json, text + "\n");
  *context.streams.out << (context.json ? json.dump() : text) << std::endl;
}

int ShowImported(const Context& context, const etcd::Imported& imported) {
  const auto state = backup::KeyspaceClient(context.options, context.line.Operand(0)).Describe();
  if (!state.ok()) {
    context.Note("the import is complete, but its result cannot be shown");
    return context.Fail(state.status(), /*mutation=*/false);
  }
  if (const std::string warning =
          backup::LongRevisionText(context.line.Operand(0), state->revision());
      !warning.empty())
    context.Note(warning);
  if (state->users_revision() != 0 && imported.users + imported.roles == 0) {
    context.Note(absl::StrCat("the keyspace keeps the users that it had, with authentication ",
                              state->authenticates() ? "enabled" : "disabled"));
  }
  WriteImportLine(context,
                  {{"keys", state->keys()},
                   {"leases", state->leases()},
                   {"source_revision", absl::StrCat(imported.revision)},
                   {"revision", absl::StrCat(state->revision())},
                   {"users", imported.users},
                   {"roles", imported.roles},
                   {"source_authenticates", imported.source_authenticates},
                   {"authenticates", state->authenticates()}},
                  absl::StrCat("imported ",
                               ContentText(state->keys(), state->leases(), imported.revision,
                                           imported.users, imported.roles),
                               "; the keyspace goes on at revision ", state->revision()));
  return kDone;
}

// Imports from `link`, or from the file if that is null.
absl::Status RunImport(const Context& context, etcd::ImportOptions options, etcd::EtcdLink* link,
                       etcd::Imported* imported) {
  std::optional<Progress> progress;
  const char* counted = nullptr;
  options.on_progress = [&](const char* what, uint64_t done, uint64_t total) {
    if (std::exchange(counted, what) != what) progress.emplace(context, what);
    progress->Show(done, total);
  };
  options.on_note = [&](const std::string& sentence) { context.Note(sentence); };
  options.should_stop = [] { return false; };
  if (link == nullptr) {
    return etcd::ImportSnapshot(context.line.Operand(1), context.options, options, imported);
  }
  if (!options.follow) return etcd::ImportRunningEtcd(link, context.options, options, imported);

  const Interrupt interrupt;
  FinishOrder order(&context);
  options.should_stop = [] { return Interrupt::signal().load() != 0; };
  options.on_caught_up = [&](uint64_t revision) {
    context.status_line->ExpectSilence();
    WriteImportLine(context, {{"caught_up", true}, {"source_revision", absl::StrCat(revision)}},
                    absl::StrCat("caught up at revision ", revision));
    order.Invite();
  };
  options.should_finish = [&] {
    progress.reset();
    counted = nullptr;
    return order.Take();
  };
  options.on_still_written = [&] { return order.was_typed(); };
  return etcd::ImportRunningEtcd(link, context.options, options, imported);
}

}  // namespace

int EtcdImport(const Context& context) {
  const bool has_file = context.line.operands().size() > 1;
  const absl::StatusOr<etcd::ImportOptions> options = ReadImportOptions(context.line, has_file);
  if (!options.ok()) return context.FailUsage(options.status());
  absl::StatusOr<std::unique_ptr<etcd::EtcdLink>> link = std::unique_ptr<etcd::EtcdLink>();
  if (!has_file) {
    const absl::StatusOr<etcd::EtcdAccess> access = ReadEtcdAccess(context);
    if (!access.ok()) return context.FailUsage(access.status());
    link = etcd::NewEtcdLink(*access);
    if (!link.ok()) return context.FailUsage(link.status());
  }
  signal(SIGXFSZ, SIG_IGN);  // A limit on file sizes is then reported like a full disk.
  etcd::Imported imported;
  const absl::Status status = RunImport(context, *options, link->get(), &imported);
  if (status.ok()) return ShowImported(context, imported);
  const int code = context.FailTransfer(status, /*mutation=*/true);
  if (imported.begun) {
    context.Note("the keyspace refuses its clients until an import succeeds; run this one again");
  }
  return code;
}

}  // namespace rasputin::client
