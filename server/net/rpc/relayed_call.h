// Carries a client's request from the socket side of a queue into the event loop, and its answers
// back.
//
// Both sides share the call, because either may give it up while a task of the other is on its way.
// Each member belongs to one side or is atomic, so no lock is needed.

#ifndef RASPUTIN_SERVER_NET_RPC_RELAYED_CALL_H_
#define RASPUTIN_SERVER_NET_RPC_RELAYED_CALL_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "consensus/core/types.h"
#include "server/front/ports/ports.h"
#include "server/net/rpc/server_call.h"
#include "server/net/transport/etcd_port_budget.h"
#include "server/net/transport/event_queue.h"

namespace rasputin::server {

class GuardedEtcdUser;
class RelayedCall;

// A kDuplex takes no further page while those that are not reported as written cost this much.
// While the ports of keyspaces are crowded, it takes one at a time.
inline constexpr size_t kDuplexCostMax = 256 << 10;
inline size_t CostOfPage(const absl::Cord& page) { return page.size() + 128; }

// The calls of one port that its sink has. It is used inside the event loop only.
class OpenCalls {
 public:
  explicit OpenCalls(CallSink* sink) : sink_(sink) {}

  // See ClientPort::CutOff.
  size_t CutOff();

 private:
  friend class RelayedCall;

  CallSink* const sink_;
  std::vector<std::shared_ptr<RelayedCall>> open_;
  // The sink may touch a call that it has just ended, so these live until the next call begins.
  std::vector<std::shared_ptr<RelayedCall>> ended_;
  bool cut_off_ = false;
};

class RelayedCall final : public ServerCall, public std::enable_shared_from_this<RelayedCall> {
 public:
  // Gets the answers on the socket side.
  class Receiver {
   public:
    virtual void OnPage(RelayedCall* call, absl::Cord page) = 0;
    // See CallCompletion::AnnounceResponse. The parts come by OnPage.
    virtual void OnAnnounced(uint64_t /*bytes*/) {}
    virtual void OnDone(RelayedCall* call, CallResult result) = 0;
    // The sink of a kClientStream or kDuplex asks for one Feed.
    virtual void OnInputWanted() {}

   protected:
    ~Receiver() = default;
  };

  RelayedCall(OpenCalls* calls, EventQueue* queue, const std::string& path, CallShape shape,
              uint64_t stream_number = 0);

  uint64_t stream_number() const override { return stream_number_; }
  std::string UserName() const override;

  // The following methods belong to the socket side.
  // Names a function that learns how the call ends, even if its client has gone. It runs inside the
  // event loop. Call this before Start.
  void SetResultObserver(std::function<void(const CallResult&)> observer) {
    result_observer_ = std::move(observer);
  }
  // Names the budget of the stream's port, or null. Call this before Start.
  void SetEtcdPortBudget(const EtcdPortBudget* budget) { etcd_port_budget_ = budget; }
  // Says that `etcd_user` is this one, which learns its name. Call this before Start.
  void SetGuardedEtcdUser(const GuardedEtcdUser* user) { guarded_etcd_user_ = user; }
  void Start(absl::Cord request, consensus::Instant deadline, Receiver* receiver);
  // Replaces Start for a call that the port has refused, so that the sink counts it.
  void ReportRefusal(absl::StatusCode code);
  void ReportPageWritten();
  // Says that pages of a kDuplex are written whose costs add up to `cost`.
  void ReportPagesWritten(size_t cost);
  // Says, before Start, that the request of a kClientStream or kDuplex is its only message.
  void EndInput() { input_.ended = true; }
  void Feed(CallInput input);
  // See CallSink::OnWithdrawn.
  void Withdraw(CallResult refusal);
  // The receiver gets nothing more. With `cancel`, the sink is told to forget the call.
  void Abandon(bool cancel);
  // Returns how long the call has waited for the event loop. It is valid once an answer has come.
  consensus::Duration queued_for() const { return queued_for_; }
  // Returns false if no page of this pipeline's message holds an error so far.
  bool has_failed_operations() const { return has_failed_operations_; }

  // These are called inside the event loop, and IsPageWaiting also on the socket side.
  CallInput TakeInput() override;
  bool Page(absl::Cord page) override;
  void AnnounceResponse(uint64_t bytes) override;
  bool IsPageWaiting() const override { return page_waiting_; }
  void OnOperations(Rpc, absl::StatusCode code, uint32_t) override {
    if (code != absl::StatusCode::kOk) has_failed_operations_ = true;
  }
  void Done(CallResult result) override;
  void OnRequestFreed() override;

 private:
  void Begin();
  void End(const CallResult& result);

  OpenCalls* const calls_;
  EventQueue* const queue_;
  const uint64_t stream_number_;
  const EtcdPortBudget* etcd_port_budget_ = nullptr;
  const GuardedEtcdUser* guarded_etcd_user_ = nullptr;
  std::atomic<bool> has_failed_operations_{false};
  std::atomic<bool> page_waiting_{false};
  Receiver* receiver_ = nullptr;  // It belongs to the socket side.
  // These belong to the event loop. Done hands `result_` to the socket side.
  bool open_ = false;
  bool announced_ = false;
  bool input_wanted_ = false;
  size_t index_ = 0;  // The place in OpenCalls, while the call is open.
  consensus::Duration queued_for_{};
  CallResult result_;
  CallInput input_;
  size_t unwritten_cost_ = 0;
  std::function<void(const CallResult&)> result_observer_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_RPC_RELAYED_CALL_H_
