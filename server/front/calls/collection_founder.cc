// See collection_founder.h.

#include "server/front/calls/collection_founder.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "range/placement/demands.h"
#include "range/types/descriptor.h"
#include "range/types/formats.h"
#include "rasputin/admin/v1/admin.pb.h"

namespace rasputin::server {
namespace {

constexpr Duration kFoundingPauseMin = std::chrono::milliseconds(5);
constexpr Duration kFoundingPauseMax = std::chrono::milliseconds(200);
// A store that takes longer to answer gets no replica.
constexpr Duration kFoundingAnswerTime = std::chrono::seconds(1);
// Silent stores are awaited for so long, because they may have only just joined.
constexpr Duration kFoundingPatience = std::chrono::seconds(2);
// A change of an empty range that takes longer has lost its store, so the stores are asked anew.
constexpr Duration kFoundingChangeTime = std::chrono::seconds(5);

// The descriptor lacks a member that the leader has proposed and not yet applied.
bool HasSettledMembers(const admin::v1::DescribeRangeResponse& report) {
  return std::all_of(report.members().begin(), report.members().end(), [&](const auto& member) {
    return client::HasMember(report.range(), member.store_id());
  });
}

}  // namespace

// It also stands as the outer call of its changes, which may outlive the call of a client.
struct CollectionFounder::Founding final : CallCompletion {
  bool Page(absl::Cord) override { return true; }
  void Done(CallResult) override {}

  // Ends the founding and returns true, unless the outcome is kOk.
  bool Fails(const ClockReading& now, const RangeAnswer& answer) const {
    if (answer.response.outcome == range::Outcome::kOk) return false;
    done(now, answer);
    return true;
  }
  void Refuse(const ClockReading& now, range::Outcome outcome, const std::string& why) const {
    RangeAnswer answer;
    answer.response.outcome = outcome;
    answer.response.message =
        absl::StrCat("the collection ", collection.name(), " is not ready, because ", why);
    done(now, std::move(answer));
  }

  type::v1::Collection collection;
  Instant began;
  Instant deadline;
  Dispatcher::Done done;
  Duration pause = kFoundingPauseMin;
  range::RangeDescriptor first_range;
  std::vector<range::PlacementStore> stores;
  // The answers of the stores that were asked since the last failure. A silent store has none.
  std::map<StoreId, std::optional<type::v1::StoreLoad>> loads;
};

void CollectionFounder::Found(const ClockReading& now, const type::v1::Collection& collection,
                              Instant deadline, Dispatcher::Done done) {
  const auto state = std::make_shared<Founding>();
  state->collection = collection;
  state->began = now.boot;
  state->deadline = deadline;
  state->done = std::move(done);
  const auto on_vacant = [this, state](const ClockReading& when, const RangeAnswer& answer,
                                       const SplitRanges&) {
    if (!state->Fails(when, answer)) ReadCollection(when, state);
  };
  const auto on_begun = [this, state, on_vacant](const ClockReading& when,
                                                 const RangeAnswer& answer,
                                                 const SplitRanges& ranges) {
    if (state->Fails(when, answer)) return;
    state->first_range = ranges.right;
    if (NeedsVacantRange(*state)) {
      return parts_.splitter->SplitOffVacant(when, state->collection.id() + 1, state->deadline,
                                             on_vacant);
    }
    // Only a split that has just been made tells the present members.
    if (ranges.left.range_id() == 0) return ReadCollection(when, state);
    ReadStores(when, state);
  };
  parts_.splitter->BeginCollection(now, collection, deadline, on_begun);
}

range::PlacementCollection CollectionFounder::DemandsOf(const Founding& founding) const {
  range::PlacementCollection demands = range::ToPlacementCollection(founding.collection);
  const uint32_t usual = parts_.options->placement_rules.replication_factor;
  std::vector<range::PlacementCollection> all;
  if (demands.is_system) {
    parts_.router->VisitCollections(
        [&all](const auto& one) { all.push_back(range::ToPlacementCollection(one)); });
  }
  // Client leases do not wait for more stores than the meta range has got so far.
  const auto system = std::min<uint32_t>(range::SystemFactor(all, founding.stores, usual),
                                         range::CountFutureVoters(parts_.meta->MetaRange()));
  demands.replication_factor = range::FactorOf(demands, usual, system);
  return demands;
}

bool CollectionFounder::NeedsVacantRange(const Founding& founding) const {
  if (parts_.cluster_version->in_force() < range::kIntegrityClusterVersion) return false;
  const std::string next = range::CollectionPrefix(founding.collection.id() + 1);
  if (!range::Contains(founding.first_range, next)) return false;
  // Without a controller, a collection that demands nothing stays with the first ranges.
  const FrontOptions& options = *parts_.options;
  const uint32_t usual =
      options.placement ? options.placement_rules.replication_factor : UINT32_MAX;
  return range::MayFailAlone(range::ToPlacementCollection(founding.collection), usual,
                             parts_.router->Stores().size());
}

// Somebody else may have finished, dropped or updated the collection.
void CollectionFounder::ReadCollection(const ClockReading& now, const State& state) {
  storage::v1::MetaQuery query;
  query.set_collection_id(state->collection.id());
  const auto on_read = [this, state](const ClockReading& when, const RangeAnswer& answer,
                                     const storage::v1::MetaQueryResult& result) {
    if (state->Fails(when, answer)) return;
    const auto& found = result.collections();
    if (found.empty() || found[0].ready() || found[0].dropping()) return state->done(when, answer);
    state->collection = found[0];
    ReadMembers(when, state);
  };
  parts_.meta->Query(now, query, state->deadline, on_read);
}

void CollectionFounder::ReadMembers(const ClockReading& now, const State& state) {
  const auto on_report = [this, state](const ClockReading& when, const RangeAnswer&,
                                       const admin::v1::DescribeRangeResponse& report) {
    if (!report.serving()) {
      parts_.router->Forget(state->first_range.range_id());  // Its members may have changed.
      return Retry(when, state, "its range has no leader");
    }
    if (report.range().range_id() != state->first_range.range_id() || !HasSettledMembers(report)) {
      return Retry(when, state, "its range is changing");
    }
    state->first_range = report.range();
    ReadStores(when, state);
  };
  const auto on_found = [this, state, on_report](const ClockReading& when,
                                                 const RangeAnswer& answer,
                                                 const range::RangeDescriptor& found) {
    if (state->Fails(when, answer)) return;
    parts_.leader_finder->Find(when, found, state->deadline, /*briefly=*/true, on_report);
  };
  parts_.meta->FindRange(now, state->first_range.start_key(), state->deadline, on_found);
}

// The list is read after the members, so it names the stores of all that can be reached.
void CollectionFounder::ReadStores(const ClockReading& now, const State& state) {
  if (range::IsJoint(state->first_range)) {
    return Retry(now, state, "the voters of its range are changing");
  }
  const auto on_read = [this, state](const ClockReading& when, const RangeAnswer& answer,
                                     const std::vector<type::v1::StoreDescriptor>& stores) {
    if (state->Fails(when, answer)) return;
    const auto& lost = parts_.store->manifest().forgotten_store_ids();
    state->stores.clear();
    for (const type::v1::StoreDescriptor& store : stores) {
      if (std::count(lost.begin(), lost.end(), store.store_id()) != 0) continue;
      state->stores.push_back(range::ToPlacementStore(store));
    }
    // Most ranges are born in the right place, and then no store is asked.
    const auto step = range::NextFoundingStep(state->first_range, DemandsOf(*state), state->stores);
    if (step.kind == range::FoundingStep::Kind::kDone) return state->done(when, answer);
    AskStores(when, state);
  };
  parts_.meta->ReadStores(now, state->deadline, on_read);
}

void CollectionFounder::AskStores(const ClockReading& now, const State& state) {
  const auto awaited = std::make_shared<size_t>(0);
  for (const range::PlacementStore& store : state->stores) {
    if (!state->loads.emplace(store.id, std::nullopt).second) continue;
    RangeCall call;
    call.kind = ForwardKind::kStoreLoad;
    call.store = store.id;
    call.repeatable = true;
    call.deadline = now.boot + kFoundingAnswerTime;
    const auto on_load = [this, state, awaited, id = store.id](const ClockReading& when,
                                                               const RangeAnswer& answer) {
      type::v1::StoreLoad load;
      if (answer.response.outcome == range::Outcome::kOk &&
          load.ParseFromString(std::string(answer.response.body))) {
        type::v1::StoreLoad& totals = state->loads[id].emplace();
        totals.set_replicas(load.replicas());
        totals.set_capacity_bytes(load.capacity_bytes());
        totals.set_available_bytes(load.available_bytes());
      }
      if (--*awaited == 0) Decide(when, state);
    };
    ++*awaited;
    parts_.dispatcher->Send(now, std::move(call), on_load);
  }
  if (*awaited == 0) Decide(now, state);
}

void CollectionFounder::Decide(const ClockReading& now, const State& state) {
  const range::PlacementCollection demands = DemandsOf(*state);
  std::map<StoreId, uint64_t> replicas;
  std::vector<uint64_t> silent;
  for (range::PlacementStore& store : state->stores) {
    const std::optional<type::v1::StoreLoad>& load = state->loads.at(store.id);
    store.answers = load.has_value();
    if (store.answers) {
      store.capacity_bytes = load->capacity_bytes();
      store.available_bytes = load->available_bytes();
      replicas[store.id] = load->replicas();
    } else if (range::HasRequiredLabels(store, demands)) {
      silent.push_back(store.id.value());
    }
  }
  std::stable_sort(state->stores.begin(), state->stores.end(),
                   [&](const auto& a, const auto& b) { return replicas[a.id] < replicas[b.id]; });
  const auto step = range::NextFoundingStep(state->first_range, demands, state->stores);
  switch (step.kind) {
    case range::FoundingStep::Kind::kDone:
      // The quorum is large enough, but a store that has only just joined may complete the range.
      if (!silent.empty() &&
          range::CountFutureVoters(state->first_range) < demands.replication_factor &&
          now.boot <
              std::min(state->began, state->deadline - 2 * kFoundingPatience) + kFoundingPatience) {
        state->loads.clear();
        return Retry(now, state, "stores that its replicas need do not answer");
      }
      return state->done(now, RangeAnswer());
    case range::FoundingStep::Kind::kAdd:
    case range::FoundingStep::Kind::kRemove:
      return ChangeMember(now, state, step);
    case range::FoundingStep::Kind::kWait:
      state->loads.clear();
      // A client would repeat a creation until its deadline, and then not show the reason.
      if (demands.is_system || now.boot < state->began + kFoundingPatience) {
        return Retry(now, state, "stores that its replicas need do not answer");
      }
      return state->Refuse(
          now, range::Outcome::kFailedPrecondition,
          absl::StrCat("stores that its replicas need do not answer (", absl::StrJoin(silent, ", "),
                       "): start their nodes, and create it again"));
    case range::FoundingStep::Kind::kNoStore:
      return state->Refuse(
          now, range::Outcome::kFailedPrecondition,
          absl::StrCat("no store has the labels ",
                       absl::StrJoin(demands.required_labels, ",", absl::PairFormatter("=")),
                       ": start nodes with this --locality, or drop the collection; then create "
                       "it again"));
  }
}

void CollectionFounder::ChangeMember(const ClockReading& now, const State& state,
                                     const range::FoundingStep& step) {
  admin::v1::ChangeReplicasRequest request;
  request.set_range_id(state->first_range.range_id());
  if (step.kind == range::FoundingStep::Kind::kAdd) {
    request.set_add_store_id(step.store.value());
  } else {
    request.set_remove_store_id(step.store.value());
  }
  const CallId outer = parts_.calls->Add(state.get());
  const auto on_changed = [this, state, outer](const ClockReading& when, const CallResult& result) {
    parts_.calls->Cancel(outer);
    if (result.code == absl::StatusCode::kOk) return ReadCollection(when, state);
    state->loads.clear();
    Retry(when, state, absl::StrCat("a change of its replicas has failed (", result.message, ")"));
  };
  parts_.inner_calls->Call(now, outer, Method::kChangeReplicas, request,
                           std::min(state->deadline, now.boot + kFoundingChangeTime), on_changed);
}

void CollectionFounder::Retry(const ClockReading& now, const State& state,
                              const std::string& obstacle) {
  const Duration pause = std::exchange(state->pause, std::min(2 * state->pause, kFoundingPauseMax));
  if (now.boot + pause >= state->deadline) {
    return state->Refuse(now, range::Outcome::kNotLeader,
                         obstacle + ": start the nodes that are down, and repeat the call");
  }
  parts_.dispatcher->After(
      now, pause, [this, state](const ClockReading& when) { ReadCollection(when, state); });
}

}  // namespace rasputin::server
