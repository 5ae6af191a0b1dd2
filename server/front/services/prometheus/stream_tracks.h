// Puts the cumulative streams of one series on *tracks*, each of which Prometheus sees as a series.
//
// PromQL's `rate` takes the growth between two samples for that of the time between them. That is
// wrong for a sum of streams that report at different moments. Streams that follow each other share
// a track, so a restart makes no new series (interval partitioning). The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_STREAM_TRACKS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_STREAM_TRACKS_H_

#include <cstddef>
#include <cstdint>
#include <map>

namespace rasputin::server {

// The track of each stream that is not on track 0.
using TracksOfStreams = std::map<uint64_t, uint32_t>;

class StreamTracks {
 public:
  // The last track takes all further streams.
  static constexpr uint32_t kTracksMax = 64;
  // A stream takes about this much memory here, or in TracksOfStreams.
  static constexpr size_t kStreamBytes = 64;

  // The stream has lived at least from the one time to the other. Returns whether it is new.
  bool Note(uint64_t stream, uint64_t from_ms, uint64_t to_ms);
  // Adds the streams to `tracks`, and returns the number of tracks. `first_ms` is the beginning of
  // the query. While the same streams go on, they get the same tracks whatever that time is.
  uint32_t Assign(uint64_t first_ms, TracksOfStreams* tracks) const;

 private:
  struct Life {
    uint64_t from_ms;
    uint64_t to_ms;
  };

  std::map<uint64_t, Life> lives_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_STREAM_TRACKS_H_
