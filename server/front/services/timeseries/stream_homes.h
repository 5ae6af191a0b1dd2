// Keeps each stream of an SDK with an instance id in one series at a time [C-21].
//
// Such a stream stays the same when a Collector changes its labels, but no range can join two
// series. So its first total under new labels is only a baseline. Once it returns to labels that it
// has had, several gateways bring it, and that series becomes its *home*, to which all its points
// go. A single change of labels moves no point, because other nodes may know only the new ones. The
// class is deterministic, and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_STREAM_HOMES_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_STREAM_HOMES_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <unordered_map>

#include "server/front/ports/ports.h"
#include "server/front/services/timeseries/cell_source.h"

namespace rasputin::server {

class StreamHomes {
 public:
  // Changes the cells and the proofs of the points that are away from home. Each `target` has
  // series of its own.
  void Lead(Instant now, uint64_t target, CellPortion* portion);

 private:
  // The times are those of points.
  struct Stream {
    uint64_t first_labels = 0;
    uint64_t labels = 0;     // Those of its home, or else of its newest point.
    uint64_t labels_ms = 0;  // It last came with them at this time.
    uint64_t seen = 0;       // Each set of labels that it has had sets one bit.
    bool has_grown_elsewhere = false;
    std::string home;
    uint64_t home_from_ms = 0;
    bool restarts =
        false;  // The point of that time adds nothing, since other series have its growth.
    Instant seen_at;
  };

  void Follow(uint64_t labels, const storage::v1::RecordedCell& cell, Stream* stream);
  bool IsFull() const;
  void ForgetSilent(Instant now);

  std::unordered_map<uint64_t, Stream> streams_;
  size_t series_bytes_ = 0;
  Instant forgets_at_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_STREAM_HOMES_H_
