// See commit_gate.h.

#include "server/front/transactions/commit_gate.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <iterator>
#include <tuple>

#include "absl/algorithm/container.h"
#include "absl/strings/str_cat.h"
#include "api/route/full_key.h"
#include "server/front/admission/fair_queue.h"
#include "server/front/transactions/attempt.h"

namespace rasputin::server {
namespace {

// A range's part of a commit takes two entries and a lock, which cost as much as four small writes.
constexpr int64_t kPlaceCost = 4;
// A further key counts like a value of this size.
constexpr uint64_t kStepBytes = 1 << 10;
constexpr uint64_t kSmallValueBytesMax = 256 << 10;
// The first job of a queue goes on when it has found full windows so often, each time another one.
// Otherwise jobs on few ranges could starve one that needs many.
constexpr uint32_t kObstacleChangesMax = 4;
// The queues rest this long for each waiter that was looked at, which bounds that work.
constexpr Duration kRestPerWaiter = std::chrono::microseconds(2);
// A job that waits for room keeps this much time for its attempt, or half of its time.
constexpr Duration kAttemptReserve = 3 * RangeWindow::kTargetMin;
// A queue takes no job that it cannot serve in time. But a short wait does not show its rate, and a
// short queue costs little.
constexpr Duration kTellingWait = std::chrono::milliseconds(500);
constexpr uint64_t kShortQueueJobs = 256;
// A range that is down for longer is not just electing a leader, so its queue stays short.
constexpr Duration kElectionTimeMax = std::chrono::seconds(2);
constexpr Duration kSweepPeriod = std::chrono::seconds(10);
constexpr Duration kProbePause = std::chrono::milliseconds(10);
constexpr Duration kTurnedAwayPause = std::chrono::milliseconds(100);

// A call that has merely had little time says nothing about its range.
bool ShowsRangeDown(const RangeAnswer& answer, Duration took) {
  if (answer.fenced) return false;
  const bool timed_out = answer.outcome() == range::Outcome::kOutcomeUnknown ||
                         answer.outcome() == range::Outcome::kDeadlineExceeded;
  return answer.outcome() == range::Outcome::kNotLeader ||
         (timed_out && took >= RangeWindow::kTargetMin);
}

RangeAnswer RefuseAtGate(std::string message) {
  RangeAnswer refusal = RefusedAnswer(range::Outcome::kOverloaded, std::move(message));
  refusal.response.retry_after = kTurnedAwayPause;
  return refusal;
}

}  // namespace

// A job that stands in a queue, for as long as this object exists.
struct CommitGate::Waiter {
  Waiter(CommitGate* owner, const QueueKey& key, Pass* own, uint64_t held, Flow* first_obstacle)
      : gate(owner), pass(own), bytes(held), obstacle(first_obstacle), called(owner->scheduler_) {
    bool is_new = false;
    std::tie(queue, is_new) = gate->queues_.try_emplace(key);
    if (is_new) queue->second.served_at = gate->admissions_;
    position = queue->second.waiters.insert(queue->second.waiters.end(), this);
    Count(1);
  }
  Waiter(const Waiter&) = delete;
  ~Waiter() {
    Count(~uint64_t{0});
    queue->second.waiters.erase(position);
    if (queue->second.waiters.empty()) gate->queues_.erase(queue);
  }

  // `sign` is 1 or, modulo 2^64, -1.
  void Count(uint64_t sign) const {
    const auto add = [&](Usage* usage) {
      usage->jobs += sign;
      usage->bytes += sign * bytes;
    };
    add(&queue->second.usage);
    add(&gate->waiting_);
    if (queue->first.first) add(&gate->waiting_for_down_);
  }

  CommitGate* const gate;
  Pass* const pass;
  const uint64_t bytes;
  Flow* obstacle;
  uint32_t obstacle_changes = 0;
  bool is_admitted = false;
  Condition called;
  Queues::iterator queue;
  std::list<Waiter*>::iterator position;
};

CommitGate::Pass::~Pass() {
  Vacate();
  for (const Place& place : places_) --place.flow->passes;
}

void CommitGate::Pass::Occupy() {
  occupied_at_ = gate_->scheduler_->now().boot;
  for (Place& place : places_) {
    if (std::exchange(place.is_held, true)) continue;
    if (place.flow->window.is_idle()) ++gate_->busy_ranges_;
    place.flow->window.Take(place.cost);
  }
}

void CommitGate::Pass::Vacate() {
  for (Place& place : places_) Return(&place);
}

void CommitGate::Pass::Return(Place* place) {
  if (!std::exchange(place->is_held, false)) return;
  place->flow->window.Return(place->cost);
  if (place->flow->window.is_idle()) --gate_->busy_ranges_;
  gate_->WakeIfOpen(*place->flow);
}

void CommitGate::Pass::OnVote(const RangeAnswer& answer) {
  for (Place& place : places_) {
    Flow& flow = *place.flow;
    if (!place.is_held || flow.range != answer.range.value()) continue;
    if (answer.ok()) {
      flow.window.OnVote(place.cost, gate_->scheduler_->now().boot - occupied_at_,
                         gate_->router_->Leader(flow.range), flow.is_awaited, gate_->busy_ranges_);
    } else {
      flow.window.OnFailure(place.cost);
    }
    return Return(&place);
  }
}

bool CommitGate::Pass::NeedsRangeThatIsDown() const {
  return absl::c_any_of(places_, [](const Place& place) { return place.flow->failure != nullptr; });
}

bool CommitGate::Pass::Keep(uint64_t bytes) {
  value_bytes_ += bytes;
  if (has_dropped_) return false;
  const uint64_t free_bytes = gate_->options_->transactions.free_value_bytes;
  if (value_bytes_ <= std::max(reserved_bytes_, free_bytes)) return true;
  BudgetQueue::Share more = gate_->MemoryFor(value_bytes_).TryTake(value_bytes_);
  has_dropped_ = !more;
  if (more) memory_ = std::move(more);
  return !has_dropped_;
}

CommitGate::CommitGate(const FrontOptions* options, FrontCounters* counters, api::Router* router,
                       Scheduler* scheduler, Dispatcher* dispatcher, TaskGroup* tasks)
    : options_(options),
      counters_(counters),
      router_(router),
      scheduler_(scheduler),
      dispatcher_(dispatcher),
      tasks_(tasks),
      small_values_(scheduler_, (options_->transactions.value_bytes_max + 1) / 2),
      large_values_(scheduler_, (options_->transactions.value_bytes_max + 1) / 2) {}

std::shared_ptr<CommitGate::Pass> CommitGate::PassFor(const storage::v1::Transaction& transaction,
                                                      const Branch& branch, bool is_new) {
  if (scheduler_->now().boot >= next_sweep_) Sweep();
  auto pass = std::make_shared<Pass>(this);
  pass->is_new_ = is_new;
  const std::string none;
  if (!branch.comparisons_only) {
    for (const auto& one : branch.failed ? transaction.otherwise() : transaction.operations())
      AddPlaces(one.key(), none, one.value().size(), pass.get());
  }
  const auto compare = [&](const storage::v1::TxnComparison& one) {
    AddPlaces(one.key(), one.interval().end(), one.value().size(), pass.get());
  };
  if (branch.failed.has_value()) {
    compare(*branch.failed);
  } else {
    absl::c_for_each(transaction.comparisons(), compare);
  }
  // [T-11] The primary may be a key of the other branch.
  if (!transaction.otherwise().empty() && Writes(transaction, branch))
    AddPlaces(*PrimaryOf(transaction), none, 0, pass.get());
  // So far each cost has counted bytes.
  for (Pass::Place& place : pass->places_)
    place.cost = kPlaceCost - 1 + CostOfWrite(static_cast<uint64_t>(place.cost));
  return pass;
}

void CommitGate::AddPlaces(const std::string& key, const std::string& end, uint64_t bytes,
                           Pass* pass) {
  if (pass->places_.empty()) pass->collection_ = api::CollectionOf(key);
  const range::RangeDescriptor* range = router_->Locate(key);
  while (range != nullptr) {
    Flow* const flow = FlowOf(range->range_id());
    auto& places = pass->places_;
    auto place = absl::c_lower_bound(places, flow->range, [](const Pass::Place& one, uint64_t id) {
      return one.flow->range < id;
    });
    if (place == places.end() || place->flow != flow) {
      place = places.insert(place, {flow});
      ++flow->passes;
    }
    place->cost += static_cast<int64_t>(kStepBytes + bytes);
    if (range->end_key().empty() || end <= range->end_key()) return;
    range = router_->Locate(range->end_key());
  }
}

CommitGate::Flow* CommitGate::FlowOf(uint64_t range) {
  Flow& flow = flows_[range];
  flow.range = range;
  flow.was_used = true;
  return &flow;
}

// A range that is down is remembered for as long as it exists. Otherwise each rare commit would
// lock its other keys again.
void CommitGate::Sweep() {
  next_sweep_ = scheduler_->now().boot + kSweepPeriod;
  for (auto entry = flows_.begin(); entry != flows_.end();) {
    Flow& flow = entry->second;
    const bool stays = std::exchange(flow.was_used, false) || flow.passes > 0 || flow.is_awaited ||
                       flow.is_probed ||
                       (flow.failure != nullptr && router_->Find(flow.range) != nullptr);
    entry = stays ? std::next(entry) : flows_.erase(entry);
  }
}

CommitGate::Flow* CommitGate::ObstacleOf(const Pass& pass, bool is_queued) const {
  Flow* full = nullptr;
  for (const Pass::Place& place : pass.places_) {
    Flow* const flow = place.flow;
    if (flow->failure != nullptr) return flow;
    const bool has_room = flow->window.HasRoom(busy_ranges_) && (is_queued || !flow->is_awaited);
    if (pass.is_new_ && !has_room && full == nullptr) full = flow;
  }
  return full;
}

bool CommitGate::TryAdmit(Pass* pass) {
  if (ObstacleOf(*pass, /*is_queued=*/false) != nullptr) return false;
  if (pass->is_new_) pass->Occupy();
  return true;
}

// Nothing is lost by a long wait for a range that is down. But a job that has waited for room must
// have time left, or its attempt would be the wasted work that the gate is meant to save.
Task<std::optional<RangeAnswer>> CommitGate::Admit(Pass* pass, uint64_t bytes, Instant until) {
  const Instant last_start =
      until - std::min(kAttemptReserve, (until - scheduler_->now().boot) / 2);
  while (!TryAdmit(pass)) {
    Flow* const obstacle = ObstacleOf(*pass, /*is_queued=*/false);
    const bool is_down = obstacle->failure != nullptr;
    if (is_down) StartProbing(obstacle);
    if (is_down && scheduler_->now().boot >= until) co_return *obstacle->failure;
    const QueueKey key(is_down, is_down ? obstacle->range : pass->collection_);
    const Instant waits_until = is_down ? until : last_start;
    if (scheduler_->now().boot >= waits_until ||
        !HasRoomIn(key, waits_until - scheduler_->now().boot))
      co_return TurnAway(*obstacle);
    Waiter waiter(this, key, pass, bytes, obstacle);
    Await(obstacle);
    WakeIfOpen(*obstacle);
    if (!std::exchange(is_serving_, true)) tasks_->Spawn(ServeQueues());
    const Instant began = scheduler_->now().boot;
    Queue* const queue = &waiter.queue->second;
    const uint64_t admitted = queue->admitted;
    co_await waiter.called.Wait(waits_until);
    const std::chrono::duration<double> waited = scheduler_->now().boot - began;
    if (waited >= kTellingWait && !is_down) {
      queue->rate = static_cast<double>(queue->admitted - admitted) / waited.count();
    } else if (waiter.is_admitted) {
      queue->rate.reset();
    }
    if (waiter.is_admitted) break;
  }
  co_return std::nullopt;
}

// A queue may grow while it is smaller than the room that is left (Choudhury and Hahne 1998). So
// one queue gets half of the room, and there is always some for another one.
bool CommitGate::HasRoomIn(const QueueKey& key, Duration patience) const {
  const auto queue = queues_.find(key);
  const Usage own = queue == queues_.end() ? Usage() : queue->second.usage;
  if (own.jobs > kShortQueueJobs && queue->second.rate.has_value() &&
      static_cast<double>(own.jobs) >
          *queue->second.rate * std::chrono::duration<double>(patience).count()) {
    return false;
  }
  const bool is_down = key.first;
  if (is_down && own.jobs >= kShortQueueJobs &&
      scheduler_->now().boot - flows_.at(key.second).down_since > kElectionTimeMax) {
    return false;
  }
  const Usage& all = is_down ? waiting_for_down_ : waiting_;
  const uint64_t parts = is_down ? 2 : 1;
  return parts * (own.jobs + all.jobs) < options_->transactions.transactions_max &&
         parts * (own.bytes + all.bytes) < options_->transactions.bytes_max;
}

RangeAnswer CommitGate::TurnAway(const Flow& obstacle) {
  ++counters_->transactions.refused;
  const char* const why =
      obstacle.failure != nullptr
          ? " does not answer, and too many commits wait for it at this node: see `rasputin doctor`"
          : " gets more commits than it can do: send less, or spread them over more ranges";
  return RefuseAtGate(absl::StrCat("range ", obstacle.range, why, "; not executed, retry later"));
}

void CommitGate::Await(Flow* flow) {
  if (!std::exchange(flow->is_awaited, true)) awaited_.push_back(flow);
}

void CommitGate::WakeIfOpen(const Flow& flow) {
  if (flow.is_awaited && flow.failure == nullptr && flow.window.HasRoom(busy_ranges_))
    opened_.Raise();
}

Task<> CommitGate::ServeQueues() {
  while (true) {
    co_await opened_.Wait();
    AdmitWaiters();
    co_await scheduler_->Sleep(kRestPerWaiter * static_cast<int64_t>(waiting_.jobs));
  }
}

// The queues are served in round robin, and each gives its oldest job that can go on.
void CommitGate::AdmitWaiters() {
  for (Flow* flow : std::exchange(awaited_, {})) flow->is_awaited = false;
  struct Cursor {
    Queue* queue;
    std::list<Waiter*>::iterator next;
  };
  std::vector<Cursor> cursors;
  for (auto& [key, queue] : queues_) cursors.push_back({&queue, queue.waiters.begin()});
  absl::c_stable_sort(cursors, [](const Cursor& a, const Cursor& b) {
    return a.queue->served_at < b.queue->served_at;
  });
  while (!cursors.empty()) {
    for (auto& [queue, next] : cursors) {
      while (next != queue->waiters.end()) {
        const bool is_first = next == queue->waiters.begin();
        if (!TryAdmitWaiter(*next++, is_first)) continue;
        queue->served_at = ++admissions_;
        ++queue->admitted;
        break;
      }
    }
    std::erase_if(cursors, [](const Cursor& one) { return one.next == one.queue->waiters.end(); });
  }
}

bool CommitGate::TryAdmitWaiter(Waiter* waiter, bool is_first) {
  if (waiter->is_admitted) return false;
  if (Flow* const obstacle = ObstacleOf(*waiter->pass, /*is_queued=*/true)) {
    if (std::exchange(waiter->obstacle, obstacle) != obstacle && is_first)
      ++waiter->obstacle_changes;
    if (obstacle->failure != nullptr) StartProbing(obstacle);
    if (obstacle->failure != nullptr || waiter->obstacle_changes < kObstacleChangesMax) {
      Await(obstacle);
      return false;
    }
  }
  if (waiter->pass->is_new_) waiter->pass->Occupy();
  waiter->is_admitted = true;
  waiter->called.NotifyAll();
  return true;
}

Task<std::optional<RangeAnswer>> CommitGate::Reserve(Pass* pass, uint64_t bytes, uint64_t rank,
                                                     Instant until) {
  CHECK(!pass->memory_) << "[T-112] whoever waits for memory holds none";
  pass->memory_ = co_await MemoryFor(bytes).Take(bytes, rank, until);
  pass->reserved_bytes_ = bytes;
  if (pass->memory_) co_return std::nullopt;
  ++counters_->transactions.refused;
  co_return RefuseAtGate(
      "the values that other commits have read fill this node's memory for them: read less at a "
      "time, or give the node more memory (--memory-bytes); not executed, retry later");
}

BudgetQueue& CommitGate::MemoryFor(uint64_t bytes) {
  return bytes <= kSmallValueBytesMax ? small_values_ : large_values_;
}

void CommitGate::OnAnswer(const std::string& key, const RangeAnswer& answer, Duration took) {
  if (!answer.range.IsSet() || !ShowsRangeDown(answer, took)) return;
  Flow* const flow = FlowOf(answer.range.value());
  if (flow->failure == nullptr) flow->down_since = scheduler_->now().boot;
  flow->failure = std::make_unique<RangeAnswer>(answer);
  flow->key = key;
  StartProbing(flow);
}

void CommitGate::StartProbing(Flow* flow) {
  if (!std::exchange(flow->is_probed, true)) tasks_->Spawn(Probe(flow));
}

// The probe ends no attempt. It changes nothing, but goes through the log as a vote does.
Task<> CommitGate::Probe(Flow* flow) {
  while (true) {
    const Duration time = options_->transactions.attempt_duration;
    const KeyExtent extent{flow->key, flow->key, ""};
    RangeAnswer answer = co_await dispatcher_->Send(
        CallTo(extent, kv::Operation::kEnd, "", scheduler_->now().boot + time));
    // After a split, the key may lie in another range, whose failure says nothing about this one.
    if (answer.range.value() != flow->range || !ShowsRangeDown(answer, RangeWindow::kTargetMin)) {
      flow->failure.reset();
      WakeIfOpen(*flow);
      break;
    }
    if (answer.outcome() == range::Outcome::kNotLeader) *flow->failure = std::move(answer);
    co_await scheduler_->Sleep(kProbePause);
    if (flow->passes == 0) break;
  }
  flow->is_probed = false;
}

}  // namespace rasputin::server
