// See replica.h.

#include "range/replica/replica.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>

#include "kv/engine/indexed_batch.h"
#include "kv/types/survey.h"
#include "kv/types/table.h"
#include "range/changes/change_server.h"
#include "range/replica/damaged_values.h"
#include "range/replica/integrity_book.h"
#include "range/replica/request_rules.h"
#include "range/types/descriptor.h"

namespace rasputin::range {

Replica::Replica(ReplicaContext* context, RangeDescriptor descriptor,
                 const kv::AppliedState& applied)
    : state_(context, std::move(descriptor), applied) {}

void Replica::Start(const consensus::CoreOptions& options, const consensus::HardState& hard_state,
                    bool leads_first_term, const ClockReading& now, consensus::Index committed) {
  CHECK(state_.group == nullptr) << "range " << range() << " was started";
  state_.logged_at_start = state_.context->log->Last(range()).index;
  applier_.OnStart();
  consensus::CoreOptions own = options;
  own.range = range();
  own.self = state_.self;
  own.self_store = state_.context->store;
  // Replicas draw different timers from one configured seed.
  own.seed = options.seed * 1000003 + range().value() * 8191 + state_.self.value();
  consensus::InitialState initial;
  initial.hard_state = hard_state;
  initial.configuration = ToConfiguration(state_.descriptor);
  initial.applied = applied();
  initial.committed = state_.replays_to = committed;
  initial.leads_first_term = leads_first_term;
  state_.group = std::make_unique<consensus::Group>(own, initial, state_.context->log,
                                                    state_.context->leases, now);
}

void Replica::Stop(std::vector<Answer>* answers) {
  proposer_.EndLeaderOnlyWindow();
  proposals_.Abandon(answers);
  RefuseWaiting(state_.NotLeader(), answers);
}

void Replica::StopAbsorbed(const RangeDescriptor& left, std::vector<Answer>* answers) {
  Response mismatch = Refuse(Outcome::kRangeMismatch, "the range was merged into another one");
  mismatch.descriptors.push_back(left);
  proposals_.AnswerCommands(mismatch, answers);  // No replica executes the entries after a freeze.
  RefuseWaiting(mismatch, answers);
}

void Replica::RefuseWaiting(const Response& refusal, std::vector<Answer>* answers) {
  locks_.RefuseAll(refusal, answers);
  reader_.RefuseAll(refusal, answers);
  freezes_.RefuseAll(refusal, answers);
}

const Halt* Replica::halt() const {
  return state_.apply_state.Is(ApplyState::kHalted)
             ? &state_.context->integrity->halted.at(range()).halt
             : nullptr;
}

VersionSummary Replica::SummarizeVersions() const {
  VersionSummary summary = state_.data.Summarize();
  summary.waiting_requests = locks_.size();
  return summary;
}

std::string Replica::RoundSplitKey(const std::string& key) const {
  const auto allowed =
      kv::NearestSplitKey(scope(), UserKey(key), kv::IndexedBatch(state_.context->ports->engine));
  return allowed.ok() ? CollectionPrefix(state_.descriptor.collection_id()) + *allowed : "";
}

std::optional<Response> Replica::Screen(const ClockReading& now, const Request& request) const {
  if (!started()) return state_.NotLeader();
  if (applier_.Is(ApplyState::kHalted)) return state_.RefuseHalted();
  if (applier_.Is(ApplyState::kBlocked)) {
    return state_.RefuseForValue(state_.context->damaged->blocked().at(range()).key);
  }
  if (std::optional<Response> closed = RefuseClosed(state_, request)) return closed;
  if (kv::IsOfOtherType(scope(), request.operation)) {
    return Refuse(Outcome::kInvalidArgument,
                  "the collection has another type than this call needs: see `rasputin collection "
                  "ls`");
  }
  if (now.boot < request.deadline) return std::nullopt;
  return Refuse(Outcome::kDeadlineExceeded, "the deadline passed before the request was taken up");
}

void Replica::Submit(const ClockReading& now, Request request, std::vector<Answer>* answers) {
  CHECK(request.completion != nullptr);
  if (std::optional<Response> screened = Screen(now, request)) {
    answers->push_back({request.completion, *std::move(screened)});
  } else if (kv::HasTrait(request.operation, kv::Trait::kFeed)) {
    state_.context->changes->Submit(now, &state_, std::move(request));
  } else if (!kv::IsWrite(request.operation)) {
    reader_.Submit(now, std::move(request), answers);
  } else if (locks_.MindsLocks(now) && state_.Leads()) {
    const auto proceed = [&](PendingRequest next) {
      return Proceed(now, std::move(next), answers);
    };
    locks_.Submit(now, std::move(request), proceed, answers);
  } else if (auto refusal = proposer_.Propose(now, request, now.boot,
                                              locks_.DeadlineOf(now, request), answers)) {
    answers->push_back({request.completion, *std::move(refusal)});
  }
  QueryBindingIfDue(now);
}

// A follower that gets requests asks whether its binding still holds, at most once per lease
// duration, because its leader's release may have been lost [H-11].
void Replica::QueryBindingIfDue(const ClockReading& now) {
  if (!started() || state_.Leads()) return;
  if (now.boot < next_query_) return;
  next_query_ = now.boot + state_.context->lease_duration;
  state_.group->core().QueryBinding(now);
}

std::optional<consensus::LogPosition> Replica::Proceed(const ClockReading& now,
                                                       PendingRequest pending,
                                                       std::vector<Answer>* answers) {
  const Request& request = pending.request;
  if (request.generation.value() != state_.descriptor.generation()) {
    answers->push_back({request.completion, state_.Mismatch()});
  } else if (!kv::IsWrite(request.operation)) {
    request.completion->OnPhase(now.boot, Phase::kApplying);
    reader_.Resume(std::move(pending));
  } else if (request.operation == kv::Operation::kClose && pending.has_waited) {
    Response closed;
    closed.body = state_.data.window().Describe(scope().floor);
    answers->push_back({request.completion, std::move(closed)});
  } else if (auto refusal =
                 proposer_.Propose(now, request, pending.arrived, pending.waits_until, answers)) {
    answers->push_back({request.completion, *std::move(refusal)});
  } else {
    return consensus::LogPosition{proposals_.last()->term, proposals_.last()->index};
  }
  return std::nullopt;
}

void Replica::TendLocks(const ClockReading& now, std::vector<Answer>* answers) {
  const auto proceed = [&](PendingRequest next) { return Proceed(now, std::move(next), answers); };
  locks_.Tend(now, proceed, answers);
}

void Replica::TendProposals(const ClockReading& now, consensus::Duration timeout,
                            std::vector<Answer>* answers) {
  proposer_.TendLeaderOnly(now, answers);
  proposals_.Expire(now, timeout, answers);
  proposals_.ReportApplicable(now.boot);
  freezes_.Tend(now, answers);
}

consensus::Instant Replica::WaiterDeadline(consensus::Duration timeout) const {
  return proposals_.Expiry(timeout).value_or(std::min(locks_.due(), freezes_.due()));
}

void Replica::OnCommitted() {
  applier_.OnCommitted();
  proposer_.OnCommitted();
}

}  // namespace rasputin::range
