// See window_keeper.h.

#include "client/cli/backup/window_keeper.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "client/cli/archive/backup_reader.h"
#include "client/cli/archive/pruning.h"
#include "client/cli/archive/reader_lease.h"
#include "client/cli/archive/threads.h"
#include "client/cli/backup/holes.h"

namespace rasputin::client::backup {
namespace {

constexpr std::chrono::milliseconds kRetryPauseMax = std::chrono::minutes(5);

// A stop need not wait for more removals than these.
constexpr size_t kRemovedTogetherMax = 1000;

std::string RemovalText(size_t files, const Base& oldest) {
  return absl::StrCat("removing ", files, " files from before restore point ",
                      CheckpointText(oldest.usable_from()));
}

// Returns whether the place has room for a claim, a commit and MANIFEST.
bool HasRoomToPublish(Archive* archive, const Manifest& manifest) {
  // FindOrphans knows this name.
  const std::string name = absl::StrCat(kManifestName, ".probe", storage::kDraftSuffix);
  const std::string bytes(4 * manifest.ByteSizeLong() + (64 << 10), '\0');
  const bool has_room = archive->storage()->Write(name, bytes).ok();
  archive->storage()->Remove({name}).IgnoreError();
  return has_room;
}

}  // namespace

absl::Status PruneAtStart(const BackupOptions& options, Archive* archive, Publisher* publisher,
                          Manifest* manifest) {
  // A backup without a history is not written before the cluster has accepted its checkpoints.
  if (options.window_ms == 0 || manifest->history().empty()) return absl::OkStatus();
  absl::StatusOr<std::vector<std::string>> names = archive->List();
  if (!names.ok() || !FindMissing(*names, *manifest).empty()) return names.status();
  const std::vector<std::string> orphans = FindOrphans(*names, *manifest);
  SettleWindow(options.window_ms, options.shortens_window, LocalVersion(), manifest);
  ForgetBeforeWindow(LocalVersion(), manifest);
  const uint64_t now = std::min(manifest->last_mark(), LocalVersion());
  const std::vector<std::string> expired = FindExpired(*names, manifest->bases(0), now).names;
  if (expired.empty() && orphans.empty()) return absl::OkStatus();
  if (!expired.empty()) options.on_note(RemovalText(expired.size(), manifest->bases(0)));
  // A kill after this removal leaves a manifest whose oldest restore points lack their files. But
  // the window has given those up, and a repeat of the command takes them out.
  absl::Status status;
  if (!expired.empty() && !HasRoomToPublish(archive, *manifest)) status = archive->Remove(expired);
  if (status.ok()) status = publisher->Publish(*manifest);
  if (status.ok()) status = (names = archive->List()).status();
  if (!status.ok()) return status;
  // A place that forbids removals can still take a backup, and the keeper reports that.
  archive->storage()->Remove(FindExpired(*names, manifest->bases(0), now).names).IgnoreError();
  archive->storage()->Remove(orphans).IgnoreError();
  return status;
}

absl::Status WindowKeeper::BeforeCommit(uint64_t closed_at) {
  if (IsReady(copying_)) {
    absl::StatusOr<BaseCopy> base = copying_.get();
    const Clock::time_point retry = Note("take a new base", base.status(), &base_problem_);
    if (base.ok()) {
      finished_ = *std::move(base);
      finished_->base.set_usable_from(closed_at);
    } else {
      next_base_ = retry;
    }
  }
  if (finished_.has_value()) AdoptBase();
  SettleWindow(source_->options().window_ms, source_->options().shortens_window, LocalVersion(),
               manifest_);
  pruning_due_ |= ForgetBeforeWindow(LocalVersion(), manifest_);
  const bool may_begin = !copying_.valid() && !finished_.has_value() &&
                         Clock::now() >= next_base_ && closed_at > journal_->epoch() &&
                         !source_->options().should_stop();
  return may_begin && (demands_base() || IsBaseDue(*manifest_)) ? BeginBase(closed_at)
                                                                : absl::OkStatus();
}

// The base lacks the collections that were dropped during its copying. Restore points of that time
// keep using the base before.
void WindowKeeper::AdoptBase() {
  Base& base = finished_->base;
  for (const SavedCollection& saved : manifest_->collections()) {
    // The ranges of a collection may still answer while it is being dropped.
    const bool lacks = saved.number() < base.next_number() && saved.version() <= base.version() &&
                       !finished_->amounts.contains(saved.number());
    if (lacks) base.set_usable_from(std::max(base.usable_from(), ReachOf(saved)));
  }
  if (manifest_->last_mark() <= base.usable_from()) return;
  base.set_usable_from(manifest_->last_mark());
  *manifest_->add_bases() = std::move(base);
  finished_.reset();
  if (std::exchange(damage_, absl::OkStatus()).ok()) return;
  checker_.CheckSoon();  // The base may be older than the damaged file.
}

absl::Status WindowKeeper::BeginBase(uint64_t version) {
  Moment moment{version, {}, manifest_->next_number(), manifest_->history(), {}};
  for (const SavedCollection& saved : manifest_->collections()) {
    if (HasEnded(saved)) continue;
    // Rows of a later version would lie in an earlier epoch.
    if (saved.version() == 0 || IsInGap(saved, version)) return absl::OkStatus();
    if (saved.version() <= version) moment.collections.push_back(saved);
  }
  if (absl::Status status = journal_->BeginEpoch(version); !status.ok()) return status;
  copying_ =
      Spawn("backup-base", [this, moment = std::move(moment), all = manifest_->collections()] {
        return CopyAndCheck(moment, all);
      });
  return absl::OkStatus();
}

absl::StatusOr<BaseCopy> WindowKeeper::CopyAndCheck(const Moment& moment, const Entries& all) {
  absl::StatusOr<BaseCopy> copy =
      CopyBase(source_, archive_, moment, [this] { return ShouldStop(); });
  if (IsOfSwap(copy.status())) return absl::CancelledError();
  if (!copy.ok()) return copy;
  absl::Status status;
  // [T-104] The base before must stay, since it has what has broken since. A collection that was
  // copied anew has several entries.
  for (const SavedCollection& saved : moment.collections) {
    const auto was_better = [&](const SavedCollection& earlier) {
      return earlier.collection().name() == saved.collection().name() && earlier.version() != 0 &&
             HasNewHole(copy->holes[saved.number()], earlier.holes());
    };
    if (std::ranges::none_of(all, was_better)) continue;
    status = absl::DataLossError(absl::StrCat(
        "items of the collection '", saved.collection().name(),
        "' have broken since the last one; the backup names them, so restore or delete them"));
  }
  if (status.ok()) status = ReadBase(archive_, copy->base, UntilStop());
  if (status.ok()) return copy;
  DiscardBase(archive_, moment.version);
  return status;
}

TakeRecord WindowKeeper::UntilStop() const {
  return [this](Record*) { return ShouldStop() ? absl::CancelledError() : absl::OkStatus(); };
}

void WindowKeeper::DemandBase(const absl::Status& damage) {
  damage_ = damage;
  source_->options().on_note(
      absl::StrCat(damage.message(), "; the next restore point comes with a new base"));
}

void WindowKeeper::ReportProblem() {
  absl::Status problem = damage_;
  problem.Update(base_problem_);
  problem.Update(pruning_problem_);
  problem.Update(CheckWhole(*manifest_));
  for (const SavedCollection& saved : manifest_->collections()) {
    if (!problem.ok() || !IsHidden(saved)) continue;
    problem = absl::PermissionDeniedError(
        absl::StrCat("the collection ", saved.collection().name(),
                     " is not saved, because the user of the backup may not read it; grant that "
                     "right again, if only until the backup has seen that it was dropped"));
  }
  absl::Status warning;
  if (const absl::Status& unread = checker_.problem(); !unread.ok())
    warning = absl::DataLossError(
        absl::StrCat("not all restore points can be restored: ", unread.message()));
  if (const archive::v1::Closure* closure = FindClosedWithCopy(*manifest_);
      closure != nullptr && manifest_->window_ms() != 0) {
    warning.Update(absl::FailedPreconditionError(absl::StrCat(
        "no restore point is removed while the collection '", closure->name(),
        "' is closed, because it may be its last copy; finish its restore, or give that up")));
  }
  if (manifest_->shorter_window_ms() != 0) {
    warning.Update(absl::FailedPreconditionError(absl::StrCat(
        "--window ", absl::FormatDuration(absl::Milliseconds(manifest_->shorter_window_ms())),
        " is shorter than before (m means minutes), so older restore points will be removed from ",
        DateOf(manifest_->shorter_window_from()),
        " on; start the command with the former window to keep them, or with --shorten-window to "
        "remove them now")));
  }
  if (std::exchange(noted_, warning) != warning && !warning.ok())
    source_->options().on_note(std::string(warning.message()));
  problem.Update(warning);
  source_->options().on_problem(problem);
}

void WindowKeeper::AfterCommit() {
  if (manifest_->window_ms() != 0) KeepPruning();
  KeepChecking();
  ReportProblem();
}

void WindowKeeper::KeepChecking() {
  if (demands_base()) return;
  const absl::Status checked = checker_.Tend(*manifest_);
  if (!checked.ok() && !absl::IsCancelled(checked) && source_->options().window_ms != 0)
    DemandBase(checked);
}

void WindowKeeper::KeepPruning() {
  if (IsReady(pruning_)) {
    const absl::StatusOr<bool> done = pruning_.get();
    const Clock::time_point retry = Note("remove old files", done.status(), &pruning_problem_);
    if (!done.value_or(false)) {
      pruning_due_ = true;
      next_pruning_ = retry;
    }
  }
  if (pruning_.valid() || !pruning_due_ || Clock::now() < next_pruning_) return;
  pruning_due_ = false;
  pruning_ = Spawn("backup-prune",
                   [this, oldest = manifest_->bases(0), checkpoint = manifest_->last_mark()] {
                     return Prune(oldest, checkpoint);
                   });
}

absl::StatusOr<bool> WindowKeeper::Prune(const Base& oldest, uint64_t checkpoint) {
  const absl::StatusOr<std::vector<std::string>> names = archive_->List();
  if (!names.ok()) return names.status();
  const Expired expired = FindExpired(*names, oldest, std::min(checkpoint, LocalVersion()));
  if (!expired.names.empty()) source_->options().on_note(RemovalText(expired.names.size(), oldest));
  for (auto next = expired.names.begin(); next != expired.names.end() && !ended_.cancelled();) {
    const auto first = next;
    next += std::min<ptrdiff_t>(kRemovedTogetherMax, expired.names.end() - first);
    if (absl::Status status = archive_->Remove({first, next}); !status.ok()) return status;
  }
  return !expired.awaits_reader;
}

WindowKeeper::Clock::time_point WindowKeeper::Note(const char* task, const absl::Status& outcome,
                                                   absl::Status* problem) {
  if (outcome.ok()) {
    *problem = outcome;
  } else if (!absl::IsCancelled(outcome)) {
    *problem = {outcome.code(),
                absl::StrCat("the backup grows beyond its window, because it cannot ", task, ": ",
                             outcome.message())};
    source_->options().on_note(std::string(problem->message()));
  }
  return Clock::now() +
         std::min(std::chrono::milliseconds(source_->options().window_ms / 20), kRetryPauseMax);
}

}  // namespace rasputin::client::backup
