// What all actors of a run share: the cluster, the keys, the journal and the way to make a call.
//
// Callbacks never run within the function that takes them. Not thread-safe.

#ifndef RASPUTIN_TESTS_SIM_TRANSACTIONS_STAGE_H_
#define RASPUTIN_TESTS_SIM_TRANSACTIONS_STAGE_H_

#include <glog/logging.h>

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
#include "tests/sim/transactions/journal.h"
#include "tests/sim/transactions/load_options.h"
#include "tests/sim/transactions/wall_clocks.h"

namespace rasputin::sim::transactions {

using server::Method;
using Then = std::function<void()>;

template <typename Message>
Message Parse(const absl::Cord& bytes) {
  Message message;
  CHECK(message.ParseFromString(std::string(bytes)));
  return message;
}

// `row` is a message with the four fields of a row.
template <typename Row>
Fact FactOf(const std::string& key, bool present, const Row& row) {
  if (!present) return {key};
  return {key, true, row.version(), row.value(), row.expires(), row.lease_id()};
}

struct Reply : server::CallResult {
  std::vector<absl::Cord> pages;
  v1::ErrorReason reason = v1::ERROR_REASON_UNSPECIFIED;
  bool unknown = false;  // The call has failed, but it may have been executed.

  bool ok() const { return code == absl::StatusCode::kOk; }
};

// Each receipt is a key that one commit writes, so that its fate shows in the end.
inline constexpr int kReceiptsInAGroup = 4;
inline constexpr char kDroppedCollection[] = "dropped";

struct Stage {
  using Replied = std::function<void(const Reply&)>;

  Stage(const ClusterOptions& cluster_options, const LoadOptions& load_options);

  RealTime now() { return cluster.scheduler().now(); }
  void After(RealTime delay, Then then) {
    cluster.scheduler().After(delay, "actor", 0, std::move(then));
  }
  void Hit(Situation situation) { cluster.coverage().Hit(situation); }
  void Violate(const std::string& guarantee, const std::string& details) {
    cluster.checkers().Report(guarantee, details);
  }

  static std::string Key(int group, const std::string& kind);
  int SomeGroup() { return static_cast<int>(random.Below(load.groups)); }
  int OtherGroup(int group) {
    return static_cast<int>(group + random.Between(1, load.groups - 1)) % load.groups;
  }
  // Prefers keys that were written lately.
  std::string SomeKey();
  Span SomeSpan();
  // Prefers nodes that run.
  int SomeNode();

  // Makes one call at some node, and replies exactly once. With 0, the patience is drawn.
  void Call(Method method, const google::protobuf::Message& request, Replied replied,
            RealTime patience = 0);
  // Also reports errors that no call of these clients may get.
  Reply ReplyOf(FrontAnswer answer);

  // Adds an operation to the journal. Its name ends with a number that no other has.
  Op* Begin(const std::string& kind);
  void Complete(Op* op);
  // Adds that all keys of the span that `facts` does not name are absent.
  void AddAbsent(const Span& span, std::vector<Fact>* facts) const;

  const LoadOptions load;
  Cluster cluster;
  Random random;
  WallClocks clocks;
  Journal journal;
  std::vector<std::string> keys;  // They are sorted.
  std::string collection = "default";
  uint64_t collection_id;
  uint64_t dropped_collection_id = 0;  // It is 0 unless that collection may be used.
  std::vector<std::pair<std::string, uint64_t>> written;  // Lists acknowledged keys and versions.
  uint64_t newest = 0;  // The highest version that any replica has applied.
  bool ending = false;  // The faults are over.
  std::map<std::string, uint64_t> totals;
};

}  // namespace rasputin::sim::transactions

#endif  // RASPUTIN_TESTS_SIM_TRANSACTIONS_STAGE_H_
