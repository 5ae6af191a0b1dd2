// See skew_run.h.

#include "tests/sim/skew_run.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "kv/format/key.h"
#include "range/types/descriptor.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "tests/sim/caller.h"
#include "tests/sim/cluster.h"

namespace rasputin::sim {
namespace {

constexpr const char* kKeyOfEachRange[] = {"a", "z100", "z101"};
constexpr int kSkewPhases = 5;
constexpr int kBurstsPerPhase = 30;
// A silent clock is followed for five seconds, and the floors may then be ahead for two more.
constexpr RealTime kSkewSettles = 8 * kSecond;
constexpr int64_t kOutvotedMs = 3'600'000;

ClusterOptions SkewRunOptions(uint64_t seed) {
  constexpr int kStores[] = {3, 5, 2};
  ClusterOptions options;
  options.seed = seed;
  options.stores = options.replicas = kStores[seed % std::size(kStores)];
  options.idle_ranges = std::size(kKeyOfEachRange) - 1;
  options.clients = 1;
  options.tells_clocks = true;
  options.link.tail_chance = 0.05;
  options.link.tail_mean = 10 * kMillisecond;
  options.store.log_segment_bytes = options.store.log_reserve_bytes = 64 << 10;
  return options;
}

class SkewRun {
 public:
  explicit SkewRun(uint64_t seed)
      : random_(Random(seed).Fork(99)),
        cluster_(SkewRunOptions(seed)),
        writer_(&cluster_, cluster_.ClientEndpoint(0), random_.Fork(1)),
        errors_ms_(cluster_.stores()) {}

  SkewReport Go() {
    SetClocks();
    cluster_.Start();
    for (int phase = 0; phase < kSkewPhases && !Failed(); ++phase) {
      cluster_.RunFor(kSkewSettles);
      for (int burst = 0; burst < kBurstsPerPhase && !Failed(); ++burst) {
        if (burst % 10 == 0) MoveLeaders();
        cluster_.RunFor(random_.Between(0, 100) * kMillisecond);
        WriteToEachRange();
      }
      Disturb();
    }
    if (const auto& violation = cluster_.checkers().violation())
      report_.violation = absl::StrCat(violation->guarantee, ": ", violation->details);
    return report_;
  }

 private:
  bool Failed() const { return cluster_.checkers().violation().has_value(); }
  void Violate(const std::string& what) { cluster_.checkers().Report("Restore Points", what); }
  int SomeNode() { return static_cast<int>(random_.Below(cluster_.stores())); }
  static range::RangeId RangeOfKey(size_t key) { return range::RangeId(2 + key); }

  // Either all clocks are within a second of each other, or two are far from the median. Those two
  // agree on nothing without the others, so they need all stores. Of five, one is outvoted.
  void SetClocks() {
    std::vector<int64_t> errors_ms(errors_ms_.size());
    is_spread_ = cluster_.stores() == 3 && down_ < 0 && random_.Chance(0.5);
    if (is_spread_) {
      const int fast = SomeNode();
      errors_ms[fast] = random_.Between(200, 950);
      errors_ms[(fast + 1) % 3] = -random_.Between(200, 950);
    } else {
      for (int64_t& error_ms : errors_ms) error_ms = random_.Between(-450, 450);
    }
    if (cluster_.stores() == 5) errors_ms.back() = kOutvotedMs;
    for (int node = 0; node < cluster_.stores(); ++node)
      cluster_.node(node).clock()->StepWall((errors_ms[node] - errors_ms_[node]) * 1000);
    errors_ms_ = std::move(errors_ms);
  }

  void Disturb() {
    const int node = SomeNode();
    const uint64_t kind = random_.Below(4);
    if (kind == 0) {
      for (int other = 0; other < cluster_.stores(); ++other) {
        if (other != node) cluster_.network().CutBoth(node, other);
      }
      cluster_.RunFor(random_.Between(500, 8000) * kMillisecond);
      cluster_.network().HealAll();
    } else if (kind == 1 && down_ >= 0) {
      cluster_.node(std::exchange(down_, -1)).Start();
    } else if (kind == 1 && cluster_.stores() > 2 && !is_spread_) {
      cluster_.node(down_ = node).Kill(KillKind::kProcess);
    } else {
      SetClocks();
    }
  }

  void MoveLeaders() {
    for (size_t key = 0; key < std::size(kKeyOfEachRange); ++key) {
      const int leader = cluster_.LeadingNode(RangeOfKey(key));
      const int next = SomeNode();
      if (leader >= 0 && next != down_)
        cluster_.node(leader).TransferLease(RangeOfKey(key), range::StoreId(next + 1));
    }
  }

  void WriteToEachRange() {
    for (size_t key = 0; key < std::size(kKeyOfEachRange) && !Failed(); ++key) {
      const std::optional<uint64_t> version = Write(kKeyOfEachRange[key]);
      if (!version.has_value()) return;
      if (*version <= last_version_) {
        return Violate(absl::StrCat("a write lies ", (last_version_ - *version) * 1000 >> 16,
                                    " us below one that was acknowledged before it began"));
      }
      last_version_ = *version;
      const int64_t ahead_ms = static_cast<int64_t>(*version >> 16) - FastestMs();
      if (ahead_ms > 0)
        return Violate(absl::StrCat("a version is ", ahead_ms, " ms ahead of the fastest clock"));
      const int64_t error_ms = errors_ms_[std::max(cluster_.LeadingNode(RangeOfKey(key)), 0)];
      if (error_ms < std::exchange(last_error_ms_, error_ms) - 100) ++report_.behind;
    }
  }

  // Returns the time of the fastest clock that runs and is not outvoted.
  int64_t FastestMs() {
    int64_t fastest_ms = 0;
    for (int node = 0; node < cluster_.stores(); ++node) {
      if (node == down_ || errors_ms_[node] == kOutvotedMs) continue;
      const int64_t wall_us = cluster_.node(node).clock()->At(cluster_.scheduler().now()).wall_us;
      fastest_ms = std::max(fastest_ms, wall_us / 1000);
    }
    return fastest_ms;
  }

  // Returns as soon as the answer has come, or nullopt after a violation.
  std::optional<uint64_t> Write(const std::string& key) {
    kv::v1::SetRequest set;
    set.set_key(key);
    set.set_value("value");
    Call call;
    call.operation = kv::Operation::kSet;
    call.body = absl::Cord(set.SerializeAsString());
    call.first_key = call.last_key = kv::FullKey(range::kDefaultCollectionId, key);
    call.repeatable = true;
    call.patience = 10 * kSecond;
    std::optional<CallResult> result;
    writer_.Start(std::move(call), [&result](CallResult given) { result = std::move(given); });
    while (!result.has_value()) cluster_.RunFor(50 * kMicrosecond);
    kv::v1::SetResponse written;
    if (result->outcome == CallOutcome::kAnswered &&
        written.ParseFromString(std::string(result->response.body)))
      return written.version();
    Violate(absl::StrCat("a set fails: ", result->response.message));
    return std::nullopt;
  }

  Random random_;
  Cluster cluster_;
  Caller writer_;
  std::vector<int64_t> errors_ms_;  // By node.
  bool is_spread_ = false;
  int down_ = -1;
  uint64_t last_version_ = 0;
  int64_t last_error_ms_ = 0;
  SkewReport report_;
};

}  // namespace

SkewReport RunSkewedClocks(uint64_t seed) { return SkewRun(seed).Go(); }

}  // namespace rasputin::sim
