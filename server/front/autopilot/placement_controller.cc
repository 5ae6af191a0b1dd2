// See placement_controller.h.

#include "server/front/autopilot/placement_controller.h"

#include <algorithm>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "range/placement/reasons.h"
#include "server/front/directory/meta_client.h"
#include "server/front/services/admin/cluster_placement_calls.h"

namespace rasputin::server {

using range::MoveKind;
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
// A change that takes longer goes on only if its copy advances.
constexpr Duration kChangeDuration = std::chrono::minutes(10);
constexpr Duration kTransferDuration = std::chrono::seconds(10);
// After a failed move the range is left alone, twice as long after each further failure.
constexpr Duration kBackoffMin = std::chrono::seconds(2);
constexpr Duration kBackoffMax = std::chrono::minutes(2);
constexpr size_t kDoneMax = 100;

}  // namespace

PlacementController::PlacementController(PartList* parts, const FrontOptions* options, StoreId self,
                                         FrontCounters* counters, Dispatcher* dispatcher,
                                         MetaClient* meta, DecisionsPort* port, DecisionLog* log,
                                         ClusterLeaseCalls* lease_calls,
                                         ClusterReplicaCalls* replica_calls,
                                         RangeSplitter* splitter, SettingsFollower* settings)
    : MetaLeaderPart(parts, self),
      options_(options),
      counters_(counters),
      dispatcher_(dispatcher),
      meta_(meta),
      port_(port),
      log_(log),
      lease_calls_(lease_calls),
      replica_calls_(replica_calls),
      splitter_(splitter),
      settings_(settings) {}

Task<> PlacementController::Lead() {
  ForgetLastLeadership();
  if (!options_->placement && options_->settings.flags.empty()) co_return;
  // Running moves are not undone. The next controller finds them in the directory.
  const absl::Cleanup abandon_moves = [this] {
    move_tasks_.clear();
    running_.clear();
  };
  while (true) {
    std::erase_if(move_tasks_, [](const auto& move) { return move.second.size() == 0; });
    next_round_ = Instant::max();
    co_await RunRound();
    ScheduleRound(IsBusy() ? kRoundBusy : IdleInterval(kRoundIdle));
    while (now().boot < next_round_) co_await round_scheduled_.Wait(next_round_);
  }
}

void PlacementController::ForgetLastLeadership() {
  began_ = now().boot;
  view_ = PlacementView();
  feed_position_ = 0;
  plan_ = {};
  loads_asked_ = Instant::min();
  planned_at_ = Instant::min();
  backoff_ends_ = now().boot;
  load_awaited_.clear();
  awaiting_ = false;
  failures_.clear();
  retiring_.clear();
}

void PlacementController::ScheduleRound(Duration wait) {
  next_round_ = std::min(next_round_, now().boot + wait);
  round_scheduled_.NotifyAll();
}

Task<> PlacementController::RunRound() {
  // The times at which stores were heard must not age while nobody asks them.
  if (!options_->placement) co_return ForgetLastLeadership();
  const bool is_read = co_await ReadDirectory();
  if (!is_read || !options_->placement) co_return;
  // A split may have been made for relief, which comes only with a move.
  const Duration pause = ranges_changed_ || IsBusy() ? kLoadsBusy : IdleInterval(kLoadsIdle);
  co_await GatherLoads(pause);
  if (Plan(/*needs_fresh_loads=*/true)) co_return;
  co_await GatherLoads(Duration::zero());
  Plan(/*needs_fresh_loads=*/false);
}

Task<bool> PlacementController::ReadDirectory() {
  const bool has_ranges = co_await ReadRanges();
  if (!has_ranges) co_return false;

  const auto stores = co_await meta_->ReadStores(now().boot + kReadDuration);
  if (!stores.ok()) co_return false;
  view_.OnStores(now(), *stores);

  // Collections are read after ranges, because a collection's row is written before it has a range.
  // So a known range lacks its collection only if that was dropped, and then the range is empty.
  if (collections_changed_) {
    const auto collections = co_await meta_->ReadCollections(now().boot + kReadDuration);
    if (!collections.ok()) co_return false;
    view_.OnCollections(*collections);
    collections_changed_ = false;
  }

  const auto result = co_await settings_->Read(now().boot + kReadDuration);
  if (!result.ok()) co_return false;
  paused_ = result->placement().paused();
  co_return true;
}

Task<bool> PlacementController::ReadRanges() {
  AnswerOr<MetaClient::QueryResult> changes;
  std::optional<std::string> from;  // It is set if a full read needs further pages.
  do {
    storage::v1::MetaQuery query;
    query.set_changes_after(feed_position_);
    query.set_limit(kRowsPerRead);
    changes = co_await meta_->Query(query, now().boot + kReadDuration);
    if (!changes.ok()) co_return false;
    view_.OnChanges(now(), *changes);
    ranges_changed_ = changes->ranges_size() > 0;
    collections_changed_ |= changes->everything() || changes->collections_size() > 0;
    if (changes->everything()) from = MetaClient::NextKey(*changes);
    // If the round fails before the last page, the next one must read everything again.
    feed_position_ = from.has_value() ? 0 : changes->last_change();
  } while (changes->more() && !from.has_value());

  while (from.has_value()) {
    const auto page = co_await meta_->ReadRanges(*from, now().boot + kReadDuration);
    if (!page.ok()) co_return false;
    view_.OnRanges(now(), *page);
    from = MetaClient::NextKey(*page);
  }
  feed_position_ = changes->last_change();
  co_return true;
}

Task<> PlacementController::GatherLoads(Duration pause) {
  if (loads_asked_ == Instant::min() || now().boot >= loads_asked_ + pause) {
    loads_asked_ = now().boot;
    for (const auto& [id, store] : view_.stores()) {
      if (load_awaited_.insert(id).second) leader_tasks_.Spawn(AskLoad(id));
    }
  }
  // The round does not wait for stores that failed to answer last time.
  const auto is_responsive = [this](uint64_t store) { return !view_.IsUnresponsive(store); };
  awaiting_ = true;
  while (std::any_of(load_awaited_.begin(), load_awaited_.end(), is_responsive)) {
    co_await load_answered_.Wait();
  }
  awaiting_ = false;
}

Task<> PlacementController::AskLoad(uint64_t store) {
  RangeCall call;
  call.kind = ForwardKind::kStoreLoad;
  call.store = StoreId(store);
  call.repeatable = true;
  call.deadline = now().boot + kLoadDuration;
  const auto load = co_await dispatcher_->Ask<type::v1::StoreLoad>(std::move(call));
  if (load.ok() && load->store_id() == store) {
    view_.OnLoad(now(), *load);
  } else {
    view_.OnNoAnswer(now(), store);
  }
  load_awaited_.erase(store);
  load_answered_.NotifyAll();
  // The first plan is made as soon as the last store has answered.
  const bool first = !awaiting_ && load_awaited_.empty() && plan_.moves.empty() && running_.empty();
  if (first && now().boot < began_ + kFirstLoadsMax) ScheduleRound(Duration::zero());
}

Duration PlacementController::IdleInterval(Duration usual) const {
  return std::min(usual, options_->placement_rules.store_suspect_after / 3);
}

bool PlacementController::IsBusy() const {
  if (!running_.empty() || !plan_.moves.empty() || now().boot < backoff_ends_ + kRoundBusy)
    return true;
  if (view_.CanRelieveAStore()) return true;
  const Duration silence_max = IdleInterval(kLoadsIdle) + IdleInterval(kRoundIdle);
  return std::any_of(view_.stores().begin(), view_.stores().end(), [&](const auto& store) {
    return view_.SilentFor(now(), store.first) > silence_max;
  });
}

bool PlacementController::Ready(const ClockReading& now) const {
  if (now.boot >= began_ + kFirstLoadsMax) return true;
  return std::all_of(view_.stores().begin(), view_.stores().end(),
                     [this](const auto& store) { return view_.Answered(store.first); });
}

bool PlacementController::Plan(bool needs_fresh_loads) {
  if (!Ready(now())) return true;
  // Planning visits every range, so it is skipped while nothing has changed.
  const Duration pause =
      kPlanAnyway + kPlanAnywayPerRange * static_cast<int64_t>(view_.range_count());
  const bool due = planned_at_ == Instant::min() || now().boot >= planned_at_ + pause;
  if (!view_.TakeChanged() && !due && !IsBusy()) return true;
  planned_at_ = now().boot;
  GiveUpOnSilentStores();
  range::PlacementSnapshot snapshot = view_.Snapshot(now());
  KeepEndVacant(&snapshot);
  for (const auto& [id, running] : running_) snapshot.under_way.push_back(running.move);
  plan_ = PlanPlacement(snapshot, options_->placement_rules);
  if (paused_) {
    for (PlacementMove& move : plan_.moves) move.start = false;
    return true;
  }
  const bool begins = std::any_of(plan_.moves.begin(), plan_.moves.end(),
                                  [](const PlacementMove& move) { return move.start; });
  if (begins && needs_fresh_loads && now().boot > loads_asked_ + kAnswerAgeMax) return false;
  for (const PlacementMove& move : plan_.moves) {
    if (move.start) StartMove(move);
  }
  StartRetirements();
  return true;
}

void PlacementController::KeepEndVacant(range::PlacementSnapshot* snapshot) {
  if (paused_ || now().boot < splits_end_again_) return;
  const auto* last = view_.FindExposedEnd(options_->placement_rules.replication_factor);
  if (last == nullptr) return;
  for (range::PlacementRange& one : snapshot->ranges)
    one.blocked |= one.id.value() == last->range_id();
  if (!std::exchange(splits_end_, true)) tasks_.Spawn(SplitOffVacant(last->collection_id() + 1));
}

Task<> PlacementController::SplitOffVacant(uint64_t collection_id) {
  const auto split = co_await splitter_->SplitOffVacant(collection_id, now().boot + kReadDuration);
  splits_end_ = false;
  if (!split.ok()) splits_end_again_ = now().boot + kPlanAnyway;
  ScheduleRound(kRoundAfterMove);
}

uint64_t PlacementController::SilentStoreOf(const PlacementMove& move) const {
  const uint64_t leader = view_.Leader(move.range).value();
  for (const uint64_t store : {move.to.value(), leader}) {
    if (store == 0) continue;
    const bool silent =
        view_.stores().count(store) == 0 ||
        view_.SilentFor(now(), store) >= options_->placement_rules.store_suspect_after;
    if (silent) return store;
  }
  return 0;
}

// A learner on a silent store never catches up, and a range with a silent leader takes no step.
// Such moves are cancelled, because they would count against the limits and block others. So is
// a copy to a store that is leaving, which would hold that up, or that has no room for it.
void PlacementController::GiveUpOnSilentStores() {
  std::map<uint64_t, std::string> given_up;  // Maps each move to the reason.
  for (const auto& [id, running] : running_) {
    const uint64_t silent = SilentStoreOf(running.move);
    const auto target = view_.stores().find(running.move.to.value());
    if (silent != 0) {
      given_up[id] = absl::StrCat("store ", silent, " does not answer any more");
    } else if (target != view_.stores().end() &&
               target->second.state() == type::v1::STORE_STATE_DECOMMISSIONING) {
      given_up[id] = absl::StrCat("store ", target->first, " is being decommissioned");
    } else if (running.move.kind != MoveKind::kTransferLease &&
               view_.HasRefused(running.move.to, running.move.range)) {
      given_up[id] = absl::StrCat("store ", running.move.to.value(), " has no room for the copy");
    }
  }
  for (const auto& [id, reason] : given_up) {
    move_tasks_.erase(id);
    EndMove(id, reason);
  }
}

Decision PlacementController::DecisionOf(const ClockReading& now, const PlacementMove& move) const {
  Decision decision;
  decision.set_at_ms(static_cast<uint64_t>(now.wall_us / 1000));
  decision.set_kind(move.kind == MoveKind::kTransferLease ? type::v1::DECISION_KIND_LEASE
                                                          : type::v1::DECISION_KIND_REPLICAS);
  decision.set_range_id(move.range.value());
  decision.set_store_id(self_.value());
  decision.set_reason(absl::StrCat(DescribeMove(move), "; ", move.reason));
  return decision;
}

size_t PlacementController::VotersAfter(const PlacementMove& move) const {
  const size_t voters = view_.CountVoters(move.range);
  if (move.kind == MoveKind::kAdd) return voters + 1;
  const bool less = move.kind == MoveKind::kRemove && view_.IsVoter(move.range, move.from);
  return less ? voters - 1 : voters;
}

void PlacementController::StartMove(const PlacementMove& move) {
  const uint64_t id = next_move_id_++;
  RunningMove& running = running_[id] = {move, DecisionOf(now(), move)};
  running.decision.set_outcome(type::v1::DECISION_OUTCOME_BEGUN);
  Announce(running.decision);
  move_tasks_.try_emplace(id, scheduler_).first->second.Spawn(AwaitMove(id, CallFor(move)));
}

Task<CallResult> PlacementController::CallFor(const PlacementMove& move) const {
  if (move.kind == MoveKind::kTransferLease) {
    OpenCall call;
    call.deadline = now().boot + kTransferDuration;
    admin::v1::TransferLeaseRequest request;
    request.set_range_id(move.range.value());
    request.set_target_store_id(move.to.value());
    return lease_calls_->TransferLease(call, request);
  }
  admin::v1::ChangeReplicasRequest request;
  request.set_range_id(move.range.value());
  request.set_add_store_id(move.to.value());
  request.set_remove_store_id(move.from.value());
  return replica_calls_->Change(request, now().boot + kChangeDuration, VotersAfter(move),
                                view_.IsVacant(move.range));
}

Task<> PlacementController::AwaitMove(uint64_t id, Task<CallResult> call) {
  Instant began = now().boot;
  CallResult result = co_await call;
  // The step that meets the deadline decides the code, so a long call counts as timed out.
  while (result.code != absl::StatusCode::kOk && now().boot >= began + kChangeDuration / 2 &&
         view_.CopyAdvances(now(), running_.at(id).move.range)) {
    began = now().boot;
    result = co_await CallFor(running_.at(id).move);
  }
  std::optional<std::string> failure;
  if (result.code != absl::StatusCode::kOk) failure = result.message;
  EndMove(id, failure);
}

void PlacementController::EndMove(uint64_t id, const std::optional<std::string>& failure) {
  auto [move, decision] = std::move(running_.at(id));
  running_.erase(id);
  if (!failure.has_value()) {
    decision.set_outcome(type::v1::DECISION_OUTCOME_DONE);
    failures_.erase(move.range.value());
    view_.OnMoved(now(), move);
    ++counters_->moves_done;
  } else {
    decision.set_outcome(type::v1::DECISION_OUTCOME_FAILED);
    decision.set_reason(absl::StrCat(decision.reason(), "; failed: ", *failure));
    Duration backoff = kBackoffMin;
    for (uint32_t i = 0; i < failures_[move.range.value()] && backoff < kBackoffMax; ++i)
      backoff *= 2;
    ++failures_[move.range.value()];
    const Instant backoff_ends = now().boot + std::min(backoff, kBackoffMax);
    view_.OnFailed(move.range, backoff_ends);
    backoff_ends_ = std::max(backoff_ends_, backoff_ends);
    ++counters_->moves_failed;
  }
  AnnounceFinished(std::move(decision));
  ScheduleRound(kRoundAfterMove);
}

void PlacementController::StartRetirements() {
  std::map<uint64_t, Retirement> before = std::exchange(retiring_, {});
  for (const StoreId store : plan_.retire) {
    Retirement& retiring = retiring_[store.value()] = before[store.value()];
    if (retiring.asked || now().boot < retiring.retry_at) continue;
    retiring.asked = true;
    leader_tasks_.Spawn(Retire(store.value()));
  }
}

Task<> PlacementController::Retire(uint64_t store) {
  storage::v1::MetaCommand command;
  command.mutable_retire_store()->set_store_id(store);
  const auto result =
      co_await meta_->Command(command, /*repeatable=*/true, now().boot + kReadDuration);
  if (!result.ok()) {
    retiring_[store] = {false, now().boot + kPlanAnyway, result.response.message};
    co_return;
  }
  retiring_.erase(store);
  Decision decision;
  decision.set_at_ms(static_cast<uint64_t>(now().wall_us / 1000));
  decision.set_kind(type::v1::DECISION_KIND_REPLICAS);
  decision.set_outcome(type::v1::DECISION_OUTCOME_DONE);
  decision.set_store_id(self_.value());
  decision.set_reason(absl::StrCat("store ", store,
                                   " was taken off the list for good; it was being "
                                   "decommissioned and holds nothing any more"));
  AnnounceFinished(std::move(decision));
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
  if (!leads()) return std::nullopt;
  admin::v1::GetPlanResponse response;
  response.set_controller_store_id(self_.value());
  response.set_paused(paused_);
  for (const PlacementMove& move : plan_.moves) {
    if (!move.start) *response.add_planned() = DecisionOf(now, move);
  }
  for (const auto& [id, running] : running_) *response.add_under_way() = running.decision;
  for (const Decision& decision : done_) *response.add_done() = decision;
  for (auto& status : view_.Statuses(now, options_->placement_rules.store_suspect_after)) {
    *response.add_stores() = std::move(status);
  }
  response.set_off(!options_->placement);
  if (!options_->placement) {
    response.add_obstacles(kPlacementIsOff);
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
