// Drives one workload: sends its clients in bursts, follows its collections, takes snapshots of
// them, and changes their ranges and strikes their stores while the clients are at work.
//
// The nemesis brings the faults that aim at nothing. Not thread-safe.

#ifndef RASPUTIN_TESTS_SIM_COLLECTIONS_TROUPE_H_
#define RASPUTIN_TESTS_SIM_COLLECTIONS_TROUPE_H_

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "tests/sim/collections/subscriber.h"
#include "tests/sim/collections/workload.h"
#include "tests/sim/nemesis.h"

namespace rasputin::sim::collections {

class Troupe {
 public:
  // Prepares the workload, which lets time pass.
  Troupe(const WorkloadKind& kind, const FaultPlan& plan, Stage* stage);

  // It goes on until the stage is ending.
  void Start();
  // Returns "" if all actions have ended.
  std::string Unfinished() const;
  // Waits until the subscribers have everything.
  void AwaitFeeds();
  void Judge() { workload_->Judge(feeds_); }

  bool Owns(uint64_t collection_id) const;
  Workload& workload() { return *workload_; }
  // Counts what has happened to one of its ranges.
  void OnRangeChanged(const range::RangeDescriptor& before, const range::RangeDescriptor& after);

 private:
  using Collection = type::v1::Collection;

  const Collection& SomeCollection() { return collections_[random_.Below(collections_.size())]; }
  void Burst();
  void Act(int left);
  void ReadSnapshot();
  void Reshape();
  std::string SomeRowKey(const Collection& collection);
  void Strike();

  const std::string name_;
  const FaultPlan plan_;
  Stage* const stage_;
  Random& random_;
  std::unique_ptr<Workload> workload_;
  std::vector<Collection> collections_;
  std::deque<Subscriber> subscribers_;
  std::vector<Feed> feeds_;
  int acting_ = 0;
};

}  // namespace rasputin::sim::collections

#endif  // RASPUTIN_TESTS_SIM_COLLECTIONS_TROUPE_H_
