// The receiving side of one snapshot transfer. It puts the chunks in order and checks them.
//
// Chunks may come twice, late, or in any order within the window. A chunk with a wrong checksum
// counts as lost. IncomingSnapshots interprets the data. The class is not thread-safe.

#ifndef RASPUTIN_RANGE_SNAPSHOT_SNAPSHOT_RECEIVER_H_
#define RASPUTIN_RANGE_SNAPSHOT_SNAPSHOT_RECEIVER_H_

#include <cstdint>
#include <map>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "consensus/core/message.h"

namespace rasputin::range {

class SnapshotReceiver {
 public:
  // `first` must be chunk 0 (CHECK). The caller still has to pass it to Take.
  SnapshotReceiver(const consensus::SnapshotChunk& first, consensus::Instant now);

  // Adds to `data` the pieces that are now in order, the header first. The trailer is checked and
  // not added. DATA_LOSS means that it does not match, and the transfer must begin again.
  absl::Status Take(consensus::Instant now, const consensus::SnapshotChunk& chunk,
                    std::vector<absl::Cord>* data);
  // Returns whether all chunks have arrived and match the trailer.
  bool complete() const { return complete_; }
  // Returns the acknowledgement to send while the snapshot is not installed.
  consensus::SnapshotAck Ack() const;

  uint64_t snapshot_id() const { return snapshot_id_; }
  const consensus::LogPosition& position() const { return position_; }
  consensus::Instant heard_at() const { return heard_at_; }

 private:
  absl::Status TakeNext(const consensus::SnapshotChunk& chunk, std::vector<absl::Cord>* data);

  const uint64_t snapshot_id_;
  const consensus::LogPosition position_;
  uint64_t next_ = 0;
  uint32_t crc_ = 0;
  bool complete_ = false;
  consensus::Instant heard_at_;
  std::map<uint64_t, consensus::SnapshotChunk> ahead_;  // Holds early chunks by sequence.
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_SNAPSHOT_SNAPSHOT_RECEIVER_H_
