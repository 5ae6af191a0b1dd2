// Sets and steps the wall clocks of all machines, and tells the stores of each other's.
//
// It knows a bound for all clocks, which promises about time are judged by. Not thread-safe.

#ifndef RASPUTIN_TESTS_SIM_WALL_CLOCKS_H_
#define RASPUTIN_TESTS_SIM_WALL_CLOCKS_H_

#include <cstdint>
#include <utility>
#include <vector>

#include "tests/sim/cluster.h"
#include "tests/sim/random.h"

namespace rasputin::sim {

class WallClocks {
 public:
  // The clocks of `cluster` must be exact. Each gets an offset of at most `offset_max`.
  WallClocks(Cluster* cluster, RealTime offset_max, const Random& random)
      : cluster_(cluster),
        offset_max_(offset_max),
        random_(random),
        offsets_us_(cluster->stores()) {
    for (int node = 0; node < cluster->stores(); ++node) Step(node);
  }

  void Step(int node) { Set(node, random_.Between(-offset_max_, offset_max_) / kMicrosecond); }
  // Sets all clocks to one time that no version lies ahead of.
  void Align() {
    for (int node = 0; node < cluster_->stores(); ++node) Set(node, offset_max_ / kMicrosecond);
  }
  // Does what the greetings between real nodes do [T-2].
  void Exchange() {
    for (int to = 0; to < cluster_->stores(); ++to) {
      for (int from = 0; from < cluster_->stores() && cluster_->node(to).alive(); ++from) {
        if (from == to || !cluster_->node(from).alive() || cluster_->network().IsCut(from, to))
          continue;
        cluster_->node(to).store()->OnPeerClock(range::StoreId(from + 1), Read(to).boot,
                                                Read(from).wall_us);
      }
    }
  }

  uint64_t TrueMs() const {
    return SimClock(ClockErrors()).At(cluster_->scheduler().now()).wall_us / 1000;
  }
  // Returns a version that no store's clock will be below from now on, or 0 if there is none.
  uint64_t Lowest() const {
    for (int node = 0; node < cluster_->stores(); ++node) {
      if (cluster_->node(node).clock_is_stale()) return 0;
    }
    // Stores carry readings forward by their monotonic clocks, whose rates differ.
    const RealTime drift = 10 * kMillisecond + offset_max_ / 10;
    return (TrueMs() - (offset_max_ + drift) / kMillisecond) << 16;
  }
  // Returns a version that no store's clock has been above so far.
  uint64_t Highest() const {
    return (TrueMs() + 20 + (offset_max_ + offset_max_ / 10) / kMillisecond) << 16;
  }

 private:
  consensus::ClockReading Read(int node) const {
    return cluster_->node(node).clock()->At(cluster_->scheduler().now());
  }
  void Set(int node, int64_t offset_us) {
    cluster_->node(node).clock()->StepWall(offset_us - std::exchange(offsets_us_[node], offset_us));
  }

  Cluster* const cluster_;
  const RealTime offset_max_;
  Random random_;
  std::vector<int64_t> offsets_us_;
};

}  // namespace rasputin::sim

#endif  // RASPUTIN_TESTS_SIM_WALL_CLOCKS_H_
