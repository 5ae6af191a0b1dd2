// See snapshot_sender.h.

#include "range/snapshot/snapshot_sender.h"

#include <algorithm>
#include <utility>

#include "range/snapshot/snapshot_trailer.h"

namespace rasputin::range {

using consensus::Instant;
using consensus::SnapshotAck;
using consensus::SnapshotChunk;
using consensus::SnapshotStatus;

SnapshotSender::SnapshotSender(const SnapshotSenderOptions& options, absl::Cord header,
                               Source source, Instant now)
    : options_(options),
      source_(std::move(source)),
      header_(std::move(header)),
      waits_since_(now),
      retry_at_(now) {}

bool SnapshotSender::MakeChunk() {
  SnapshotChunk chunk;
  chunk.snapshot_id = options_.snapshot_id;
  chunk.sequence = made_;
  chunk.position = options_.position;
  if (made_ == 0) {
    chunk.data = std::move(header_);
  } else {
    absl::StatusOr<std::string> piece = source_();
    if (absl::IsAborted(piece.status())) return false;
    if (!piece.ok()) {
      failure_ = piece.status();
      state_ = absl::IsCancelled(failure_) ? State::kGivenUp : State::kFailed;
      return false;
    }
    chunk.last = piece->empty();
    chunk.data = chunk.last ? EncodeTrailer({crc_, made_}) : absl::Cord(*std::move(piece));
  }
  all_made_ = chunk.last;
  crc_ = ChecksumOf(chunk.data, crc_);
  chunk.crc32c = ChecksumOf(chunk.data);
  bytes_sent_ += chunk.data.size();
  unacked_bytes_ += chunk.data.size();
  ++made_;
  unacked_.push_back(std::move(chunk));
  return true;
}

std::vector<SnapshotChunk> SnapshotSender::Pump(Instant now, TokenBucket* bucket) {
  std::vector<SnapshotChunk> out;
  if (state_ != State::kSending) return out;
  if (!unacked_.empty() && now >= waits_since_ + options_.timeout) {
    state_ = State::kGivenUp;
    return out;
  }
  const auto send = [&](const SnapshotChunk& chunk) {
    bucket->Take(chunk.data.size());
    out.push_back(chunk);
  };
  if (now >= retry_at_) {
    for (const SnapshotChunk& chunk : unacked_) {
      if (!bucket->MayTake(now)) break;
      send(chunk);
    }
    retry_at_ = now + options_.retry_interval;
  }
  while (MayMake() && now >= source_due_ && bucket->MayTake(now)) {
    if (unacked_.empty()) waits_since_ = now;
    if (!MakeChunk()) {
      if (state_ != State::kSending) return {};
      source_due_ = now + options_.retry_interval / 8;
      break;
    }
    send(unacked_.back());
    retry_at_ = now + options_.retry_interval;
  }
  return out;
}

void SnapshotSender::OnAck(Instant now, const SnapshotAck& ack) {
  if (state_ != State::kSending || ack.snapshot_id != options_.snapshot_id) return;
  // A receiver that has forgotten the transfer begins it anew at a late copy of the first chunk. It
  // then waits for chunks that are gone here, so its answers must not put off the timeout.
  if (ack.status == SnapshotStatus::kReceiving && ack.next_sequence < acked_) return;
  source_due_ = Instant::min();
  waits_since_ = now;
  switch (ack.status) {
    case SnapshotStatus::kReceiving:
      break;
    case SnapshotStatus::kInstalled:
    case SnapshotStatus::kRefused:
      state_ = State::kInstalled;
      return;
    case SnapshotStatus::kBusy:
    case SnapshotStatus::kLost:
      state_ = State::kGivenUp;
      return;
  }
  while (acked_ < ack.next_sequence && !unacked_.empty() && !unacked_.front().last) {
    unacked_bytes_ -= unacked_.front().data.size();
    unacked_.pop_front();
    ++acked_;
    retry_at_ = now + options_.retry_interval;
  }
}

Instant SnapshotSender::NextDeadline(const TokenBucket& bucket) const {
  if (state_ != State::kSending) return Instant::max();
  Instant at = Instant::max();
  if (!unacked_.empty()) {
    at = std::min(waits_since_ + options_.timeout, std::max(retry_at_, bucket.NextAt()));
  }
  if (MayMake()) at = std::min(at, std::max(source_due_, bucket.NextAt()));
  return at;
}

}  // namespace rasputin::range
