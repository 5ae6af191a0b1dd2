// Tells a new stream with an old start from one that goes on under other labels [C-21].
//
// Many SDKs give all streams of an instrument the start of their process, also that of an error
// that first happens after days. Such a stream is one more than its instrument had before. If a
// Collector changes the labels, the number of streams stays, or the whole resource is unknown.
// Each node knows only the exports that it has read. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_KNOWN_INSTRUMENTS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_KNOWN_INSTRUMENTS_H_

#include <cstddef>
#include <cstdint>
#include <unordered_map>

namespace rasputin::server {

class KnownInstruments {
 public:
  // What one export has of an instrument. The first three are hashes.
  struct Sighting {
    uint64_t instrument = 0;  // It includes the resource and the start.
    uint64_t resource = 0;
    uint64_t process = 0;  // It has only what no Collector changes.
    size_t streams = 0;
    uint64_t time_ms = 0;
    bool is_young = false;  // If its process is unknown, nothing of it has been counted.
  };

  // Remembers the sighting, and returns whether its streams without an earlier point are new.
  bool HasNewStreams(const Sighting& sighting);
  // An export for which HasNewStreams was true is stored. Until then, later ones take its place.
  void NoteStored(uint64_t instrument);

 private:
  struct Entry {
    uint64_t first_ms = 0;
    uint64_t grown_ms = 0;  // The time of the last export with new streams.
    size_t streams = 0;     // The most that an export has had.
    bool awaits_storing = false;
  };

  // The reference is valid until the next call of HasNewStreams.
  Entry& Touch(uint64_t hash, uint64_t time_ms);

  // When `recent_` is full, it replaces `earlier_`.
  std::unordered_map<uint64_t, Entry> recent_;
  std::unordered_map<uint64_t, Entry> earlier_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_KNOWN_INSTRUMENTS_H_
