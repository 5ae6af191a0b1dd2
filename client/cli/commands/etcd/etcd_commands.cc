// The commands `etcd export` and `etcd delete`.
//
// client/cli/etcd does the work of the first.

#include <signal.h>

#include <optional>
#include <string>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "client/cli/backup/keyspace_client.h"
#include "client/cli/commands/commands.h"
#include "client/cli/commands/etcd/content_text.h"
#include "client/cli/context/exit_code.h"
#include "client/cli/context/interrupt.h"
#include "client/cli/context/progress.h"
#include "client/cli/context/question.h"
#include "client/cli/etcd/export.h"

namespace rasputin::client {
namespace {

absl::StatusOr<uint64_t> CountKeyspacePrefix(const Context& context,
                                             const backup::KeyspaceClient& target,
                                             const std::string& prefix) {
  if (prefix.empty()) {
    const auto state = target.Describe();
    if (!state.ok()) return state.status();
    return state->keys();
  }
  Progress progress(context, "keys counted");
  keyspace::v1::DumpRequest request;
  request.set_resume_key(prefix);
  uint64_t count = 0;
  while (absl::StartsWith(request.resume_key(), prefix)) {
    const auto page = target.DumpPage(request);
    if (!page.ok()) return page.status();
    for (const keyspace::v1::Key& key : page->keys()) {
      if (absl::StartsWith(key.key(), prefix)) progress.Show(++count);
    }
    request.set_resume_key(page->resume_key());
  }
  return count;
}

}  // namespace

int EtcdExport(const Context& context) {
  const std::string path = context.line.Operand(1);
  if (path.empty()) return context.FailUsage(absl::InvalidArgumentError("name a FILE to write"));
  signal(SIGXFSZ, SIG_IGN);  // A limit on file sizes is then reported like a full disk.
  Interrupt interrupt;
  Progress progress(context, "keys exported");
  const auto exported =
      etcd::Export(context.options, context.line.Operand(0), path, [&](uint64_t n) {
        progress.Show(n);
        if (Interrupt::signal().load() == 0) return absl::OkStatus();
        return absl::FailedPreconditionError("the export was stopped, and has left no file");
      });
  progress.End();
  if (!exported.ok()) return context.FailTransfer(exported.status());
  context.Write({{"keys", exported->keys},
                 {"leases", exported->leases},
                 {"revision", absl::StrCat(exported->revision)},
                 {"users", exported->users},
                 {"roles", exported->roles},
                 {"authenticates", exported->authenticates}},
                absl::StrCat("exported ",
                             ContentText(exported->keys, exported->leases, exported->revision,
                                         exported->users, exported->roles),
                             "; `etcdutl snapshot restore` takes the file\n"));
  return kDone;
}

int EtcdDelete(const Context& context) {
  const auto prefix = BytesOf(context.line.Operand(1), context.hex(), "the prefix");
  if (!prefix.ok()) return context.FailUsage(prefix.status());
  const absl::Status meant = CheckAll(context, prefix->empty(), "keys of the keyspace");
  if (!meant.ok()) return context.FailUsage(meant);
  const backup::KeyspaceClient target(context.options, context.line.Operand(0));
  if (context.line.Has("dry-run")) {
    const absl::StatusOr<uint64_t> count = CountKeyspacePrefix(context, target, *prefix);
    if (!count.ok()) return context.Fail(count.status(), /*mutation=*/false);
    return context.Print({{{"keys", *count}}, absl::StrCat(*count, " keys would be deleted\n")});
  }
  const std::optional<int> refused = Confirm(context, [&] {
    const absl::StatusOr<uint64_t> count = CountKeyspacePrefix(context, target, *prefix);
    return Loss{
        absl::StrCat("delete ", CountedIfKnown(count, "key"), " of keyspace ", target.name(),
                     prefix->empty() ? ", which are all that it has," : "", " for good"),
        count.status()};
  });
  if (refused.has_value()) return *refused;
  Progress progress(context, "keys deleted");
  keyspace::v1::DeletePrefixRequest request;
  request.set_prefix(*prefix);
  uint64_t deleted = 0;
  for (bool more = true; more;) {
    const auto response = target.DeletePrefix(request);
    if (!response.ok()) {
      progress.End();
      if (deleted > 0) context.Note(absl::StrCat(deleted, " keys are deleted; repeat the command"));
      return context.Fail(response.status(), /*mutation=*/true);
    }
    progress.Show(deleted += response->deleted());
    request.set_resume_key(response->resume_key());
    more = response->more();
  }
  progress.End();
  context.Write({{"deleted", deleted}}, absl::StrCat("deleted ", deleted, " keys\n"));
  return kDone;
}

}  // namespace rasputin::client
