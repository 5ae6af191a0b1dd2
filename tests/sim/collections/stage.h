// What the workloads of a run with collections share: the cluster, ways to call it, and its rows.
//
// FrontStage has single calls, timers, violations and waiting. Callbacks never run within the
// function that takes them. Not thread-safe.

#ifndef RASPUTIN_TESTS_SIM_COLLECTIONS_STAGE_H_
#define RASPUTIN_TESTS_SIM_COLLECTIONS_STAGE_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/cord.h"
#include "rasputin/type/v1/collection.pb.h"
#include "rasputin/type/v1/request.pb.h"
#include "tests/sim/collections/load_options.h"
#include "tests/sim/front_stage.h"

namespace rasputin::sim::collections {

class Stage : public FrontStage {
 public:
  using Message = google::protobuf::Message;

  struct OpenStream : FrontStream {
    Node* node = nullptr;
    uint64_t kills = 0;
    RealTime until = 0;
    Replied ended;
  };

  Stage(const ClusterOptions& cluster_options, const LoadOptions& load_options)
      : FrontStage(cluster_options, load_options.clock_offset_max), load(load_options) {}

  // Returns a number in [low, high] that depends only on the seed and the name, such as "log.trims"
  // for the weight of an action. A hunt can choose it, and `--without` makes it `low`.
  int64_t Setting(const std::string& name, int64_t low, int64_t high);
  // Counts one of WorkloadKind::situations.
  void Hit(const std::string& situation, uint64_t times = 1);

  // Returns an id that no other request has.
  type::v1::RequestId NewRequestId();
  // Sends a request that is safe to repeat, sometimes to two nodes, and repeats it while its
  // outcome is unknown. Replies exactly once. After a failure that is not `unknown`, no copy was or
  // will be executed. Further successes go to `again`; without it they must equal the first.
  void Write(Rpc method, const Message& request, Replied replied, Replied again = nullptr);
  // Makes a call whose pages come one by one, until `page` returns false. During the faults the
  // client sometimes stalls or leaves. `ended` is called exactly once: with CANCELLED if the client
  // has left, also because its node died or the call has lasted for `duration_max`.
  std::shared_ptr<OpenStream> Stream(Rpc method, const Message& request,
                                     std::function<bool(const absl::Cord&)> page, Replied ended,
                                     RealTime duration_max = 2 * kSecond);
  // Sends a further message. The caller must have cleared `input.ended` right after Stream.
  void Send(OpenStream* stream, const Message& message);
  // Asks for a split at this user key of a row, if the seed has splits. It may be refused.
  void Split(const std::string& collection, const std::string& key);

  // These let simulated time pass, like Await. After a violation they return empty values.
  // Repeats the call until it succeeds.
  Reply Demand(Rpc method, const Message& request);
  // Returns the id. Only Workload::Prepare may call it.
  uint64_t CreateCollection(const std::string& name, type::v1::CollectionType type,
                            const type::v1::CollectionOptions& options = {});

  // Returns the cluster version that all stores know to be in force.
  uint32_t LowestVersion() const;
  // Returns the ranges of a collection in key order, each as its most advanced replica knows it.
  std::vector<range::RangeDescriptor> Ranges(uint64_t collection_id) const;
  // Returns the data rows of a collection by user key, from the engine of each range's leader, or
  // else of a member. From Workload::Finish on, they include all that clients were answered.
  std::map<std::string, std::string> Rows(uint64_t collection_id);

  const LoadOptions load;
  std::map<int, Manifest> manifests;  // Only a run with an upgrade has them, one for each node.
  bool splits = true;
  std::deque<type::v1::Collection> collections;  // They are in the order of their creation.
  std::map<std::string, uint64_t> situations;
  std::set<std::string> raised_settings;  // These are above their lowest values.
  int open_writes = 0;
  uint64_t explained_turns = 0;  // See JudgeTurns.

 private:
  struct OpenWrite;

  void Attempt(const std::shared_ptr<OpenWrite>& write);
  void OnAttempt(const std::shared_ptr<OpenWrite>& write, Reply reply);
  void Tend(const std::shared_ptr<OpenStream>& stream);
  void End(OpenStream* stream, const Reply& reply);

  uint64_t last_client_id_ = 0;
};

}  // namespace rasputin::sim::collections

#endif  // RASPUTIN_TESTS_SIM_COLLECTIONS_STAGE_H_
