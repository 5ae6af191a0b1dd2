// Replaces each replica of the quarantined stores by one on the local store, and then removes the
// old stores from the cluster. `rasputin store replace` and `store forget` do the same by hand.
//
// A range that already has a replica on the local store would lose a replica that way. Such ranges
// are left to the placement controller, which is told to decommission the old store.
//
// Each step is idempotent and is chosen from the cluster's current state, so a restarted process
// continues the work. Steps block, so they belong on a background thread. The class is not
// thread-safe.

#ifndef RASPUTIN_SERVER_NODE_REPAIR_STORE_REPLACER_H_
#define RASPUTIN_SERVER_NODE_REPAIR_STORE_REPLACER_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <string>
#include <vector>

#include "google/protobuf/message_lite.h"
#include "server/front/ports/ports.h"

namespace rasputin::server {

class StoreReplacer {
 public:
  // Carries out a call of an operator and waits for its answer.
  using Call = std::function<CallResult(Rpc method, const google::protobuf::MessageLite& request)>;

  enum class Progress : uint8_t {
    kDone = 1,   // No store is left.
    kMore = 2,   // The next step can follow at once.
    kRetry = 3,  // The step must be repeated later, and `text` says why.
  };
  struct Step {
    Progress progress = Progress::kDone;
    std::string text;  // It says what was done or what is in the way, and may be empty.
  };

  StoreReplacer(uint64_t own_store, std::vector<uint64_t> old_stores, Call call);

  // Takes one step, which changes at most one range or removes one store.
  Step Run();
  uint64_t ranges_replaced() const { return ranges_replaced_; }

 private:
  // Lists the ranges of the first old store. On failure it fills `step` and returns false.
  bool FindRanges(Step* step);
  Step ReplaceNext();
  // Asks the placement controller to move the replicas that cannot move to the local store.
  Step LeaveToPlacement();
  Step Forget();

  const uint64_t own_store_;
  std::deque<uint64_t> stores_;
  const Call call_;
  // The ranges that had a replica on the first old store when they were last listed. Those in
  // `already_local_` also have one on the local store.
  std::deque<uint64_t> ranges_;
  std::deque<uint64_t> already_local_;
  uint64_t ranges_replaced_ = 0;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_REPAIR_STORE_REPLACER_H_
