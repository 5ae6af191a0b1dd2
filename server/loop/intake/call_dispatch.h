// Passes each client call to the front end, to health checking, to reflection or to a background
// thread. It also counts and times every call, and keeps the slow ones.
//
// If the node has no store but will soon have one, calls are held within their deadlines and
// limits. Otherwise they are refused with a message that says what to do about the node. Once the
// executor runs, all methods must be called inside the event loop, like everything that touches a
// ServerCall.

#ifndef RASPUTIN_SERVER_LOOP_INTAKE_CALL_DISPATCH_H_
#define RASPUTIN_SERVER_LOOP_INTAKE_CALL_DISPATCH_H_

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "server/front/access/permissions_holder.h"
#include "server/front/access/principal.h"
#include "server/front/rpc_table.h"
#include "server/loop/intake/call_bounds.h"
#include "server/loop/intake/health_service.h"
#include "server/loop/intake/held_calls.h"
#include "server/loop/intake/pipeline_call.h"
#include "server/loop/intake/slow_calls.h"
#include "server/loop/intake/waiting_calls.h"
#include "server/loop/turn/event_loop.h"
#include "server/net/rpc/server_call.h"
#include "server/net/services/catalog.h"
#include "server/telemetry/metrics/metrics.h"

namespace rasputin::server {

class CallDispatch final : public CallSink, private PipelineCall::Observer {
 public:
  // Starts an initialisation, which must end with FinishInit. Returns false if it cannot start.
  using StartInit = std::function<bool()>;

  CallDispatch(const Catalog* catalog, MetricsRegistry* registry, EventLoop* loop,
               StartInit start_init);

  // Makes calls wait for a store that is being opened. `alone` means that the cluster has no other
  // store. Call it before the executor runs.
  void ExpectStore(bool alone) {
    store_expected_ = true;
    alone_ = alone;
  }
  // Sets the message that says what a node without a store waits for. `soon` means that the wait
  // will end without an operator, so calls are held instead of refused.
  void SetAwaited(std::string text, bool soon);
  // Sets the message that says why the store is lost. Calls that need a store are then refused with
  // it at once. An empty text clears the message.
  void SetLost(std::string text);
  // Sets the message that the store was removed from the cluster. Calls that need a store are then
  // refused with it, so that clients ask another node. An empty text clears the message.
  void SetRetired(std::string text);
  // `wake` must arrange a call of ExpireHeld at the given time. Set it before the first call.
  void SetWakeForHeld(std::function<void(consensus::Instant)> wake) {
    wake_for_held_ = std::move(wake);
  }
  // Refuses the calls that have waited for as long as they may.
  void ExpireHeld(consensus::Instant now);
  // Dispatches the held calls again, for example because the store has been attached.
  void ReconsiderHeld();
  // A port with a guard admits root and nodes before the node has a copy of the rights. Their calls
  // are held until it has one, because their keys may be refused. Set this before the first call,
  // and call ReconsiderHeld when the copy has come.
  void SetPermissions(const PermissionsHolder* permissions) { permissions_ = permissions; }
  // Sets the limits of call_bounds.h, before the first call. Calls beyond them are refused unread,
  // but those of etcd's API wait, since its clients do not repeat them. The limits for one range or
  // collection are far lower (server/front/admission/fair_queue.h).
  void SetLimits(uint64_t calls_max, uint64_t bytes_max, uint64_t waiting_bytes_max) {
    bounds_.Set(calls_max, bytes_max, waiting_bytes_max);
  }
  // Starts a call that the node answers outside the event loop, such as ListAudit. The call must
  // end with FinishSlow under the same number. Returns false if it cannot start.
  using StartSlow =
      std::function<bool(uint64_t number, const std::string& path, const absl::Cord& request)>;
  // Set it before the first call.
  void SetStartSlow(StartSlow start) { start_slow_ = std::move(start); }
  // Answers the call that was started under `number`, unless its client has gone.
  void FinishSlow(uint64_t number, const CallResult& result);
  // Answers everybody who waits for an initialisation.
  void FinishInit(const CallResult& result);
  HealthService* health() { return &health_; }
  // Any thread may use the result.
  const SlowCalls* slow_calls() const { return &slow_calls_; }

  void OnCall(ServerCall* call) override;
  void OnPageWritten(ServerCall* call) override;
  void OnGone(ServerCall* call) override;
  void OnWithdrawn(ServerCall* call, const CallResult& refusal) override;
  void OnRequestFreed(ServerCall* call) override;
  void OnFinished(ServerCall* call, int code) override;

 private:
  static constexpr int kCodes = 17;  // gRPC has the status codes 0 to 16.
  using Target = RpcRow::Target;
  struct Route : RpcRow {
    std::string label;  // An example is "KvService/Get".
    Histogram* seconds = nullptr;
    bool may_be_slow = false;  // It is a call for data, and does not wait on purpose.
    std::array<Counter*, kCodes> outcomes{};
  };

  void AddRoute(const std::string& path, const RpcRow& row);
  int RouteOf(const std::string& path);
  void Dispatch(ServerCall* call);
  // Dispatches a PipelineCall in place of a message of a pipeline.
  void OnPipelineMessage(ServerCall* message);
  // Returns the PipelineCall that stands in for the call, if there is one, and forgets it.
  std::unique_ptr<PipelineCall> TakeStandIn(ServerCall* call);
  void OnOperations(PipelineCall* call, Rpc method, absl::StatusCode code, uint32_t count) override;
  // Adds `count` answers to the metrics.
  void Count(Route* route, int code, consensus::Duration duration, uint32_t count);
  // Stops counting the call against the limits, if the front end had it.
  void LeaveFront(ServerCall* call);
  // Refuses the call and returns true if the port could not check its caller, and he may not call.
  bool RefuseCaller(ServerCall* call, const Route& route);
  // Returns whether the node has the store and the rights that the call needs.
  bool IsReadyFor(const ServerCall* call) const;
  void ToFront(ServerCall* call, const Route& route);
  // Holds or refuses a call that arrives while the node has no store.
  void HoldOrRefuse(ServerCall* call);
  CallResult WhyNoStore() const;
  void ReleaseHeld(ServerCall* call);
  // Refuses the call and returns true if it would exceed a limit. Of a pipeline's message it may
  // refuse only the last operations, and then returns false.
  bool RefuseIfTooMany(ServerCall* call);
  // Counts the refusal of so many calls, and returns their error.
  CallResult Overloaded(CallBounds::Breach breach, uint64_t calls);
  // `bytes` is the size of the call's request.
  CallBounds::Claim ClaimOf(const ServerCall* call, uint64_t bytes) const;
  void StartAtFront(ServerCall* call);
  // Puts a call of etcd's API in line and returns true, if it is to wait for room.
  bool WaitIfTooMany(ServerCall* call);
  // Returns false if the call does not wait for room.
  bool StopWaiting(ServerCall* call);
  void StartWaiting();
  void ToSlow(ServerCall* call);

  const Catalog* const catalog_;
  MetricsRegistry* const registry_;
  EventLoop* const loop_;
  const StartInit start_init_;
  const Principal anonymous_;
  const PermissionsHolder* permissions_ = nullptr;
  CallBounds bounds_;  // Counts the calls that are held or at the front end.
  Counter* const refused_calls_;
  Counter* const refused_followers_;
  Counter* const refused_bytes_;
  HealthService health_{catalog_->services()};
  bool store_expected_ = false;
  bool alone_ = false;
  std::string awaited_ = "this node does not belong to a cluster yet";
  bool awaited_soon_ = false;
  HeldCalls held_;
  WaitingCalls waiting_;
  // The time that was last passed to `wake_for_held_`.
  consensus::Instant held_wake_ = consensus::Instant::max();
  std::function<void(consensus::Instant)> wake_for_held_;
  std::string lost_;
  std::string retired_;
  std::vector<Route> routes_;
  absl::flat_hash_map<std::string, int> route_by_path_;  // This map is never iterated.
  bool init_running_ = false;  // It stays true even if all callers have gone.
  std::set<ServerCall*> init_calls_;
  StartSlow start_slow_;
  uint64_t last_slow_ = 0;
  std::map<uint64_t, ServerCall*> background_calls_;
  SlowCalls slow_calls_;
  // The key is the message. This map is never iterated.
  absl::flat_hash_map<ServerCall*, std::unique_ptr<PipelineCall>> stand_ins_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_LOOP_INTAKE_CALL_DISPATCH_H_
