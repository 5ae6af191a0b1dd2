// Brings a request to the leader of its range and the answer back, even if routes are stale.
//
// The dispatcher chooses range and store from the route cache, and submits locally or forwards. It
// learns from refusals and retries until the deadline, as far as the retry policy allows. It passes
// what other front ends forward to a ForwardReceiver. It is not responsible for dividing batches by
// range (server/front/calls), reading the directory (Lookup) or answering store requests
// (StoreRequestHandler). It is not thread-safe.
//
// Invariants: A mutation that may have been executed is sent again only if it has a RequestId or is
// idempotent. It is never reported as "not executed" unless that is certain. No request travels
// more than api::kHopsMax hops.

#ifndef RASPUTIN_SERVER_FRONT_ROUTING_DISPATCHER_H_
#define RASPUTIN_SERVER_FRONT_ROUTING_DISPATCHER_H_

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "api/route/retry_policy.h"
#include "api/route/router.h"
#include "server/front/admission/admission.h"
#include "server/front/admission/front_counters.h"
#include "server/front/ports/ports.h"
#include "server/front/routing/forward_receiver.h"
#include "server/front/routing/front_options.h"
#include "server/front/routing/id_sequence.h"
#include "server/front/routing/leaderless_ranges.h"
#include "server/front/routing/local_attempts.h"
#include "server/front/routing/overload_queues.h"
#include "server/front/routing/patience.h"
#include "server/front/routing/peer_reach.h"
#include "server/front/routing/peer_requests.h"
#include "server/front/routing/pending_calls.h"
#include "server/front/routing/range_call.h"
#include "server/front/routing/step_reporter.h"
#include "server/front/routing/store_chooser.h"
#include "server/front/routing/store_request_handler.h"
#include "server/front/tasks/scheduler.h"
#include "server/front/tasks/task.h"
#include "server/front/tasks/waits.h"

namespace rasputin::server {

class WaitTally;

class Dispatcher {
 public:
  using Done = PendingCall::Done;
  // A Lookup reads the range that holds a full key from the directory, and lets the router learn
  // it. It calls Found with the range, or with null on failure. It never calls Found before it
  // returns.
  using Found = std::function<void(const ClockReading& now, const range::RangeDescriptor* range)>;
  using Lookup = std::function<void(const std::string& full_key, Found)>;

  // All pointers must outlive the dispatcher. Requests reach the local store through `admission`.
  Dispatcher(const FrontOptions& options, const FrontPorts& ports, Scheduler* scheduler,
             Admission* admission, api::Router* router, FrontCounters* counters,
             StoreRequestHandler* handler, Lookup lookup, StepReporter::Sink steps);
  Dispatcher(const Dispatcher&) = delete;
  ~Dispatcher();

  // Returns the final outcome. The request goes on if the task is cancelled.
  Task<RangeAnswer> Send(RangeCall call);
  // Sends the call, and decodes its answer.
  template <typename Message>
  Task<AnswerOr<Message>> Ask(RangeCall call) {
    const bool mutates = call.mutates;
    const Promise<RangeAnswer> answer = Post(std::move(call));
    AnswerOr<Message> decoded = co_await answer.Take();
    ParseAnswer(mutates, &decoded, &decoded.value);
    co_return decoded;
  }
  // Sends the call at once, from within a task. It saves the frame of Send.
  Promise<RangeAnswer> Post(RangeCall&& call);
  // This form is for the calls of a single step. `done` is called exactly once, from Run. A caller
  // that has just located `call.first_key` in the router may pass the result as `located`.
  void Send(const ClockReading& now, RangeCall call, Done done,
            const range::RangeDescriptor* located = nullptr);

  void OnForward(const ClockReading& now, StoreId from, ForwardRequest request);
  void OnForwardReply(const ClockReading& now, StoreId from, ForwardReply reply);
  void OnPeerBroken(const ClockReading& now, StoreId peer, const std::vector<uint64_t>& not_sent);
  // The local replica has heard of a new leader, which the router knows already. The next Run sends
  // the calls again that wait for a leader of the range.
  void OnNewLeader(RangeId range) { newly_led_.insert(range); }
  // Ends the calls that wait for another attempt, and repeats no later ones. It is for a stop.
  void StopRepeating(const ClockReading& now);

  // Processes answers and due timers. Returns true if there were any.
  bool Run(const ClockReading& now);
  Instant NextDeadline() const;

  // Tells the calls of clients where their unfinished requests are. It is for a call that is slow,
  // and is about to end without them.
  void ReportUnderWay(const ClockReading& now) { steps_.ReportUnderWay(now.boot, calls_); }
  // Says what the call of the running task waits for from now on, besides its requests. `full_key`
  // is its first key, or empty.
  void Mark(range::Phase phase, absl::string_view full_key = {}) const;

  // Counts the calls to ranges that are held up.
  void CountWaits(const ClockReading& now, WaitTally* tally) const;

  // See MajorityCheck::Explain. The answers of the dispatcher itself have passed it already.
  void ExplainFailure(const ClockReading& now, RangeAnswer* answer) const;
  // See MajorityCheck::IsLost. The knowledge may be old, so a call must still try the range.
  bool LacksMajority(const ClockReading& now, RangeId range) const;

  StoreId self() const { return self_; }

 private:
  void TrySend(const ClockReading& now, PendingCall* pending, const range::RangeDescriptor* found);
  void SendToRange(const ClockReading& now, PendingCall* pending,
                   const range::RangeDescriptor* range);
  void SendTo(const ClockReading& now, PendingCall* pending, StoreId store);
  void ForwardTo(const ClockReading& now, PendingCall* pending, StoreId store);
  // Gives the attempt at another store until `silent_at`, and plans an inquiry before that.
  void AwaitPeer(PendingCall* pending, Instant silent_at);
  void SetPeerTimer(PendingCall* pending);
  void LookUp(PendingCall* pending);

  void OnLocalAnswer(const ClockReading& now, LocalAttempts::Origin* origin,
                     range::Response&& response);
  void OnAnswer(const ClockReading& now, PendingCall* pending, StoreId from,
                range::Response response);
  void OnNotLeader(const ClockReading& now, PendingCall* pending, StoreId from,
                   range::Response response);
  void OnMismatch(const ClockReading& now, PendingCall* pending, range::Response response);
  void OnFenced(const ClockReading& now, PendingCall* pending, const range::RangeDescriptor& range,
                range::Response refusal);
  void OnOverloaded(const ClockReading& now, PendingCall* pending, range::Response response);
  // [C-65] Lets the call wait for its turn, or ends it with `refusal`.
  void Enqueue(const ClockReading& now, PendingCall* pending, range::Response refusal);
  // Handles kLocked and kClocksDiffer, which pass with time.
  void OnHeldUp(const ClockReading& now, PendingCall* pending, range::Response response);
  void OnFailure(const ClockReading& now, PendingCall* pending, api::Failure failure,
                 bool better_route, range::Response response);
  // Sets the timer of a call that has found no leader, and would like to ask again at `wanted`.
  void AwaitLeader(const ClockReading& now, PendingCall* pending, Instant wanted);

  void OnCallTimer(const ClockReading& now, PendingCall* pending);
  // Moves the deadline of a patient call, unless the node stops.
  void Prolong(const ClockReading& now, PendingCall* pending);
  void Expire(PendingCall* pending);
  void WakeNewlyLed(const ClockReading& now);

  const FrontOptions options_;
  Scheduler* const scheduler_;
  const StoreId self_;
  const StorePort* const store_;
  api::Router* const router_;
  FrontCounters* const counters_;
  const Lookup lookup_;

  IdSequence ids_;
  PeerReach reach_;
  PeerRequests peers_;
  LocalAttempts local_;
  StepReporter steps_;
  ForwardReceiver receiver_;
  StoreChooser chooser_;
  const Patience patience_;
  PendingCalls calls_;
  OverloadQueues queues_;
  LeaderlessRanges leaderless_;
  std::set<RangeId> newly_led_;
  bool stopping_ = false;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ROUTING_DISPATCHER_H_
