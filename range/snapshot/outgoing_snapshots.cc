// See outgoing_snapshots.h.

#include "range/snapshot/outgoing_snapshots.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <string>
#include <variant>
#include <vector>

#include "absl/strings/cord.h"
#include "kv/range_state/range_snapshot.h"
#include "range/replica/replica.h"
#include "range/snapshot/snapshot_format.h"
#include "rasputin/storage/v1/storage.pb.h"

namespace rasputin::range {
namespace {

using consensus::Instant;
using consensus::Message;
using consensus::SnapshotAck;
using consensus::SnapshotChunk;

// Chunks are small enough that this many pass per lease duration at the allowed rate. With larger
// chunks at a low rate, a transfer could be silent for so long that its receiver gives up. A row
// that exceeds the size travels alone.
constexpr int kChunksPerLease = 8;
constexpr uint64_t kChunkBytesMin = 1 << 10;
// Chunks share their stream with appends, so only this much is in flight to a store while this one
// proposes commands. Otherwise the window of chunks decides, unless its rows are very large.
constexpr uint64_t kBytesAheadOfAppendsMax = 1 << 20;
constexpr uint64_t kBytesInFlightMax = 8 << 20;

uint64_t ChunkBytesMax(const StoreOptions& options, const CopyPace& pace) {
  const double lease_seconds = std::chrono::duration<double>(options.lease_duration).count();
  const double bytes =
      static_cast<double>(pace.bytes_per_second_min()) * lease_seconds / kChunksPerLease;
  return std::clamp(static_cast<uint64_t>(bytes), kChunkBytesMin, kv::kSnapshotChunkBytesMax);
}

}  // namespace

OutgoingSnapshots::OutgoingSnapshots(const StoreOptions* options, const kv::Engine* engine,
                                     const kv::IndexedBatch* batch,
                                     const consensus::log::SharedLog* log, ReplicaTable* replicas,
                                     Outbox* outbox, const AbsorbedRanges* absorbed, CopyPace* pace,
                                     const ClockReading& now)
    : options_(options),
      engine_(engine),
      batch_(batch),
      log_(log),
      replicas_(replicas),
      outbox_(outbox),
      absorbed_(absorbed),
      pace_(pace),
      next_snapshot_id_(static_cast<uint64_t>(std::max<int64_t>(now.wall_us, 1))),
      bucket_(pace->NewBucket(now.boot)),
      origin_sequence_(replicas->context().next_origin_sequence) {
  replicas_->OnDrop([this](Replica* replica) { Cancel(replica->range()); });
}

void OutgoingSnapshots::BeginTransfers(const ClockReading& now) {
  for (auto it = queued_.begin(); it != queued_.end() && MayBeginSmall();) {
    const Transfer transfer = it->first;
    if (transfers_.size() >= options_->snapshots_max) {
      if (!it->second.has_value()) it->second = SizeOf(transfer.first);
      if (*it->second > options_->snapshot_small_bytes) {
        ++it;
        continue;
      }
    }
    it = queued_.erase(it);
    if (transfers_.count(transfer) == 0) BeginTransfer(now, transfer);
  }
}

bool OutgoingSnapshots::MayBeginSmall() const {
  if (transfers_.size() != options_->snapshots_max) {
    return transfers_.size() < options_->snapshots_max;
  }
  return std::ranges::all_of(transfers_, [this](const auto& one) {
    return one.second.size_bytes > options_->snapshot_small_bytes;
  });
}

// The engine may still count the rows of a dropped range, whose snapshot frees the receiver's disk.
uint64_t OutgoingSnapshots::SizeOf(RangeId range) const {
  const Replica* replica = replicas_->Find(range);
  if (replica == nullptr || replica->descriptor().dropped()) return 0;
  uint64_t bytes = 0;
  for (const kv::KeySpan& span : kv::SpansOf(BoundsOf(replica->descriptor()))) {
    bytes += engine_->ApproximateBytes(span.begin, span.end);
  }
  return bytes;
}

// The transfers send in rotation. Otherwise a small snapshot, which its range may need to elect a
// leader, would wait for the whole of a large one.
absl::Status OutgoingSnapshots::PumpTransfers(const ClockReading& now) {
  const uint64_t origin_sequence = replicas_->context().next_origin_sequence;
  if (std::exchange(origin_sequence_, origin_sequence) != origin_sequence) {
    writes_until_ = now.boot + options_->lease_duration / 2;
  }
  if (transfers_.empty()) return absl::OkStatus();
  bucket_.SetRate(now.boot, pace_->bytes_per_second());
  std::vector<Transfer> order;
  order.reserve(transfers_.size());
  for (const auto& [transfer, outgoing] : transfers_) order.push_back(transfer);
  std::rotate(order.begin(), std::upper_bound(order.begin(), order.end(), sent_last_), order.end());
  for (const Transfer& transfer : order) {
    absl::Status pumped = PumpTransfer(now, transfer);
    if (!pumped.ok()) return pumped;
  }
  return absl::OkStatus();
}

void OutgoingSnapshots::OnChunkAdvanced(const ClockReading& now, RangeId range, StoreId to) {
  for (auto& [transfer, outgoing] : transfers_) {
    if (transfer.first == range && outgoing.to_store == to) outgoing.sender->OnAdvanced(now.boot);
  }
}

void OutgoingSnapshots::OnAck(const ClockReading& now, const Message& message) {
  const auto found = transfers_.find({message.range, message.from});
  if (found == transfers_.end()) return;
  const auto& ack = std::get<SnapshotAck>(message.body);
  if (ack.snapshot_id != found->second.sender->snapshot_id()) return;
  found->second.source->OnReply(std::string(ack.reply));
  found->second.sender->OnAck(now.boot, ack);
}

Instant OutgoingSnapshots::NextDeadline() const {
  Instant at = Instant::max();
  for (const auto& [transfer, outgoing] : transfers_) {
    at = std::min(at, outgoing.sender->NextDeadline(bucket_));
  }
  return at;
}

void OutgoingSnapshots::BeginTransfer(const ClockReading& now, const Transfer& transfer) {
  Replica* replica = replicas_->Find(transfer.first);
  if (replica == nullptr || !replica->started() || replica->halt() != nullptr) return;
  const consensus::Member* member = replica->group().core().configuration().Find(transfer.second);
  if (member == nullptr) return;
  // Everything applied is written, so the engine's rows match the applied position exactly.
  CHECK(batch_->Empty());
  SnapshotSenderOptions options;
  options.snapshot_id = next_snapshot_id_++;
  options.position = replica->state().applied_position();
  options.retry_interval = options_->lease_duration / 4;
  options.timeout = kSnapshotTimeoutLeases * options_->lease_duration;
  storage::v1::SnapshotHeader header;
  header.set_format(kSnapshotFormat);
  *header.mutable_range() = replica->descriptor();
  header.set_size_bytes(SizeOf(transfer.first));
  absorbed_->AddToHeader(replica->descriptor(), &header);
  const ReplicaContext& context = replicas_->context();
  Outgoing outgoing;
  outgoing.source = std::make_shared<SnapshotSource>(engine_, BoundsOf(replica->descriptor()),
                                                     ChunkBytesMax(*options_, *pace_),
                                                     context.ports->readers, context.damaged);
  outgoing.to_store = member->store;
  outgoing.size_bytes = header.size_bytes();
  outgoing.sender = std::make_unique<SnapshotSender>(
      options, absl::Cord(header.SerializeAsString()),
      [source = outgoing.source.get()] { return source->Next(); }, now.boot);
  transfers_.emplace(transfer, std::move(outgoing));
  ++begun_count_;
}

absl::Status OutgoingSnapshots::PumpTransfer(const ClockReading& now, const Transfer& transfer) {
  const auto [range, member] = transfer;
  const auto found = transfers_.find(transfer);
  SnapshotSender& sender = *found->second.sender;
  Replica* replica = replicas_->Find(range);
  Message message;
  message.range = range;
  message.from = replica->self();
  message.to = member;
  message.from_store = replicas_->store();
  message.to_store = found->second.to_store;
  message.term = replica->group().core().term();
  // If the log was truncated past a snapshot that is not accepted yet, a newer one is needed.
  if (!sender.wanted() && sender.position().index < log_->Start(range).index) sender.GiveUp();
  if (found->second.source->TakeNews()) sender.OnSourceReady();
  sender.LimitWindow(WindowBytes(now, message.to_store));
  for (SnapshotChunk& chunk : sender.Pump(now.boot, &bucket_)) {
    pace_->OnCopied(chunk.data.size());
    bytes_sent_ += chunk.data.size();
    message.body = std::move(chunk);
    outbox_->Post(message);
    sent_last_ = transfer;
  }
  if (sender.wanted()) {
    receivers_.OnCopying(now.boot, range, member, sender.position().index, sender.bytes_acked());
  }
  if (sender.state() == SnapshotSender::State::kSending) return absl::OkStatus();
  if (sender.state() == SnapshotSender::State::kFailed) return sender.failure();
  const bool installed = sender.state() == SnapshotSender::State::kInstalled;
  if (installed) ++sent_count_;
  receivers_.OnCopyEnded(now.boot, range, member, installed);
  replica->group().core().OnSnapshotSent(now, member, installed);
  replicas_->Wake(replica);
  transfers_.erase(found);
  return absl::OkStatus();
}

// A chunk may begin just below the limit, so there is room left for one.
uint64_t OutgoingSnapshots::WindowBytes(const ClockReading& now, StoreId to) const {
  if (now.boot >= writes_until_) return kBytesInFlightMax;
  uint64_t sharing = 0;
  for (const auto& [transfer, outgoing] : transfers_) sharing += outgoing.to_store == to ? 1 : 0;
  CHECK_GT(sharing, 0u);
  const uint64_t share = std::max(kBytesAheadOfAppendsMax / sharing, kv::kSnapshotChunkBytesMax);
  return share - kv::kSnapshotChunkBytesMax + 1;
}

void OutgoingSnapshots::Cancel(RangeId range) {
  const Transfer first{range, ReplicaId()};
  const Transfer end{range.Next(), ReplicaId()};
  transfers_.erase(transfers_.lower_bound(first), transfers_.lower_bound(end));
  queued_.erase(queued_.lower_bound(first), queued_.lower_bound(end));
  receivers_.Forget(range);
}

}  // namespace rasputin::range
