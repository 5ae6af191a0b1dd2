// The commands `backups ls` and `backups forget`, about the backups that a cluster knows.
//
// They touch no files of a backup.

#include <algorithm>
#include <cstdint>
#include <string>

#include "absl/strings/str_cat.h"
#include "api/checksum/crc32.h"
#include "client/cli/archive/manifest.h"
#include "client/cli/backup/backup_client.h"
#include "client/cli/commands/commands.h"
#include "client/cli/context/exit_code.h"
#include "client/cli/context/load_text.h"
#include "client/cli/context/time_flags.h"

namespace rasputin::client {
namespace {

using ListedBackup = backup::service::Backup;

const char* CommandStateOf(const ListedBackup& one) {
  constexpr uint64_t kSilenceMsMax = 60'000;
  if (!one.running()) return "ended";
  // The age tells the cluster's time, from which this machine's may differ.
  const uint64_t checkpoint_ms = std::min<uint64_t>(one.last_mark() >> 16, one.last_report_ms());
  const uint64_t now_ms =
      one.age_ms() + (one.last_mark() == 0 ? one.first_report_ms() : checkpoint_ms);
  if (now_ms >= one.last_report_ms() + kSilenceMsMax) return "silent";
  return one.follows() ? "following" : "running";
}

Columns ListedBackupColumns(const ListedBackup& one) {
  const auto checkpoint = [](uint64_t at) { return at == 0 ? Json() : Json(absl::StrCat(at)); };
  const auto time = [](uint64_t at) { return at == 0 ? Json() : Json(backup::DateOf(at)); };
  const uint64_t limit_ms = one.overdue_after_ms();
  const bool overdue = limit_ms != 0 && one.age_ms() >= limit_ms;
  const std::string limit = limit_ms == 0 ? "never" : "after " + MillisecondsText(limit_ms);
  return Columns()
      .Add("NAME", "name", one.name(), Show(one.name(), /*hex=*/false))
      .Field("name_crc32", api::Crc32(one.name()))
      .Field("collections", one.collections())
      .Add("COMMAND", "command", CommandStateOf(one))
      .Field("first_mark", checkpoint(one.first_mark()))
      .Field("first_time", time(one.first_mark()))
      .Field("last_mark", checkpoint(one.last_mark()))
      .Add("LAST MARK", "last_time", time(one.last_mark()))
      .Add("AGE", "age_ms", one.age_ms(), TimeText(one.age_ms() / 1000))
      .Field("overdue_after_ms", limit_ms)
      .Add("OVERDUE", "overdue", overdue, overdue ? "YES" : limit)
      .Add("PROBLEM", "problem", one.problem(), OrDash(Show(one.problem(), /*hex=*/false)))
      .Field("user", one.user())
      .Field("last_report_ms", one.last_report_ms());
}

}  // namespace

int BackupsLs(const Context& context) {
  const auto backups = backup::BackupClient(context.options).List();
  if (!backups.ok()) return context.Fail(backups.status(), /*mutation=*/false);
  return context.Print(ListOf(*backups, ListedBackupColumns));
}

int BackupsForget(const Context& context) {
  const std::string name = context.line.Operand(0);
  if (name.empty() || !IsUtf8(name)) {
    return context.FailUsage(
        absl::InvalidArgumentError("NAME must be one that `rasputin backups ls` shows"));
  }
  const auto found = backup::BackupClient(context.options).Forget(name);
  if (!found.ok()) return context.Fail(found.status(), /*mutation=*/true);
  const std::string done =
      absl::StrCat("forgot the backup ", Show(name, /*hex=*/false), "; its files stay\n");
  context.Write({{"name", name}, {"found", *found}}, *found ? done : "");
  if (*found) return kDone;
  context.Note("the cluster knows no backup of this name; `rasputin backups ls` shows the names");
  return kNo;
}

}  // namespace rasputin::client
