// See reporter.h.

#include "client/cli/backup/reporter.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "api/restores/closed_name.h"
#include "client/cli/backup/cluster.h"
#include "client/cli/backup/holes.h"

namespace rasputin::client::backup {
namespace {

constexpr uint64_t kReportPauseMsMax = 10'000;
constexpr size_t kProblemBytesMax = 1024;
constexpr size_t kNameBytesMax = 1024;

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
    : cluster_(WithShortDeadline(cluster)),
      client_(cluster_),
      on_note_(std::move(on_note)),
      name_(backup.name()),
      backup_(std::move(backup)) {
  backup_.set_running(true);
  // [T-102] The cluster keeps the checkpoints only for the same user.
  if (const auto listed = FindListed(cluster_, name_); listed.ok() && listed->has_value()) {
    backup_.set_first_mark((*listed)->first_mark());
    backup_.set_last_mark((*listed)->last_mark());
  }
  Send();
  backup_.clear_first_mark();
  backup_.clear_last_mark();
  const uint64_t due_ms = backup_.overdue_after_ms();
  const std::chrono::milliseconds pause(due_ms == 0 ? kReportPauseMsMax
                                                    : std::min(due_ms / 4, kReportPauseMsMax));
  sender_.emplace("backup-report", pause, [this] { Send(); });
}

absl::Status Reporter::SpareEarlier(const Manifest& manifest) const {
  if (CheckNoneDamaged(manifest).ok()) return absl::OkStatus();
  const auto listed = FindListed(cluster_, name_);
  if (!listed.ok() || !listed->has_value()) return listed.status();
  service::Backup earlier = **listed;
  if (earlier.last_mark() == 0 || earlier.last_mark() >= manifest.first_mark())
    return absl::OkStatus();
  const auto all = Admin(cluster_).ListCollections();
  if (!all.ok()) return all.status();
  const auto was_lost_since = [&earlier](const type::v1::Collection& one) {
    return api::IsDamaged(one) && one.loss().version() >= earlier.first_mark();
  };
  if (std::ranges::none_of(all->collections(), was_lost_since)) return absl::OkStatus();
  const std::string suffix = absl::StrCat(" of ", DateOf(earlier.last_mark()));
  const bool fits = name_.size() + suffix.size() <= kNameBytesMax;
  earlier.set_name((fits ? name_ : "the backup") + suffix);
  earlier.set_running(false);
  earlier.clear_overdue_after_ms();
  earlier.clear_problem();
  return client_.Report(earlier);
}

void Reporter::SetCheckpoints(const Manifest& manifest) {
  if (!has_checkpoints_ && !SpareEarlier(manifest).ok()) return;
  std::unique_lock<std::mutex> lock(mutex_);
  const bool is_first = !has_checkpoints_.exchange(true) && backup_.follows();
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
