// Keeps this store's recent automatic decisions with their reasons, for operators.
//
// It holds the newest decisions of the store and the last few of each range. The range with the
// oldest last decision is forgotten first. *Routine* refusals, such as "too large to merge", apply
// to most ranges all the time, so they are kept apart and displace nothing else. Any other refusal
// recurs every second. It counts as new only if its reason has changed or a minute has passed. The
// class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_AUTOPILOT_DECISION_LOG_H_
#define RASPUTIN_SERVER_FRONT_AUTOPILOT_DECISION_LOG_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <list>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "rasputin/type/v1/load.pb.h"

namespace rasputin::server {

class DecisionLog {
 public:
  using Decision = type::v1::Decision;

  // These limit the store's list of decisions, and the number of ranges that have a history.
  static constexpr size_t kNewestMax = 256;
  static constexpr size_t kRangesMax = 1024;
  // This limits the history of one range.
  static constexpr size_t kPerRangeMax = 8;

  explicit DecisionLog(uint64_t store_id) : store_id_(store_id) {}

  // Records a decision under this store's id. Returns true if it is new and should be announced.
  bool Add(Decision decision);
  // Records a routine refusal. Only the last one of each range is kept.
  void AddRoutine(Decision decision);
  // Records a decision only in its range's history, because it was announced for another range.
  void AddToRangeOnly(Decision decision);

  // Both return the newest decision first.
  std::vector<Decision> Newest(size_t max) const;
  std::vector<Decision> OfRange(uint64_t range_id) const;
  // Inserts a refusal into one range's decisions, which are ordered newest first. It replaces older
  // refusals of its kind.
  static void PutNotTaken(const Decision& decision, std::vector<Decision>* decisions);

 private:
  struct RangeHistory {
    std::deque<Decision> decisions;  // The newest comes first.
    std::list<uint64_t>::iterator place;
  };
  // The histories of at most kRangesMax ranges.
  struct RecentRanges {
    RangeHistory* Touch(uint64_t range_id);
    std::vector<Decision> OfRange(uint64_t range_id) const;

    absl::flat_hash_map<uint64_t, RangeHistory> ranges;  // This map is never iterated.
    std::list<uint64_t> order;  // The most recently used range comes first.
  };

  // Adds a decision to its range's history. A refusal replaces a preceding refusal of its kind.
  void Remember(const Decision& decision);

  const uint64_t store_id_;
  std::deque<Decision> newest_;  // The newest comes first.
  RecentRanges decided_;
  RecentRanges routine_;  // Holds one decision for each range.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_AUTOPILOT_DECISION_LOG_H_
