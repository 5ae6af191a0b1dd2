// Owns the replicas of a store, finds them by id or key, and lists those that have work to do.
//
// A class that keeps a Replica pointer between calls must register with OnDrop. The table changes
// neither the log nor the engine. It is not thread-safe.

#ifndef RASPUTIN_RANGE_STATE_REPLICA_TABLE_H_
#define RASPUTIN_RANGE_STATE_REPLICA_TABLE_H_

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "kv/range_state/range_rows.h"
#include "range/replica/damaged_values.h"
#include "range/replica/integrity_book.h"
#include "range/replica/replica.h"
#include "range/types/request.h"

namespace rasputin::range {

class ReplicaTable {
 public:
  using Map = std::map<RangeId, std::unique_ptr<Replica>>;

  // The table fills in `context.find`, `context.damaged` and `context.integrity`.
  explicit ReplicaTable(ReplicaContext context);
  ReplicaTable(const ReplicaTable&) = delete;
  ReplicaTable& operator=(const ReplicaTable&) = delete;

  StoreId store() const { return context_.store; }
  ReplicaContext& context() { return context_; }
  const ReplicaContext& context() const { return context_; }
  const DamagedValues& damaged() const { return damaged_; }
  const Map& all() const { return replicas_; }
  // Returns null if the store has no replica of the range.
  Replica* Find(RangeId range) const {
    auto it = by_id_.find(range);
    return it == by_id_.end() ? nullptr : it->second;
  }
  // Returns the replica that holds the full key, or null.
  Replica* FindByKey(const std::string& key) const;
  // Returns `replica` and those whose merges wait for it, directly or through each other.
  std::vector<Replica*> HeldUpBy(Replica* replica) const;
  bool Leads(RangeId range) const;
  bool LeadsAny() const;
  // Returns the answer to a request with a stale route. It carries the local descriptors for the
  // request's keys, so that the caller can correct the route from the answer alone.
  Response Mismatch(const Request& request) const;

  // Adds a replica that is not started. The range must have none yet (CHECK).
  Replica* Add(RangeDescriptor descriptor, const kv::AppliedState& applied);
  // Destroys the replica, which must exist (CHECK), and adds answers for its waiting callers.
  void Drop(RangeId range, std::vector<Answer>* answers);
  // Drop calls `forget` just before it destroys a replica. `forget` must not change the table.
  void OnDrop(std::function<void(Replica*)> forget) { on_drop_.push_back(std::move(forget)); }

  // Queues the replica for the next round of the turn, unless it is queued already.
  void Wake(Replica* replica) {
    if (replica->awake) return;
    replica->awake = true;
    awake_.push_back(replica);
  }
  bool HasAwake() const { return !awake_.empty(); }
  const std::vector<Replica*>& awake() const { return awake_; }
  // Empties the queue. The caller clears Replica::awake as it runs each replica.
  std::vector<Replica*> TakeAwake() { return std::exchange(awake_, {}); }

 private:
  DamagedValues damaged_;
  IntegrityBook integrity_;
  ReplicaContext context_;
  Map replicas_;
  absl::flat_hash_map<RangeId, Replica*> by_id_;  // Serves Find, and is never iterated.
  std::map<std::string, RangeId> by_start_;       // Maps each start key to its range.
  std::vector<Replica*> awake_;
  std::vector<std::function<void(Replica*)>> on_drop_;
};

// Removes every occurrence of `replica` from `list`.
void EraseReplica(const Replica* replica, std::vector<Replica*>* list);

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_STATE_REPLICA_TABLE_H_
