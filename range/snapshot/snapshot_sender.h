// The sending side of one snapshot transfer. It decides which chunks leave when.
//
// Chunk 0 is the header and travels alone, so that a refusal costs little. Then up to
// kSnapshotWindowChunks are in flight. They are acknowledged by sequence and repeated when the
// link has stood still, so a broken connection only delays. The trailer is repeated until the
// snapshot is installed. OutgoingSnapshots supplies the rows and acts on the result. The class is
// not thread-safe.

#ifndef RASPUTIN_RANGE_SNAPSHOT_SNAPSHOT_SENDER_H_
#define RASPUTIN_RANGE_SNAPSHOT_SNAPSHOT_SENDER_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "consensus/core/message.h"
#include "range/snapshot/token_bucket.h"

namespace rasputin::range {

// A receiver keeps so many chunks that come early.
inline constexpr size_t kSnapshotWindowChunks = 32;

struct SnapshotSenderOptions {
  uint64_t snapshot_id = 0;
  consensus::LogPosition position;
  consensus::Duration retry_interval = std::chrono::milliseconds(500);
  // The transfer is given up when a chunk stays unanswered for this long. Time in which the bucket
  // let nothing leave does not count.
  consensus::Duration timeout = std::chrono::seconds(30);
};

class SnapshotSender {
 public:
  // Returns the next piece of the state, or an empty string at the end. After ABORTED it is asked
  // again soon, and after CANCELLED the transfer is given up.
  using Source = std::function<absl::StatusOr<std::string>()>;

  enum class State : uint8_t {
    kSending = 1,
    kInstalled = 2,  // The receiver holds this state, or a newer one.
    kGivenUp = 3,    // A new transfer begins later if one is still needed.
    kFailed = 4,     // The source failed: failure().
  };

  SnapshotSender(const SnapshotSenderOptions& options, absl::Cord header, Source source,
                 consensus::Instant now);

  // Returns the chunks to send now, as far as the bucket allows.
  std::vector<consensus::SnapshotChunk> Pump(consensus::Instant now, TokenBucket* bucket);
  void OnAck(consensus::Instant now, const consensus::SnapshotAck& ack);
  // The link is still carrying chunks, so none is repeated yet [H-27].
  void OnAdvanced(consensus::Instant now) { retry_at_ = now + options_.retry_interval; }

  // The source has more to give, so it need not be left alone any longer.
  void OnSourceReady() { source_due_ = consensus::Instant::min(); }
  // No new chunk leaves while at least this much is unacknowledged. `bytes` is positive.
  void LimitWindow(uint64_t bytes) { window_bytes_ = bytes; }

  State state() const { return state_; }
  const absl::Status& failure() const { return failure_; }
  // Returns whether the receiver has accepted the header.
  bool wanted() const { return acked_ > 0; }
  void GiveUp() { state_ = State::kGivenUp; }
  uint64_t snapshot_id() const { return options_.snapshot_id; }
  const consensus::LogPosition& position() const { return options_.position; }
  // Repeated chunks are not counted.
  uint64_t bytes_sent() const { return bytes_sent_; }
  uint64_t bytes_acked() const { return bytes_sent_ - unacked_bytes_; }
  // Returns when Pump has work without further input.
  consensus::Instant NextDeadline(const TokenBucket& bucket) const;

 private:
  size_t Window() const { return acked_ == 0 ? 1 : kSnapshotWindowChunks; }
  bool MayMake() const {
    return !all_made_ && unacked_.size() < Window() && unacked_bytes_ < window_bytes_;
  }
  // Returns false if the source gave nothing.
  bool MakeChunk();

  const SnapshotSenderOptions options_;
  Source source_;
  State state_ = State::kSending;
  absl::Status failure_;
  uint64_t acked_ = 0;  // All chunks below have arrived.
  uint64_t made_ = 0;   // Counts the chunks made so far.
  bool all_made_ = false;
  std::deque<consensus::SnapshotChunk> unacked_;  // The first has sequence acked_.
  uint64_t unacked_bytes_ = 0;
  uint64_t window_bytes_ = ~uint64_t{0};
  absl::Cord header_;
  uint32_t crc_ = 0;  // Covers the data of all chunks so far.
  uint64_t bytes_sent_ = 0;
  consensus::Instant waits_since_;  // This has a meaning only while unacked_ is not empty.
  consensus::Instant retry_at_;
  consensus::Instant source_due_ = consensus::Instant::min();  // The source is not asked earlier.
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_SNAPSHOT_SNAPSHOT_SENDER_H_
