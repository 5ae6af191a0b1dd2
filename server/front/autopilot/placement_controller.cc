// See placement_controller.h.
//
// A round is a chain of reads, whose steps stand here in order. Every callback carries the epoch in
// which it was created, and does nothing in a later one.

#include "server/front/autopilot/placement_controller.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/route/full_key.h"
#include "range/placement/reasons.h"
#include "range/types/formats.h"

namespace rasputin::server {

using range::MoveKind;
using range::Outcome;
using range::PlacementMove;
using type::v1::Decision;

namespace {

constexpr uint32_t kRowsPerRead = 1000;
constexpr Duration kReadDuration = std::chrono::seconds(5);
// The pause between rounds depends on IsBusy.
constexpr Duration kRoundBusy = std::chrono::seconds(1);
constexpr Duration kRoundIdle = std::chrono::seconds(2);
// Moves that end together are followed by one round.
constexpr Duration kRoundAfterMove = std::chrono::milliseconds(100);
constexpr Duration kLoadsBusy = std::chrono::seconds(1);
constexpr Duration kLoadsIdle = std::chrono::seconds(5);
// A store that takes longer counts as not answering.
constexpr Duration kLoadDuration = std::chrono::seconds(2);
// Moves start only from load reports that were requested within this time.
constexpr Duration kAnswerAgeMax = std::chrono::milliseconds(700);
// A new controller waits at most this long for all stores to answer.
constexpr Duration kFirstLoadsMax = std::chrono::seconds(3);
// A plan is made this often even without changes, because some rules depend on time. The
// pause grows with the ranges, as the cost of a plan does.
constexpr Duration kPlanAnyway = std::chrono::seconds(5);
constexpr Duration kPlanAnywayPerRange = std::chrono::milliseconds(3);
// Copying a large range may take longer. A later round then continues the change.
constexpr Duration kChangeDuration = std::chrono::minutes(10);
constexpr Duration kTransferDuration = std::chrono::seconds(10);
// After a failed move the range is left alone, twice as long after each further failure.
constexpr Duration kBackoffMin = std::chrono::seconds(2);
constexpr Duration kBackoffMax = std::chrono::minutes(2);
constexpr size_t kDoneMax = 100;

}  // namespace

struct PlacementController::RunningMove final : CallCompletion {
  RunningMove(uint64_t running_id, std::vector<EndedMove>* sink) : id(running_id), ended(sink) {}

  bool Page(absl::Cord) override { return true; }
  void Done(CallResult result) override { ended->push_back({id, std::move(result)}); }

  const uint64_t id;
  std::vector<EndedMove>* const ended;
  PlacementMove move;
  Decision decision;
  CallId call = 0;
};

PlacementController::PlacementController(const FrontOptions& options, DecisionsPort* port,
                                         CallTable* calls, MetaClient* meta, Dispatcher* dispatcher,
                                         ClusterLeaseCalls* lease_calls,
                                         ClusterReplicaCalls* replica_calls,
                                         RangeSplitter* splitter,
                                         const ClusterVersion* cluster_version, DecisionLog* log,
                                         FrontCounters* counters)
    : options_(options),
      port_(port),
      calls_(calls),
      meta_(meta),
      dispatcher_(dispatcher),
      lease_calls_(lease_calls),
      replica_calls_(replica_calls),
      splitter_(splitter),
      cluster_version_(cluster_version),
      log_(log),
      counters_(counters) {}

PlacementController::~PlacementController() = default;

void PlacementController::OnLeader(RangeId range, StoreId leader) {
  if (range.value() == client::kMetaRangeId) leads_ = leader == dispatcher_->self();
}

bool PlacementController::HasWork() const {
  return leads_ != active_ || !ended_.empty() || (round_wanted_ && !round_busy_);
}

bool PlacementController::Run(const ClockReading& now) {
  if (!HasWork()) return false;
  if (leads_ != active_) {
    if (leads_) {
      Activate(now);
    } else {
      Deactivate();
    }
  }
  for (const EndedMove& ended : std::exchange(ended_, {})) OnMoveEnded(now, ended);
  if (round_wanted_ && !round_busy_) StartRound(now);
  return true;
}

void PlacementController::Activate(const ClockReading& now) {
  active_ = true;
  ++epoch_;
  began_ = now.boot;
  view_ = PlacementView();
  feed_position_ = 0;
  plan_ = {};
  loads_asked_ = Instant::min();
  planned_at_ = Instant::min();
  backoff_ends_ = now.boot;
  load_awaited_.clear();
  awaiting_ = false;
  failures_.clear();
  retiring_.clear();
  round_busy_ = false;
  round_wanted_ = options_.placement;
}

// Running moves are not undone. The next controller finds them in the directory.
void PlacementController::Deactivate() {
  active_ = false;
  round_wanted_ = false;
  for (const auto& [id, running] : running_) calls_->Cancel(running->call);
  running_.clear();
  ended_.clear();
}

bool PlacementController::RoundContinues(const ClockReading& now, uint64_t epoch,
                                         const RangeAnswer& answer) {
  if (epoch != epoch_ || !active_) return false;
  if (answer.response.outcome == Outcome::kOk) return true;
  EndRound(now);
  return false;
}

void PlacementController::Query(const ClockReading& now, const storage::v1::MetaQuery& query,
                                Read read) {
  meta_->Query(
      now, query, now.boot + kReadDuration,
      [this, epoch = epoch_, read = std::move(read)](const ClockReading& when, RangeAnswer answer,
                                                     storage::v1::MetaQueryResult result) {
        if (RoundContinues(when, epoch, answer)) read(when, std::move(result));
      });
}

void PlacementController::StartRound(const ClockReading& now) {
  round_wanted_ = false;
  round_busy_ = true;
  asked_again_ = false;
  ++rounds_;
  ReadChanges(now);
}

void PlacementController::ReadChanges(const ClockReading& now) {
  storage::v1::MetaQuery query;
  query.set_changes_after(feed_position_);
  query.set_limit(kRowsPerRead);
  Query(now, query, [this](const ClockReading& when, storage::v1::MetaQueryResult result) {
    view_.OnChanges(when, result);
    ranges_changed_ = result.ranges_size() > 0;
    const std::string next = result.everything() ? MetaClient::NextKey(result) : "";
    if (!next.empty()) {
      // If the round fails before the last page, the next one must read everything again.
      feed_position_ = 0;
      return ReadRanges(when, next, result.last_change());
    }
    feed_position_ = result.last_change();
    if (result.more()) return ReadChanges(when);
    ReadStores(when);
  });
}

void PlacementController::ReadRanges(const ClockReading& now, const std::string& from,
                                     uint64_t change) {
  MetaClient::RangeWalk walk;
  walk.from = from;
  walk.read_duration = kReadDuration;
  walk.page = [this, epoch = epoch_](const ClockReading& when,
                                     const storage::v1::MetaQueryResult& page) {
    if (epoch != epoch_ || !active_) return false;
    view_.OnRanges(when, page);
    return true;
  };
  walk.done = [this, change, epoch = epoch_](const ClockReading& when, const RangeAnswer& answer) {
    if (!RoundContinues(when, epoch, answer)) return;
    feed_position_ = change;
    ReadStores(when);
  };
  meta_->WalkRanges(now, std::move(walk));
}

void PlacementController::ReadStores(const ClockReading& now) {
  meta_->ReadStores(now, now.boot + kReadDuration,
                    [this, epoch = epoch_](const ClockReading& when, const RangeAnswer& answer,
                                           const std::vector<type::v1::StoreDescriptor>& stores) {
                      if (!RoundContinues(when, epoch, answer)) return;
                      view_.OnStores(when, stores);
                      ReadCollections(when);
                    });
}

// Collections are read after ranges, because a collection's row is written before it has a range.
// So a known range lacks its collection only if that was dropped, and then the range is empty.
void PlacementController::ReadCollections(const ClockReading& now) {
  meta_->ReadCollections(
      now, now.boot + kReadDuration,
      [this, epoch = epoch_](const ClockReading& when, const RangeAnswer& answer,
                             const std::vector<type::v1::Collection>& collections) {
        if (!RoundContinues(when, epoch, answer)) return;
        view_.OnCollections(collections);
        ReadPlacement(when);
      });
}

void PlacementController::ReadPlacement(const ClockReading& now) {
  storage::v1::MetaQuery query;
  query.set_placement(true);
  Query(now, query, [this](const ClockReading& when, storage::v1::MetaQueryResult result) {
    paused_ = result.placement().paused();
    // A split may have been made for relief, which comes only with a move.
    AskLoads(when, ranges_changed_ || IsBusy(when) ? kLoadsBusy : IdleInterval(kLoadsIdle));
    AwaitAnswers(when);
  });
}

// The round does not wait for stores that failed to answer last time.
bool PlacementController::AwaitsAnswers() const {
  return std::any_of(load_awaited_.begin(), load_awaited_.end(),
                     [this](uint64_t store) { return !view_.IsUnresponsive(store); });
}

void PlacementController::AwaitAnswers(const ClockReading& now) {
  awaiting_ = true;
  if (!AwaitsAnswers()) OnAnswers(now);
}

void PlacementController::OnAnswers(const ClockReading& now) {
  awaiting_ = false;
  if (Plan(now)) return EndRound(now);
  asked_again_ = true;
  AskLoads(now, Duration::zero());
  AwaitAnswers(now);
}

Duration PlacementController::IdleInterval(Duration usual) const {
  return std::min(usual, options_.placement_rules.store_suspect_after / 3);
}

bool PlacementController::IsBusy(const ClockReading& now) const {
  if (!running_.empty() || !plan_.moves.empty() || now.boot < backoff_ends_ + kRoundBusy)
    return true;
  if (view_.CanRelieveAStore()) return true;
  return std::any_of(view_.stores().begin(), view_.stores().end(), [&](const auto& store) {
    return view_.SilentFor(now, store.first) > IdleInterval(kLoadsIdle) + IdleInterval(kRoundIdle);
  });
}

void PlacementController::AskLoads(const ClockReading& now, Duration pause) {
  if (loads_asked_ > Instant::min() && now.boot < loads_asked_ + pause) return;
  loads_asked_ = now.boot;
  for (const auto& [id, store] : view_.stores()) {
    if (load_awaited_.insert(id).second) AskLoad(now, id);
  }
}

void PlacementController::AskLoad(const ClockReading& now, uint64_t store) {
  RangeCall call;
  call.kind = ForwardKind::kStoreLoad;
  call.store = StoreId(store);
  call.repeatable = true;
  call.deadline = now.boot + kLoadDuration;
  dispatcher_->Send(now, std::move(call),
                    [this, store, epoch = epoch_](const ClockReading& when, RangeAnswer answer) {
                      if (epoch != epoch_ || !active_) return;
                      load_awaited_.erase(store);
                      type::v1::StoreLoad load;
                      const bool answered = answer.response.outcome == Outcome::kOk &&
                                            load.ParseFromString(std::string(answer.response.body));
                      if (answered && load.store_id() == store) {
                        view_.OnLoad(when, load);
                      } else {
                        view_.OnNoAnswer(when, store);
                      }
                      if (awaiting_ && !AwaitsAnswers()) return OnAnswers(when);
                      // The first plan is made as soon as the last store has answered.
                      const bool first = load_awaited_.empty() && plan_.moves.empty();
                      if (first && running_.empty() && when.boot < began_ + kFirstLoadsMax) {
                        ScheduleRound(when, Duration::zero());
                      }
                    });
}

bool PlacementController::Ready(const ClockReading& now) const {
  if (now.boot >= began_ + kFirstLoadsMax) return true;
  return std::all_of(view_.stores().begin(), view_.stores().end(),
                     [this](const auto& store) { return view_.Answered(store.first); });
}

bool PlacementController::Plan(const ClockReading& now) {
  if (!Ready(now)) return true;
  // Planning visits every range, so it is skipped while nothing has changed.
  const Duration pause =
      kPlanAnyway + kPlanAnywayPerRange * static_cast<int64_t>(view_.range_count());
  const bool due = planned_at_ == Instant::min() || now.boot >= planned_at_ + pause;
  if (!view_.TakeChanged() && !due && !IsBusy(now)) return true;
  planned_at_ = now.boot;
  GiveUpOnSilentStores(now);
  range::PlacementSnapshot snapshot = view_.Snapshot(now);
  KeepEndVacant(now, &snapshot);
  for (const auto& [id, running] : running_) snapshot.under_way.push_back(running->move);
  plan_ = PlanPlacement(snapshot, options_.placement_rules);
  if (paused_) {
    for (PlacementMove& move : plan_.moves) move.start = false;
    return true;
  }
  const bool begins = std::any_of(plan_.moves.begin(), plan_.moves.end(),
                                  [](const PlacementMove& move) { return move.start; });
  if (begins && !asked_again_ && now.boot > loads_asked_ + kAnswerAgeMax) return false;
  for (const PlacementMove& move : plan_.moves) {
    if (move.start) StartMove(now, move);
  }
  std::map<uint64_t, Retirement> retiring;
  for (const StoreId store : plan_.retire) {
    retiring[store.value()] = std::move(retiring_[store.value()]);
  }
  retiring_ = std::move(retiring);
  for (const StoreId store : plan_.retire) Retire(now, store);
  return true;
}

void PlacementController::KeepEndVacant(const ClockReading& now,
                                        range::PlacementSnapshot* snapshot) {
  if (paused_ || now.boot < splits_end_again_) return;
  if (cluster_version_->in_force() < range::kIntegrityClusterVersion) return;
  const auto* last = view_.FindExposedEnd(options_.placement_rules.replication_factor);
  if (last == nullptr) return;
  for (range::PlacementRange& one : snapshot->ranges)
    one.blocked |= one.id.value() == last->range_id();
  if (std::exchange(splits_end_, true)) return;
  const auto on_split = [this](const ClockReading& when, const RangeAnswer& answer,
                               const SplitRanges&) {
    splits_end_ = false;
    if (answer.response.outcome != Outcome::kOk) splits_end_again_ = when.boot + kPlanAnyway;
    ScheduleRound(when, kRoundAfterMove);
  };
  splitter_->SplitOffVacant(now, last->collection_id() + 1, now.boot + kReadDuration, on_split);
}

void PlacementController::EndRound(const ClockReading& now) {
  round_busy_ = false;
  ScheduleRound(now, IsBusy(now) ? kRoundBusy : IdleInterval(kRoundIdle));
}

void PlacementController::ScheduleRound(const ClockReading& now, Duration wait) {
  dispatcher_->After(now, wait, [this, epoch = epoch_, rounds = rounds_](const ClockReading&) {
    if (epoch == epoch_ && active_ && rounds == rounds_) round_wanted_ = true;
  });
}

uint64_t PlacementController::SilentStoreOf(const ClockReading& now,
                                            const PlacementMove& move) const {
  const uint64_t leader = view_.Leader(move.range).value();
  for (const uint64_t store : {move.to.value(), leader}) {
    if (store == 0) continue;
    const bool silent = view_.stores().count(store) == 0 ||
                        view_.SilentFor(now, store) >= options_.placement_rules.store_suspect_after;
    if (silent) return store;
  }
  return 0;
}

// A learner on a silent store never catches up, and a range with a silent leader takes no step.
// Such moves are cancelled, because they would count against the limits and block others. So is
// a copy to a store that is leaving, which would hold that up.
void PlacementController::GiveUpOnSilentStores(const ClockReading& now) {
  std::map<uint64_t, std::string> given_up;  // Maps each move to the reason.
  for (const auto& [id, running] : running_) {
    const uint64_t silent = SilentStoreOf(now, running->move);
    const auto target = view_.stores().find(running->move.to.value());
    if (silent != 0) {
      given_up[id] = absl::StrCat("store ", silent, " does not answer any more");
    } else if (target != view_.stores().end() &&
               target->second.state() == type::v1::STORE_STATE_DECOMMISSIONING) {
      given_up[id] = absl::StrCat("store ", target->first, " is being decommissioned");
    }
  }
  for (const auto& [id, reason] : given_up) {
    calls_->Cancel(running_.at(id)->call);
    CallResult result;
    result.code = absl::StatusCode::kUnavailable;
    result.message = reason;
    OnMoveEnded(now, {id, std::move(result)});
  }
}

Decision PlacementController::DecisionOf(const ClockReading& now, const PlacementMove& move) const {
  Decision decision;
  decision.set_at_ms(static_cast<uint64_t>(now.wall_us / 1000));
  decision.set_kind(move.kind == MoveKind::kTransferLease ? type::v1::DECISION_KIND_LEASE
                                                          : type::v1::DECISION_KIND_REPLICAS);
  decision.set_range_id(move.range.value());
  decision.set_store_id(dispatcher_->self().value());
  decision.set_reason(absl::StrCat(DescribeMove(move), "; ", move.reason));
  return decision;
}

size_t PlacementController::VotersAfter(const PlacementMove& move) const {
  const size_t voters = view_.CountVoters(move.range);
  if (move.kind == MoveKind::kAdd) return voters + 1;
  const bool less = move.kind == MoveKind::kRemove && view_.IsVoter(move.range, move.from);
  return less ? voters - 1 : voters;
}

void PlacementController::StartMove(const ClockReading& now, const PlacementMove& move) {
  const uint64_t id = next_running_++;
  auto owned = std::make_unique<RunningMove>(id, &ended_);
  RunningMove* running = owned.get();
  running_.emplace(id, std::move(owned));
  running->move = move;
  running->decision = DecisionOf(now, move);
  running->decision.set_outcome(type::v1::DECISION_OUTCOME_BEGUN);
  Announce(running->decision);
  running->call = calls_->Add(running);
  if (move.kind == MoveKind::kTransferLease) {
    admin::v1::TransferLeaseRequest request;
    request.set_range_id(move.range.value());
    request.set_target_store_id(move.to.value());
    return lease_calls_->TransferLease(now, running->call, absl::Cord(request.SerializeAsString()),
                                       now.boot + kTransferDuration);
  }
  admin::v1::ChangeReplicasRequest request;
  request.set_range_id(move.range.value());
  request.set_add_store_id(move.to.value());
  request.set_remove_store_id(move.from.value());
  replica_calls_->ChangeReplicas(now, running->call, absl::Cord(request.SerializeAsString()),
                                 now.boot + kChangeDuration, VotersAfter(move),
                                 view_.IsVacant(move.range));
}

void PlacementController::OnMoveEnded(const ClockReading& now, const EndedMove& ended) {
  const auto at = running_.find(ended.running);
  if (at == running_.end()) return;
  const std::unique_ptr<RunningMove> running = std::move(at->second);
  running_.erase(at);
  const PlacementMove& move = running->move;
  Decision decision = std::move(running->decision);
  if (ended.result.code == absl::StatusCode::kOk) {
    decision.set_outcome(type::v1::DECISION_OUTCOME_DONE);
    failures_.erase(move.range.value());
    view_.OnMoved(now, move);
    ++counters_->moves_done;
  } else {
    decision.set_outcome(type::v1::DECISION_OUTCOME_FAILED);
    decision.set_reason(absl::StrCat(decision.reason(), "; failed: ", ended.result.message));
    Duration backoff = kBackoffMin;
    for (uint32_t i = 0; i < failures_[move.range.value()] && backoff < kBackoffMax; ++i)
      backoff *= 2;
    ++failures_[move.range.value()];
    const Instant backoff_ends = now.boot + std::min(backoff, kBackoffMax);
    view_.OnFailed(move.range, backoff_ends);
    backoff_ends_ = std::max(backoff_ends_, backoff_ends);
    ++counters_->moves_failed;
  }
  AnnounceFinished(std::move(decision));
  ScheduleRound(now, kRoundAfterMove);
}

void PlacementController::Retire(const ClockReading& now, StoreId store) {
  Retirement& retiring = retiring_[store.value()];
  if (retiring.asked || now.boot < retiring.retry_at) return;
  retiring.asked = true;
  storage::v1::MetaCommand command;
  command.mutable_retire_store()->set_store_id(store.value());
  meta_->Command(
      now, command, /*repeatable=*/true, now.boot + kReadDuration,
      [this, store, epoch = epoch_](const ClockReading& when, RangeAnswer answer,
                                    storage::v1::MetaResult) {
        if (epoch != epoch_ || !active_) return;
        if (answer.response.outcome != Outcome::kOk) {
          retiring_[store.value()] = {false, when.boot + kPlanAnyway, answer.response.message};
          return;
        }
        retiring_.erase(store.value());
        Decision decision;
        decision.set_at_ms(static_cast<uint64_t>(when.wall_us / 1000));
        decision.set_kind(type::v1::DECISION_KIND_REPLICAS);
        decision.set_outcome(type::v1::DECISION_OUTCOME_DONE);
        decision.set_store_id(dispatcher_->self().value());
        decision.set_reason(absl::StrCat("store ", store.value(),
                                         " was taken off the list for good; it was being "
                                         "decommissioned and holds nothing any more"));
        AnnounceFinished(std::move(decision));
      });
}

void PlacementController::Announce(const Decision& decision) {
  if (log_->Add(decision) && port_ != nullptr) port_->OnDecision(decision);
}

void PlacementController::AnnounceFinished(Decision decision) {
  Announce(decision);
  done_.push_front(std::move(decision));
  if (done_.size() > kDoneMax) done_.pop_back();
}

std::optional<admin::v1::GetPlanResponse> PlacementController::Describe(
    const ClockReading& now) const {
  if (!leads_) return std::nullopt;
  admin::v1::GetPlanResponse response;
  response.set_controller_store_id(dispatcher_->self().value());
  response.set_paused(paused_);
  for (const PlacementMove& move : plan_.moves) {
    if (!move.start) *response.add_planned() = DecisionOf(now, move);
  }
  for (const auto& [id, running] : running_) *response.add_under_way() = running->decision;
  for (const Decision& decision : done_) *response.add_done() = decision;
  for (auto& status : view_.Statuses(now, options_.placement_rules.store_suspect_after)) {
    *response.add_stores() = std::move(status);
  }
  response.set_off(!options_.placement);
  if (!options_.placement) {
    response.add_obstacles(absl::StrCat(
        "the node of store ", dispatcher_->self().value(),
        ", which leads the meta range, was started with --placement=false: nothing is moved"));
  } else if (!Ready(now)) {
    response.add_obstacles("the controller has just begun and waits for the stores to answer");
  }
  for (const std::string& obstacle : plan_.obstacles) response.add_obstacles(obstacle);
  for (const auto& [store, retiring] : retiring_) {
    if (retiring.refused.empty()) continue;
    response.add_obstacles(
        absl::StrCat("store ", store, " holds nothing and stays on the list: ", retiring.refused));
  }
  response.set_ranges_short(plan_.ranges_short);
  return response;
}

}  // namespace rasputin::server
