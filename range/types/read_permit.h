// A read permit lets any thread read one range's rows from the engine, without a turn.
//
// The holder reads a row, then reads the clock, and answers only if the permit still Holds. The
// store grants and revokes permits (range/turn/read_permits.h). Only the atomics change after the
// grant, so a permit is thread-safe.

#ifndef RASPUTIN_RANGE_TYPES_READ_PERMIT_H_
#define RASPUTIN_RANGE_TYPES_READ_PERMIT_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "consensus/core/types.h"
#include "kv/engine/engine.h"

namespace rasputin::range {

// What a permit for a keyspace of etcd needs for the headers of its answers.
struct KeyspacePermit {
  // Raises `shown`. The holder calls this before it answers.
  void Show(uint64_t revision) const;

  uint64_t cluster_id = 0;
  consensus::StoreId store;
  consensus::Term term;
  // [E-9] No permit of this store has shown a higher revision of the keyspace.
  std::shared_ptr<std::atomic<uint64_t>> shown;
};

// An instant that one thread moves forward while others read it. A reader may get one clock's new
// value with the other's old one, which ends no later than the new instant.
class SharedInstant {
 public:
  consensus::DualInstant Load() const { return {boot_.load(), raw_.load()}; }
  void Store(const consensus::DualInstant& instant) {
    boot_.store(instant.boot);
    raw_.store(instant.raw);
  }

 private:
  std::atomic<consensus::Instant> boot_{};
  std::atomic<consensus::Instant> raw_{};
};

struct ReadPermit {
  // Returns whether all rows read between the grant and `now` were current when they were read.
  bool Holds(const consensus::ClockReading& now) const;
  // Returns whether a row that was just read, and that expires at this version, is surely alive.
  bool IsBefore(uint64_t expires, const consensus::ClockReading& now) const;

  const kv::Engine* engine = nullptr;
  consensus::RangeId range;
  uint64_t generation = 0;
  std::string collection;  // The name under which a client has just read the range.
  uint64_t collection_id = 0;
  uint64_t fence = 0;                      // See RangeDescriptor.
  std::optional<KeyspacePermit> keyspace;  // If it is set, `collection` is not.
  // These are user keys. An empty `end` is the end of the collection.
  std::string start;
  std::string end;
  consensus::ClockReading granted_at;
  SharedInstant until;  // The leader's lease lasts at least this long.
  std::atomic<bool> revoked{false};
  uint64_t clock_version = 0;  // The store's version clock showed this at the grant.
  // Every change up to this version is in the engine. The holder loads it before it reads a row,
  // and reads none while it is kSuspended, which means that the range has locks.
  static constexpr uint64_t kSuspended = ~uint64_t{0};
  std::atomic<uint64_t> floor{0};
  // No command above this version is in the engine. The holder loads it after it has read a row.
  // While it equals `floor`, the engine has exactly the state at that version.
  std::atomic<uint64_t> ceiling{0};
};

// Gets, or else scans, that were served under a permit. The store counts them as load of the range.
struct DirectReadLoad {
  consensus::RangeId range;
  std::string full_key;  // This sample stands for all the reads.
  std::string end_key;   // The sampled scan has come up to this full key. It is empty for gets.
  uint64_t reads = 0;
  uint64_t answer_bytes = 0;
  consensus::Duration time{};  // The reads took this long together.
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TYPES_READ_PERMIT_H_
