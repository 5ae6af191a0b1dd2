// Reads the pieces of one outgoing snapshot ahead of its sender, in jobs.
//
// One job runs at a time, and only it touches the reader meanwhile. About 2 MiB are read ahead at
// most. The object is shared with its job, so a transfer may end at any time. All methods belong
// to the store's thread.

#ifndef RASPUTIN_RANGE_SNAPSHOT_SNAPSHOT_SOURCE_H_
#define RASPUTIN_RANGE_SNAPSHOT_SNAPSHOT_SOURCE_H_

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kv/engine/engine.h"
#include "kv/engine/value_watch.h"
#include "kv/range_state/range_snapshot.h"
#include "range/replica/damaged_values.h"
#include "range/types/readers.h"

namespace rasputin::range {

class SnapshotSource : public std::enable_shared_from_this<SnapshotSource> {
 public:
  // The snapshot shows the engine as it is now. Arguments passed by pointer must outlive the
  // object.
  SnapshotSource(const kv::Engine* engine, const kv::RangeBounds& bounds, uint64_t chunk_bytes_max,
                 Readers* readers, DamagedValues* damaged);

  // See SnapshotSender::Source. The first call begins the reading.
  absl::StatusOr<std::string> Next();
  // See kv::RangeSnapshotReader::OnReply.
  void OnReply(std::string reply);
  // Returns whether Next is worth calling again, for a job that has ended since the last call.
  bool TakeNews() { return std::exchange(has_news_, false); }

 private:
  class ReadJob;
  struct Unreadable {
    absl::Status failure;
    std::string key;
    kv::ValueHead name;
  };

  void StartJob();
  void OnRead(std::vector<std::string> pieces, const absl::Status& status);
  // The reader calls this within a job.
  bool MayOmit(const kv::ValueWatch& watch);
  bool IsGivenUp(const Unreadable& value) const;
  // Reports the value that the job could not read. Returns true if it has just been given up.
  bool ReportUnreadable();

  Readers* const readers_;
  DamagedValues* const damaged_;

  // These belong to the job while one runs.
  kv::RangeSnapshotReader reader_;
  std::optional<Unreadable> unreadable_;
  std::optional<Unreadable> given_up_;  // The snapshot may go on without this value.

  bool is_reading_ = false;
  bool has_news_ = false;
  absl::Status status_;            // The last job ended with this.
  std::deque<std::string> ready_;  // An empty piece is the end.
  uint64_t ready_bytes_ = 0;
  std::vector<std::string> replies_;  // The reader gets these before the next job.
  std::string last_reply_;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_SNAPSHOT_SNAPSHOT_SOURCE_H_
