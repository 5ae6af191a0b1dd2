// See cluster_replica_calls.h.
//
// Each round finds the leader and the present members, and asks the leader for the next step.
// Rounds are idempotent. So a change of leader, or another node that drives the same change, costs
// rounds but does not fail the call. The directory is written before the answer, so that the next
// lookup sees the change.

#include "server/front/services/admin/cluster_replica_calls.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "api/nodes/node_of_store.h"
#include "range/placement/demands.h"
#include "range/types/descriptor.h"
#include "server/front/calls/admin_message.h"
#include "server/front/calls/call_status.h"
#include "server/front/directory/meta_client.h"
#include "server/front/range_changes/member_change.h"
#include "server/front/tasks/waits.h"

namespace rasputin::server {

using range::Outcome;
using range::RangeDescriptor;

namespace {

// The pause between rounds grows: a configuration commits in a round trip or two, but a learner may
// need long to catch up.
constexpr Duration kChangeRoundMin = std::chrono::milliseconds(10);
constexpr Duration kChangeRoundMax = std::chrono::milliseconds(200);
// A store that does not answer is asked for this long, because it may have only just joined.
constexpr Duration kAnswerWaitMax = std::chrono::seconds(2);

// Takes the rounds of one change.
class ReplicaChanger {
 public:
  // The result with which the call ends, or nullopt if it goes on.
  using Ending = std::optional<CallResult>;

  ReplicaChanger(const FrontOptions* options, api::Router* router, Scheduler* scheduler,
                 Dispatcher* dispatcher, MetaClient* meta, LeaderFinder* leaders,
                 const admin::v1::ChangeReplicasRequest& request, Instant deadline,
                 size_t voters_min, bool while_vacant)
      : options_(options),
        router_(router),
        scheduler_(scheduler),
        dispatcher_(dispatcher),
        meta_(meta),
        leaders_(leaders),
        range_id_(request.range_id()),
        add_(request.add_store_id()),
        remove_(request.remove_store_id()),
        deadline_(deadline),
        voters_min_(voters_min),
        while_vacant_(while_vacant) {}

  // Checks that the store to be added is on the list of stores.
  Task<Ending> CheckStoreIsListed();
  // The task keeps the changer alive, so that it can outlive the call.
  static Task<Ending> RunRound(std::shared_ptr<ReplicaChanger> changer) {
    co_return co_await changer->Round();
  }

 private:
  Task<Ending> Round();
  Task<Ending> TakeStep(MemberStep step, RangeDescriptor range, StoreId leader);
  // Checks that the store to be added has the labels that the range's collection requires.
  Task<Ending> CheckLabels(RangeDescriptor range);
  // Checks that no sibling of the store to be added would keep a voter.
  Task<Ending> CheckSiblings(RangeDescriptor range);
  // Checks that the store to be added answers. Otherwise its learner would never catch up.
  Task<Ending> AskAddedStore();
  Task<RangeAnswer> AskForLoad(uint64_t store);
  Task<Ending> PublishLearner(RangeDescriptor range);
  // Returns whether enough stores have all their data, so that a voter may go.
  Task<bool> KeepsWholeCopies(admin::v1::DescribeRangeResponse led, bool replaces);
  // Writes the range to the directory. A success carries the response for the range.
  Task<CallResult> Publish(RangeDescriptor range);
  // Waits before the next round. If no time is left, it tells the user what the change waits for.
  Task<Ending> Pause(std::string waits_for);

  const FrontOptions* const options_;
  api::Router* const router_;
  Scheduler* const scheduler_;
  Dispatcher* const dispatcher_;
  MetaClient* const meta_;
  LeaderFinder* const leaders_;
  const uint64_t range_id_;
  const uint64_t add_;
  const uint64_t remove_;
  const Instant deadline_;
  const size_t voters_min_;
  const bool while_vacant_;
  type::v1::StoreDescriptor added_;
  std::optional<VoterBounds> bounds_;  // Derived from the range as it was when the change began.
  bool answered_ = false;              // The store to be added has answered.
  std::optional<Instant> asked_since_;
  // The store to be added cannot leave the list while the range has this generation.
  uint64_t published_generation_ = 0;
  std::optional<Backoff> backoff_;  // It begins anew after each step.
};

Task<ReplicaChanger::Ending> ReplicaChanger::CheckStoreIsListed() {
  storage::v1::MetaQuery query;
  query.set_stores(true);
  query.set_from_id(add_);
  query.set_limit(1);
  const auto result = co_await meta_->Query(query, deadline_);
  if (!result.ok()) co_return ToCallResult(result, *router_);
  if (result->stores_size() > 0 && result->stores(0).store_id() == add_) {
    added_ = result->stores(0);
    co_return std::nullopt;
  }
  std::string text = absl::StrCat("there is no store ", add_, " on the list of stores");
  if (published_generation_ != 0) {
    absl::StrAppend(&text, " any more; its copy of range ", range_id_,
                    " goes by itself where placement is on, or by `rasputin range replicas ",
                    range_id_, " remove ", add_, "`");
  }
  co_return RefuseCall(absl::StatusCode::kNotFound, rasputin::v1::ERROR_REASON_NOT_FOUND, text);
}

Task<ReplicaChanger::Ending> ReplicaChanger::Round() {
  const auto known = co_await meta_->FindRangeById(range_id_, deadline_);
  if (!known.ok()) co_return ToCallResult(known, *router_);
  const auto leader = co_await leaders_->Find(*known, deadline_, /*briefly=*/true);
  if (!leader->serving()) {
    // The cached members may be out of date.
    router_->Forget(range_id_);
    co_return co_await Pause("the range has no leader");
  }

  const RangeDescriptor& range = leader->range();
  if (!bounds_.has_value() && !range::IsJoint(range)) {
    bounds_ = BoundsOf(range, add_, remove_);
    bounds_->min = std::max(bounds_->min, voters_min_);
  }
  const MemberStep step = NextMemberStep(range, add_, remove_, bounds_.value_or(VoterBounds()));
  if (step.kind == MemberStep::Kind::kWait) co_return co_await Pause(step.text);
  if (step.kind == MemberStep::Kind::kRefuse) co_return RefusePrecondition(step.text);
  if (step.kind == MemberStep::Kind::kDone) co_return co_await Publish(range);
  if (while_vacant_ && !range.vacant()) {
    co_return RefusePrecondition("a new collection has taken the range");
  }

  const auto& voters = step.change.voters;
  const bool adds = step.change.kind == range::ReplicaChange::Kind::kAddLearner;
  const bool promotes = add_ != 0 && std::count(voters.begin(), voters.end(), StoreId(add_)) > 0;
  if (adds || promotes) {
    const Ending refusal = co_await CheckSiblings(range);
    if (refusal.has_value()) co_return refusal;
  }
  if (adds && !answered_) {
    const Ending refusal = co_await CheckLabels(range);
    if (refusal.has_value()) co_return refusal;
    co_return co_await AskAddedStore();
  }
  if (promotes && published_generation_ != range.generation()) {
    co_return co_await PublishLearner(range);
  }
  if (remove_ != 0 && step.change.kind == range::ReplicaChange::Kind::kSetVoters) {
    const bool is_safe = co_await KeepsWholeCopies(*leader, /*replaces=*/promotes);
    if (!is_safe)
      co_return co_await Pause(
          "too many of the other replicas are silent, behind or without their files; see `rasputin "
          "doctor`");
  }
  co_return co_await TakeStep(step, range, StoreId(leader->store_id()));
}

// A new copy lacks the values that only an absent store has. So the cluster replaces a voter by
// itself only if a replica that stays is whole. `rasputin store replace` gives those values up.
Task<bool> ReplicaChanger::KeepsWholeCopies(admin::v1::DescribeRangeResponse led, bool replaces) {
  if (replaces && voters_min_ == 0) co_return true;
  RangeDescriptor after;
  std::vector<uint64_t> asked;
  for (const type::v1::ReplicaDescriptor& replica : led.range().replicas()) {
    if (replica.store_id() == remove_ || !range::IsVoter(replica)) continue;
    *after.add_replicas() = replica;
    asked.push_back(replica.store_id());
  }
  for (const admin::v1::MemberStatus& member : led.members()) {
    // The learner cannot know what it lacks before it has its copy.
    if (replaces && member.store_id() == add_ && member.match_index() != 0 &&
        !member.needs_snapshot())
      asked.push_back(add_);
  }
  std::set<uint64_t> whole;
  for (const uint64_t store : asked) {
    const RangeAnswer answer = co_await AskForLoad(store);
    const auto load = DecodeAnswer<type::v1::StoreLoad>(answer);
    if (!load.ok() || load->lacks_data()) continue;
    whole.insert(store);
    if (replaces || range::HasQuorumOn(after, [&whole](uint64_t id) { return whole.contains(id); }))
      co_return true;
  }
  co_return false;
}

// Unlike a status request, a load request is relayed if only other stores can reach the store.
Task<RangeAnswer> ReplicaChanger::AskForLoad(uint64_t store) {
  RangeCall call;
  call.kind = ForwardKind::kStoreLoad;
  call.store = StoreId(store);
  call.repeatable = true;
  call.deadline = std::min(deadline_, scheduler_->now().boot + options_->attempt_wait);
  co_return co_await dispatcher_->Send(std::move(call));
}

Task<ReplicaChanger::Ending> ReplicaChanger::TakeStep(MemberStep step, RangeDescriptor range,
                                                      StoreId leader) {
  RangeCall call;
  call.kind = ForwardKind::kChangeReplicas;
  call.range = RangeId(range_id_);
  call.generation = consensus::Generation(range.generation());
  call.body = EncodeReplicaChange(step.change);
  call.store = leader;
  call.mutates = true;
  call.repeatable = true;
  call.deadline = std::min(deadline_, scheduler_->now().boot + options_->attempt_wait);
  const RangeAnswer answer = co_await dispatcher_->Send(std::move(call));
  if (answer.ok()) {
    backoff_.reset();
    co_return std::nullopt;
  }
  const std::string& message = answer.response.message;
  if (answer.outcome() == Outcome::kInvalidArgument) co_return RefusePrecondition(message);
  if (answer.outcome() == Outcome::kFailedPrecondition && !message.empty()) {
    absl::StrAppend(&step.text, " (", message, ")");
  }
  co_return co_await Pause(step.text);
}

// A range that still lies on other stores is exempt. Otherwise a requirement that no store meets
// would prevent the replacement of a damaged store.
Task<ReplicaChanger::Ending> ReplicaChanger::CheckLabels(RangeDescriptor range) {
  storage::v1::MetaQuery query;
  query.set_collection_id(range.collection_id());
  const auto result = co_await meta_->Query(query, deadline_);
  if (!result.ok()) co_return ToCallResult(result, *router_);
  if (range.dropped() || result->collections().empty()) co_return std::nullopt;
  const range::PlacementCollection demands = range::ToPlacementCollection(result->collections(0));
  const auto is_foreign = [&](uint64_t id) {
    const type::v1::StoreDescriptor* store = router_->FindStore(id);
    return store != nullptr && !range::HasRequiredLabels(range::ToPlacementStore(*store), demands);
  };
  const bool exempt = std::any_of(range.replicas().begin(), range.replicas().end(),
                                  [&](const auto& one) { return is_foreign(one.store_id()); });
  if (exempt || !is_foreign(add_)) co_return std::nullopt;
  co_return RefusePrecondition(
      absl::StrCat("store ", add_, " lacks a label that the collection of range ", range_id_,
                   " requires: take another store, or change that with "
                   "`rasputin collection update --require`"));
}

// The promotion holds only for this generation of the range, so no other change can come between.
Task<ReplicaChanger::Ending> ReplicaChanger::CheckSiblings(RangeDescriptor range) {
  std::vector<type::v1::StoreDescriptor> stores = router_->Stores();
  const auto is_known = [this](const auto& one) {
    return one.store_id() == remove_ || router_->FindStore(one.store_id()) != nullptr;
  };
  if (!std::all_of(range.replicas().begin(), range.replicas().end(), is_known)) {
    const auto listed = co_await meta_->ReadStores(deadline_);
    if (!listed.ok()) co_return ToCallResult(listed, *router_);
    stores = *listed;
  }
  for (const type::v1::StoreDescriptor& store : stores) {
    const uint64_t id = store.store_id();
    // The added store may lie under the mount point of this one, and vanish when that is mounted.
    if (voters_min_ != 0 && remove_ != 0 && range::CountFutureVoters(range) < 3 && id < add_ &&
        !added_.peer_address().empty() && store.peer_address() == added_.peer_address()) {
      co_return RefusePrecondition(
          absl::StrCat("store ", add_, " gets no only copy while it stands in the place of store ",
                       id, ": mount that disk, or use `rasputin store forget ", id, "`"));
    }
    const type::v1::ReplicaDescriptor* replica = range::FindStore(range, StoreId(id));
    if (replica == nullptr || !range::IsVoter(*replica) || id == remove_) continue;
    // A store of the same number is the lost one that the added store succeeds.
    if (!api::AreSiblings(store, added_)) continue;
    if (api::StoreNumberOf(store) == api::StoreNumberOf(added_)) continue;
    co_return RefusePrecondition(absl::StrCat(
        "store ", id, " of the same node as store ", add_, " holds a replica of range ", range_id_,
        " already: take a store of another node, or use `rasputin range replicas ", range_id_,
        " replace ", id, " ", add_, "`"));
  }
  co_return std::nullopt;
}

Task<ReplicaChanger::Ending> ReplicaChanger::AskAddedStore() {
  if (!asked_since_.has_value()) asked_since_ = scheduler_->now().boot;
  const RangeAnswer answer = co_await AskForLoad(add_);
  answered_ = answer.ok();
  const auto load = DecodeAnswer<type::v1::StoreLoad>(answer);
  if (load.ok() && std::ranges::count(load->refused_range_ids(), range_id_) > 0) {
    co_return RefusePrecondition(absl::StrCat("the disk of store ", add_,
                                              " has no room for a copy of range ", range_id_,
                                              ": free space there, or take another store"));
  }
  if (answered_) co_return std::nullopt;
  const std::string silence = absl::StrCat("store ", add_, " does not answer");
  if (scheduler_->now().boot < *asked_since_ + kAnswerWaitMax) co_return co_await Pause(silence);
  co_return RefusePrecondition(silence + ": start its node first, or take another");
}

// A store may be taken off the list when no range in the directory names it. So the range is
// published with its learner before the promotion. The store then stays listed during this
// generation, and the promotion is refused at any other. Counter-example: a node begins a change
// and is cut off. The next controller finds nothing on the store and retires it. The change
// continues and gives the range a voter that no other store speaks to.
Task<ReplicaChanger::Ending> ReplicaChanger::PublishLearner(RangeDescriptor range) {
  const CallResult published = co_await Publish(range);
  if (published.code != absl::StatusCode::kOk) co_return published;
  published_generation_ = range.generation();
  co_return co_await CheckStoreIsListed();
}

Task<CallResult> ReplicaChanger::Publish(RangeDescriptor range) {
  storage::v1::MetaCommand command;
  *command.mutable_put_ranges()->add_ranges() = range;
  const auto result = co_await meta_->Command(command, /*repeatable=*/true, deadline_);
  if (!result.ok()) co_return ToCallResult(result, *router_);
  admin::v1::ChangeReplicasResponse response;
  *response.mutable_range() = std::move(range);
  co_return OkResult(response);
}

Task<ReplicaChanger::Ending> ReplicaChanger::Pause(std::string waits_for) {
  if (!backoff_.has_value()) backoff_.emplace(scheduler_, kChangeRoundMin, kChangeRoundMax);
  const bool has_time = co_await backoff_->Wait(deadline_);
  if (has_time) co_return std::nullopt;
  co_return RefuseCall(absl::StatusCode::kDeadlineExceeded,
                       rasputin::v1::ERROR_REASON_DEADLINE_EXCEEDED,
                       absl::StrCat("range ", range_id_, " is not as asked for yet: ", waits_for,
                                    "; repeat the call, which goes on from here"));
}

}  // namespace

Task<CallResult> ClusterReplicaCalls::ChangeReplicas(OpenCall call,
                                                     admin::v1::ChangeReplicasRequest request) {
  return Change(std::move(request), call.deadline, /*voters_min=*/0, /*while_vacant=*/false);
}

Task<CallResult> ClusterReplicaCalls::Change(admin::v1::ChangeReplicasRequest request,
                                             Instant deadline, size_t voters_min,
                                             bool while_vacant) {
  if (request.add_store_id() == request.remove_store_id()) {
    co_return RefuseInvalid(
        absl::InvalidArgumentError("name a store to add, one to remove, or two that differ"));
  }
  const auto changer =
      std::make_shared<ReplicaChanger>(options_, router_, scheduler_, dispatcher_, meta_, leaders_,
                                       request, deadline, voters_min, while_vacant);
  ReplicaChanger::Ending ending;
  if (request.add_store_id() != 0) ending = co_await changer->CheckStoreIsListed();
  // A round outlives its caller, so that a change which it finds done reaches the directory.
  while (!ending.has_value()) ending = co_await Shield(&tasks_, ReplicaChanger::RunRound(changer));
  co_return *std::move(ending);
}

}  // namespace rasputin::server
