// Remembers in which series a node has first seen each stream of an SDK with an instance id [C-21].
//
// Such a stream stays the same when a Collector changes its labels, but no range can join two
// series. So its first total in another series is only a baseline. While gateways bring it under
// their labels in turn (A, B, A), all points go to its *home*, the series of A. That ends as soon
// as A misses its turn, because other nodes may know only B, and then both series would grow. The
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
  struct Home {
    uint64_t labels = 0;
    uint64_t first_ms = 0;
    uint64_t last_ms = 0;
    uint64_t away_ms = 0;       // The newest point under other labels.
    uint64_t next_turn_ms = 0;  // It is 0 unless such a point lay between the last two at home.
    std::string series;         // It is only kept once the stream has alternated.
    Instant seen_at;
  };

  void NoteReturn(const storage::v1::RecordedCell& cell, Home* home);
  bool IsFull() const;
  void ForgetSilent(Instant now);

  std::unordered_map<uint64_t, Home> homes_;
  size_t series_bytes_ = 0;
  Instant forgets_at_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_STREAM_HOMES_H_
