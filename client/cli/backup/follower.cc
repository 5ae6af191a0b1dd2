// See follower.h.

#include "client/cli/backup/follower.h"

#include <algorithm>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "api/text/reason.h"
#include "client/cli/archive/backup_reader.h"
#include "client/cli/archive/pruning.h"
#include "client/versions.h"

namespace rasputin::client::backup {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds kStopCheckPause{20};
// The stores keep only recent changes in memory, so rounds go on between rare checkpoints.
constexpr milliseconds kRoundPauseMax{1000};
// Each range of a round costs the cluster one write.
constexpr milliseconds kPausePerRange{1};
constexpr milliseconds kLaggardNotePause{5000};

}  // namespace

Follower::Follower(Source* source, Archive* archive, Publisher* publisher, Manifest manifest)
    : source_(source),
      options_(source->options()),
      archive_(archive),
      manifest_(std::move(manifest)),
      durable_checkpoint_(manifest_.last_mark()),
      journal_(archive, publisher, &manifest_),
      holds_(source, {}),
      tracks_(source, archive, &manifest_, &journal_),
      window_(source, archive, &manifest_, &journal_) {
  holds_.Keep(tracks_.Unsaved());
}

absl::StatusOr<Manifest> Follower::Run(Source* source, Archive* archive, Publisher* publisher,
                                       Manifest manifest) {
  const BackupOptions& options = source->options();
  Follower follower(source, archive, publisher, std::move(manifest));
  if (absl::Status status = follower.Survey(); !status.ok()) return status;
  // [T-93] Only a backup from below cluster version 15 names no history. Its cells may also show
  // samples that no change will ever delete [C-56]. The first commit names the history.
  if (follower.manifest_.history().empty()) {
    options.on_note(
        "this backup is from before the upgrade, and cannot tell whether the nodes were put back "
        "on older disks since its last restore point, so it copies all rows again; if they were, "
        "copy the backup before its window removes the lost writes");
    follower.tracks_.CopyAgain();
  }
  absl::Status status = follower.Follow();
  if (status.ok()) status = follower.CatchUp();
  archive->StopWaiting();
  if (status.ok()) return follower.manifest_;
  options.on_note(absl::StrCat(
      "the backup is good up to restore point ", CheckpointText(follower.durable_checkpoint_),
      absl::IsOutOfRange(status) ? ", but cannot be continued; begin a new one in another folder"
                                 : "; the same command continues it"));
  if (api::IsBecause(status, api::Reason::kNoRoom) && follower.manifest_.bases_size() > 1)
    options.on_note("a shorter --window with --shorten-window frees room; delete no file yourself");
  return status;
}

absl::Status Follower::Survey() {
  const absl::StatusOr<std::vector<std::string>> names = archive_->List();
  if (!names.ok()) return names.status();
  orphans_ = FindOrphans(*names, manifest_);

  const std::string missing = FindMissing(*names, manifest_);
  if (missing.empty()) return absl::OkStatus();
  absl::Status damage = DamageError(archive_->PathOf(missing), "is missing");
  if (options_.window_ms == 0) return damage;
  window_.DemandBase(damage);
  return absl::OkStatus();
}

absl::Status Follower::Follow() {
  bool was_well = true;
  for (Clock::time_point next_commit; !options_.should_stop();) {
    const Clock::time_point began = Clock::now();
    const absl::StatusOr<Tracks::Round> round = tracks_.Advance(0);
    if (!round.ok() && !MayPassWithTime(round.status())) return round.status();
    absl::Status failure = round.ok() ? round->failure : round.status();
    milliseconds pause = std::min(options_.checkpoint_interval, kRoundPauseMax);
    if (round.ok()) {
      absl::Status status;
      if (began >= next_commit) {
        status = Commit();
        if (status.ok() && !round->found_gap) next_commit = began + options_.checkpoint_interval;
      }
      if (!status.ok() && !MayPassWithTime(status)) return status;
      failure.Update(status);
      const milliseconds of_ranges = kPausePerRange * static_cast<int64_t>(round->ranges);
      pause = round->found_gap ? kStopCheckPause
                               : std::max(pause, std::min(of_ranges, source_->default_hold() / 10));
    }
    if (std::exchange(was_well, failure.ok()) != failure.ok()) {
      options_.on_note(failure.ok() ? "following again"
                                    : absl::StrCat("waiting for the cluster: ", failure.message()));
    }
    while (Clock::now() < began + pause && !options_.should_stop())
      std::this_thread::sleep_for(kStopCheckPause);
  }
  return absl::OkStatus();
}

absl::Status Follower::CatchUp() {
  std::optional<uint64_t> goal;
  Clock::time_point until;
  for (uint64_t seen = UINT64_MAX, close_at = 0;; std::this_thread::sleep_for(kStopCheckPause)) {
    const absl::StatusOr<Tracks::Round> round = tracks_.Advance(close_at);
    if (!round.ok()) return round.status();
    if (absl::Status status = Commit(); !status.ok()) return status;
    if (!goal.has_value() && round->failure.ok()) goal = round->floor;
    if (goal.has_value() && durable_checkpoint_ >= *goal) return absl::OkStatus();
    close_at = goal.value_or(round->floor);
    for (const SavedCollection& saved : manifest_.collections()) {
      if (IsInGap(saved, close_at)) close_at = saved.version();
    }
    // A large object may take longer than the deadline, so only a standstill counts.
    const uint64_t records = goal.has_value() ? source_->records() : 0;
    if (std::exchange(seen, records) != records)
      until = Clock::now() + source_->cluster()->client.options().deadline;
    if (Clock::now() < until) continue;
    return round->failure.ok() ? absl::DeadlineExceededError("the last changes have not arrived")
                               : round->failure;
  }
}

bool Follower::MoveCheckpoints() {
  uint64_t lowest = tracks_.listed_at();
  uint64_t highest = 0;
  for (const SavedCollection& saved : manifest_.collections()) {
    if (!HasEnded(saved)) lowest = std::min(lowest, ReachOf(saved));
    highest = std::max(highest, std::min(saved.complete_to(), tracks_.listed_at()));
  }
  const uint64_t checkpoint = std::min(lowest, highest);
  const auto& all = manifest_.collections();
  const bool moves = checkpoint > manifest_.last_mark() &&
                     std::none_of(all.begin(), all.end(), [&](const SavedCollection& saved) {
                       return IsInGap(saved, checkpoint);
                     });
  if (moves) manifest_.set_last_mark(checkpoint);
  if (highest <= manifest_.partial_mark()) return moves;
  manifest_.set_partial_mark(highest);
  return true;
}

absl::Status Follower::Commit() {
  // [T-93] The jobs and the list may have been answered by a cluster that was put back since the
  // poll.
  if (absl::Status same = source_->CheckHistory(manifest_.history()); !same.ok()) return same;
  if (!MoveCheckpoints()) return absl::OkStatus();
  options_.save_permissions(&manifest_);
  absl::Status status = window_.BeforeCommit(tracks_.closed_at());
  if (status.ok()) status = journal_.Commit();
  if (!status.ok()) return status;
  holds_.Keep(tracks_.Unsaved());
  if (manifest_.last_mark() > durable_checkpoint_ && !window_.demands_base()) {
    durable_checkpoint_ = manifest_.last_mark();
    options_.on_checkpoint(manifest_);
  }
  NoteLaggards();
  // They only take space, and a window removes them in the end.
  archive_->Remove(std::exchange(orphans_, {})).IgnoreError();
  window_.AfterCommit();
  return absl::OkStatus();
}

void Follower::NoteLaggards() {
  if (Clock::now() < next_laggard_note_) return;
  const uint64_t recent = manifest_.partial_mark() - VersionAtMs(kLaggardNotePause.count());
  uint64_t checkpoint = manifest_.partial_mark();
  std::vector<std::string> names;
  for (const SavedCollection& saved : manifest_.collections()) {
    if (HasEnded(saved)) continue;
    if (ReachOf(saved) < recent) {
      names.push_back(saved.collection().name());
    } else {
      checkpoint = std::min(checkpoint, ReachOf(saved));
    }
  }
  if (names.empty()) return;
  next_laggard_note_ = Clock::now() + kLaggardNotePause;
  options_.on_note(absl::StrCat(
      "still copying '", names[0], "'",
      names.size() > 1 ? absl::StrCat(" and ", names.size() - 1, " more") : "",
      "; all other collections are saved up to restore point ", CheckpointText(checkpoint)));
}

}  // namespace rasputin::client::backup
