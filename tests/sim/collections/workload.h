// The clients and the checker of one type or mode of collections.
//
// A run calls Prepare, then Act under faults, then Finish and Judge. It brings the faults, splits,
// merges, moves, subscribers and snapshots, and compares the replicas. A workload may report a
// violation at any time. Not thread-safe.

#ifndef RASPUTIN_TESTS_SIM_COLLECTIONS_WORKLOAD_H_
#define RASPUTIN_TESTS_SIM_COLLECTIONS_WORKLOAD_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "kv/format/command.h"
#include "rasputin/change/v1/change.pb.h"
#include "tests/sim/collections/stage.h"

namespace rasputin::sim::collections {

// What a subscriber of a whole collection got, perhaps from several nodes in turn. It claims to be
// every change with a version in (after, mark]. The run has checked that versions never fall.
struct Feed {
  std::string collection;
  uint64_t after = 0;
  uint64_t mark = 0;
  std::vector<change::v1::Change> changes{};
  bool has_polled = false;
};

// A version of a whole collection that the Snapshot call has given.
struct Snapshot {
  std::string collection;
  uint64_t version = 0;
  RealTime asked = 0;       // It includes all that a quorum had acknowledged by then.
  uint64_t held_until = 0;  // The hold lasts at least to this version, unless ranges merge [T-6].
  RealTime answered = 0;    // It includes no write that began later.
};

class Workload {
 public:
  virtual ~Workload() = default;

  // Creates the collections, before any fault. It may let time pass.
  virtual void Prepare() = 0;
  // Begins one action of one client, and calls `done` once at its end, which may be at once. A seed
  // has about 30 actions of each workload, and several run together.
  virtual void Act(Then done) = 0;
  // Like Act, but reads at the snapshot's version. HISTORY_GONE is a possible answer.
  virtual void ReadAt(const Snapshot& /*snapshot*/, Then done) { done(); }
  // Suggests a user key for a split, also one that the type must refuse [C-9]. With "", the run
  // takes the key of some row.
  virtual std::string SplitKey(const std::string& /*collection*/) { return ""; }

  // Sees each command that a replica of its collections applies or skips, also in a replay. `first`
  // says that no replica had come so far. This runs within the node's turn, so faults that aim at a
  // command must go through Stage::After.
  virtual void OnApplied(int /*node*/, range::RangeId /*range*/, const kv::Command& /*command*/,
                         bool /*first*/) {}
  // Sees each request between front ends during the faults, and returns for how long the network
  // holds it back.
  virtual RealTime HoldBack(int /*from*/, const server::ForwardRequest& /*request*/) { return 0; }

  // Makes the last calls and waits for upkeep, with Stage::Demand and Stage::Await. The faults are
  // over, all actions have ended, and no request is held back any more.
  virtual void Finish() = 0;
  // Judges the answers, the feeds of its collections and Stage::Rows. All replicas of a range have
  // the same rows now. It must not let time pass.
  virtual void Judge(const std::vector<Feed>& feeds) = 0;
};

// Each workload's header has a function that returns this, and collection_run.cc lists them.
struct WorkloadKind {
  std::string name;  // `--workloads` and `--without` take it.
  // Each begins with the name and a colon. A few hundred seeds must reach them all.
  std::vector<std::string> situations;
  // Draws the workload's limits and periods of stores and front ends. It is called even if the
  // workload does not run, and may be null.
  void (*tune)(Random* random, ClusterOptions* cluster) = nullptr;
  std::unique_ptr<Workload> (*make)(Stage* stage) = nullptr;
  bool has_splits = true;  // Otherwise no seed can split or merge the workload's ranges.
};

}  // namespace rasputin::sim::collections

#endif  // RASPUTIN_TESTS_SIM_COLLECTIONS_WORKLOAD_H_
