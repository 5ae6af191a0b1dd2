// Short summaries of the replicas of a store.
//
// They are plain values. The front end uses them without depending on store.h.

#ifndef RASPUTIN_RANGE_TYPES_STORE_SUMMARY_H_
#define RASPUTIN_RANGE_TYPES_STORE_SUMMARY_H_

#include <cstdint>
#include <string>
#include <vector>

#include "consensus/core/types.h"

namespace rasputin::range {

// A range that the store leads with a valid lease.
struct LedRange {
  consensus::RangeId range;
  uint64_t approximate_bytes = 0;  // This is 0 if the size is unknown.
  // The replicas on these stores need a snapshot to catch up.
  std::vector<consensus::StoreId> lagging;
};

// Copying a range up to this size takes about two seconds at the lowest pace.
inline constexpr uint64_t kSmallRangeBytes = 64 << 20;

// See `copies` and `refused_range_ids` of type.v1.StoreLoad.
struct CopyReport {
  struct Copy {
    consensus::RangeId range;
    consensus::StoreId to;
    uint64_t copied_bytes = 0;
  };

  std::vector<Copy> advancing;
  std::vector<consensus::RangeId> refused;
};

// What a store has served as the leader of a range; see Store::Tallies.
struct RangeTally {
  consensus::RangeId range;
  uint64_t reads = 0;
  uint64_t writes = 0;
  uint64_t read_bytes = 0;
  uint64_t written_bytes = 0;
};

struct ReplicaCounts {
  uint64_t replicas = 0;
  uint64_t serving = 0;  // Counts the replicas that lead with a valid lease.
};

// Counts the writes that a store has acknowledged before a quorum had them; see
// range/async/README.md.
struct LeaderOnlyCounters {
  uint64_t answered = 0;
  // Counts commands that might have been leader-only, but had to await the quorum.
  uint64_t waited = 0;
  uint64_t in_doubt = 0;  // Their leadership has ended, and their fate is not known yet.
  // These two count over the whole life of the store.
  uint64_t lost = 0;
  uint64_t unknown = 0;
  uint64_t window_bytes = 0;
  consensus::Instant window_since = consensus::Instant::max();  // The oldest was proposed then.
};

// A lock or an outcome row whose attempt the leader's node should finish.
struct StaleLock {
  consensus::RangeId range;
  std::string row_key;  // The key of the row in the engine.
  std::string row;
};

// The locks and the history of one replica; see admin.v1.DescribeRangeResponse.
struct VersionSummary {
  uint64_t floor = 0;
  uint64_t locks = 0;  // Outcome rows count too.
  uint64_t oldest_lock_version = 0;
  uint64_t waiting_requests = 0;
  bool window_open = false;
  uint64_t horizon = 0;
  uint64_t retention_ms = 0;
  bool has_change_index = false;
  uint64_t holds = 0;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TYPES_STORE_SUMMARY_H_
