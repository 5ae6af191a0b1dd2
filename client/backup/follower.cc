// See follower.h.

#include "client/backup/follower.h"

#include <algorithm>
#include <chrono>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"

namespace rasputin::client::backup {
namespace {

using Clock = std::chrono::steady_clock;

constexpr auto kPause = std::chrono::milliseconds(20);

}  // namespace

Follower::Follower(const BackupOptions* options, Source* source, Manifest manifest,
                   const std::shared_ptr<SnapshotKeeper>& snapshot)
    : options_(options), source_(source), manifest_(std::move(manifest)) {
  for (const SavedCollection& saved : manifest_.collections) {
    if (saved.dropped) continue;
    recorders_[saved.collection.id()] =
        std::make_unique<ChangeRecorder>(source_->client(), options_->folder, saved, snapshot);
  }
}

absl::StatusOr<Manifest> Follower::Run() {
  absl::Status status;
  while (status.ok() || MayPassWithTime(status)) {
    const Clock::time_point next = Clock::now() + options_->mark_interval;
    while (Clock::now() < next && !options_->should_stop()) std::this_thread::sleep_for(kPause);
    if (options_->should_stop()) {
      status = CatchUp();
      break;
    }
    const bool was_well = std::exchange(status, Step()).ok();
    if (was_well && MayPassWithTime(status)) {
      options_->on_note(absl::StrCat("waiting for the cluster: ", status.message()));
    }
    if (!was_well && status.ok()) options_->on_note("following again");
  }
  if (status.ok()) return manifest_;
  options_->on_note(absl::StrCat(
      "the backup is good up to restore point ", MarkText(manifest_.last_mark),
      absl::IsOutOfRange(status) ? ", but cannot be continued; begin a new one in another folder"
                                 : "; the same command continues it"));
  return status;
}

absl::Status Follower::CatchUp() {
  if (absl::Status stepped = Step(); !stepped.ok()) return stepped;
  const absl::StatusOr<uint64_t> present = source_->Present(listed_);
  if (!present.ok()) return present.status();
  Clock::time_point until;
  for (uint64_t seen = UINT64_MAX; manifest_.last_mark < *present;) {
    // A large object may take longer than the deadline, so only a standstill counts.
    uint64_t bytes = 0;
    for (const SavedCollection& saved : manifest_.collections) {
      if (saved.complete_to < *present) bytes += saved.changes.bytes;
    }
    if (std::exchange(seen, bytes) != bytes)
      until = Clock::now() + source_->client()->options().deadline;
    if (Clock::now() > until)
      return absl::DeadlineExceededError("the last changes have not arrived");
    std::this_thread::sleep_for(5 * kPause);
    if (absl::Status stepped = Step(); !stepped.ok()) return stepped;
  }
  return absl::OkStatus();
}

// The list is read after the positions. So it has every collection that a transaction below them
// may have written, and it shows whether a stream's name still meant the same collection.
absl::Status Follower::Step() {
  Positions positions;
  for (const auto& [id, recorder] : recorders_) {
    const absl::StatusOr<ChangeRecorder::Position> position = recorder->Sync();
    if (!position.ok()) return position.status();
    if (!position->note.empty()) options_->on_note(position->note);
    positions[id] = *position;
  }
  absl::StatusOr<Source::Collections> listed = source_->List(manifest_.names);
  if (!listed.ok()) return listed.status();
  listed_ = *std::move(listed);
  if (absl::Status same = CheckListed(); !same.ok()) return same;
  const absl::Status streams = TakePositions(positions);
  if (!streams.ok() && !MayPassWithTime(streams)) return streams;
  const bool has_new = std::any_of(listed_.begin(), listed_.end(), [&](const auto& one) {
    return recorders_.count(one.first) == 0;
  });
  absl::Status status = has_new ? AddNewCollections() : MoveMark();
  status.Update(streams);
  return status;
}

// Nodes of version 0.2.0 do not refuse a call that is meant for another cluster.
absl::Status Follower::CheckListed() const {
  for (const SavedCollection& saved : manifest_.collections) {
    const auto found = listed_.find(saved.collection.id());
    if (found == listed_.end()) continue;
    const bool same = found->second.name() == saved.collection.name() &&
                      found->second.type() == saved.collection.type();
    if (same && !saved.dropped) continue;
    return absl::OutOfRangeError(absl::StrCat(
        "the history of the backup is gone: the collection '", saved.collection.name(),
        same ? "' is back after its drop" : "' has another name or type",
        ", so the cluster was recovered or another cluster answers; check --endpoints"));
  }
  return absl::OkStatus();
}

absl::Status Follower::TakePositions(const Positions& positions) {
  absl::Status worst;
  for (SavedCollection& saved : manifest_.collections) {
    if (saved.dropped) continue;
    const uint64_t id = saved.collection.id();
    const ChangeRecorder::Position& position = positions.at(id);
    if (const auto found = listed_.find(id); found != listed_.end()) {
      saved.collection = found->second;
      if (!position.stream.ok() && (worst.ok() || MayPassWithTime(worst))) worst = position.stream;
    } else {
      // The list also lacks a collection that the user may no longer see. Asking by name tells.
      const auto named = source_->List({saved.collection.name()});
      if (!named.ok()) return named.status();
      if (named->count(id) != 0) continue;
      saved.dropped = true;
      next_mark_min_.reset();
      recorders_.erase(id);
      if (named->empty()) {
        saved.changes = position.changes;
        saved.complete_to = position.complete_to;
      }
      options_->on_note(absl::StrCat("the collection '", saved.collection.name(),
                                     "' was dropped; it can be restored up to restore point ",
                                     MarkText(saved.complete_to)));
      continue;
    }
    saved.changes = position.changes;
    saved.complete_to = position.complete_to;
  }
  return worst;
}

absl::Status Follower::AddNewCollections() {
  const absl::StatusOr<Source::Copy> copy = source_->CopyMissing(manifest_);
  if (!copy.ok()) return copy.status();
  for (const SavedCollection& saved : copy->collections) {
    manifest_.collections.push_back(saved);
    recorders_[saved.collection.id()] = std::make_unique<ChangeRecorder>(
        source_->client(), options_->folder, saved, copy->snapshot);
    options_->on_note(absl::StrCat("the new collection '", saved.collection.name(),
                                   "' is saved from restore point ", MarkText(saved.version)));
  }
  return absl::OkStatus();
}

absl::Status Follower::MoveMark() {
  if (!next_mark_min_.has_value()) {
    const absl::StatusOr<uint64_t> present = source_->Present(listed_);
    // The next step finds the collection that was dropped meanwhile.
    if (!present.ok())
      return absl::IsNotFound(present.status()) ? absl::OkStatus() : present.status();
    next_mark_min_ = *present;
  }
  uint64_t lowest = UINT64_MAX;
  uint64_t highest = 0;
  uint64_t newest_rows = 0;
  for (const SavedCollection& saved : manifest_.collections) {
    if (!saved.dropped) lowest = std::min(lowest, saved.complete_to);
    highest = std::max(highest, saved.complete_to);
    newest_rows = std::max(newest_rows, saved.version);
  }
  const uint64_t mark = std::min(lowest, highest);
  if (mark <= manifest_.last_mark || mark < std::max(newest_rows, *next_mark_min_))
    return absl::OkStatus();
  Manifest next = manifest_;
  next.last_mark = mark;
  if (absl::Status written = WriteManifest(options_->folder, next); !written.ok()) return written;
  manifest_.last_mark = mark;
  options_->on_mark(manifest_);
  return absl::OkStatus();
}

}  // namespace rasputin::client::backup
