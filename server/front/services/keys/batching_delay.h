// Holds small writes back while a batch of their range is under way.
//
// The writes that start together in a turn may belong to many ranges, so that each log entry gets
// only one or two. Behind a batch they gather until all batches are answered, until they are many,
// or for 5 ms. A write that meets no batch never waits, and none overtakes a held one of
// its lane. The class sends nothing. It is deterministic, and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_KEYS_BATCHING_DELAY_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_KEYS_BATCHING_DELAY_H_

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "consensus/core/types.h"

namespace rasputin::server {

template <typename Write>
class BatchingDelay {
 public:
  using Lane = uint64_t;  // The id of a range.

  static constexpr consensus::Duration kHeldMax = std::chrono::milliseconds(5);
  // This many writes are worth a log entry of their own.
  static constexpr size_t kWritesMax = 16;

  // A write that is sent alone counts as a batch.
  void OnBatchSent(Lane lane) { ++lanes_[lane].batches; }
  void OnBatchAnswered(Lane lane) {
    const auto found = lanes_.find(lane);
    CHECK(found != lanes_.end() && found->second.batches > 0) << "no batch was sent";
    if (--found->second.batches > 0) return;
    if (found->second.held.empty()) {
      lanes_.erase(found);
    } else {
      EndAt(consensus::Instant::min(), &found->second);
    }
  }

  // Moves from `write` and returns true, or returns false if it is to be sent now. A write that may
  // not wait takes the held ones of its lane with it: the next Release returns them all.
  bool Hold(consensus::Instant now, Lane lane, bool may_wait, Write* write) {
    if (!may_wait && holding_.empty()) return false;
    const auto found = lanes_.find(lane);
    if (found == lanes_.end()) return false;
    State& state = found->second;
    if (state.held.empty()) {
      if (!may_wait) return false;
      holding_.push_back(lane);
      EndAt(now + kHeldMax, &state);
    }
    state.held.push_back(std::move(*write));
    if (!may_wait || state.held.size() >= kWritesMax) EndAt(consensus::Instant::min(), &state);
    return true;
  }

  // Appends the writes whose wait is over.
  void Release(consensus::Instant now, std::vector<Write>* writes) {
    if (now < due_) return;
    due_ = consensus::Instant::max();
    size_t kept = 0;
    for (const Lane& lane : holding_) {
      const auto found = lanes_.find(lane);
      State& state = found->second;
      if (now < state.until) {
        due_ = std::min(due_, state.until);
        holding_[kept++] = lane;
        continue;
      }
      for (Write& write : state.held) writes->push_back(std::move(write));
      state.held.clear();
      if (state.batches == 0) lanes_.erase(found);
    }
    holding_.resize(kept);
  }

  // Returns when Release has something to return, or Instant::max() if nothing is held.
  consensus::Instant due() const { return due_; }

 private:
  struct State {
    uint64_t batches = 0;
    consensus::Instant until;  // It is valid while `held` is not empty.
    std::vector<Write> held;
  };

  void EndAt(consensus::Instant until, State* state) {
    state->until = until;
    due_ = std::min(due_, until);
  }

  // The lanes with batches or held writes. This map is never iterated.
  absl::flat_hash_map<Lane, State> lanes_;
  std::vector<Lane> holding_;  // The lanes with held writes.
  consensus::Instant due_ = consensus::Instant::max();
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_KEYS_BATCHING_DELAY_H_
