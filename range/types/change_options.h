// The settings and counters of a store's change server (range/changes).
//
// These are plain values.

#ifndef RASPUTIN_RANGE_TYPES_CHANGE_OPTIONS_H_
#define RASPUTIN_RANGE_TYPES_CHANGE_OPTIONS_H_

#include <cstdint>

namespace rasputin::range {

// Each limit applies to the whole store.
struct ChangeOptions {
  uint64_t ring_bytes = 32 << 20;       // The memory for recent changes.
  uint64_t catch_up_bytes = 128 << 20;  // The memory for the positions of older changes.
  uint64_t waiting_bytes = 256 << 20;   // The memory for waiting requests and watched intervals.
  // A turn reads about this many rows from the engine, which takes half a millisecond.
  uint64_t slice_rows = 2000;
  // An answer ends before this size even within a version, but its first change always fits.
  uint64_t answer_bytes_max = 3 << 20;
};

struct ChangeCounters {
  uint64_t ring_reads = 0;     // Counts the answers whose changes came from the ring.
  uint64_t history_reads = 0;  // Counts the answers for which the ring did not reach back.
  uint64_t rows_searched = 0;  // Counts the steps through the engine for catch-ups and watches.
  // These describe the present.
  uint64_t ring_bytes = 0;
  uint64_t catch_up_bytes = 0;
  uint64_t waiting = 0;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TYPES_CHANGE_OPTIONS_H_
