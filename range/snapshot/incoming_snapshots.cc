// See incoming_snapshots.h.

#include "range/snapshot/incoming_snapshots.h"

#include <algorithm>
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
#include "range/types/descriptor.h"
#include "rasputin/storage/v1/storage.pb.h"

namespace rasputin::range {
namespace {

using consensus::Instant;
using consensus::Message;
using consensus::SnapshotAck;
using consensus::SnapshotChunk;
using consensus::SnapshotStatus;
using consensus::log::Lsn;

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

IncomingSnapshots::IncomingSnapshots(const StoreOptions* options, kv::Engine* engine,
                                     const ReplicaTable* replicas, Outbox* outbox,
                                     SnapshotAdmission* admission, SnapshotInstaller* installer)
    : options_(options),
      engine_(engine),
      replicas_(replicas),
      outbox_(outbox),
      admission_(admission),
      installer_(installer) {}

void IncomingSnapshots::OnChunk(const ClockReading& now, const Message& message) {
  outbox_->Post(outbox_->MakeReply(message, TakeChunk(now, message)));
}

absl::Status IncomingSnapshots::InstallComplete(const ClockReading& now, Lsn durable) {
  for (auto it = transfers_.begin(); it != transfers_.end();) {
    StagedSnapshot& staged = it->second;
    bool over = now.boot >= staged.receiver->heard_at() + Timeout();
    if (staged.receiver->complete() && now.boot >= installer_->retry_at()) {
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
  if (taken.ok()) {
    SnapshotAck ack = found->second.receiver->Ack();
    ack.reply = found->second.writer->reply();
    return ack;
  }
  transfers_.erase(found);
  return answer(absl::IsDataLoss(taken) ? SnapshotStatus::kLost : SnapshotStatus::kBusy);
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
  auto found = transfers_.find(message.range);
  if (found != transfers_.end()) {
    const bool anew = found->second.envelope.from == message.from &&
                      found->second.receiver->snapshot_id() < chunk.snapshot_id;
    if (!anew && !IsSilent(now, found->second)) return SnapshotStatus::kBusy;
    transfers_.erase(found);
  }
  if (transfers_.size() >= options_->snapshots_max) return SnapshotStatus::kBusy;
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
  transfers_.emplace(message.range, std::move(staged));
  return std::nullopt;
}

absl::Status IncomingSnapshots::TakePieces(const ClockReading& now, const SnapshotChunk& chunk,
                                           StagedSnapshot* staged) {
  std::vector<absl::Cord> pieces;
  absl::Status status = staged->receiver->Take(now.boot, chunk, &pieces);
  if (!status.ok()) return status;
  // The header is the first piece, and was read when the transfer began.
  const size_t first = chunk.sequence == 0 && !pieces.empty() ? 1 : 0;
  for (size_t i = first; i < pieces.size(); ++i) {
    status = staged->writer->Add(pieces[i].Flatten());
    if (!status.ok()) return status;
  }
  if (!staged->receiver->complete()) return absl::OkStatus();
  const absl::StatusOr<kv::AppliedState> applied =
      kv::DecodeAppliedState(staged->writer->applied_row());
  const consensus::LogPosition& position = staged->receiver->position();
  if (!applied.ok() || applied->index != position.index.value() ||
      applied->term != position.term.value() ||
      staged->writer->descriptor_row() != staged->header.range().SerializeAsString()) {
    return absl::DataLossError("a snapshot is not of the position and the range that it names");
  }
  staged->applied = *applied;
  return staged->writer->Finish();
}

bool IncomingSnapshots::IsSilent(const ClockReading& now, const StagedSnapshot& staged) const {
  return now.boot >= staged.receiver->heard_at() + 2 * options_->lease_duration;
}

consensus::Duration IncomingSnapshots::Timeout() const {
  return kSnapshotTimeoutLeases * options_->lease_duration;
}

absl::StatusOr<bool> IncomingSnapshots::TryInstall(const ClockReading& now, Lsn durable,
                                                   StagedSnapshot* staged) {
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
    if (!staged.receiver->complete()) {
      at = std::min(at, staged.receiver->heard_at() + Timeout());
    } else if (!staged.hard_state_lsn.IsSet() || staged.hard_state_lsn <= durable) {
      // A snapshot that waits for the log sets no deadline, because the sync causes a turn. A
      // deadline in the past would keep the executor spinning while the disk stalls.
      at = std::min(at, installer_->retry_at());
    }
  }
  return at;
}

}  // namespace rasputin::range
