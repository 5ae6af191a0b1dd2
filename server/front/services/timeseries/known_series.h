// Remembers the series that this node has written, by a hash of their sender's spelling.
//
// A known series has passed all checks and the limit of its metric, so its samples may go to the
// journal, where it may have an id already. The table forgets series that have ended, and takes no
// further ones while it is full. Senders repeat their series in one order, so each series notes the
// one that followed it. That spares most lookups the index, which is larger than the processor's
// caches. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_KNOWN_SERIES_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_KNOWN_SERIES_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "absl/strings/string_view.h"

namespace rasputin::server {

struct SeriesHash {
  // Senders must not know the seed, and two spellings with one seed must mean one series.
  static SeriesHash Of(uint64_t seed, absl::string_view spelling);
  bool operator==(const SeriesHash&) const = default;

  uint64_t low = 0;
  uint64_t high = 0;
};

class KnownSeries {
 public:
  static constexpr uint32_t kNoId = ~uint32_t{0};

  struct Entry {
    uint32_t tag = 0;  // It names the epoch of a lane, and is about the second in which that began.
    uint32_t id = kNoId;
  };

  // Remembers which series a reader has found last. It stays valid whatever the table does.
  class Cursor {
    friend class KnownSeries;
    uint32_t place_ = kNoId;
  };

  explicit KnownSeries(uint64_t bytes_max);
  KnownSeries(const KnownSeries&) = delete;
  KnownSeries& operator=(const KnownSeries&) = delete;

  // The pointers are valid until the next Set.
  const Entry* Find(const SeriesHash& hash) const;
  const Entry* FindNext(const SeriesHash& hash, Cursor* cursor) const;
  void Set(const SeriesHash& hash, Entry entry);

 private:
  struct Slot {
    SeriesHash hash;
    Entry entry;
    mutable uint32_t next = 0;  // This is the place of a guess.
    bool is_used = true;
  };
  // The index holds places of slots, and compares them by the slots' hashes.
  struct ByHash {
    using is_transparent = void;
    const SeriesHash& Of(const SeriesHash& hash) const { return hash; }
    const SeriesHash& Of(uint32_t place) const { return (*slots)[place].hash; }
    size_t operator()(const auto& key) const { return Of(key).low; }
    bool operator()(const auto& a, const auto& b) const { return Of(a) == Of(b); }

    const std::deque<Slot>* slots;
  };
  // Small tables grow without a long pause.
  struct Shard {
    absl::flat_hash_set<uint32_t, ByHash, ByHash> places;
    uint32_t swept_at = 0;
  };

  uint32_t PlaceOf(const SeriesHash& hash) const;  // It is kNoId for an unknown series.
  void Sweep(uint32_t tag, Shard* shard);

  const size_t slots_max_;
  std::deque<Slot> slots_;
  std::vector<uint32_t> unused_;
  std::vector<Shard> shards_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_KNOWN_SERIES_H_
