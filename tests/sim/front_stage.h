// A cluster whose clients use only the public calls of its front ends. The runs with transactions
// and with collections build on it.
//
// Callbacks never run within the function that takes them, except in those that let time pass. Not
// thread-safe.

#ifndef RASPUTIN_TESTS_SIM_FRONT_STAGE_H_
#define RASPUTIN_TESTS_SIM_FRONT_STAGE_H_

#include <glog/logging.h>

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "rasputin/v1/error.pb.h"
#include "tests/sim/cluster.h"
#include "tests/sim/wall_clocks.h"

namespace rasputin::sim {

using server::Rpc;
using Then = std::function<void()>;

template <typename Message>
Message Parse(const absl::Cord& bytes) {
  Message message;
  CHECK(message.ParseFromString(std::string(bytes)));
  return message;
}

struct Reply : server::CallResult {
  std::vector<absl::Cord> pages;
  v1::ErrorReason reason = v1::ERROR_REASON_UNSPECIFIED;
  bool unknown = false;  // The call has failed, but it may have been executed.

  bool ok() const { return code == absl::StatusCode::kOk; }
};

// Stands for the cluster versions in a store's manifest.
class Manifest final : public server::VersionPort {
 public:
  void Record(uint32_t prepared, uint32_t in_force) override {
    versions_ = {std::max(versions_.prepared, prepared), std::max(versions_.in_force, in_force),
                 ""};
  }
  server::RecordedVersions recorded() const override { return versions_; }

 private:
  server::RecordedVersions versions_;
};

struct FrontStage {
  using Replied = std::function<void(const Reply&)>;
  using Tried = std::function<void(bool succeeded)>;

  // No wall clock is further from the true time than `clock_offset_max`.
  FrontStage(const ClusterOptions& options, RealTime clock_offset_max);

  RealTime now() { return cluster.scheduler().now(); }
  void After(RealTime delay, Then then) {
    cluster.scheduler().After(delay, "actor", 0, std::move(then));
  }
  void Hit(Situation situation) { cluster.coverage().Hit(situation); }
  void Violate(const std::string& guarantee, const std::string& details) {
    cluster.checkers().Report(guarantee, details);
  }
  bool Failed() const { return cluster.checkers().violation().has_value(); }

  // Prefers nodes that run.
  int SomeNode();
  // Makes one call, and replies exactly once. With 0 the patience is drawn, and with -1 the node.
  void Call(Rpc method, const google::protobuf::Message& request, Replied replied,
            RealTime patience = 0, int node = -1);
  // Also reports errors that no call of these clients may get.
  Reply ReplyOf(FrontAnswer answer);

  // Asks for a replica on a store that has none, in place of another one.
  void Move(const range::RangeDescriptor& range);

  // These let simulated time pass, so no callback may use them. They report a violation if they
  // take a minute, and do nothing after a violation. Runs until `problem` returns "".
  void Await(const std::function<std::string()>& problem);
  // Repeats `attempt` until it succeeds.
  void Insist(const std::string& what, const std::function<void(const Tried&)>& attempt);

  Cluster cluster;
  Random random;
  WallClocks clocks;
  struct {
    uint64_t answered = 0;
    uint64_t unknown = 0;
    uint64_t refused = 0;
  } calls;
  FrontDesk::Admitted caller;              // All calls are made as this user; null means anonymous.
  uint64_t keyspace = 0;                   // Its port takes the calls of etcd's API.
  std::string metrics_collection;          // It takes the calls of OTLP and Prometheus.
  bool ending = false;                     // The faults are over.
  bool damaged = false;                    // Bits were flipped, so DATA_LOSS is a possible answer.
  std::map<std::string, uint64_t> totals;  // The simulator prints their sums.
};

}  // namespace rasputin::sim

#endif  // RASPUTIN_TESTS_SIM_FRONT_STAGE_H_
