// Holds the read permits of one executor, and counts the reads that it has served under them.
//
// The executor finds permits and counts, and the event loop adds permits and takes the counts. Each
// executor has its own table, so executors never wait for each other. The class is thread-safe.

#ifndef RASPUTIN_SERVER_LOOP_DIRECT_PERMIT_TABLE_H_
#define RASPUTIN_SERVER_LOOP_DIRECT_PERMIT_TABLE_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/strings/string_view.h"
#include "consensus/core/types.h"
#include "range/types/read_permit.h"

namespace rasputin::server {

class PermitTable {
  // The reads of one kind.
  struct Tally {
    uint64_t reads = 0;
    uint64_t answer_bytes = 0;
    consensus::Duration time{};
    std::vector<range::DirectReadLoad> samples;  // They have only their range and keys.
    uint64_t next_sample = 0;                    // The read after so many is the next sample.
  };

 public:
  struct Entry {
    std::shared_ptr<const range::ReadPermit> permit;
    // The executor leaves this many reads to the event loop. No other thread uses these fields.
    uint64_t gets_to_skip = 0;
    uint64_t scans_to_skip = 0;
    uint64_t scans_given_up = 0;  // This many in a row were begun in vain.

   private:
    friend class PermitTable;
    Tally gets;
    Tally scans;
  };

  // The permits are those of this cluster. It is 0 while no store runs.
  uint64_t cluster_id() const { return cluster_id_; }
  void SetCluster(uint64_t cluster_id) { cluster_id_ = cluster_id; }

  // Adds a permit in place of those that begin within its keys.
  void Add(const std::shared_ptr<const range::ReadPermit>& permit);
  // Removes the permits that do not hold any more.
  void RemoveEnded(const consensus::ClockReading& now);
  void Clear();
  // Returns the entry whose permit covers the key, or null. The permit may have ended.
  std::shared_ptr<Entry> Find(absl::string_view collection, absl::string_view key) const;
  // Does the same for a keyspace of etcd, which Find never returns.
  std::shared_ptr<Entry> FindKeyspace(uint64_t collection_id) const;

  // Counts a get. With an `end` it counts a scan of [key, end), which is empty at the end of the
  // collection.
  void Count(const std::shared_ptr<Entry>& entry, absl::string_view key, uint64_t answer_bytes,
             consensus::Duration time, std::optional<absl::string_view> end = std::nullopt);
  // Appends what was counted since the last call.
  void TakeLoads(std::vector<range::DirectReadLoad>* loads);

 private:
  using ByStart = absl::btree_map<std::string, std::shared_ptr<Entry>>;

  std::atomic<uint64_t> cluster_id_{0};
  mutable std::mutex mutex_;
  absl::btree_map<std::string, ByStart> by_collection_;
  absl::btree_map<uint64_t, std::shared_ptr<Entry>> by_keyspace_;
  std::vector<std::shared_ptr<Entry>> counted_;  // These entries have reads.
  uint64_t random_ = 0;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_LOOP_DIRECT_PERMIT_TABLE_H_
