// Implementation of lease_model.h: an event queue in real time and a few faulty parts.
//
// Thread-safety: see the header.

#include "consensus/lease/testing/lease_model.h"

#include <algorithm>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <queue>
#include <set>
#include <utility>
#include <vector>

#include "api/base/random/splitmix64.h"
#include "consensus/lease/lease_table.h"
#include "consensus/lease/store_leases.h"
#include "consensus/lease/testing/lease_trace.h"

namespace rasputin::consensus::lease {
namespace {

using RealTime = int64_t;  // The true time in nanoseconds, which no store can read.

constexpr RealTime kLeaseTime = 400'000'000;
constexpr RealTime kFaultyTime = 14 * kLeaseTime;
constexpr RealTime kLongest = 1'000'000 * kLeaseTime;
constexpr RealTime kNever = -kLongest;
// Events happen at multiples of this, and rates are whole percents. No reading is rounded then, so
// a clock at the bound never exceeds it, not even by a nanosecond.
constexpr RealTime kGrain = 100;

}  // namespace

class LeaseModel::Impl {
 public:
  explicit Impl(const LeaseModelOptions& options) : options_(options), random_(options.seed) {}

  LeaseModelResult Run();

 private:
  // A clock's reading is a linear function of real time. The offset changes when a machine sleeps.
  struct Clock {
    int64_t rate_percent = 100;
    RealTime offset = 0;
    RealTime At(RealTime t) const { return offset + t * rate_percent / 100; }
  };

  struct Write {
    std::vector<PairState> pairs;
    Epoch counter;
    uint64_t sequence = 0;
  };

  struct Node {
    StoreId id;
    Clock boot, raw;
    std::unique_ptr<StoreLeases> leases;  // Null while the store is down.
    std::unique_ptr<LeaseTable> table;
    std::deque<LeaseUpdate> lagging;  // Updates that the table has not seen yet.
    uint64_t incarnation = 0;         // This grows at each crash, to cancel older events.
    RealTime paused_until = 0;
    uint64_t wake_generation = 0;
    // The disk.
    std::map<StoreId, PairState> durable;
    Epoch durable_counter;
    std::deque<Write> queued;
    std::optional<Write> writing;
    DualInstant write_started;
    RealTime stalled_until = 0;
    // The real times of this process's writes, or kNever before its first write.
    RealTime real_write_begun = kNever;
    RealTime last_write_begun = kNever;
    RealTime last_write_done = kNever;
    bool was_member = false;
    bool fast_failover = true;  // Each process draws it anew, as in upgrades and rollbacks.
  };

  struct Event {
    RealTime at;
    uint64_t order;
    std::function<void()> run;
    bool operator<(const Event& other) const {
      return at != other.at ? at > other.at : order > other.order;
    }
  };

  uint64_t Draw() { return api::NextSplitMix64(&random_); }
  bool Chance(double p) { return static_cast<double>(Draw() >> 11) < p * 9007199254740992.0; }
  RealTime Between(RealTime low, RealTime high) {  // Both bounds are inclusive.
    return low + static_cast<RealTime>(Draw() % static_cast<uint64_t>(high - low + 1));
  }
  size_t AnyStore() { return static_cast<size_t>(Between(0, options_.stores - 1)); }

  ClockReading Read(const Node& node) const;
  void At(RealTime at, std::function<void()> run) {
    events_.push({(at + kGrain - 1) / kGrain * kGrain, ++order_, std::move(run)});
  }
  // Runs `run` in the node's process and then carries out the effects. A pause defers the call, and
  // a crash cancels it.
  void InProcess(Node* node, RealTime at, std::function<void()> run);
  void Start(Node* node);
  void Crash(Node* node);
  void ProcessEffects(Node* node);
  void ApplyUpdates(Node* node, size_t count);
  void ScheduleWake(Node* node);
  void BeginWrite(Node* node);
  void ReachDisk(Node* node, const Write& write);
  void FinishWrite(Node* node);
  void Deliver(const LeaseMessage& message, RealTime sent);
  void InjectFault();
  void WithdrawByOperator();
  void StopFaults();
  void Check();
  void CheckGrant(const Node& grantor, const consensus::Event& event);
  void CheckEnd();
  // The longest real time that a clock within the bound takes for `duration`.
  RealTime RealDurationMax(RealTime duration) const {
    return static_cast<RealTime>(static_cast<double>(duration) / (1 - rate_error_max_)) + 1;
  }
  bool HoldsSupport(const Node& holder, const Node& grantor, Epoch* epoch) const;
  void Violation(const std::string& what, const Node& holder, const Node& grantor, Epoch epoch);
  void RunUntil(RealTime end);
  void MakeNodes();
  void RunWithoutFaults();
  LeaseOptions Options(const Node& node) const;

  const LeaseModelOptions options_;
  uint64_t random_;
  RealTime now_ = 0;
  uint64_t order_ = 0;
  std::priority_queue<Event> events_;
  std::vector<Node> nodes_;
  double rate_error_max_ = 0.01;
  bool faults_ = true;
  std::set<std::pair<size_t, size_t>> cut_;  // The cut links, as (sender, receiver).
  // For each (grantor, holder), the highest `lowest_accepted` epoch that groups have ever seen.
  std::map<std::pair<StoreId, StoreId>, Epoch> withdrawn_below_;
  // For each (receiver, sender), when the newest delivered message was sent.
  std::map<std::pair<StoreId, StoreId>, RealTime> heard_;
  std::optional<LeaseTrace> trace_;
  LeaseModelResult result_;
};

ClockReading LeaseModel::Impl::Read(const Node& node) const {
  ClockReading reading;
  reading.boot = Instant(Duration(node.boot.At(now_)));
  reading.raw = Instant(Duration(node.raw.At(now_)));
  reading.wall_us = now_ / 1000;
  return reading;
}

LeaseOptions LeaseModel::Impl::Options(const Node& node) const {
  LeaseOptions options;
  options.self = node.id;
  options.lease_duration = Duration(kLeaseTime);
  options.clock_rate_error_max = rate_error_max_;
  options.fast_failover = node.fast_failover;
  options.seed = options_.seed * 101 + node.id.value();
  return options;
}

void LeaseModel::Impl::InProcess(Node* node, RealTime at, std::function<void()> run) {
  const uint64_t incarnation = node->incarnation;
  At(at, [this, node, incarnation, run = std::move(run)] {
    if (node->incarnation != incarnation || node->leases == nullptr) return;
    if (now_ < node->paused_until) {
      InProcess(node, node->paused_until, run);
      return;
    }
    run();
    ProcessEffects(node);
  });
}

void LeaseModel::Impl::Start(Node* node) {
  DurableLeases durable;
  durable.epoch_counter = node->durable_counter;
  durable.was_member = node->was_member;
  for (const auto& [peer, state] : node->durable) durable.pairs.push_back(state);
  node->was_member = true;
  node->fast_failover = Chance(0.6);
  if (trace_.has_value()) trace_->OnStart(node->id);
  node->leases = std::make_unique<StoreLeases>(Options(*node), durable, Read(*node));
  node->table = std::make_unique<LeaseTable>(node->id);
  node->lagging.clear();
  node->last_write_begun = node->last_write_done = kNever;
  std::vector<StoreId> peers;
  for (const Node& other : nodes_) peers.push_back(other.id);
  node->leases->SetPeers(peers);
  ProcessEffects(node);
}

void LeaseModel::Impl::Crash(Node* node) {
  if (node->leases == nullptr) return;
  ++result_.crashes;
  // A write under way may have reached the disk without anybody being told.
  if (node->writing.has_value() && Chance(0.5)) ReachDisk(node, *node->writing);
  node->writing.reset();
  node->queued.clear();
  node->leases.reset();
  ++node->incarnation;
  const uint64_t incarnation = node->incarnation;
  At(std::max(now_ + Between(0, 3 * kLeaseTime), node->paused_until), [this, node, incarnation] {
    if (node->incarnation == incarnation && node->leases == nullptr) Start(node);
  });
}

void LeaseModel::Impl::ProcessEffects(Node* node) {
  LeaseEffects effects = node->leases->TakeEffects();
  if (trace_.has_value()) trace_->OnEffects(node->id, effects);
  for (LeaseMessage& message : effects.send) {
    const int copies = faults_ && Chance(0.1) ? 2 : 1;
    for (int i = 0; i < copies; ++i) {
      if (faults_ && Chance(0.1)) continue;
      RealTime delay = Between(0, kLeaseTime / 100);
      if (faults_ && Chance(0.1)) delay = Between(0, 3 * kLeaseTime);
      At(now_ + delay, [this, message, sent = now_] { Deliver(message, sent); });
    }
  }
  for (const consensus::Event& event : effects.events) {
    if (event.type == EventType::kSupportWithdrawn) ++result_.withdrawals;
    if (event.type == EventType::kLeasesSuspended) ++result_.suspensions;
    if (event.type == EventType::kDiskStalled) ++result_.disk_stalls;
    if (event.type == EventType::kSupportGranted) CheckGrant(*node, event);
  }
  for (LeaseUpdate& update : effects.updates) node->lagging.push_back(update);
  const size_t lag = faults_ && Chance(0.2) ? node->lagging.size() / 2 : 0;
  ApplyUpdates(node, node->lagging.size() - lag);
  if (trace_.has_value()) trace_->OnTable(node->id, *node->table);
  if (effects.persist_sequence != 0) {
    node->queued.push_back({effects.persist, effects.persist_counter, effects.persist_sequence});
  }
  if (effects.write_disk_probe) node->queued.push_back({});
  BeginWrite(node);
  ScheduleWake(node);
}

void LeaseModel::Impl::ApplyUpdates(Node* node, size_t count) {
  for (; count > 0; --count) {
    const LeaseUpdate& update = node->lagging.front();
    node->table->Apply(update);
    Epoch& lowest = withdrawn_below_[{node->id, update.peer}];
    lowest = std::max(lowest, update.lowest_accepted);
    node->lagging.pop_front();
  }
}

void LeaseModel::Impl::ScheduleWake(Node* node) {
  const Instant deadline = node->leases->NextDeadline();
  if (deadline == Instant::max()) return;
  const RealTime left = deadline.time_since_epoch().count() - node->boot.At(now_);
  RealTime late = Between(1, kLeaseTime / 200);
  if (faults_ && Chance(0.02)) late = Between(0, kLeaseTime);
  const uint64_t generation = ++node->wake_generation;
  At(now_ + std::max<RealTime>(left, 0) + late, [this, node, generation] {
    if (node->wake_generation != generation) return;  // Something else woke it meanwhile.
    InProcess(node, now_, [this, node] { node->leases->Tick(Read(*node)); });
  });
}

void LeaseModel::Impl::BeginWrite(Node* node) {
  if (node->writing.has_value() || node->queued.empty()) return;
  node->writing = std::move(node->queued.front());
  node->queued.pop_front();
  node->write_started = DualInstant::At(Read(*node));
  node->real_write_begun = now_;
  const RealTime done = now_ + Between(1, kLeaseTime / 200);
  InProcess(node, std::max(done, node->stalled_until), [this, node] { FinishWrite(node); });
}

void LeaseModel::Impl::ReachDisk(Node* node, const Write& write) {
  for (const PairState& state : write.pairs) {
    node->durable[state.peer] = state;
    if (trace_.has_value()) trace_->OnDurable(node->id, state);
  }
  if (write.counter.IsSet()) node->durable_counter = write.counter;
}

void LeaseModel::Impl::FinishWrite(Node* node) {
  if (now_ < node->stalled_until) {
    InProcess(node, node->stalled_until, [this, node] { FinishWrite(node); });
    return;
  }
  const Write done = *node->writing;
  node->writing.reset();
  ReachDisk(node, done);
  node->last_write_begun = node->real_write_begun;
  node->last_write_done = now_;
  node->leases->OnLogWriteCompleted(Read(*node), node->write_started);
  if (done.sequence != 0) node->leases->OnPersisted(Read(*node), done.sequence);
}

void LeaseModel::Impl::Deliver(const LeaseMessage& message, RealTime sent) {
  if (cut_.count({message.from.value() - 1, message.to.value() - 1}) != 0) return;
  Node* to = &nodes_[message.to.value() - 1];
  InProcess(to, now_, [this, to, message, sent] {
    RealTime& heard = heard_.emplace(std::make_pair(to->id, message.from), kNever).first->second;
    heard = std::max(heard, sent);
    if (trace_.has_value()) trace_->OnDelivery(message);
    to->leases->Step(Read(*to), message);
  });
}

void LeaseModel::Impl::InjectFault() {
  if (!faults_) return;
  Node* node = &nodes_[AnyStore()];
  const std::pair<size_t, size_t> link{AnyStore(), AnyStore()};
  switch (Between(0, 7)) {
    case 0:
      if (Chance(0.4)) Crash(node);
      break;
    case 1:
      node->stalled_until = now_ + Between(0, 3 * kLeaseTime);
      break;
    case 2:
      node->paused_until = now_ + Between(0, 2 * kLeaseTime);
      break;
    case 3: {
      // The machine sleeps: MONOTONIC_RAW stands still, BOOTTIME does not.
      const RealTime sleep = Between(0, 2 * kLeaseTime);
      node->paused_until = now_ + sleep;
      At(now_ + sleep, [node, sleep] { node->raw.offset -= sleep * node->raw.rate_percent / 100; });
      break;
    }
    case 6: {
      // A firewall resets a stream, and may reject the next ones.
      Node* to = &nodes_[link.second];
      InProcess(to, now_, [this, to, from = nodes_[link.first].id] {
        to->leases->SetConnected(Read(*to), from, /*is_connected=*/false);
      });
      if (Chance(0.5)) cut_.insert(link);
      break;
    }
    case 4:
    case 5:
      cut_.insert(link);
      break;
    default:
      cut_.erase(link);
      if (Chance(0.3)) cut_.clear();
  }
  At(now_ + Between(0, kLeaseTime / 2), [this] { InjectFault(); });
}

// A store that is known to be dead must still be so when the others carry the command out.
void LeaseModel::Impl::WithdrawByOperator() {
  if (!faults_) return;
  const Node* victim = &nodes_[AnyStore()];
  const bool breaks_rule =
      options_.operator_action == LeaseModelOptions::Operator::kWithdrawsFromAnybody;
  if (breaks_rule || victim->leases == nullptr) {
    for (Node& node : nodes_) {
      if (node.id == victim->id) continue;
      InProcess(&node, now_, [this, &node, victim, incarnation = victim->incarnation, breaks_rule] {
        if (!breaks_rule && (victim->leases != nullptr || victim->incarnation != incarnation))
          return;
        const Withdrawal done = node.leases->Withdraw(Read(node), victim->id);
        result_.withdrawn_early += done == Withdrawal::kBegun;
      });
    }
  }
  At(now_ + Between(0, kLeaseTime / 4), [this] { WithdrawByOperator(); });
}

bool LeaseModel::Impl::HoldsSupport(const Node& holder, const Node& grantor, Epoch* epoch) const {
  if (holder.table == nullptr || holder.leases == nullptr) return false;
  const Support support = holder.table->SupportFrom(grantor.id);
  *epoch = support.epoch;
  return support.epoch.IsSet() && !support.until.EndedForHolder(Read(holder));
}

void LeaseModel::Impl::Violation(const std::string& what, const Node& holder, const Node& grantor,
                                 Epoch epoch) {
  if (!result_.violation.empty()) return;
  result_.violation =
      "seed " + std::to_string(options_.seed) + ", " + std::to_string(now_ / 1000000) +
      " ms: store " + std::to_string(holder.id.value()) + " and grantor " +
      std::to_string(grantor.id.value()) + ", epoch " + std::to_string(epoch.value()) + ": " + what;
}

void LeaseModel::Impl::Check() {
  for (const Node& holder : nodes_) {
    // A machine that sleeps reads no clock and serves nothing.
    if (now_ < holder.paused_until || holder.leases == nullptr) continue;
    if (holder.table->MayVote(Read(holder)) &&
        now_ - holder.last_write_done > RealDurationMax(kLeaseTime / 2)) {
      Violation("may vote with a disk that does not work [S-7]", holder, holder, Epoch());
    }
    for (const Node& grantor : nodes_) {
      Epoch epoch;
      if (&holder == &grantor || !HoldsSupport(holder, grantor, &epoch)) continue;
      ++result_.checks_supported;
      const auto lowest = withdrawn_below_.find({grantor.id, holder.id});
      if (lowest != withdrawn_below_.end() && lowest->second > epoch) {
        Violation("counted on after its withdrawal", holder, grantor, epoch);
      }
      if (now_ - holder.last_write_begun > RealDurationMax(kLeaseTime)) {
        Violation("holds a lease that its disk did not pay for [S-3]", holder, grantor, epoch);
      }
      if (holder.table->OwnEpoch(grantor.id) != epoch) {
        Violation("supported at another epoch than groups bind to", holder, grantor, epoch);
      }
    }
  }
}

void LeaseModel::Impl::CheckGrant(const Node& grantor, const consensus::Event& event) {
  const Node& holder = nodes_[event.peer_store.value() - 1];
  const auto heard = heard_.find({holder.id, grantor.id});
  if (heard == heard_.end() || now_ - heard->second > RealDurationMax(4 * kLeaseTime)) {
    Violation("granted to a store that does not hear the grantor [S-2]", holder, grantor,
              event.epoch);
  }
  if (now_ - grantor.last_write_done > RealDurationMax(kLeaseTime / 2)) {
    Violation("granted with a disk that does not work [S-7]", holder, grantor, event.epoch);
  }
}

// Stops injecting faults. Current faults end by themselves, but some links stay cut.
void LeaseModel::Impl::StopFaults() {
  faults_ = false;
  std::set<std::pair<size_t, size_t>> kept;
  for (const auto& link : cut_) {
    if (Chance(0.5)) kept.insert(link);
  }
  cut_ = kept;
}

void LeaseModel::Impl::CheckEnd() {
  for (const Node& holder : nodes_) {
    for (const Node& grantor : nodes_) {
      if (&holder == &grantor) continue;
      const size_t h = holder.id.value() - 1;
      const size_t g = grantor.id.value() - 1;
      const bool two_way = cut_.count({h, g}) == 0 && cut_.count({g, h}) == 0;
      Epoch epoch;
      const bool counts = HoldsSupport(holder, grantor, &epoch);
      if (two_way && !counts) Violation("no support over a two-way link", holder, grantor, epoch);
      if (!two_way && counts) Violation("support over a one-way link", holder, grantor, epoch);
      const bool accepted = grantor.table->LowestAccepted(holder.id) <= epoch;
      if (two_way && !accepted) Violation("refuses what it supports", holder, grantor, epoch);
    }
    if (!holder.table->MayVote(Read(holder))) {
      Violation("may not vote with a disk that works", holder, holder, Epoch());
    }
  }
}

void LeaseModel::Impl::RunUntil(RealTime end) {
  while (!events_.empty() && events_.top().at <= end && result_.violation.empty()) {
    const Event event = events_.top();
    events_.pop();
    now_ = std::max(now_, event.at);
    event.run();
    ++result_.events;
    Check();
  }
  now_ = std::max(now_, end);
}

void LeaseModel::Impl::MakeNodes() {
  const int64_t error_percent = Chance(0.5) ? 1 : 5;
  rate_error_max_ = static_cast<double>(error_percent) / 100;
  std::vector<StoreId> stores;
  nodes_.resize(static_cast<size_t>(options_.stores));
  for (size_t i = 0; i < nodes_.size(); ++i) {
    Node& node = nodes_[i];
    node.id = StoreId(i + 1);
    stores.push_back(node.id);
    for (Clock* clock : {&node.boot, &node.raw}) {
      // The rate is exact or at one of its bounds.
      clock->rate_percent = 100 + (Between(0, 2) - 1) * error_percent;
      clock->offset = Between(kLeaseTime, kLongest);
    }
  }
  if (options_.traces == nullptr) return;
  trace_.emplace(Options(nodes_.front()), stores,
                 [this](StoreId store) { return Read(nodes_[store.value() - 1]).boot; });
}

LeaseModelResult LeaseModel::Impl::Run() {
  MakeNodes();
  for (Node& node : nodes_) Start(&node);
  At(0, [this] { InjectFault(); });
  if (options_.operator_action != LeaseModelOptions::Operator::kNone) {
    At(0, [this] { WithdrawByOperator(); });
  }
  RunUntil(kFaultyTime);
  if (result_.violation.empty()) RunWithoutFaults();
  if (trace_.has_value()) trace_->Print("seed" + std::to_string(options_.seed), options_.traces);
  return result_;
}

void LeaseModel::Impl::RunWithoutFaults() {
  StopFaults();
  // Earlier delays, stalls and crashes last up to 3 D and pauses up to 2 D. A restarted store then
  // waits for the promise duration.
  RunUntil(now_ + 7 * kLeaseTime);
  for (int i = 0; i < 20 && result_.violation.empty(); ++i) {
    CheckEnd();
    RunUntil(now_ + kLeaseTime / 10);
  }
}

LeaseModel::LeaseModel(const LeaseModelOptions& options) : impl_(std::make_unique<Impl>(options)) {}
LeaseModel::~LeaseModel() = default;
LeaseModelResult LeaseModel::Run() { return impl_->Run(); }

}  // namespace rasputin::consensus::lease
