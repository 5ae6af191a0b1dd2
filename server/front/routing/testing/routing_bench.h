// The parts of a dispatcher at store 1, between ports that only record what they get.
//
// The router knows one range, whose members are the stores 1 to 3. Nothing here is thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_ROUTING_TESTING_ROUTING_BENCH_H_
#define RASPUTIN_SERVER_FRONT_ROUTING_TESTING_ROUTING_BENCH_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "api/route/router.h"
#include "server/front/admission/admission.h"
#include "server/front/admission/front_counters.h"
#include "server/front/ports/ports.h"
#include "server/front/routing/id_sequence.h"
#include "server/front/routing/local_attempts.h"
#include "server/front/routing/peer_reach.h"
#include "server/front/routing/peer_requests.h"
#include "server/front/routing/store_request_handler.h"

namespace rasputin::server {

struct RecordingPeers final : PeerPort {
  bool Forward(StoreId to, ForwardRequest request) override {
    if (unconnected.count(to.value()) > 0) return false;
    requests.emplace_back(to.value(), std::move(request));
    return true;
  }
  void Reply(StoreId to, ForwardReply reply) override {
    replies.emplace_back(to.value(), std::move(reply));
  }

  std::set<uint64_t> unconnected;
  std::vector<std::pair<uint64_t, ForwardRequest>> requests;
  std::vector<std::pair<uint64_t, ForwardReply>> replies;
};

// The test answers its requests.
struct RecordingStore final : StorePort {
  void Submit(const ClockReading&, range::Request request) override {
    requests.push_back(std::move(request));
  }
  std::optional<ReplicaSummary> FindReplica(const ClockReading&, RangeId) const override {
    return replica;
  }
  absl::Status TransferLease(const ClockReading&, RangeId, StoreId) override { return {}; }
  void ChangeReplicas(const ClockReading&, RangeId, consensus::Generation,
                      const range::ReplicaChange&, range::Completion*) override {}
  std::optional<storage::v1::AbsorbedRange> FindAbsorbed(RangeId) const override { return {}; }
  ReplicaCounts CountReplicas(const ClockReading&) const override { return {}; }
  std::vector<range::RangeReview> ReviewRanges(const ClockReading&, const range::ReviewOptions&,
                                               bool*) override {
    return {};
  }
  std::optional<range::RangeReview> DescribeLoad(const ClockReading&, RangeId, bool) override {
    return {};
  }
  void CarryLoad(const ClockReading&, const range::RangeDescriptor&,
                 const type::v1::RangeLoad&) override {}
  std::vector<type::v1::RangeLoad> ListLoads(const ClockReading&, size_t) override { return {}; }
  type::v1::RangeLoad TotalLoad(const ClockReading&) override { return {}; }
  std::vector<LedRange> ListLed(const ClockReading&) const override { return {}; }
  std::vector<StoreId> ListSupporting(const ClockReading&) const override { return supporting; }
  const range::Health* Health() const override { return health; }
  uint64_t ClockVersion(const ClockReading&) override { return 0; }
  std::vector<range::StaleLock> TakeStaleLocks(const ClockReading&) override { return {}; }
  Instant StaleLocksDue() const override { return Instant::max(); }
  const storage::v1::StoreManifest& manifest() const override {
    return storage::v1::StoreManifest::default_instance();
  }

  std::vector<range::Request> requests;
  std::optional<ReplicaSummary> replica;
  std::vector<StoreId> supporting;
  const range::Health* health = nullptr;
};

struct RecordingHandler final : StoreRequestHandler {
  range::Response Answer(const ClockReading&, ForwardKind, const range::RangeRequest&,
                         StoreId) override {
    return {};
  }
  void AnswerLater(const ClockReading&, ForwardKind, const range::RangeRequest&,
                   range::Completion* completion) override {
    awaited.push_back(completion);
  }
  std::optional<range::Response> Defer(const ClockReading&, const range::RangeRequest&) override {
    return deferral;
  }

  std::vector<range::Completion*> awaited;
  std::optional<range::Response> deferral;
};

struct RoutingBench {
  static constexpr Duration kProbeWait = std::chrono::seconds(1);
  static constexpr uint64_t kRangeId = 7;

  RoutingBench() {
    now.boot = Instant(std::chrono::seconds(100));
    descriptor.set_range_id(kRangeId);
    descriptor.set_generation(5);
    for (uint64_t id = 1; id <= 3; ++id) descriptor.add_replicas()->set_store_id(id);
    router.Learn(descriptor);
  }

  const StoreId self{1};
  ClockReading now;
  range::RangeDescriptor descriptor;
  api::Router router;
  RecordingPeers port;
  RecordingStore store;
  RecordingHandler handler;
  FrontCounters counters;
  Admission admission{FairOptions(), &store, &counters};
  IdSequence ids{/*seed=*/1};
  PeerReach reach{self, kProbeWait / 2, &router};
  PeerRequests peers{kProbeWait, &port, &reach, &ids};
  LocalAttempts local{&admission, &handler, &ids};
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ROUTING_TESTING_ROUTING_BENCH_H_
