// See backup_state.h.

#include "server/telemetry/metrics/backup_state.h"

#include <algorithm>
#include <map>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "api/checksum/crc32.h"

namespace rasputin::server {
namespace {

// A command that has missed six reports was killed, or is cut off.
constexpr uint64_t kBackupSilenceMsMax = 60'000;

struct BackupFigures {
  uint64_t last_mark_seconds = UINT64_MAX;
  uint64_t overdue = 0;
  uint64_t failing = 0;
};

constexpr struct {
  const char* name;
  const char* help;
  uint64_t BackupFigures::*figure;
} kBackupGauges[] = {
    {"rasputin_backup_last_mark_seconds",
     "Time of a backup's newest restore point, in seconds since 1970, or 0 if it has none.",
     &BackupFigures::last_mark_seconds},
    {"rasputin_backup_overdue", "1 while a backup's newest restore point is older than it allows.",
     &BackupFigures::overdue},
    {"rasputin_backup_failing", "1 while a backup reports a problem.", &BackupFigures::failing},
};

}  // namespace

bool IsBackupOverdue(const backup::v1::Backup& backup) {
  return backup.overdue_after_ms() != 0 && backup.age_ms() >= backup.overdue_after_ms();
}

bool IsBackupFailing(const backup::v1::Backup& backup, uint64_t now_ms) {
  // A command that ends leaves a problem only if that should outlast it.
  const bool is_silent =
      backup.running() && now_ms >= backup.last_report_ms() + kBackupSilenceMsMax;
  return !backup.problem().empty() && (!is_silent || backup.overdue_after_ms() != 0);
}

std::string RenderBackups(const std::vector<backup::v1::Backup>& backups, uint64_t now_ms,
                          bool shows_names) {
  if (backups.empty()) return "";
  std::map<std::string, BackupFigures> series;  // Two names with one checksum show the worse state.
  for (const backup::v1::Backup& one : backups) {
    // Such an entry is the note of a fill, which saves nothing.
    if (one.last_mark() == 0 && !one.running() && one.problem().empty() &&
        one.overdue_after_ms() != 0 && !IsBackupOverdue(one))
      continue;
    const std::string label =
        shows_names
            ? absl::StrReplaceAll(one.name(), {{"\\", "\\\\"}, {"\"", "\\\""}, {"\n", "\\n"}})
            : absl::StrCat(api::Crc32(one.name()));
    BackupFigures& figures = series[label];
    figures.last_mark_seconds = std::min(figures.last_mark_seconds, (one.last_mark() >> 16) / 1000);
    if (IsBackupOverdue(one)) figures.overdue = 1;
    if (IsBackupFailing(one, now_ms)) figures.failing = 1;
  }
  std::string text;
  for (const auto& [name, help, figure] : kBackupGauges) {
    absl::StrAppend(&text, "# HELP ", name, " ", help, "\n# TYPE ", name, " gauge\n");
    for (const auto& [label, figures] : series)
      absl::StrAppend(&text, name, "{backup=\"", label, "\"} ", figures.*figure, "\n");
  }
  return text;
}

}  // namespace rasputin::server
