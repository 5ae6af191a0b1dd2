// See reporter.h.

#include "client/backup/reporter.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "client/backup/cluster.h"
#include "client/backup/holes.h"

namespace rasputin::client::backup {
namespace {

constexpr uint64_t kReportPauseMsMax = 10'000;
constexpr size_t kProblemBytesMax = 1024;

ClientOptions WithShortDeadline(ClientOptions options) {
  options.deadline =
      std::min<decltype(options.deadline)>(options.deadline, std::chrono::seconds(5));
  return options;
}

// The text may have a path that is no UTF-8.
std::string ReportedText(const absl::Status& problem) {
  return absl::StrReplaceAll(absl::CEscape(problem.message()), {{"\\'", "'"}})
      .substr(0, kProblemBytesMax);
}

}  // namespace

absl::StatusOr<std::optional<service::Backup>> FindListed(const ClientOptions& cluster,
                                                          const std::string& name) {
  const auto all = BackupClient(cluster).List();
  if (!all.ok()) return all.status();
  const auto found = std::ranges::find(*all, name, &service::Backup::name);
  return found == all->end() ? std::nullopt : std::optional(*found);
}

void ReportFailedStart(const ClientOptions& cluster, const service::Backup& backup,
                       const absl::Status& failure) {
  const auto listed = FindListed(WithShortDeadline(cluster), backup.name());
  if (MayPassWithTime(listed.status())) return;
  service::Backup report = listed.value_or(std::nullopt).value_or(backup);
  report.clear_covers();  // Nodes of an earlier release do not know the field.
  if (report.overdue_after_ms() == 0) report.set_overdue_after_ms(backup.overdue_after_ms());
  report.set_problem(ReportedText(failure));
  BackupClient(WithShortDeadline(cluster)).Report(report).IgnoreError();
}

Reporter::Reporter(const ClientOptions& cluster, service::Backup backup,
                   std::function<void(const std::string&)> on_note)
    : client_(WithShortDeadline(cluster)),
      on_note_(std::move(on_note)),
      name_(backup.name()),
      backup_(std::move(backup)) {
  backup_.set_running(true);
  Send();
  const uint64_t due_ms = backup_.overdue_after_ms();
  const std::chrono::milliseconds pause(due_ms == 0 ? kReportPauseMsMax
                                                    : std::min(due_ms / 4, kReportPauseMsMax));
  sender_.emplace("backup-report", pause, [this] { Send(); });
}

bool Reporter::WouldHideEarlier(const Manifest& manifest) const {
  if (CheckNoneDamaged(manifest).ok()) return false;
  const auto listed = client_.List();
  return !listed.ok() || std::ranges::any_of(*listed, [&](const service::Backup& one) {
    return one.name() == name_ && one.last_mark() != 0 && one.last_mark() < manifest.first_mark();
  });
}

void Reporter::SetMarks(const Manifest& manifest) {
  if (!has_marks_ && WouldHideEarlier(manifest)) return;
  std::unique_lock<std::mutex> lock(mutex_);
  const bool is_first = !has_marks_.exchange(true) && backup_.follows();
  backup_.set_first_mark(manifest.first_mark());
  backup_.set_last_mark(manifest.last_mark());
  lock.unlock();
  // [T-106] From now on, the place must not be empty, even if the command is killed.
  if (is_first) Send();
}

void Reporter::SetProblem(const absl::Status& problem) {
  const std::lock_guard<std::mutex> lock(mutex_);
  problem_ = problem;
}

void Reporter::SetOutage(const absl::Status& outage) {
  const std::lock_guard<std::mutex> lock(mutex_);
  outage_ = outage;
}

void Reporter::End(const absl::Status& problem, bool stays_due) {
  sender_.reset();
  backup_.set_running(false);
  if (!stays_due) backup_.clear_overdue_after_ms();
  SetOutage(absl::OkStatus());
  SetProblem(problem);
  Send();
}

void Reporter::Send() {
  std::unique_lock<std::mutex> lock(mutex_);
  service::Backup report = backup_;
  report.set_problem(ReportedText(outage_.ok() ? problem_ : outage_));
  lock.unlock();
  const absl::Status status = client_.Report(report);
  const bool may_pass = MayPassWithTime(status) && !absl::IsResourceExhausted(status);
  if (status.ok() || may_pass || report.overdue_after_ms() == 0 || noted_.exchange(true)) return;
  on_note_(absl::StrCat("the cluster will not notice if this backup stops: ", status.message()));
}

}  // namespace rasputin::client::backup
