// See backup_problems.h.

#include "server/status/inspection/backup_problems.h"

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "server/os/flags/text.h"
#include "server/telemetry/metrics/backup_state.h"

namespace rasputin::server {
namespace {

constexpr int kBackupsNamedMax = 10;

// The keys are names, because two stores may report a backup while the leader changes.
using BackupTroubles = std::map<std::string, std::string>;

std::string DescribeBackupDelay(const backup::v1::Backup& one) {
  const auto text = [](uint64_t ms) { return absl::FormatDuration(absl::Seconds(ms / 1000)); };
  return absl::StrCat("has had no ", one.last_mark() == 0 ? "" : "new ", "restore point for ",
                      text(one.age_ms()), ", and its --overdue-after is ",
                      text(one.overdue_after_ms()), ".");
}

void ReportBackupTroubles(const char* id, const char* state, const BackupTroubles& troubles,
                          Problems* problems) {
  if (troubles.empty()) return;
  const char* const subject = troubles.size() == 1 ? " backup is " : " backups are ";
  admin::v1::Problem problem =
      MakeProblem(id, 0, absl::StrCat(troubles.size(), subject, state, "."));
  for (const auto& [name, trouble] : troubles) {
    if (problem.details_size() == kBackupsNamedMax) break;
    problem.add_details(
        ToUtf8(absl::StrCat("Backup '", absl::Utf8SafeCHexEscape(name), "' ", trouble)));
  }
  problems->push_back(std::move(problem));
}

}  // namespace

void FindBackupProblems(const Survey& survey, Problems* problems) {
  BackupTroubles failing;
  BackupTroubles overdue;
  for (const SurveyedStore& store : survey.stores) {
    if (!store.answered()) continue;
    for (const backup::v1::Backup& one : store.answer.health().store().troubled_backups()) {
      if (!one.problem().empty()) failing[one.name()] = "reports: " + one.problem();
      if (IsBackupOverdue(one)) overdue[one.name()] = DescribeBackupDelay(one);
    }
  }
  ReportBackupTroubles("backup-failing", "failing", failing, problems);
  ReportBackupTroubles("backup-overdue", "overdue", overdue, problems);
}

}  // namespace rasputin::server
