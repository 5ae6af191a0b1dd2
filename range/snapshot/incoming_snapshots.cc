// See incoming_snapshots.h.

#include "range/snapshot/incoming_snapshots.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <iterator>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/cord.h"
#include "kv/format/key.h"
#include "kv/range_state/range_rows.h"
#include "kv/range_state/range_snapshot.h"
#include "range/lifecycle/absorbed_ranges.h"
#include "range/replica/replica.h"
#include "range/snapshot/snapshot_format.h"
#include "range/snapshot/snapshot_receiver.h"
#include "range/snapshot/snapshot_sender.h"
#include "range/types/descriptor.h"
#include "range/types/readers.h"
#include "rasputin/storage/v1/storage.pb.h"

namespace rasputin::range {
namespace {

using consensus::Instant;
using consensus::Message;
using consensus::SnapshotAck;
using consensus::SnapshotChunk;
using consensus::SnapshotStatus;
using consensus::log::Lsn;

// A job takes no further piece once it has this much, so that acknowledgements keep flowing.
constexpr uint64_t kStagedAtOnceBytes = 512 << 10;
// A turn may wait for a flush of this share of StoreOptions::flush_bytes.
constexpr uint64_t kAwaitedFlushDivisor = 32;
// A refusal outlasts the learner that met it, so that placement does not choose this store again.
constexpr consensus::Duration kRefusalKeptFor = std::chrono::minutes(10);

SnapshotStatus StatusAfter(const absl::Status& failure) {
  return absl::IsDataLoss(failure) ? SnapshotStatus::kLost : SnapshotStatus::kBusy;
}

// Returns whether the transfer has something to stage, and no job.
bool HasWorkToStage(const StagedSnapshot& staged) {
  return !staged.is_staging && !staged.is_whole &&
         (!staged.pieces.empty() || staged.receiver->complete());
}

// Checks a snapshot whose chunks are all staged, and ends its staging.
absl::Status MakeWhole(StagedSnapshot* staged) {
  const absl::StatusOr<kv::AppliedState> applied =
      kv::DecodeAppliedState(staged->writer->applied_row());
  const consensus::LogPosition& position = staged->receiver->position();
  if (!applied.ok() || applied->index != position.index.value() ||
      applied->term != position.term.value() ||
      staged->writer->descriptor_row() != staged->header.range().SerializeAsString()) {
    return absl::DataLossError("a snapshot is not of the position and the range that it names");
  }
  staged->applied = *applied;
  staged->is_whole = true;
  staged->ack.next_sequence = staged->receiver->Ack().next_sequence;
  return staged->writer->Finish();
}

// Adds the rows to replace for each absorbed range, and sorts the spans. A leftover replica loses
// all its own rows but the tombstone. For any other range only the record is replaced.
void AddSpans(const std::set<RangeId>& replicas,
              const std::map<RangeId, storage::v1::AbsorbedRange>& absorbed,
              std::vector<kv::KeySpan>* spans) {
  for (const auto& [range, row] : absorbed) {
    const std::string begin = kv::AbsorbedKey(range.value());
    const bool whole = replicas.count(range) != 0;
    spans->push_back({begin, whole ? kv::RangeRowsEnd(range.value()) : begin + '\0'});
  }
  std::sort(spans->begin(), spans->end(),
            [](const kv::KeySpan& a, const kv::KeySpan& b) { return a.begin < b.begin; });
}

}  // namespace

class IncomingSnapshots::StageJob final : public Job {
 public:
  StageJob(IncomingSnapshots* owner, const StagedSnapshot& staged)
      : range(staged.envelope.range), writer(staged.writer), owner_(owner) {}

  void Run() override {
    for (absl::Cord& piece : pieces) {
      if (status.ok()) status = writer->Add(piece.Flatten());
    }
  }

  absl::Status Finish(const ClockReading& now) override {
    if (owner_->OnStaged(*this)) owner_->Stage(now, range);
    return absl::OkStatus();
  }

  const RangeId range;
  const std::shared_ptr<kv::RangeSnapshotWriter> writer;
  std::vector<absl::Cord> pieces;
  absl::Status status;

 private:
  IncomingSnapshots* const owner_;
};

IncomingSnapshots::IncomingSnapshots(const StoreOptions* options, kv::Engine* engine,
                                     const ReplicaTable* replicas, Outbox* outbox,
                                     SnapshotAdmission* admission, SnapshotInstaller* installer,
                                     CopyPace* pace)
    : options_(options),
      engine_(engine),
      replicas_(replicas),
      outbox_(outbox),
      admission_(admission),
      installer_(installer),
      pace_(pace) {}

void IncomingSnapshots::OnChunk(const ClockReading& now, const Message& message) {
  outbox_->Post(outbox_->MakeReply(message, TakeChunk(now, message)));
  Stage(now, message.range);
}

absl::Status IncomingSnapshots::InstallComplete(const ClockReading& now, Lsn durable) {
  for (auto it = transfers_.begin(); it != transfers_.end();) Stage(now, (it++)->first);
  for (auto it = transfers_.begin(); it != transfers_.end();) {
    StagedSnapshot& staged = it->second;
    bool over = now.boot >= staged.receiver->heard_at() + Timeout();
    if (staged.is_whole && now.boot >= installer_->retry_at()) {
      absl::StatusOr<bool> done = TryInstall(now, durable, &staged);
      if (!done.ok()) return done.status();
      over = *done;
    }
    it = over ? transfers_.erase(it) : std::next(it);
  }
  return absl::OkStatus();
}

SnapshotAck IncomingSnapshots::TakeChunk(const ClockReading& now, const Message& message) {
  const auto& chunk = std::get<SnapshotChunk>(message.body);
  const auto answer = [&chunk](SnapshotStatus status) {
    return SnapshotAck{chunk.snapshot_id, 0, status};
  };
  auto found = transfers_.find(message.range);
  const bool known = found != transfers_.end() &&
                     found->second.receiver->snapshot_id() == chunk.snapshot_id &&
                     found->second.envelope.from == message.from;
  if (!known) {
    const Replica* replica = replicas_->Find(message.range);
    if (replica != nullptr && replica->self() == message.to &&
        replica->applied() >= chunk.position.index) {
      if (!replica->started()) return answer(SnapshotStatus::kReceiving);
      return answer(replica->installed_snapshot == chunk.snapshot_id ? SnapshotStatus::kInstalled
                                                                     : SnapshotStatus::kRefused);
    }
    if (chunk.sequence != 0) return answer(SnapshotStatus::kLost);
    const std::optional<SnapshotStatus> refusal = BeginReceiving(now, message);
    if (refusal.has_value()) return answer(*refusal);
    found = transfers_.find(message.range);
  }
  absl::Status taken = TakePieces(now, chunk, &found->second);
  if (taken.ok()) return found->second.ack;
  transfers_.erase(found);
  return answer(StatusAfter(taken));
}

std::optional<SnapshotStatus> IncomingSnapshots::BeginReceiving(const ClockReading& now,
                                                                const Message& message) {
  const auto& chunk = std::get<SnapshotChunk>(message.body);
  storage::v1::SnapshotHeader header;
  if (!header.ParseFromString(std::string(chunk.data)) || header.format() != kSnapshotFormat ||
      header.range().range_id() != message.range.value() ||
      header.range().start_key().size() < CollectionPrefix(0).size()) {
    return SnapshotStatus::kRefused;
  }
  StagedSnapshot staged;
  std::optional<SnapshotStatus> refusal =
      admission_->Check(now, message, header, chunk.position, &staged.superseded);
  if (refusal.has_value()) return refusal;
  if (IsOfferOutdated(message.range)) return SnapshotStatus::kRefused;
  if (IsReceivingKeysOf(now, header.range())) return SnapshotStatus::kBusy;
  auto found = transfers_.find(message.range);
  if (found != transfers_.end()) {
    const bool anew = found->second.envelope.from == message.from &&
                      found->second.receiver->snapshot_id() < chunk.snapshot_id;
    if (!anew && !IsSilent(now, found->second)) return SnapshotStatus::kBusy;
    transfers_.erase(found);
  }
  if (!HasSlotFor(header)) return SnapshotStatus::kBusy;
  std::erase_if(refusals_, [&](const auto& one) {
    return one.first == message.range || now.boot >= one.second.forgotten_at;
  });
  staged.reserved_bytes = NeededBytes(header);
  if (!HasRoom(staged.reserved_bytes)) {
    refusals_[message.range] = {staged.reserved_bytes, now.boot + kRefusalKeptFor};
    return SnapshotStatus::kBusy;
  }
  staged.replaced = admission_->ReplacedBy(header.range(), staged.superseded);
  std::vector<kv::KeySpan> spans = kv::SpansOf(BoundsOf(staged.replaced));
  AddSpans(staged.superseded.replicas, staged.superseded.absorbed, &spans);
  std::map<std::string, std::string> remembered;
  for (const auto& [range, absorbed] : staged.superseded.absorbed) {
    remembered[kv::AbsorbedKey(range.value())] = absorbed.SerializeAsString();
  }
  absl::StatusOr<std::unique_ptr<kv::RangeSnapshotWriter>> writer = kv::RangeSnapshotWriter::Begin(
      BoundsOf(header.range()), std::move(spans), std::move(remembered), engine_);
  if (!writer.ok()) return SnapshotStatus::kBusy;
  staged.envelope = message;
  staged.envelope.body = SnapshotAck{chunk.snapshot_id, 0, SnapshotStatus::kInstalled};
  staged.header = std::move(header);
  staged.receiver = std::make_unique<SnapshotReceiver>(chunk, now.boot);
  staged.writer = *std::move(writer);
  staged.bucket = pace_->NewBucket(now.boot);
  staged.ack = {chunk.snapshot_id, 0, SnapshotStatus::kReceiving,
                absl::Cord(staged.writer->reply())};
  transfers_.emplace(message.range, std::move(staged));
  return std::nullopt;
}

// Large transfers take minutes, for which the meta range must not wait.
bool IncomingSnapshots::HasSlotFor(const storage::v1::SnapshotHeader& header) const {
  if (transfers_.size() < options_->snapshots_max) return true;
  return header.size_bytes() <= options_->snapshot_small_bytes &&
         std::ranges::all_of(transfers_, [this](const auto& one) {
           return one.second.header.size_bytes() > options_->snapshot_small_bytes;
         });
}

// A lagging member holds its old rows until the new ones are whole. At best the two share
// the separated values [C-7]. A small snapshot is simply tried, because it may be what frees a full
// disk.
uint64_t IncomingSnapshots::NeededBytes(const storage::v1::SnapshotHeader& header) const {
  uint64_t bytes = header.size_bytes();
  // The first compaction writes the copy again. Old rows can be purged to make that room.
  uint64_t rewritten = bytes;
  for (const kv::KeySpan& span : kv::SpansOf(BoundsOf(header.range()))) {
    bytes -= std::min(bytes, engine_->ApproximateSeparatedBytes(span.begin, span.end));
    rewritten -= std::min(rewritten, engine_->ApproximateBytes(span.begin, span.end));
  }
  return bytes > options_->snapshot_small_bytes ? bytes + rewritten : 0;
}

bool IncomingSnapshots::HasRoom(uint64_t bytes) const {
  if (bytes == 0) return true;
  for (const auto& [range, staged] : transfers_) bytes += staged.reserved_bytes;
  return engine_->HasRoomToStage(bytes);
}

std::vector<RangeId> IncomingSnapshots::ListRefused(const ClockReading& now) const {
  std::vector<RangeId> ranges;
  for (const auto& [range, refusal] : refusals_) {
    if (now.boot < refusal.forgotten_at && !HasRoom(refusal.needed_bytes)) ranges.push_back(range);
  }
  return ranges;
}

// The leader may have decided on a snapshot before this replica was made, and sends nothing
// else until that is answered. After a refusal it tries its log, and offers again if it must.
bool IncomingSnapshots::IsOfferOutdated(RangeId range) {
  Replica* replica = replicas_->Find(range);
  if (replica == nullptr || !replica->started() || replica->halt() != nullptr) return false;
  const consensus::Index made_at = std::exchange(replica->made_at, consensus::Index());
  return made_at.IsSet() && replica->group().core().last_index() == made_at;
}

// A range may split while it is copied. If the child's snapshot came first, the parent's
// would no longer fit. The receiver gets the child from the parent's log instead.
bool IncomingSnapshots::IsReceivingKeysOf(const ClockReading& now,
                                          const RangeDescriptor& descriptor) const {
  return std::any_of(transfers_.begin(), transfers_.end(), [&](const auto& transfer) {
    const auto& [range, staged] = transfer;
    return range.value() != descriptor.range_id() && !IsSilent(now, staged) &&
           Overlaps(staged.header.range(), descriptor);
  });
}

absl::Status IncomingSnapshots::TakePieces(const ClockReading& now, const SnapshotChunk& chunk,
                                           StagedSnapshot* staged) {
  if (chunk.sequence >= staged->ack.next_sequence + kSnapshotWindowChunks) return absl::OkStatus();
  std::vector<absl::Cord> pieces;
  absl::Status status = staged->receiver->Take(now.boot, chunk, &pieces);
  if (!status.ok()) return status;
  for (absl::Cord& piece : pieces) {
    if (staged->ack.next_sequence == 0) {
      staged->ack.next_sequence = 1;  // The header was read when the transfer began.
    } else {
      staged->pieces.push_back(std::move(piece));
    }
  }
  return absl::OkStatus();
}

void IncomingSnapshots::Stage(const ClockReading& now, RangeId range) {
  const auto found = transfers_.find(range);
  if (found == transfers_.end()) return;
  StagedSnapshot& staged = found->second;
  staged.bucket->SetRate(now.boot, pace_->bytes_per_second());
  while (HasWorkToStage(staged) && (staged.pieces.empty() || staged.bucket->MayTake(now.boot))) {
    auto job = std::make_unique<StageJob>(this, staged);
    // The turn itself appends separated values, as it does for commands, and takes a lone trailer.
    bool in_turn = staged.pieces.empty();
    uint64_t bytes = 0;
    while (!in_turn && !staged.pieces.empty() && bytes < kStagedAtOnceBytes) {
      in_turn = staged.writer->NeedsWritingThread(staged.pieces.front().Flatten());
      if (in_turn && !job->pieces.empty()) {
        in_turn = false;
        break;
      }
      bytes += job->pieces.emplace_back(std::move(staged.pieces.front())).size();
      staged.pieces.pop_front();
    }
    staged.bucket->Take(bytes);
    pace_->OnCopied(bytes);
    bytes_staged_ += bytes;
    staged.reserved_bytes -= std::min(staged.reserved_bytes, bytes);
    staged.is_staging = true;
    if (!in_turn) {
      return replicas_->context().ports->readers->Start(kSnapshotStageQueue, std::move(job));
    }
    job->Run();
    if (!OnStaged(*job)) return;
  }
}

bool IncomingSnapshots::OnStaged(const StageJob& job) {
  const auto found = transfers_.find(job.range);
  if (found == transfers_.end() || found->second.writer != job.writer) return false;
  StagedSnapshot& staged = found->second;
  CHECK(std::exchange(staged.is_staging, false)) << "one job stages at a time";
  staged.ack.next_sequence += job.pieces.size();
  staged.ack.reply = staged.writer->reply();
  absl::Status status = job.status;
  if (status.ok() && staged.pieces.empty() && staged.receiver->complete()) {
    status = MakeWhole(&staged);
  }
  if (!status.ok()) staged.ack = {staged.ack.snapshot_id, 0, StatusAfter(status)};
  outbox_->Post(outbox_->MakeReply(staged.envelope, staged.ack));
  if (!status.ok()) transfers_.erase(found);
  return status.ok();
}

bool IncomingSnapshots::IsSilent(const ClockReading& now, const StagedSnapshot& staged) const {
  return now.boot >= staged.receiver->heard_at() + 2 * options_->lease_duration;
}

consensus::Duration IncomingSnapshots::Timeout() const {
  return kSnapshotTimeoutLeases * options_->lease_duration;
}

absl::StatusOr<bool> IncomingSnapshots::TryInstall(const ClockReading& now, Lsn durable,
                                                   StagedSnapshot* staged) {
  const absl::StatusOr<bool> waits = staged->flush_ahead.Waits(
      now.boot, options_->lease_duration, engine_,
      std::min(options_->flush_bytes / kAwaitedFlushDivisor, FlushAhead::kSmallBytes));
  if (!waits.ok()) return waits.status();
  if (*waits) return false;
  CHECK(staged->is_whole && !staged->is_staging) << "[H-13] only a whole snapshot is installed";
  Superseded superseded;
  const std::optional<SnapshotStatus> refusal = admission_->Check(
      now, staged->envelope, staged->header, staged->receiver->position(), &superseded);
  if (refusal.has_value() || !admission_->StillFits(*staged, superseded)) return true;
  absl::StatusOr<bool> installed = installer_->Install(now, durable, staged);
  // A full disk has destroyed the staged rows. The sender learns that they are lost and begins
  // anew.
  if (absl::IsAborted(installed.status())) return true;
  if (!installed.ok() || !*installed) return installed;
  for (const auto& [range, absorbed] : superseded.absorbed) Cancel(range);
  return true;
}

bool IncomingSnapshots::IsReceiving(const ClockReading& now, RangeId range) const {
  const auto found = transfers_.find(range);
  return found != transfers_.end() && !IsSilent(now, found->second);
}

void IncomingSnapshots::OnLogRemoved(RangeId range) {
  const auto found = transfers_.find(range);
  if (found != transfers_.end()) found->second.hard_state_lsn = Lsn();
}

Instant IncomingSnapshots::NextDeadline(Lsn durable) const {
  Instant at = Instant::max();
  for (const auto& [range, staged] : transfers_) {
    if (!staged.is_whole) {
      at = std::min(at, staged.receiver->heard_at() + Timeout());
      if (HasWorkToStage(staged)) at = std::min(at, staged.bucket->NextAt());
    } else if (!staged.hard_state_lsn.IsSet() || staged.hard_state_lsn <= durable) {
      // A snapshot that waits for the log sets no deadline, because the sync causes a turn. A
      // deadline in the past would keep the executor spinning while the disk stalls.
      const Instant look_at = staged.flush_ahead.look_at();
      at = std::min(at, std::max(look_at, installer_->retry_at()));
    }
  }
  return at;
}

}  // namespace rasputin::range
