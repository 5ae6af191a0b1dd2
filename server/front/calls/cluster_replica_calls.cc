// See cluster_replica_calls.h.
//
// Each round finds the leader and the present members, and asks the leader for the next step.
// Rounds are idempotent. So a change of leader, or another node that drives the same change, costs
// rounds but does not fail the call. The directory is written before the answer, so that the next
// lookup sees the change.

#include "server/front/calls/cluster_replica_calls.h"

#include <algorithm>
#include <chrono>
#include <optional>

#include "absl/strings/str_cat.h"
#include "range/placement/demands.h"
#include "range/types/descriptor.h"
#include "server/front/calls/admin_message.h"
#include "server/front/calls/call_status.h"
#include "server/front/range_changes/member_change.h"

namespace rasputin::server {

using range::Outcome;
using range::RangeDescriptor;

namespace {

// The pause between rounds grows: a configuration commits in a round trip or two, but a learner may
// need long to catch up.
constexpr Duration kRoundMin = std::chrono::milliseconds(10);
constexpr Duration kRoundMax = std::chrono::milliseconds(200);
// A store that does not answer is asked for this long, because it may have only just joined.
constexpr Duration kAnswerWaitMax = std::chrono::seconds(2);

}  // namespace

// The state of one ChangeReplicas call.
struct ClusterReplicaCalls::Change {
  CallId id = 0;
  uint64_t range = 0;
  uint64_t add = 0;
  uint64_t remove = 0;
  size_t voters_min = 0;              // The caller's bound.
  std::optional<VoterBounds> bounds;  // Derived from the range as it was when the change began.
  Instant deadline;
  bool while_vacant = false;
  bool answered = false;  // The store to be added has answered.
  std::optional<Instant> asked_since;
  // The store to be added cannot leave the list while the range has this generation.
  uint64_t published_generation = 0;
  uint32_t rounds = 0;
  std::string waits_for;  // Tells the user what the change waits for.
};

ClusterReplicaCalls::ClusterReplicaCalls(const FrontOptions& options, CallTable* calls,
                                         MetaClient* meta, Dispatcher* dispatcher,
                                         LeaderFinder* leader_finder, client::Router* router)
    : attempt_wait_(options.attempt_wait),
      calls_(calls),
      meta_(meta),
      dispatcher_(dispatcher),
      leader_finder_(leader_finder),
      router_(router) {}

// Tells the user what becomes of a learner whose store was decommissioned during the change.
std::string ClusterReplicaCalls::OrphanedLearnerText(const Change& change) {
  return absl::StrCat(" any more; its copy of range ", change.range,
                      " goes by itself where placement is on, or by `rasputin range replicas ",
                      change.range, " remove ", change.add, "`");
}

void ClusterReplicaCalls::ChangeReplicas(const ClockReading& now, CallId id,
                                         const absl::Cord& request, Instant deadline,
                                         size_t voters_min, bool while_vacant) {
  const auto wanted = DecodeRequest<admin::v1::ChangeReplicasRequest>(request);
  if (!wanted.ok()) return calls_->Finish(id, RefuseInvalid(wanted.status()));
  if (wanted->add_store_id() == wanted->remove_store_id()) {
    return calls_->Finish(id, RefuseInvalid(absl::InvalidArgumentError(
                                  "name a store to add, one to remove, or two that differ")));
  }
  auto change = std::make_shared<Change>();
  change->id = id;
  change->range = wanted->range_id();
  change->add = wanted->add_store_id();
  change->remove = wanted->remove_store_id();
  change->voters_min = voters_min;
  change->while_vacant = while_vacant;
  change->deadline = deadline;
  if (change->add == 0) return StepChange(now, std::move(change));
  CheckStoreIsListed(now, std::move(change));
}

void ClusterReplicaCalls::CheckStoreIsListed(const ClockReading& now,
                                             std::shared_ptr<Change> change) {
  storage::v1::MetaQuery query;
  query.set_stores(true);
  query.set_from_id(change->add);
  query.set_limit(1);
  meta_->Query(
      now, query, change->deadline,
      [this, change](const ClockReading& when, RangeAnswer answer,
                     storage::v1::MetaQueryResult result) {
        if (answer.response.outcome != Outcome::kOk) {
          return calls_->Finish(change->id, ToCallResult(answer, *router_));
        }
        if (result.stores_size() == 0 || result.stores(0).store_id() != change->add) {
          return calls_->Finish(
              change->id,
              RefuseCall(
                  absl::StatusCode::kNotFound, rasputin::v1::ERROR_REASON_NOT_FOUND,
                  absl::StrCat(
                      "there is no store ", change->add, " on the list of stores",
                      change->published_generation == 0 ? "" : OrphanedLearnerText(*change))));
        }
        StepChange(when, change);
      });
}

// A store may be taken off the list when no range in the directory names it. So the range is
// published with its learner before the promotion. The store then stays listed during this
// generation, and the promotion is refused at any other. Counter-example: a node begins a change
// and is cut off. The next controller finds nothing on the store and retires it. The change
// continues and gives the range a voter that no other store speaks to.
void ClusterReplicaCalls::PublishLearner(const ClockReading& now, std::shared_ptr<Change> change,
                                         const RangeDescriptor& range) {
  storage::v1::MetaCommand command;
  *command.mutable_put_ranges()->add_ranges() = range;
  meta_->Command(now, command, /*repeatable=*/true, change->deadline,
                 [this, change, generation = range.generation()](
                     const ClockReading& when, RangeAnswer answer, storage::v1::MetaResult) {
                   if (answer.response.outcome != Outcome::kOk) {
                     return calls_->Finish(change->id, ToCallResult(answer, *router_));
                   }
                   change->published_generation = generation;
                   CheckStoreIsListed(when, change);
                 });
}

void ClusterReplicaCalls::StepChange(const ClockReading& now, std::shared_ptr<Change> change) {
  if (!calls_->Contains(change->id)) return;
  meta_->FindRangeById(
      now, change->range, change->deadline,
      [this, change](const ClockReading& when, RangeAnswer answer, RangeDescriptor range) {
        if (answer.response.outcome != Outcome::kOk) {
          return calls_->Finish(change->id, ToCallResult(answer, *router_));
        }
        leader_finder_->Find(when, range, change->deadline, /*briefly=*/true,
                             [this, change](const ClockReading& later, RangeAnswer,
                                            admin::v1::DescribeRangeResponse report) {
                               if (report.serving()) return TakeStep(later, change, report);
                               // The cached members may be out of date.
                               router_->Forget(change->range);
                               change->waits_for = "the range has no leader";
                               RetryChange(later, change);
                             });
      });
}

void ClusterReplicaCalls::TakeStep(const ClockReading& now, std::shared_ptr<Change> change,
                                   const admin::v1::DescribeRangeResponse& report) {
  if (!change->bounds.has_value() && !range::IsJoint(report.range())) {
    change->bounds = BoundsOf(report.range(), change->add, change->remove);
    change->bounds->min = std::max(change->bounds->min, change->voters_min);
  }
  const MemberStep step = NextMemberStep(report.range(), change->add, change->remove,
                                         change->bounds.value_or(VoterBounds()));
  change->waits_for = step.text;
  switch (step.kind) {
    case MemberStep::Kind::kDone:
      return PublishChange(now, std::move(change), report.range());
    case MemberStep::Kind::kWait:
      return RetryChange(now, std::move(change));
    case MemberStep::Kind::kRefuse:
      return calls_->Finish(change->id, RefusePrecondition(step.text));
    case MemberStep::Kind::kAsk:
      break;
  }
  if (change->while_vacant && !report.range().vacant()) {
    return calls_->Finish(change->id, RefusePrecondition("a new collection has taken the range"));
  }
  const bool adds = step.change.kind == range::ReplicaChange::Kind::kAddLearner;
  if (adds && !change->answered) return CheckLabels(now, std::move(change), report.range());
  const auto& voters = step.change.voters;
  const bool promotes =
      change->add != 0 && std::count(voters.begin(), voters.end(), StoreId(change->add)) > 0;
  if (promotes && change->published_generation != report.range().generation()) {
    return PublishLearner(now, std::move(change), report.range());
  }
  RangeCall call;
  call.kind = ForwardKind::kChangeReplicas;
  call.range = RangeId(change->range);
  call.generation = consensus::Generation(report.range().generation());
  call.body = EncodeReplicaChange(step.change);
  call.store = StoreId(report.store_id());
  call.mutates = true;
  call.repeatable = true;
  call.deadline = std::min(change->deadline, now.boot + attempt_wait_);
  dispatcher_->Send(now, std::move(call),
                    [this, change](const ClockReading& when, RangeAnswer answer) {
                      OnStepTaken(when, change, std::move(answer));
                    });
}

// A range that still lies on other stores is exempt. Otherwise a requirement that no store meets
// would prevent the replacement of a damaged store.
void ClusterReplicaCalls::CheckLabels(const ClockReading& now, std::shared_ptr<Change> change,
                                      const RangeDescriptor& range) {
  storage::v1::MetaQuery query;
  query.set_collection_id(range.collection_id());
  const auto on_read = [this, change, range](const ClockReading& when, const RangeAnswer& answer,
                                             const storage::v1::MetaQueryResult& result) {
    if (answer.response.outcome != Outcome::kOk) {
      return calls_->Finish(change->id, ToCallResult(answer, *router_));
    }
    if (range.dropped() || result.collections().empty()) return AskAddedStore(when, change);
    const range::PlacementCollection demands = range::ToPlacementCollection(result.collections(0));
    const auto is_foreign = [&](uint64_t id) {
      const type::v1::StoreDescriptor* store = router_->FindStore(id);
      return store != nullptr &&
             !range::HasRequiredLabels(range::ToPlacementStore(*store), demands);
    };
    const bool exempt = std::any_of(range.replicas().begin(), range.replicas().end(),
                                    [&](const auto& one) { return is_foreign(one.store_id()); });
    if (exempt || !is_foreign(change->add)) return AskAddedStore(when, change);
    calls_->Finish(change->id, RefusePrecondition(absl::StrCat(
                                   "store ", change->add,
                                   " lacks a label that the collection of range ", change->range,
                                   " requires: take another store, or change that with "
                                   "`rasputin collection update --require`")));
  };
  meta_->Query(now, query, change->deadline, on_read);
}

void ClusterReplicaCalls::AskAddedStore(const ClockReading& now, std::shared_ptr<Change> change) {
  if (!change->asked_since.has_value()) change->asked_since = now.boot;
  RangeCall call;
  // Unlike a status request, a load request is relayed if only other stores can reach the store.
  call.kind = ForwardKind::kStoreLoad;
  call.store = StoreId(change->add);
  call.repeatable = true;
  call.deadline = std::min(change->deadline, now.boot + attempt_wait_);
  dispatcher_->Send(
      now, std::move(call), [this, change](const ClockReading& when, RangeAnswer answer) {
        change->answered = answer.response.outcome == Outcome::kOk;
        if (change->answered) return StepChange(when, change);
        if (when.boot < *change->asked_since + kAnswerWaitMax) {
          change->waits_for = absl::StrCat("store ", change->add, " does not answer");
          return RetryChange(when, change);
        }
        calls_->Finish(change->id, RefusePrecondition(absl::StrCat(
                                       "store ", change->add,
                                       " does not answer: start its node first, or take another")));
      });
}

void ClusterReplicaCalls::OnStepTaken(const ClockReading& now, std::shared_ptr<Change> change,
                                      RangeAnswer answer) {
  switch (answer.response.outcome) {
    case Outcome::kOk:
      change->rounds = 0;
      return StepChange(now, std::move(change));
    case Outcome::kInvalidArgument:
      return calls_->Finish(change->id, RefusePrecondition(answer.response.message));
    case Outcome::kFailedPrecondition:
      if (!answer.response.message.empty()) {
        absl::StrAppend(&change->waits_for, " (", answer.response.message, ")");
      }
      return RetryChange(now, std::move(change));
    default:
      return RetryChange(now, std::move(change));
  }
}

void ClusterReplicaCalls::RetryChange(const ClockReading& now, std::shared_ptr<Change> change) {
  Duration wait = kRoundMin;
  for (uint32_t i = 0; i < change->rounds && wait < kRoundMax; ++i) wait *= 2;
  ++change->rounds;
  wait = std::min(wait, kRoundMax);
  if (now.boot + wait >= change->deadline) {
    return calls_->Finish(
        change->id,
        RefuseCall(
            absl::StatusCode::kDeadlineExceeded, rasputin::v1::ERROR_REASON_DEADLINE_EXCEEDED,
            absl::StrCat("range ", change->range, " is not as asked for yet: ", change->waits_for,
                         "; repeat the call, which goes on from here")));
  }
  dispatcher_->After(now, wait,
                     [this, change](const ClockReading& when) { StepChange(when, change); });
}

void ClusterReplicaCalls::PublishChange(const ClockReading& now, std::shared_ptr<Change> change,
                                        const RangeDescriptor& range) {
  storage::v1::MetaCommand command;
  *command.mutable_put_ranges()->add_ranges() = range;
  meta_->Command(
      now, command, /*repeatable=*/true, change->deadline,
      [this, change, range](const ClockReading&, RangeAnswer answer, storage::v1::MetaResult) {
        if (answer.response.outcome != Outcome::kOk) {
          return calls_->Finish(change->id, ToCallResult(answer, *router_));
        }
        admin::v1::ChangeReplicasResponse response;
        *response.mutable_range() = range;
        calls_->Finish(change->id, OkResult(response));
      });
}

}  // namespace rasputin::server
