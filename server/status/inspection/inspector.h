// Serves ListProblems, CheckStop, GetOverview and GetHeatMap, and answers the surveys of other
// nodes.
//
// It has threads of its own and needs neither a quorum nor a working event loop, so it still
// answers when the cluster or this node is in trouble. The class is thread-safe, and never blocks
// its caller. Like the node, it is never destroyed.

#ifndef RASPUTIN_SERVER_STATUS_INSPECTION_INSPECTOR_H_
#define RASPUTIN_SERVER_STATUS_INSPECTION_INSPECTOR_H_

#include <atomic>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "server/front/ports/ports.h"
#include "server/loop/intake/slow_calls.h"
#include "server/net/peer/peer_caller.h"
#include "server/net/peer/peer_listener.h"
#include "server/os/background/slow_work.h"
#include "server/status/inspection/call_history.h"
#include "server/status/inspection/client_monitor.h"
#include "server/status/inspection/heat_memory.h"
#include "server/status/inspection/node_reporter.h"
#include "server/status/inspection/problem_finder.h"
#include "server/status/inspection/shared_answer.h"
#include "server/status/inspection/surveyor.h"
#include "server/telemetry/metrics/metrics.h"

namespace rasputin::server {

class Inspector {
 public:
  using Done = std::function<void(CallResult)>;
  // Returns the findings of a node that has a store, while this one has none.
  using AskOthers = std::function<std::optional<admin::v1::ListProblemsResponse>()>;

  // All pointers must outlive this object.
  Inspector(NodeReporter* reporter, ClientMonitor* clients, const SlowCalls* slow_calls,
            PeerCaller call_peer, AskOthers ask_others, MetricsRegistry* registry);

  // Returns whether `path` names one of the four calls of ClusterService.
  static bool Serves(absl::string_view path);
  // Starts one of them. `done` is called on one of the inspector's threads, and must not block.
  // Returns false, without calling `done`, if too many calls wait. An overview has the keys of
  // slow calls; see WithholdKeysOfSlowCalls.
  bool StartClientCall(const std::string& path, const absl::Cord& request, const Done& done);
  // Has the metric `rasputin_problem` brought up to date in the background.
  void RefreshProblems() { problems_.Refresh(); }
  // Returns a sentence for the user while most nodes refuse this one's certificates, or it theirs.
  std::string Trouble() const;
  // Returns the handlers for the peer port. A damaged node may reach no other port.
  std::vector<InboundCallMethod> PeerMethods();

 private:
  inspection::v1::InspectResponse Report(const inspection::v1::InspectRequest& request);
  admin::v1::ListProblemsResponse ListProblems();
  CallResult JudgeStop(const absl::Cord& request) const;
  CallResult MapHeat(const absl::Cord& request);
  Survey SurveyHeat(const admin::v1::GetHeatMapRequest& request);
  // These four go on for as long as the process runs.
  void KeepSamplingCalls();
  void KeepRememberingHeat();
  void KeepReviewingClients();
  // `stuck_looks` counts the last looks in a row that found a stuck group of readers.
  void KeepReviewingGroups(uint64_t stuck_looks);

  NodeReporter* const reporter_;
  ClientMonitor* const clients_;
  const SlowCalls* const slow_calls_;
  const AskOthers ask_others_;
  std::atomic<bool> lacks_tls_{false};
  CallHistory calls_;
  HeatMemory heat_memory_;  // Only the thread of `heat_maps_` uses it.
  // Other nodes must get their answers while this one waits for theirs. An answer runs a turn,
  // which may hang, and the second thread then says so.
  SlowWork answers_{"inspected", 2};
  SlowWork surveys_{"survey", 2};  // Each shared answer needs one thread.
  SlowWork heat_maps_{"heat-map", 1};
  SlowWork stop_checks_{"stop-check", 1};
  SlowWork reviews_{"clients", 1};
  const Surveyor surveyor_;
  ProblemFinder finder_;
  SharedAnswer problems_;
  SharedAnswer overview_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_STATUS_INSPECTION_INSPECTOR_H_
