// Implements dispatcher.h.

#include "server/front/routing/dispatcher.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <optional>

#include "api/route/full_key.h"
#include "range/types/paced.h"
#include "server/front/admission/admission.h"
#include "server/front/routing/fence_check.h"
#include "server/front/routing/majority_check.h"

namespace rasputin::server {

using api::Failure;
using range::Outcome;
using range::Phase;
using range::Response;

namespace {

// A call that was held up is not sent again with less time than this. Its answer might come too
// late, which would turn "not executed" into an unknown outcome.
constexpr Duration kAttemptTimeMin = std::chrono::milliseconds(20);
constexpr Duration kHeldUpPauseMin = std::chrono::milliseconds(1);
constexpr Duration kFencedPause = std::chrono::milliseconds(10);
constexpr Duration kLeaderPollMax = std::chrono::milliseconds(100);

// Returns whether the store that answered has an older range at the key than the pinned one.
bool LagsBehind(const RangeCall& call, const Response& response) {
  return std::any_of(response.descriptors.begin(), response.descriptors.end(),
                     [&call](const range::RangeDescriptor& range) {
                       return range.generation() < call.pinned->generation() &&
                              api::KeyInBounds(call.first_key, range.start_key(), range.end_key());
                     });
}

// [H-16] A client that names its write repeats it at another node, so a replica that has lost all
// its peers in the middle of that write should not keep it waiting.
bool IsCutOff(const ClockReading& now, const RangeCall& call, StoreId self,
              const api::Router& router, const StorePort& store) {
  if (!call.maybe_executed || !call.mutates || kv::FamilyOf(call.operation) != kv::Family::kPairs) {
    return false;
  }
  const range::RangeDescriptor* range = router.Find(call.range.value());
  return range != nullptr && range->replicas_size() > 2 && api::HasMember(*range, self.value()) &&
         store.ListSupporting(now).empty();
}

bool HasSoughtEnough(const ClockReading& now, const RangeCall& call) {
  return now.boot >= call.seeks_leader_until && !(call.mutates && call.maybe_executed);
}

// The answer to a call that waits for news does not show soon that its range is back. Calls of
// etcd's API have their own limits, because their clients do not repeat them.
bool SharesPolls(const RangeCall& call) {
  return kv::IsOfClients(call.operation) && !kv::IsOfKeyspaces(call.operation) &&
         call.range.IsSet() && call.extra_wait == Duration();
}

}  // namespace

Dispatcher::Dispatcher(const FrontOptions& options, const FrontPorts& ports, Scheduler* scheduler,
                       Admission* admission, api::Router* router, FrontCounters* counters,
                       StoreRequestHandler* handler, Lookup lookup, StepReporter::Sink steps)
    : options_(options),
      scheduler_(scheduler),
      self_(ports.store->manifest().store_id()),
      store_(ports.store),
      router_(router),
      counters_(counters),
      lookup_(std::move(lookup)),
      ids_(options.seed),
      reach_(self_, options.attempt_wait / 2, router),
      peers_(options.attempt_wait, ports.peers, &reach_, &ids_),
      local_(admission, handler, &ids_),
      steps_(&local_, std::move(steps)),
      receiver_(self_, router, ports.store, ports.peers, handler, &local_, &peers_),
      chooser_(self_, router, &reach_, &peers_),
      patience_(router, ports.store, &reach_),
      calls_(
          options.parked_requests_max, options.parked_bytes_max,
          [this](const ClockReading& now, RangeAnswer* answer) { ExplainFailure(now, answer); }) {}

Dispatcher::~Dispatcher() = default;

// A node that stops loses its peers, and has a better explanation.
void Dispatcher::ExplainFailure(const ClockReading& now, RangeAnswer* answer) const {
  if (!stopping_) MajorityCheck(self_, router_, store_, &reach_).Explain(now, answer);
}

bool Dispatcher::LacksMajority(const ClockReading& now, RangeId range) const {
  return MajorityCheck(self_, router_, store_, &reach_).IsLost(now, range);
}

Promise<RangeAnswer> Dispatcher::Post(RangeCall&& call) {
  Promise<RangeAnswer> answer(scheduler_);
  Send(scheduler_->now(), std::move(call), answer);
  return answer;
}

Task<RangeAnswer> Dispatcher::Send(RangeCall call) {
  const Promise<RangeAnswer> answer = Post(std::move(call));
  co_return co_await answer.Take();
}

void Dispatcher::Send(const ClockReading& now, RangeCall call, Done done,
                      const range::RangeDescriptor* located) {
  CHECK(call.deadline < Instant::max()) << "every request ends";
  const uint64_t id = ids_.Next();
  call.renames = std::min({call.renames, scheduler_->stamp(), router_->renames()});
  if (call.callers.empty() && scheduler_->call() != 0) call.callers.push_back(scheduler_->call());
  PendingCall* pending = calls_.Add(id, std::move(call), std::move(done),
                                    api::Backoff(options_.retry, options_.seed ^ id));
  pending->began = now.boot;
  pending->phases.Begin(now.boot);
  if (pending->call.patient_until != Instant::min()) {
    Patience::Begin(now, &pending->call);
    Prolong(now, pending);  // The call may have used up its time in a queue.
  }
  calls_.SetTimer(pending, pending->call.deadline);
  if (located != nullptr && now.boot < pending->call.deadline) {
    CHECK(pending->call.kind == ForwardKind::kRange && !pending->call.pinned.has_value());
    SendToRange(now, pending, located);
  } else if (pending->call.kind == ForwardKind::kRange) {
    TrySend(now, pending, nullptr);
  } else {
    pending->route.destination = pending->call.store;
    SendTo(now, pending, chooser_.ForStoreRequest(now, pending->call));
  }
}

void Dispatcher::TrySend(const ClockReading& now, PendingCall* pending,
                         const range::RangeDescriptor* found) {
  if (now.boot >= pending->call.deadline) return Expire(pending);
  const range::RangeDescriptor* range = pending->call.pinned.has_value()
                                            ? &*pending->call.pinned
                                            : router_->Locate(pending->call.first_key);
  // What the directory says is tried even if the cache believes that it is out of date: the range
  // itself will say what is true.
  if (range == nullptr) range = found;
  if (range == nullptr) return LookUp(pending);
  SendToRange(now, pending, range);
}

void Dispatcher::SendToRange(const ClockReading& now, PendingCall* pending,
                             const range::RangeDescriptor* range) {
  pending->call.range = RangeId(range->range_id());
  pending->call.generation = consensus::Generation(range->generation());
  if (pending->call.collection != 0 && range->collection_id() != pending->call.collection) {
    Response other;
    other.outcome = Outcome::kRangeMismatch;
    other.message = "the key lies in a range of another collection";
    pending->wrong_collection = true;
    return calls_.Finish(pending, std::move(other));
  }
  if (!pending->call.last_key.empty() &&
      !api::KeyInBounds(pending->call.last_key, range->start_key(), range->end_key())) {
    Response split;
    split.outcome = Outcome::kRangeMismatch;
    split.message = "the keys lie in different ranges";
    pending->must_split = true;
    return calls_.Finish(pending, std::move(split));
  }
  if (pending->call.wants_descriptor) pending->descriptor = *range;
  if (IsLostOrFenced(*range)) {
    if (std::optional<Response> refusal = RefuseByFence(pending->call, *range, *router_))
      return OnFenced(now, pending, *range, *std::move(refusal));
  }
  // A follower of this generation may not know yet that its range has a new history.
  if (pending->call.any_replica &&
      range->fence() < router_->StandingOf(range->collection_id()).fence)
    pending->route.needs_leader = true;
  if (!queues_.empty() && !std::exchange(pending->is_released, false) &&
      OverloadQueues::Concerns(*pending)) {
    if (const Response* refusal = queues_.RefusalFor(pending->call))
      return Enqueue(now, pending, *refusal);
  }
  const StoreId store = chooser_.ForRange(now, pending->call, *range, &pending->route);
  if (!store.IsSet()) {
    Response none;
    none.outcome = Outcome::kNotLeader;
    none.message = "the directory knows no member of the range";
    return OnFailure(now, pending, Failure::kNoRoute, false, std::move(none));
  }
  SendTo(now, pending, store);
}

void Dispatcher::SendTo(const ClockReading& now, PendingCall* pending, StoreId store) {
  CHECK(!pending->parked) << "a parked call is sent only after its timer";
  pending->route.next_hop = store;
  pending->sent_at = now.boot;
  pending->phases.BeginAttempt(now.boot);
  pending->state = PendingCall::State::kSent;
  if (store != self_) return ForwardTo(now, pending, store);
  const LocalAttempts::Ticket ticket = local_.Submit(now, pending->id, pending->call);
  pending->attempt_id = ticket.attempt_id;
  pending->admission_id = ticket.admission_id;
}

void Dispatcher::ForwardTo(const ClockReading& now, PendingCall* pending, StoreId store) {
  const RangeCall& call = pending->call;
  ForwardRequest request;
  request.id = ids_.Next();
  request.hops = 1;
  request.kind = call.kind;
  request.payload = call;
  const bool for_store =
      call.kind != ForwardKind::kRange && call.kind != ForwardKind::kTransferLease;
  request.target =
      for_store && store != pending->route.destination ? pending->route.destination : call.target;
  request.time_left = call.deadline - now.boot;

  ++counters_->forwarded;
  pending->attempt_id = request.id;
  AwaitPeer(pending, now.boot + options_.attempt_wait + call.extra_wait);
  if (peers_.SendAttempt(store, pending->id, std::move(request))) return;
  chooser_.OnSilence(now, pending->call, pending->route);
  router_->ForgetLeadersOn(store.value());
  OnFailure(now, pending, Failure::kNotSent, false, Unreachable(store));
}

void Dispatcher::AwaitPeer(PendingCall* pending, Instant silent_at) {
  pending->silent_at = silent_at;
  pending->disowned = false;
  pending->inquire_at = silent_at - options_.attempt_wait / 2;
  SetPeerTimer(pending);
}

void Dispatcher::SetPeerTimer(PendingCall* pending) {
  Instant at = std::min({pending->call.deadline, pending->inquire_at, pending->silent_at});
  if (pending->attempt_id == pending->outdated_attempt && !stopping_) {
    at = std::min(at, pending->outdated_at);
  }
  calls_.SetTimer(pending, at);
}

void Dispatcher::LookUp(PendingCall* pending) {
  pending->state = PendingCall::State::kLookingUp;
  calls_.SetTimer(pending, pending->call.deadline);
  lookup_(pending->call.first_key,
          [this, id = pending->id](const ClockReading& when, const range::RangeDescriptor* range) {
            PendingCall* waiting = calls_.Find(id);
            if (waiting == nullptr || waiting->state != PendingCall::State::kLookingUp) return;
            if (range != nullptr) return TrySend(when, waiting, range);
            Response none;
            none.outcome = Outcome::kNotLeader;
            none.message = "the directory (range 1) has no leader at the moment: try again";
            OnFailure(when, waiting, Failure::kNoRoute, false, std::move(none));
          });
}

void Dispatcher::OnForward(const ClockReading& now, StoreId from, ForwardRequest request) {
  receiver_.OnForward(now, from, std::move(request));
}

void Dispatcher::OnLocalAnswer(const ClockReading& now, LocalAttempts::Origin* origin,
                               Response&& response) {
  if (origin->forwarded.has_value()) {
    return receiver_.OnLocalAnswer(now, origin, std::move(response));
  }
  PendingCall* pending = calls_.Find(origin->call_id);
  if (pending == nullptr || pending->attempt_id != origin->attempt_id) return;
  if (now.boot - pending->sent_at >= range::kPhasesReportedFrom) {
    pending->phases.OnReport(now.boot, origin->phases.Read(now.boot));
  }
  OnAnswer(now, pending, self_, std::move(response));
}

void Dispatcher::OnForwardReply(const ClockReading& now, StoreId from, ForwardReply reply) {
  const std::optional<PeerRequests::Sent> sent = peers_.TakeAnswered(now, from, reply.id);
  if (!sent.has_value()) return;  // The request may have been given up meanwhile.
  if (sent->is_relayed()) return receiver_.OnRelayAnswered(*sent, std::move(reply));
  PendingCall* pending = calls_.Find(sent->call_id);
  if (pending == nullptr) return;
  const uint64_t attempt_id = sent->is_attempt() ? reply.id : sent->inquires_about;
  if (reply.phases.has_value() && pending->attempt_id == attempt_id) {
    pending->phases.OnReport(now.boot, *reply.phases);
  }
  if (sent->is_attempt()) {
    if (pending->attempt_id == reply.id) OnAnswer(now, pending, from, std::move(reply.response));
  } else if (pending->attempt_id == sent->inquires_about) {
    pending->disowned = reply.response.outcome == Outcome::kNotFound;
    if (reply.response.outcome != Outcome::kOk) return;
    pending->seems_busy = true;
    AwaitPeer(pending, std::max(pending->silent_at, now.boot + options_.attempt_wait));
  }
}

void Dispatcher::OnPeerBroken(const ClockReading& now, StoreId peer,
                              const std::vector<uint64_t>& not_sent) {
  router_->ForgetLeadersOn(peer.value());
  const std::set<uint64_t> unsent(not_sent.begin(), not_sent.end());
  for (const PeerRequests::Sent& broken : peers_.TakeAllTo(peer)) {
    const bool was_sent = unsent.count(broken.id) == 0;
    if (broken.is_relayed()) receiver_.OnRelayBroken(broken, was_sent);
    PendingCall* pending = broken.is_attempt() ? calls_.Find(broken.call_id) : nullptr;
    if (pending == nullptr) continue;
    pending->attempt_id = 0;
    const Failure failure = was_sent ? Failure::kBroken : Failure::kNotSent;
    OnFailure(now, pending, failure, false, Unreachable(peer));
  }
}

void Dispatcher::OnAnswer(const ClockReading& now, PendingCall* pending, StoreId from,
                          Response response) {
  CHECK(pending->state == PendingCall::State::kSent) << "only a call that was sent has an answer";
  pending->attempt_id = 0;
  pending->seems_busy = false;
  // A store may know only the bounds of a range that absorbed the requested one. Such a descriptor
  // has no members and is useless for routing.
  for (const auto& descriptor : response.descriptors) {
    if (!descriptor.replicas().empty()) router_->Learn(descriptor);
  }
  if (pending->call.kind != ForwardKind::kRange) {
    const bool refused = from != pending->route.destination &&
                         response.outcome == Outcome::kNotLeader &&
                         response.leader_store == pending->route.destination;
    if (refused) reach_.OnRelayRefused(pending->route.destination, from);
    return calls_.Finish(pending, std::move(response));
  }
  if (pending->call.only_local) return calls_.Finish(pending, std::move(response));
  // A follower may lag or be cut off, so its refusal says nothing about the route.
  if (pending->route.at_follower && IsNotExecuted(response.outcome)) {
    pending->route.needs_leader = true;
    pending->state = PendingCall::State::kBackingOff;
    return TrySend(now, pending, nullptr);
  }
  const bool is_led = !pending->route.at_follower && response.outcome != Outcome::kNotLeader &&
                      response.outcome != Outcome::kOutcomeUnknown;
  if (is_led && leaderless_.OnLed(pending->call.range)) OnNewLeader(pending->call.range);
  if (!queues_.empty() && !pending->route.at_follower && !IsQueueRefusal(response)) {
    for (PendingCall* next : queues_.OnAnswer(now.boot, pending->call))
      calls_.Hasten(next, now.boot);
  }
  if (IsCrowdedOut(pending->call, response)) {
    pending->seems_busy = true;
    return OnHeldUp(now, pending, AsShortWait(std::move(response)));
  }
  switch (response.outcome) {
    case Outcome::kOk:
      if (response.leader_store.IsSet() && !pending->route.at_follower) {
        router_->LearnLeader(pending->call.range.value(), response.leader_store.value());
      } else if (!pending->call.any_replica) {
        router_->LearnLeader(pending->call.range.value(), from.value());
      }
      return calls_.Finish(pending, std::move(response));
    case Outcome::kLocked:
    case Outcome::kClocksDiffer:
      return OnHeldUp(now, pending, std::move(response));
    case Outcome::kNotLeader:
      return OnNotLeader(now, pending, from, std::move(response));
    case Outcome::kRangeMismatch:
      return OnMismatch(now, pending, std::move(response));
    case Outcome::kOverloaded:
      return OnOverloaded(now, pending, std::move(response));
    case Outcome::kOutcomeUnknown:
      return OnFailure(now, pending, Failure::kOutcomeUnknown, false, std::move(response));
    case Outcome::kNotFound:
      // The collection was dropped. Its name may belong to a new one by now.
      router_->ForgetCollectionById(api::CollectionOf(pending->call.first_key));
      return calls_.Finish(pending, std::move(response));
    default:
      return calls_.Finish(pending, std::move(response));
  }
}

void Dispatcher::OnNotLeader(const ClockReading& now, PendingCall* pending, StoreId from,
                             Response response) {
  const StoreId hint = response.leader_store;
  const bool better = hint.IsSet() && hint != from;
  // A relay that names our destination as the leader has failed to reach it.
  if (better && hint == pending->route.destination) reach_.OnRelayRefused(hint, from);
  // A store that names itself does lead, but the range is frozen for a merge.
  const bool frozen = hint.IsSet() && hint == from && response.retry_after > Duration::zero();
  router_->LearnLeader(pending->call.range.value(), better || frozen ? hint.value() : 0);
  OnFailure(now, pending, Failure::kNotLeader, better, std::move(response));
}

void Dispatcher::OnMismatch(const ClockReading& now, PendingCall* pending, Response response) {
  ++counters_->stale_routes;
  if (pending->call.pinned.has_value()) {
    if (!LagsBehind(pending->call, response)) {
      // The store may no longer hold the range, so the caller's next attempt must not go there.
      router_->LearnLeader(pending->call.range.value(), 0);
      return calls_.Finish(pending, std::move(response));
    }
    response.outcome = Outcome::kNotLeader;
    response.message = "a store has not yet applied the last change of the range";
    return OnNotLeader(now, pending, pending->route.next_hop, std::move(response));
  }
  const range::RangeDescriptor* range = router_->Locate(pending->call.first_key);
  const bool better = range != nullptr && (range->range_id() != pending->call.range.value() ||
                                           range->generation() != pending->call.generation.value());
  // The presumed leader stays only if the store that was asked is a member of the range as it is
  // now.
  const range::RangeDescriptor* known = router_->Find(pending->call.range.value());
  const bool holds =
      better && known != nullptr && api::HasMember(*known, pending->route.next_hop.value());
  if (!holds) router_->LearnLeader(pending->call.range.value(), 0);
  // Without a better route, the next attempt asks the directory. The route to the meta range is
  // kept, because it cannot be looked up.
  if (!better && pending->call.range.value() != api::kMetaRangeId) {
    router_->Forget(pending->call.range.value());
  }
  OnFailure(now, pending, Failure::kRangeMismatch, better, std::move(response));
}

void Dispatcher::OnFenced(const ClockReading& now, PendingCall* pending,
                          const range::RangeDescriptor& range, Response refusal) {
  // The next call asks the meta range for the name, and for a mark that may be gone by now.
  // A row that need not be out of date stays, because background jobs and ports depend on it.
  const api::Router::Standing standing = router_->StandingOf(range.collection_id());
  const bool may_be_allowed = !standing.closed || pending->call.mutates;
  if (standing.fence < range.fence() || (range.lost_at() != 0 && may_be_allowed))
    router_->ForgetCollectionById(range.collection_id());
  if (range.lost_at() != 0 && !standing.closed) router_->Forget(pending->call.range.value());
  pending->unreachable = false;
  pending->fenced = true;
  pending->last_failure = std::move(refusal);
  pending->state = PendingCall::State::kBackingOff;
  // The call ends with this failure. The pause keeps a caller that sends it again from spinning.
  pending->call.patient_until = Instant::min();
  pending->call.deadline = std::min(pending->call.deadline, now.boot + kFencedPause);
  calls_.SetTimer(pending, pending->call.deadline);
}

void Dispatcher::OnOverloaded(const ClockReading& now, PendingCall* pending, Response response) {
  if (range::IsPaced(response)) return OnHeldUp(now, pending, std::move(response));
  if (IsQueueRefusal(response) && OverloadQueues::Concerns(*pending) &&
      (queues_.RefusalFor(pending->call) != nullptr || calls_.IsParkingFull(pending->call))) {
    queues_.OnRefusal(now.boot, pending->call, response);
    return Enqueue(now, pending, std::move(response));
  }
  OnFailure(now, pending, Failure::kOverloaded, false, std::move(response));
}

void Dispatcher::Enqueue(const ClockReading& now, PendingCall* pending, Response refusal) {
  pending->unreachable = pending->is_released = false;
  pending->phases.Enter(now.boot, Phase::kAdmission);
  const Instant until = OverloadQueues::EndOfWait(*pending);
  if (stopping_ || now.boot >= until || !calls_.Park(pending, options_.queued_requests_max)) {
    return calls_.Finish(pending, std::move(refusal));
  }
  pending->last_failure = std::move(refusal);
  pending->state = PendingCall::State::kBackingOff;
  queues_.Add(now.boot, pending);
  calls_.SetTimer(pending, until);
}

// The store has waited already, or says how long to wait. So there is no backoff.
void Dispatcher::OnHeldUp(const ClockReading& now, PendingCall* pending, Response response) {
  pending->phases.Rename(response.outcome == Outcome::kLocked         ? Phase::kLocks
                         : response.outcome == Outcome::kClocksDiffer ? Phase::kOther
                                                                      : Phase::kAdmission);
  pending->unreachable = false;
  Prolong(now, pending);
  const Duration pause = std::max(response.retry_after, kHeldUpPauseMin);
  if ((pending->call.waits_once && !range::IsPaced(response)) || stopping_ ||
      pause >= pending->call.deadline - now.boot - kAttemptTimeMin) {
    return calls_.Finish(pending, std::move(response));
  }
  ++counters_->retries;
  pending->last_failure = std::move(response);
  pending->state = PendingCall::State::kBackingOff;
  calls_.SetTimer(pending, now.boot + pause);
}

void Dispatcher::OnFailure(const ClockReading& now, PendingCall* pending, Failure failure,
                           bool better_route, Response response) {
  if (api::OutcomeIsUnknown(failure)) pending->call.maybe_executed = true;
  pending->route.needs_leader |= pending->route.at_follower;
  pending->unreachable = failure == Failure::kNotSent || failure == Failure::kNoRoute;
  Prolong(now, pending);
  api::AttemptResult result;
  result.failure = failure;
  result.repeatable = pending->call.repeatable;
  result.better_route = better_route;
  result.time_left = pending->call.deadline - now.boot;
  result.retry_after = response.retry_after;
  const api::RetryDecision decision = pending->backoff.Next(result);
  const bool lacks_leader =
      !better_route && failure != Failure::kOverloaded && failure != Failure::kRangeMismatch;
  if (pending->call.kind != ForwardKind::kRange || !decision.retry ||
      IsCutOff(now, pending->call, self_, *router_, *store_) ||
      (lacks_leader && HasSoughtEnough(now, pending->call)) ||
      (lacks_leader && now.boot >= pending->call.awaits_majority_until &&
       LacksMajority(now, pending->call.range)) ||
      (failure == Failure::kOverloaded && !calls_.Park(pending))) {
    return calls_.Finish(pending, std::move(response));
  }
  ++counters_->retries;
  pending->last_failure = std::move(response);
  pending->state = PendingCall::State::kBackingOff;
  pending->phases.Rename(failure == Failure::kOverloaded ? Phase::kAdmission : Phase::kRouting);
  // Only a replica hears of a new leader (OnNewLeader). Other nodes have to ask more often.
  const range::RangeDescriptor* range = router_->Find(pending->call.range.value());
  const bool must_ask = failure != Failure::kOverloaded && range != nullptr &&
                        !api::HasMember(*range, self_.value()) &&
                        result.retry_after == Duration::zero();
  const Duration wait = must_ask ? std::min(decision.wait, kLeaderPollMax) : decision.wait;
  if (!stopping_ && lacks_leader) return AwaitLeader(now, pending, now.boot + wait);
  if (!stopping_) return calls_.SetTimer(pending, now.boot + wait);
  // The call ends with this failure. The pause keeps a caller that sends it again from spinning.
  pending->call.deadline = std::min(pending->call.deadline, now.boot + kHeldUpPauseMin);
  calls_.SetTimer(pending, pending->call.deadline);
}

void Dispatcher::AwaitLeader(const ClockReading& now, PendingCall* pending, Instant wanted) {
  RangeCall& call = pending->call;
  if (!SharesPolls(call) || !leaderless_.OnFailure(now.boot, call.range)) {
    return calls_.SetTimer(pending, wanted);
  }
  // [T-113] The node's limits for calls are about those of its store, and must leave room.
  if (calls_.ParkUnled(pending, options_.fair.node_requests_max, options_.fair.node_bytes_max / 4))
    return calls_.SetTimer(pending,
                           leaderless_.NextPoll(now.boot, call.range, wanted, call.deadline));
  // The call ends with this failure. The pause keeps a caller that sends it again from spinning.
  call.patient_until = Instant::min();
  call.deadline = std::min(call.deadline, now.boot + kFencedPause);
  calls_.SetTimer(pending, call.deadline);
}

void Dispatcher::OnCallTimer(const ClockReading& now, PendingCall* pending) {
  if (pending->is_queued) {
    queues_.Remove(pending);
    return Expire(pending);
  }
  const bool is_sent = pending->state == PendingCall::State::kSent;
  const bool at_peer = is_sent && pending->route.next_hop != self_;
  const bool silent = at_peer && now.boot >= pending->silent_at;
  if (silent && !pending->disowned) chooser_.OnSilence(now, pending->call, pending->route);
  pending->seems_busy |= silent;
  calls_.Unpark(pending);
  Prolong(now, pending);
  if (now.boot >= pending->call.deadline) return Expire(pending);
  calls_.SetTimer(pending, pending->call.deadline);
  if (is_sent && !at_peer) return;  // The deadline has moved, so the attempt goes on.
  // At a stop no other attempt will follow, so an outdated one gets its usual time.
  const bool outdated = at_peer && !silent && !stopping_ &&
                        pending->attempt_id == pending->outdated_attempt &&
                        now.boot >= pending->outdated_at;
  if (at_peer && !silent && !outdated) {
    if (now.boot >= pending->inquire_at) {
      pending->inquire_at = Instant::max();
      peers_.Inquire(now, pending->attempt_id);
    }
    return SetPeerTimer(pending);
  }
  if (outdated) {
    peers_.GiveUp(std::exchange(pending->attempt_id, 0));
    pending->call.maybe_executed = true;
    pending->state = PendingCall::State::kBackingOff;
    ++counters_->retries;
  }
  if (pending->state == PendingCall::State::kBackingOff) return TrySend(now, pending, nullptr);
  if (pending->state != PendingCall::State::kSent || !pending->call.repeatable) return;
  // The connection has not broken, but nobody vouches for the attempt. Another store may know more.
  peers_.GiveUp(pending->attempt_id);
  pending->attempt_id = 0;
  router_->ForgetLeadersOn(pending->route.next_hop.value());
  OnFailure(now, pending, Failure::kBroken, false, Unreachable(pending->route.next_hop));
}

void Dispatcher::Prolong(const ClockReading& now, PendingCall* pending) {
  if (!stopping_) patience_.Prolong(now, pending->seems_busy, &pending->call);
}

void Dispatcher::Expire(PendingCall* pending) {
  Response response;
  if (pending->state == PendingCall::State::kSent) {
    // A request that is still queued has the same deadline, so it will never be executed.
    const bool queued = pending->route.next_hop == self_ && local_.IsQueued(pending->admission_id);
    pending->call.maybe_executed |= !queued;
    peers_.GiveUp(pending->attempt_id);
  }
  if (pending->last_failure.has_value()) {
    response = *std::move(pending->last_failure);
  } else {
    response.outcome = Outcome::kDeadlineExceeded;
    response.message = "the deadline passed before the request was executed";
  }
  calls_.Finish(pending, std::move(response));
}

// A machine that is lost breaks no connection, so an attempt may still wait for the old leader.
// After a handover that leader does answer, and it gets a tenth of the usual time to do so.
void Dispatcher::WakeNewlyLed(const ClockReading& now) {
  const std::set<RangeId> ranges = std::exchange(newly_led_, {});
  if (stopping_) return;
  // The origin of a relayed request may have no replica, and then hears of no new leader.
  for (const auto& relayed : peers_.TakeRelayedToLost(ranges, store_->ListSupporting(now))) {
    receiver_.OnRelayBroken(relayed, /*was_sent=*/true);
  }
  for (PendingCall* pending : calls_.List()) {
    if (pending->call.kind != ForwardKind::kRange) continue;
    if (ranges.count(pending->call.range) == 0) continue;
    if (pending->state == PendingCall::State::kBackingOff && pending->last_failure.has_value()) {
      const Outcome failure = pending->last_failure->outcome;
      if (failure != Outcome::kNotLeader && failure != Outcome::kOutcomeUnknown) continue;
      calls_.Hasten(pending, now.boot);
    } else if (pending->state == PendingCall::State::kSent && pending->route.next_hop != self_ &&
               pending->call.repeatable) {
      // Giving an attempt up loses its answer, so another one must have a better chance.
      if (pending->route.destination.value() == router_->Leader(pending->call.range.value()))
        continue;
      const Duration patience = options_.attempt_wait / 10;
      const Instant repeat_at =
          std::max(now.boot, pending->sent_at + patience + pending->call.extra_wait);
      if (repeat_at + patience > pending->call.deadline) continue;
      pending->outdated_attempt = pending->attempt_id;
      pending->outdated_at = repeat_at;
      calls_.Hasten(pending, repeat_at);
    }
    pending->backoff = api::Backoff(options_.retry, options_.seed ^ pending->id);
  }
}

// A call that still waited for its next attempt would be cut off by the client port, which cannot
// know that it was not executed.
void Dispatcher::StopRepeating(const ClockReading& now) {
  stopping_ = true;
  for (PendingCall* pending : calls_.List()) {
    if (pending->state == PendingCall::State::kSent) continue;
    pending->last_failure = Unreachable(self_);
    pending->last_failure->message = "the node is stopping: try another one; not executed";
    pending->call.deadline = now.boot;
    calls_.SetTimer(pending, now.boot);
  }
}

bool Dispatcher::Run(const ClockReading& now) {
  const auto take_answer = [this, &now](LocalAttempts::Origin* origin, Response&& response) {
    OnLocalAnswer(now, origin, std::move(response));
  };
  const auto report = [&](const PendingCall& pending) { steps_.OnFinished(now.boot, pending); };
  bool worked = false;
  if (!newly_led_.empty()) WakeNewlyLed(now);
  for (PendingCall* probe : queues_.TakeProbes(now.boot)) calls_.Hasten(probe, now.boot);
  while (true) {
    const bool answered = local_.TakeAnswers(take_answer);
    while (PendingCall* pending = calls_.TakeDue(now)) {
      OnCallTimer(now, pending);
      worked = true;
    }
    worked |= peers_.Expire(now);
    const bool delivered = calls_.Deliver(now, report);
    if (!answered && !delivered) return worked;
    worked = true;
  }
}

Instant Dispatcher::NextDeadline() const {
  if (local_.HasAnswers() || !newly_led_.empty()) return Instant::min();
  return std::min({calls_.NextDeadline(), peers_.NextDeadline(), queues_.NextDeadline()});
}

void Dispatcher::Mark(Phase phase, absl::string_view full_key) const {
  if (scheduler_->call() == 0) return;
  CallStep mark = CallStep::Mark(scheduler_->now().boot, phase);
  mark.key = full_key;
  steps_.Mark(scheduler_->call(), mark);
}

void Dispatcher::CountWaits(const ClockReading& now, WaitTally* tally) const {
  calls_.CountWaits(now, tally);
}

}  // namespace rasputin::server
