// See piece_collector.h. After a failure the note is still there, and the next pass finds it.

#include "server/front/calls/object/piece_collector.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>

#include "kv/format/key.h"
#include "kv/object/object_rows.h"

namespace rasputin::server {
namespace {

using kv::Operation;
using storage::v1::ObjectCommand;
using storage::v1::ObjectNote;
using storage::v1::ObjectNotesDue;

// Upkeep rounds this up to its period.
constexpr Duration kOnePeriod(1);
// While a range has notes, the clock and the free space are looked at after so many periods.
constexpr int kPeriodsWithNotes = 3;
// In each period a store makes so many full reads that find nothing.
constexpr uint64_t kVainReadsPerPeriod = 2;
// A pass is forgotten after this time without a read, because its range may be led elsewhere.
constexpr Duration kPassAgeMax = std::chrono::hours(24);
// A range without a leader holds up a visit for this long.
constexpr Duration kStepTime = std::chrono::seconds(5);
// No clock that is nearly right makes a piece wait for longer.
constexpr uint64_t kNewestPieceWaitMs = 600'000;

ObjectTarget Step(const ClockReading& now, ObjectTarget target) {
  target.deadline = now.boot + kStepTime;
  return target;
}

}  // namespace

// One visit.
struct PieceCollector::Errand {
  uint64_t collection = 0;
  uint64_t range_id = 0;
  uint64_t keep_ms = 0;
  Upkeep::Done done;
  int notes_left = 0;
};

// Deleting objects must cure a full disk or quota, even if that cuts off their readers.
uint64_t PieceCollector::KeepMs(const type::v1::Collection& collection) const {
  const FrontOptions& options = items_->options();
  const DiskSpace disk = options.disk_space ? options.disk_space() : DiskSpace();
  const uint64_t wanted = std::min(options.objects.keep_free_bytes_min, disk.capacity_bytes / 5);
  return collection.over_quota() || disk.available_bytes < wanted ? 0
                                                                  : collection.options().keep_ms();
}

const PieceCollector::Pass& PieceCollector::PassOf(const ClockReading& now,
                                                   const UpkeepRange& range, uint64_t keep_ms) {
  if (now.boot - tidied_at_ > kPassAgeMax) {
    for (auto it = passes_.begin(); it != passes_.end();) {
      it = it->second.next_read_at < tidied_at_ ? passes_.erase(it) : std::next(it);
    }
    tidied_at_ = now.boot;
  }
  Pass& pass = passes_[range.descriptor.range_id()];
  if (pass.resume_key.has_value() && (range.end.empty() || *pass.resume_key < range.end))
    return pass;
  const std::array<uint64_t, 3> basis = {range.descriptor.generation(), range.floor, keep_ms};
  if (pass.basis != basis || pass.next_due <= items_->ClockVersion(now)) {
    pass = {range.start, basis, ~uint64_t{0}, pass.next_read_at};
  }
  return pass;
}

void PieceCollector::Visit(const ClockReading& now, const UpkeepRange& range, Upkeep::Done done) {
  const uint64_t keep_ms = KeepMs(range.collection);
  const Pass& pass = PassOf(now, range, keep_ms);
  if (!pass.resume_key.has_value()) {
    const bool has_notes = pass.next_due != ~uint64_t{0};
    return done(now,
                has_notes ? kPeriodsWithNotes * items_->options().upkeep_period : Duration::max());
  }
  if (now.boot < pass.next_read_at) return done(now, pass.next_read_at - now.boot);
  const auto errand = std::make_shared<Errand>(
      Errand{range.collection.id(), range.descriptor.range_id(), keep_ms, std::move(done)});
  storage::v1::ObjectQuery query;
  query.set_kind(storage::v1::ObjectQuery::KIND_NOTES);
  query.set_start_key(*pass.resume_key);
  query.set_keep_ms(keep_ms);
  query.set_steps_max(items_->options().objects.steps_max);
  RangeCall call = ItemRead(Operation::kObjectRead, errand->collection, query.start_key(),
                            absl::Cord(query.SerializeAsString()), now.boot + kStepTime);
  items_->Send(now, std::move(call),
               [this, errand](const ClockReading& when, const RangeAnswer& answer) {
                 if (!Succeeded(answer)) return errand->done(when, kOnePeriod);
                 OnNotes(when, errand, BodyOf<ObjectNotesDue>(answer));
               });
}

void PieceCollector::OnNotes(const ClockReading& now, const std::shared_ptr<Errand>& errand,
                             const ObjectNotesDue& due) {
  Pass& pass = passes_[errand->range_id];
  pass.resume_key.reset();
  if (!due.resume_key().empty()) pass.resume_key = due.resume_key();
  if (due.notes().empty()) {
    const FrontOptions& options = items_->options();
    const Duration cost =
        options.upkeep_period * due.steps() / (kVainReadsPerPeriod * options.objects.steps_max);
    pass.next_read_at = paid_until_ = std::max(paid_until_, now.boot) + cost;
    pass.next_due = std::min(pass.next_due, due.next_due());
    return errand->done(now, kOnePeriod);
  }
  pass.next_due = 0;
  errand->notes_left = due.notes_size();
  const Duration rest = pass.resume_key.has_value() ? Duration::zero() : kOnePeriod;
  for (const ObjectNotesDue::Note& note : due.notes()) {
    Abandon(now, {errand->collection, note.name(), {}}, note.id(), errand->keep_ms,
            [errand, rest](const ClockReading& when) {
              if (--errand->notes_left == 0) errand->done(when, rest);
            });
  }
}

void PieceCollector::Abandon(const ClockReading& now, const ObjectTarget& target, uint64_t note_id,
                             uint64_t keep_ms, const Dispatcher::Timer& done) {
  ObjectCommand command;
  command.set_note_id(note_id);
  command.set_keep_ms(keep_ms);
  items_->Send(now, Step(now, target).Write(Operation::kObjectAbandon, std::move(command)),
               [this, target, note_id, done](const ClockReading& when, const RangeAnswer& answer) {
                 if (!Succeeded(answer) || answer.response.body.empty()) return done(when);
                 const auto note = BodyOf<ObjectNote>(answer);
                 if (note.state() == ObjectNote::STATE_OPEN) ++counters_->uploads_timed_out;
                 Collect(when, target, note_id, note.head().upload(), done);
               });
}

void PieceCollector::Collect(const ClockReading& now, const ObjectTarget& target, uint64_t note_id,
                             const storage::v1::ObjectUpload& upload,
                             const Dispatcher::Timer& done) {
  const auto lowest = std::make_shared<uint64_t>(~uint64_t{0});
  const kv::KeySpan keys = kv::ObjectPieceKeys(target.name, upload.id());
  ItemWalk walk;
  walk.start = keys.begin;
  walk.end = keys.end;
  walk.call = [this, target, upload](const ClockReading& when, const std::string& from) {
    ObjectCommand command;
    *command.mutable_upload() = upload;
    // Pieces keep their versions when their range is taken back from the future [T-60].
    if (upload.newest_piece() > kv::VersionAfter(items_->ClockVersion(when), kNewestPieceWaitMs))
      command.mutable_upload()->clear_newest_piece();
    return Step(when, target).Write(Operation::kObjectCollect, std::move(command), {}, from);
  };
  walk.step = [lowest](const ClockReading&, const RangeAnswer& answer) {
    *lowest = std::min(*lowest, kv::ReadFixed64(std::string(answer.response.body)));
    return ItemWalk::Step();
  };
  walk.done = [this, target, note_id, lowest, until = upload.until(), done](
                  const ClockReading& when, const RangeAnswer& answer) {
    if (!Succeeded(answer)) return done(when);
    if (*lowest >= until) ++counters_->uploads_collected;
    ObjectCommand command;
    command.set_note_id(note_id);
    command.set_collected_at(*lowest);
    items_->Send(when, Step(when, target).Write(Operation::kObjectForget, std::move(command)),
                 [done](const ClockReading& later, const RangeAnswer&) { done(later); });
  };
  items_->Walk(now, std::move(walk));
}

}  // namespace rasputin::server
