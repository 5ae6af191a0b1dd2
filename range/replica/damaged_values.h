// Lists the damaged values of a store, and the replicas that cannot apply a command without one.
//
// Reads, commands and snapshots report here what they meet, and range/repair works the lists off
// [C-6]. Nothing of this is durable, because damage is found again. The class is not thread-safe.

#ifndef RASPUTIN_RANGE_REPLICA_DAMAGED_VALUES_H_
#define RASPUTIN_RANGE_REPLICA_DAMAGED_VALUES_H_

#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "consensus/core/types.h"
#include "kv/engine/engine.h"
#include "kv/engine/value_watch.h"
#include "range/types/request.h"

namespace rasputin::range {

class DamagedValues {
 public:
  struct Damage {
    kv::ValueHead name;
    std::optional<consensus::Instant> first_asked_at;
    consensus::Instant asked_at;
    bool wanted = false;  // Somebody has met the value since the members were last asked.
    // These members have not ruled out that they have the value, since they were last asked.
    std::set<StoreId> hoped_for;
    bool lost = false;     // No member has an intact copy.
    bool overdue = false;  // No member has sent it for several lease durations.
  };
  struct Blocked {
    std::string key;  // The engine key of the value that the next command needs.
    consensus::Instant next_snapshot_request;
  };

  // Lists a value. If the list is full, another one that nobody wants makes room.
  Damage* Add(const std::string& key, const kv::ValueHead& name);
  // Notes that somebody needs the value whose read has failed under `watch`. Returns null if the
  // cause was not damage.
  const Damage* Meet(const kv::ValueWatch& watch);
  void Block(RangeId range, const kv::ValueWatch& watch);

  bool IsLost(const std::string& key) const;
  // Returns whether a data row of the range is listed.
  bool Touches(const RangeDescriptor& range) const { return !values_.empty() && HasRowOf(range); }
  // Returns whether the lists have news for the repair, since TakeNews was last called.
  bool has_news() const { return has_news_; }
  bool TakeNews() { return std::exchange(has_news_, false); }

  std::map<std::string, Damage>& values() { return values_; }  // The key is the engine key.
  const std::map<std::string, Damage>& values() const { return values_; }
  std::map<RangeId, Blocked>& blocked() { return blocked_; }

 private:
  bool HasRowOf(const RangeDescriptor& range) const;

  std::map<std::string, Damage> values_;
  std::map<RangeId, Blocked> blocked_;
  bool has_news_ = false;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_REPLICA_DAMAGED_VALUES_H_
