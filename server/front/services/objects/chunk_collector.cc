// See chunk_collector.h. After a failure the note is still there, and the next pass finds it.

#include "server/front/services/objects/chunk_collector.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>

#include "kv/format/key.h"
#include "kv/object/object_rows.h"
#include "server/front/calls/items.h"

namespace rasputin::server {
namespace {

using kv::Operation;
using storage::v1::ObjectCommand;
using storage::v1::ObjectNote;
using storage::v1::ObjectNotesDue;

// Upkeep rounds this up to its period.
constexpr Duration kNextPeriod(1);
// While a range has notes, the clock and the free space are looked at after this many periods.
constexpr int kPeriodsWithNotes = 3;
// In each period a store makes this many full reads that find nothing.
constexpr uint64_t kVainReadsPerPeriod = 2;
// A pass is forgotten after this time without a read, because its range may be led elsewhere.
constexpr Duration kPassAgeMax = std::chrono::hours(24);
// A range without a leader holds up a visit for this long.
constexpr Duration kStepTime = std::chrono::seconds(5);
// No clock that is nearly right makes a chunk wait for longer.
constexpr uint64_t kNewestChunkWaitMs = 600'000;

ObjectTarget Step(const ClockReading& now, ObjectTarget target) {
  target.deadline = now.boot + kStepTime;
  return target;
}

}  // namespace

// Deleting objects must cure a full disk or quota, even if that cuts off their readers. Ended
// objects do not count against the quota, but a range keeps no more of them than that.
uint64_t ChunkCollector::KeepMs(const UpkeepRange& range) const {
  const DiskSpace disk = options_->disk_space ? options_->disk_space() : DiskSpace();
  const uint64_t wanted = std::min(options_->objects.keep_free_bytes_min, disk.capacity_bytes / 5);
  const uint64_t quota = range.collection.options().quota_bytes();
  const auto pass = passes_.find(range.descriptor.range_id());
  // A pass that has begun for this reason goes on for it.
  const bool keeps_too_much = quota != 0 && pass != passes_.end() &&
                              (pass->second.kept_bytes > quota ||
                               (pass->second.resume_key.has_value() && pass->second.basis[2] == 0));
  return range.collection.over_quota() || keeps_too_much || disk.available_bytes < wanted
             ? 0
             : range.collection.options().keep_ms();
}

const ChunkCollector::Pass& ChunkCollector::PassOf(const UpkeepRange& range, uint64_t keep_ms) {
  if (scheduler_->now().boot - tidied_at_ > kPassAgeMax) {
    for (auto it = passes_.begin(); it != passes_.end();) {
      it = it->second.next_read_at < tidied_at_ ? passes_.erase(it) : std::next(it);
    }
    tidied_at_ = scheduler_->now().boot;
  }
  Pass& pass = passes_[range.descriptor.range_id()];
  if (pass.resume_key.has_value() && (range.end.empty() || *pass.resume_key < range.end))
    return pass;
  const std::array<uint64_t, 3> basis = {range.descriptor.generation(), range.floor, keep_ms};
  if (pass.basis != basis || pass.next_due <= store_->ClockVersion(scheduler_->now())) {
    pass = {range.start, basis, ~uint64_t{0}, pass.next_read_at};
  }
  return pass;
}

Task<Duration> ChunkCollector::Visit(UpkeepRange range) {
  const uint64_t keep_ms = KeepMs(range);
  const Pass before = PassOf(range, keep_ms);
  if (!before.resume_key.has_value()) {
    const bool has_notes = before.next_due != ~uint64_t{0};
    co_return has_notes ? kPeriodsWithNotes * options_->upkeep_period : Duration::max();
  }
  if (scheduler_->now().boot < before.next_read_at)
    co_return before.next_read_at - scheduler_->now().boot;

  storage::v1::ObjectQuery query;
  query.set_kind(storage::v1::ObjectQuery::KIND_NOTES);
  query.set_start_key(*before.resume_key);
  query.set_keep_ms(keep_ms);
  query.set_steps_max(options_->objects.steps_max);
  RangeCall call =
      ItemRead(Operation::kObjectRead, range.collection.id(), query.start_key(),
               absl::Cord(query.SerializeAsString()), scheduler_->now().boot + kStepTime);
  const auto due = co_await dispatcher_->Ask<ObjectNotesDue>(std::move(call));
  if (!due.ok()) co_return kNextPeriod;

  Pass& pass = passes_[range.descriptor.range_id()];
  pass.resume_key.reset();
  pass.kept_bytes += due->kept_bytes();
  if (!due->resume_key().empty()) pass.resume_key = due->resume_key();
  if (due->notes().empty()) {
    const Duration cost = options_->upkeep_period * due->steps() /
                          (kVainReadsPerPeriod * options_->objects.steps_max);
    pass.next_read_at = paid_until_ = std::max(paid_until_, scheduler_->now().boot) + cost;
    pass.next_due = std::min(pass.next_due, due->next_due());
    co_return kNextPeriod;
  }
  pass.next_due = 0;
  TaskGroup notes(scheduler_);
  for (const ObjectNotesDue::Note& note : due->notes())
    notes.Spawn(Collect({range.collection.id(), note.name(), {}}, note.id(), keep_ms));
  co_await notes.Join();
  co_return due->resume_key().empty() ? kNextPeriod : Duration::zero();
}

Task<> ChunkCollector::Collect(ObjectTarget target, uint64_t note_id, uint64_t keep_ms) {
  ObjectCommand abandon;
  abandon.set_note_id(note_id);
  abandon.set_keep_ms(keep_ms);
  RangeCall call =
      Step(scheduler_->now(), target).Write(Operation::kObjectAbandon, std::move(abandon));
  const auto note = co_await dispatcher_->Ask<ObjectNote>(std::move(call));
  if (!note.ok() || note.response.body.empty()) co_return;
  if (note->state() == ObjectNote::STATE_OPEN) ++counters_->objects.uploads_timed_out;

  const AnswerOr<uint64_t> collected_at = co_await RemoveChunks(target, note->head().upload());
  if (!collected_at.ok()) co_return;
  if (*collected_at >= note->head().upload().until()) ++counters_->objects.uploads_collected;

  ObjectCommand forget;
  forget.set_note_id(note_id);
  forget.set_collected_at(*collected_at);
  call = Step(scheduler_->now(), target).Write(Operation::kObjectForget, std::move(forget));
  co_await dispatcher_->Send(std::move(call));
}

Task<AnswerOr<uint64_t>> ChunkCollector::RemoveChunks(ObjectTarget target,
                                                      storage::v1::ObjectUpload upload) {
  const kv::KeySpan keys = kv::ObjectChunkKeys(target.name, upload.id());
  uint64_t lowest = ~uint64_t{0};
  for (std::optional<std::string> from = keys.begin; from.has_value();) {
    ObjectCommand command;
    *command.mutable_upload() = upload;
    // Chunks keep their versions when their range is taken back from the future [T-60].
    if (upload.newest_piece() >
        kv::VersionAfter(store_->ClockVersion(scheduler_->now()), kNewestChunkWaitMs))
      command.mutable_upload()->clear_newest_piece();
    RangeCall call = Step(scheduler_->now(), target)
                         .Write(Operation::kObjectCollect, std::move(command), {}, *from);
    const RangeAnswer answer = co_await dispatcher_->Send(std::move(call));
    if (!answer.ok()) co_return answer;
    lowest = std::min(lowest, kv::ReadFixed64(std::string(answer.response.body)));
    from = KeyAfterRange(answer.descriptor, keys.end);
  }
  co_return lowest;
}

}  // namespace rasputin::server
