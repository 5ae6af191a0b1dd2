// See collection_founder.h.

#include "server/front/services/admin/collection_founder.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "api/text/reason.h"
#include "range/placement/demands.h"
#include "range/types/descriptor.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/directory/meta_client.h"
#include "server/front/tasks/waits.h"

namespace rasputin::server {
namespace {

constexpr Duration kFoundingPauseMin = std::chrono::milliseconds(5);
constexpr Duration kFoundingPauseMax = std::chrono::milliseconds(200);
// A store that takes longer to answer gets no replica.
constexpr Duration kFoundingAnswerTime = std::chrono::seconds(1);
// Silent stores are awaited for this long, because they may have only just joined.
constexpr Duration kFoundingPatience = std::chrono::seconds(2);
// A change of an empty range that takes longer has lost its store, so the stores are asked anew.
constexpr Duration kFoundingChangeTime = std::chrono::seconds(5);

// The descriptor lacks a member that the leader has proposed and not yet applied.
bool HasSettledMembers(const admin::v1::DescribeRangeResponse& report) {
  return std::all_of(report.members().begin(), report.members().end(), [&](const auto& member) {
    return api::HasMember(report.range(), member.store_id());
  });
}

}  // namespace

struct CollectionFounder::Founding {
  RangeAnswer Refusal(range::Outcome outcome, const std::string& why) const {
    return RefusedAnswer(outcome, absl::StrCat("the collection ", collection.name(),
                                               " is not ready, because ", why));
  }

  // Enters the loads into `stores`, and sorts those by their numbers of replicas. Returns the
  // silent ones that have the required labels.
  std::vector<uint64_t> RankStores(const range::PlacementCollection& demands) {
    std::map<StoreId, uint64_t> replicas;
    std::vector<uint64_t> silent;
    for (range::PlacementStore& store : stores) {
      const std::optional<type::v1::StoreLoad>& load = loads.at(store.id);
      store.answers = load.has_value();
      if (store.answers) {
        store.capacity_bytes = load->capacity_bytes();
        store.available_bytes = load->available_bytes();
        replicas[store.id] = load->replicas();
      } else if (range::HasRequiredLabels(store, demands)) {
        silent.push_back(store.id.value());
      }
    }
    std::stable_sort(stores.begin(), stores.end(),
                     [&](const auto& a, const auto& b) { return replicas[a.id] < replicas[b.id]; });
    return silent;
  }

  type::v1::Collection collection;
  Instant began;
  Instant deadline;
  range::RangeDescriptor first_range;
  std::vector<range::PlacementStore> stores;
  // The answers of the stores that were asked since the last failure. A silent store has none.
  std::map<StoreId, std::optional<type::v1::StoreLoad>> loads;
};

// Says how a round has ended. If neither field is set, it has changed a member.
struct CollectionFounder::Round {
  static Round Last(RangeAnswer answer) { return {std::move(answer), ""}; }
  static Round HeldUp(std::string obstacle) { return {std::nullopt, std::move(obstacle)}; }

  std::optional<RangeAnswer> answer;  // The founding ends with this.
  std::string obstacle;               // The next round begins after a pause.
};

Task<RangeAnswer> CollectionFounder::Found(type::v1::Collection collection, Instant deadline) {
  Founding founding;
  founding.collection = collection;
  founding.began = now().boot;
  founding.deadline = deadline;
  const auto split = co_await splitter_->BeginCollection(collection, deadline);
  if (!split.ok()) co_return split;
  founding.first_range = split->right;
  // Only a split that has just been made tells the present members.
  bool knows_members = split->left.range_id() != 0;
  if (NeedsVacantRange(founding)) {
    const auto vacant = co_await splitter_->SplitOffVacant(collection.id() + 1, deadline);
    if (!vacant.ok()) co_return vacant;
    knows_members = false;
  }
  Backoff backoff(scheduler_, kFoundingPauseMin, kFoundingPauseMax);
  while (true) {
    std::optional<Round> round;
    if (!std::exchange(knows_members, false)) round = co_await ReadMembers(&founding);
    if (!round.has_value()) round = co_await Place(&founding);
    if (round->answer.has_value()) co_return *round->answer;
    if (round->obstacle.empty()) continue;
    const bool has_time = co_await backoff.Wait(deadline);
    if (!has_time) {
      co_return founding.Refusal(
          range::Outcome::kNotLeader,
          round->obstacle + ": start the nodes that are down, and repeat the call");
    }
  }
}

Task<RangeAnswer> CollectionFounder::CheckLabels(type::v1::CollectionOptions options,
                                                 Instant deadline) {
  const auto stores = co_await meta_->ReadStores(deadline);
  if (!stores.ok()) co_return stores;
  type::v1::Collection wanted;
  *wanted.mutable_options() = std::move(options);
  const range::PlacementCollection demands = range::ToPlacementCollection(wanted);
  for (const type::v1::StoreDescriptor& store : *stores) {
    if (range::HasRequiredLabels(range::ToPlacementStore(store), demands)) co_return RangeAnswer();
  }
  co_return RefusedAnswer(
      range::Outcome::kFailedPrecondition,
      absl::StrCat(api::PhraseOf(api::Reason::kNoSuchLabels),
                   absl::StrJoin(demands.required_labels, ",", absl::PairFormatter("=")),
                   ": correct them, or start nodes with this --locality; nothing was created"));
}

range::PlacementCollection CollectionFounder::DemandsOf(const Founding& founding) const {
  range::PlacementCollection demands = range::ToPlacementCollection(founding.collection);
  const uint32_t usual = options_->placement_rules.replication_factor;
  std::vector<range::PlacementCollection> all;
  if (demands.is_system) {
    router_->VisitCollections(
        [&all](const auto& one) { all.push_back(range::ToPlacementCollection(one)); });
  }
  // Client leases do not wait for more stores than the meta range has got so far.
  const auto system = std::min<uint32_t>(range::SystemFactor(all, founding.stores, usual),
                                         range::CountFutureVoters(meta_->MetaRange()));
  demands.replication_factor = range::FactorOf(demands, usual, system);
  return demands;
}

bool CollectionFounder::NeedsVacantRange(const Founding& founding) const {
  const std::string next = range::CollectionPrefix(founding.collection.id() + 1);
  if (!range::Contains(founding.first_range, next)) return false;
  // Without a controller, a collection that demands nothing stays with the first ranges.
  const uint32_t usual =
      options_->placement ? options_->placement_rules.replication_factor : UINT32_MAX;
  return range::MayFailAlone(range::ToPlacementCollection(founding.collection), usual,
                             router_->Stores().size());
}

Task<std::optional<CollectionFounder::Round>> CollectionFounder::ReadMembers(Founding* founding) {
  // Somebody else may have finished, dropped or updated the collection.
  storage::v1::MetaQuery query;
  query.set_collection_id(founding->collection.id());
  const auto result = co_await meta_->Query(std::move(query), founding->deadline);
  const auto& found = result->collections();
  if (!result.ok() || found.empty() || found[0].ready() || found[0].dropping())
    co_return Round::Last(result);
  founding->collection = found[0];

  const uint64_t range_id = founding->first_range.range_id();
  const auto range =
      co_await meta_->FindRange(founding->first_range.start_key(), founding->deadline);
  if (!range.ok()) co_return Round::Last(range);
  const auto report = co_await leaders_->Find(*range, founding->deadline, /*briefly=*/true);
  if (!report->serving()) {
    router_->Forget(range_id);  // Its members may have changed.
    co_return Round::HeldUp("its range has no leader");
  }
  if (report->range().range_id() != range_id || !HasSettledMembers(*report))
    co_return Round::HeldUp("its range is changing");
  founding->first_range = report->range();
  co_return std::nullopt;
}

Task<CollectionFounder::Round> CollectionFounder::Place(Founding* founding) {
  if (range::IsJoint(founding->first_range))
    co_return Round::HeldUp("the voters of its range are changing");
  // The list is read after the members, so it names the stores of all that can be reached.
  const auto stores = co_await meta_->ReadStores(founding->deadline);
  if (!stores.ok()) co_return Round::Last(stores);
  const auto& lost = store_->manifest().forgotten_store_ids();
  founding->stores.clear();
  for (const type::v1::StoreDescriptor& store : *stores) {
    if (std::count(lost.begin(), lost.end(), store.store_id()) != 0) continue;
    founding->stores.push_back(range::ToPlacementStore(store));
  }
  // Most ranges are born in the right place, and then no store is asked.
  const auto step =
      range::NextFoundingStep(founding->first_range, DemandsOf(*founding), founding->stores);
  if (step.kind == range::FoundingStep::Kind::kDone) co_return Round::Last(RangeAnswer());
  TaskGroup questions(scheduler_);
  for (const range::PlacementStore& store : founding->stores) {
    if (founding->loads.emplace(store.id, std::nullopt).second)
      questions.Spawn(AskForLoad(founding, store.id));
  }
  co_await questions.Join();
  co_return co_await Decide(founding);
}

Task<> CollectionFounder::AskForLoad(Founding* founding, StoreId store) {
  RangeCall call;
  call.kind = ForwardKind::kStoreLoad;
  call.store = store;
  call.repeatable = true;
  call.deadline = now().boot + kFoundingAnswerTime;
  const auto load = co_await dispatcher_->Ask<type::v1::StoreLoad>(std::move(call));
  if (!load.ok()) co_return;
  type::v1::StoreLoad& totals = founding->loads[store].emplace();
  totals.set_replicas(load->replicas());
  totals.set_capacity_bytes(load->capacity_bytes());
  totals.set_available_bytes(load->available_bytes());
}

Task<CollectionFounder::Round> CollectionFounder::Decide(Founding* founding) {
  const range::PlacementCollection demands = DemandsOf(*founding);
  const std::vector<uint64_t> silent = founding->RankStores(demands);
  const auto step = range::NextFoundingStep(founding->first_range, demands, founding->stores);
  switch (step.kind) {
    case range::FoundingStep::Kind::kAdd:
    case range::FoundingStep::Kind::kRemove:
      co_return co_await ChangeMember(founding, step);
    case range::FoundingStep::Kind::kDone:
      // The quorum is large enough, but a store that has only just joined may complete the range.
      if (!silent.empty() &&
          range::CountFutureVoters(founding->first_range) < demands.replication_factor &&
          now().boot < std::min(founding->began, founding->deadline - 2 * kFoundingPatience) +
                           kFoundingPatience) {
        break;
      }
      co_return Round::Last(RangeAnswer());
    case range::FoundingStep::Kind::kWait:
      // A client would repeat a creation until its deadline, and then not show the reason.
      if (demands.is_system || now().boot < founding->began + kFoundingPatience) break;
      co_return Round::Last(founding->Refusal(
          range::Outcome::kFailedPrecondition,
          absl::StrCat("stores that its replicas need do not answer (", absl::StrJoin(silent, ", "),
                       "): start their nodes, and the cluster finishes it")));
    case range::FoundingStep::Kind::kNoStore:
      co_return Round::Last(founding->Refusal(
          range::Outcome::kFailedPrecondition,
          absl::StrCat(api::PhraseOf(api::Reason::kNoSuchLabels),
                       absl::StrJoin(demands.required_labels, ",", absl::PairFormatter("=")),
                       ": start nodes with this --locality, or drop the collection")));
  }
  founding->loads.clear();
  co_return Round::HeldUp("stores that its replicas need do not answer");
}

Task<CollectionFounder::Round> CollectionFounder::ChangeMember(Founding* founding,
                                                               range::FoundingStep step) {
  admin::v1::ChangeReplicasRequest request;
  request.set_range_id(founding->first_range.range_id());
  if (step.kind == range::FoundingStep::Kind::kAdd) {
    request.set_add_store_id(step.store.value());
  } else {
    request.set_remove_store_id(step.store.value());
  }
  const Instant ends = std::min(founding->deadline, now().boot + kFoundingChangeTime);
  const CallResult result =
      co_await replicas_->Change(request, ends, /*voters_min=*/0, /*while_vacant=*/false);
  if (result.code == absl::StatusCode::kOk) co_return Round();
  founding->loads.clear();
  co_return Round::HeldUp(
      absl::StrCat("a change of its replicas has failed (", result.message, ")"));
}

}  // namespace rasputin::server
