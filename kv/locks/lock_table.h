// Indexes the lock rows and outcome rows of one range in memory, without their values.
//
// The table is replicated state: it changes when commands are applied, so it is ahead of the engine
// until their batch is committed. It is not responsible for the rows themselves (lock_rows.h), nor
// for waiting. Keys are users' keys, and an empty `end` is the end of the collection. Pointers to
// locks are valid until those are removed. Not thread-safe.

#ifndef RASPUTIN_KV_LOCKS_LOCK_TABLE_H_
#define RASPUTIN_KV_LOCKS_LOCK_TABLE_H_

#include <cstdint>
#include <list>
#include <map>
#include <string>
#include <tuple>
#include <utility>

#include "absl/strings/string_view.h"

namespace rasputin::kv {

// Names one attempt to commit; see storage.v1.TxnAttempt.
struct AttemptId {
  uint64_t client_id = 0;
  uint64_t first_sequence = 0;

  friend bool operator==(const AttemptId& a, const AttemptId& b) {
    return a.client_id == b.client_id && a.first_sequence == b.first_sequence;
  }
  friend bool operator<(const AttemptId& a, const AttemptId& b) {
    return std::tie(a.client_id, a.first_sequence) < std::tie(b.client_id, b.first_sequence);
  }
};

enum class LockKind : uint8_t {
  kWrite = 1,
  kRead = 2,
  kInterval = 3,  // A read lock on [key, end).
  kOutcome = 4,   // The primary lock of a committed attempt. It blocks nothing.
};

struct Lock {
  LockKind kind = LockKind::kWrite;
  AttemptId attempt;
  uint64_t rank = 0;     // See storage.v1.TxnAttempt.
  uint64_t version = 0;  // The version of the vote.
  uint64_t expires = 0;  // The first row that the vote saw expires then. 0 means that none does.
  std::string key;
  std::string end;
  std::string row_key;  // The key of the row in the engine.
  // A primary lock names the client's request, if that has an id.
  uint64_t request_client_id = 0;
  uint64_t request_sequence = 0;
};

class LockTable {
 public:
  using ByAttempt = std::map<AttemptId, std::list<Lock>>;

  LockTable() = default;
  LockTable(const LockTable&) = delete;
  LockTable& operator=(const LockTable&) = delete;

  // Returns true if there is neither a lock nor an outcome row.
  bool empty() const { return attempts_.empty(); }
  bool HasWriteLocks() const { return !writes_.empty(); }
  // Returns all rows. No list is empty.
  const ByAttempt& attempts() const { return attempts_; }

  // Returns a write lock of the key, or null. It blocks reads [T-14]. Only a group has several.
  const Lock* BlocksRead(absl::string_view key) const;
  // Returns the write lock of the key that is the primary of this request, or null [T-17].
  const Lock* PrimaryOfRequest(absl::string_view key, uint64_t client_id, uint64_t sequence) const;
  // Returns a lock of any kind that covers the key, or null. Those of `except` do not count.
  const Lock* BlocksWrite(absl::string_view key, const AttemptId& except = {}) const;
  // Returns the write lock with the lowest version in [start, end), or null [T-4].
  const Lock* LowestWriteLock(absl::string_view start, absl::string_view end,
                              const AttemptId& except = {}) const;
  // Returns the write lock with the lowest key in [start, end) of those up to `version`, or null.
  const Lock* FirstWriteLock(absl::string_view start, absl::string_view end,
                             uint64_t version) const;
  // A read lock or an interval lock is overdue once a row that it saw has expired. It then blocks
  // reads of the newest state [T-10]. These return the first lock on the key, or in [start, end),
  // that is overdue at `version`, or null. An interval lock may begin before `start`.
  const Lock* Overdue(absl::string_view key, uint64_t version, const AttemptId& except = {}) const;
  const Lock* FirstOverdue(absl::string_view start, absl::string_view end, uint64_t version,
                           const AttemptId& except = {}) const;
  // Returns the first lock that blocks a scan, or null. An `at` of 0 asks for the newest state.
  const Lock* BlocksScan(absl::string_view start, absl::string_view end, uint64_t at,
                         uint64_t floor) const;
  // Returns true if the attempt has a lock here. Outcome rows do not count.
  bool IsLockedBy(const AttemptId& attempt) const;

  void Add(Lock lock);
  // Removes and returns all rows of the attempt.
  std::list<Lock> Take(const AttemptId& attempt);
  // Takes over all rows of a range that this one absorbs.
  void Merge(LockTable* right);

 private:
  // The views are of a lock's `key` and `row_key`.
  using Position = std::pair<absl::string_view, absl::string_view>;
  // The order is that of the pair, whose own operator would compare the keys twice.
  struct PositionLess {
    bool operator()(const Position& a, const Position& b) const {
      const int order = a.first.compare(b.first);
      return order != 0 ? order < 0 : a.second < b.second;
    }
  };
  using Index = std::map<Position, const Lock*, PositionLess>;

  // Returns null for outcome rows.
  Index* IndexOf(LockKind kind);

  ByAttempt attempts_;
  Index writes_;
  Index reads_;
  Index intervals_;
  // The locks that can become overdue, by `expires` and `row_key`.
  std::map<std::pair<uint64_t, absl::string_view>, const Lock*> expiring_;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_LOCKS_LOCK_TABLE_H_
