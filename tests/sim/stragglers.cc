// See stragglers.h.

#include "tests/sim/stragglers.h"

#include <cstdint>
#include <functional>
#include <iterator>
#include <map>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

namespace rasputin::sim {
namespace {

constexpr double kLateVoteChance = 0.5;
constexpr double kWholeStallChance = 0.6;  // If a lease of the new leader is about to end.
constexpr double kStallAtOnceChance = 0.5;
constexpr int64_t kPassesMax = 4;
constexpr double kReopenChance = 2.0 / 3;

}  // namespace

class Stragglers::Impl : private Interceptor {
 public:
  Impl(Cluster* cluster, const StragglerOptions& options, const Random& random)
      : cluster_(cluster), options_(options), random_(random) {}

  void Start();
  void Stop();

 private:
  using Message = consensus::Message;
  using Voter = std::pair<range::RangeId, int>;
  // The requests of one store for another's support.
  struct Support {
    bool lapses = false;
    RealTime asked_at = 0;  // The last request that passed.
  };
  struct Held {
    int from = 0;
    int to = 0;
    Message message;
  };
  // Holds up what a leader sends in one range.
  struct Stall {
    uint64_t id = 0;
    int leader = 0;
    // A link closes after this many messages. The links to all other stores are open.
    std::map<int, int64_t> passes;
    std::vector<Held> held;
    // In a stall of the whole range, the followers' probes wait too, but for those of one store.
    bool holds_probes = false;
    int free_to_probe = -1;
    std::vector<Held> probes;
  };

  bool Holds(int from, int to, const Message& message) override;
  bool Loses(int from, int to, const consensus::lease::LeaseMessage& message) override;
  void OnEvent(int node, const consensus::Event& event) override;

  void PlanLapse(int holder, int grantor);
  std::optional<RealTime> SomeLapse(int holder);
  bool HoldsVote(int from, int to, const Message& message);
  void WatchLeader(int from, const Message& message);
  void BeginStall(range::RangeId range, int leader);
  void FreeOneProber(Stall* stall);
  void Surge(Stall* stall);
  void EndStall(range::RangeId range);
  // Calls `action` at that time, unless the range's present stall is over by then.
  void During(range::RangeId range, RealTime at, std::function<void(Stall*)> action);
  void Send(const Held& held) { cluster_->SendLate(held.from, held.to, held.message); }
  // Returns a random length between these hundredths of a lease.
  RealTime Leases(int64_t low_percent, int64_t high_percent);
  RealTime Now() { return cluster_->scheduler().now(); }

  Cluster* const cluster_;
  const StragglerOptions options_;
  Random random_;
  bool stopped_ = false;
  std::map<std::pair<int, int>, Support> supports_;  // By holder and grantor.
  std::map<Voter, std::map<uint64_t, Held>> votes_;  // In the order of their sending.
  std::map<range::RangeId, Stall> stalls_;
  std::map<range::RangeId, consensus::Term> led_terms_;
  uint64_t next_id_ = 0;
};

RealTime Stragglers::Impl::Leases(int64_t low_percent, int64_t high_percent) {
  const RealTime percent = cluster_->options().store.lease_duration.count() / 100;
  return random_.Between(low_percent * percent, high_percent * percent);
}

void Stragglers::Impl::Start() {
  if (!options_.lease_lapses && !options_.late_votes && !options_.late_appends) return;
  cluster_->set_interceptor(this);
  if (!options_.lease_lapses) return;
  for (int holder = 0; holder < cluster_->stores(); ++holder) {
    for (int grantor = 0; grantor < cluster_->stores(); ++grantor) {
      if (holder != grantor) PlanLapse(holder, grantor);
    }
  }
}

void Stragglers::Impl::Stop() {
  stopped_ = true;
  cluster_->set_interceptor(nullptr);
}

void Stragglers::Impl::OnEvent(int node, const consensus::Event& event) {
  if (event.type != consensus::EventType::kBindingEnded &&
      event.type != consensus::EventType::kReleased) {
    return;
  }
  for (const auto& [id, vote] : std::exchange(votes_[{event.range, node}], {})) Send(vote);
}

// A store sends the messages of a turn before it reports the events, so these would come too late.
void Stragglers::Impl::WatchLeader(int from, const Message& message) {
  const auto stall = stalls_.find(message.range);
  const bool is_stalled = stall != stalls_.end() && stall->second.leader == from;
  if (!std::holds_alternative<consensus::AppendRequest>(message.body)) return;
  consensus::Term& led = led_terms_[message.range];
  if (message.term <= led) return;
  led = message.term;
  if (!is_stalled) BeginStall(message.range, from);
}

bool Stragglers::Impl::Holds(int from, int to, const Message& message) {
  if (options_.late_appends) WatchLeader(from, message);
  const auto found = stalls_.find(message.range);
  if (found == stalls_.end()) return HoldsVote(from, to, message);
  Stall& stall = found->second;
  if (from == stall.leader) {
    const auto link = stall.passes.find(to);
    if (link == stall.passes.end() || link->second-- > 0) return false;
    stall.held.push_back({from, to, message});
    return true;
  }
  const bool is_probe = std::holds_alternative<consensus::ProbeRequest>(message.body);
  if (!is_probe || !stall.holds_probes || from == stall.free_to_probe) {
    return HoldsVote(from, to, message);
  }
  stall.probes.push_back({from, to, message});
  return true;
}

// ---- Lapses.

bool Stragglers::Impl::Loses(int from, int to, const consensus::lease::LeaseMessage& message) {
  if (!std::holds_alternative<consensus::lease::SupportRequest>(message.body)) return false;
  Support& support = supports_[{from, to}];
  if (!support.lapses) support.asked_at = Now();
  return support.lapses;
}

void Stragglers::Impl::PlanLapse(int holder, int grantor) {
  Support* support = &supports_[{holder, grantor}];
  const RealTime gap = Leases(30, 300);
  cluster_->scheduler().After(gap, "lapse", 0, [support] { support->lapses = true; });
  cluster_->scheduler().After(gap + Leases(100, 110), "lapse ends", 0,
                              [this, support, holder, grantor] {
                                support->lapses = false;
                                if (!stopped_) PlanLapse(holder, grantor);
                              });
}

// Returns when one of the holder's leases will end, if that is certain and not too near.
std::optional<RealTime> Stragglers::Impl::SomeLapse(int holder) {
  const RealTime lease = cluster_->options().store.lease_duration.count();
  std::vector<RealTime> ends;
  for (int grantor = 0; grantor < cluster_->stores(); ++grantor) {
    const Support& support = supports_[{holder, grantor}];
    const RealTime end = support.asked_at + lease;
    if (support.lapses && end > Now() + lease * 2 / 5) ends.push_back(end);
  }
  if (ends.empty()) return std::nullopt;
  return ends[random_.Below(ends.size())];
}

// ---- Late votes.

bool Stragglers::Impl::HoldsVote(int from, int to, const Message& message) {
  if (!options_.late_votes || !std::holds_alternative<consensus::VoteRequest>(message.body)) {
    return false;
  }
  // A repeated request meets the fate of the first one.
  Random fate = Random(cluster_->options().seed).Fork(message.range.value());
  fate = fate.Fork(message.term.value()).Fork(message.from.value()).Fork(message.to.value());
  if (!fate.Chance(kLateVoteChance)) return false;
  const Voter voter(message.range, to);
  const uint64_t id = ++next_id_;
  votes_[voter].emplace(id, Held{from, to, message});
  cluster_->scheduler().After(Leases(40, 100), "late vote", 0, [this, voter, id] {
    if (const auto vote = votes_[voter].extract(id)) Send(vote.mapped());
  });
  return true;
}

// ---- Late appends.

void Stragglers::Impl::During(range::RangeId range, RealTime at,
                              std::function<void(Stall*)> action) {
  cluster_->scheduler().At(at, "stall", 0,
                           [this, range, id = stalls_.at(range).id, action = std::move(action)] {
                             const auto stall = stalls_.find(range);
                             if (stall != stalls_.end() && stall->second.id == id) {
                               action(&stall->second);
                             }
                           });
}

// If a lease of the leader is about to end, the whole range may stall until just before that.
// Otherwise each link stalls by itself, and leaves its follower with a part of the news.
void Stragglers::Impl::BeginStall(range::RangeId range, int leader) {
  EndStall(range);
  Stall& stall = stalls_[range];
  stall.id = ++next_id_;
  stall.leader = leader;
  const std::optional<RealTime> lapse = SomeLapse(leader);
  stall.holds_probes = lapse.has_value() && random_.Chance(kWholeStallChance);
  for (int other = 0; other < cluster_->stores(); ++other) {
    if (other == leader) continue;
    const bool at_once = stall.holds_probes || random_.Chance(kStallAtOnceChance);
    stall.passes[other] = at_once ? 0 : random_.Between(1, kPassesMax);
  }
  const RealTime length = stall.holds_probes ? Leases(100, 120) : Leases(200, 400);
  During(range, Now() + length, [this, range](Stall*) { EndStall(range); });
  if (!stall.holds_probes) return;
  // A campaign can outlast this lead, and so span both the surge and the lapse.
  During(range, *lapse - Leases(18, 36), [this](Stall* same) { FreeOneProber(same); });
  During(range, *lapse - Leases(2, 4), [this](Stall* same) { Surge(same); });
}

void Stragglers::Impl::FreeOneProber(Stall* stall) {
  if (stall->probes.empty()) return;
  stall->free_to_probe = stall->probes.back().from;
  for (const Held& probe : std::exchange(stall->probes, {})) {
    if (probe.from == stall->free_to_probe) Send(probe);
  }
}

// All that has piled up arrives. Some links then stay open, but none whose lease is lapsing.
void Stragglers::Impl::Surge(Stall* stall) {
  for (const Held& held : std::exchange(stall->held, {})) Send(held);
  for (auto link = stall->passes.begin(); link != stall->passes.end();) {
    const bool opens =
        !supports_[{stall->leader, link->first}].lapses && random_.Chance(kReopenChance);
    link = opens ? stall->passes.erase(link) : std::next(link);
  }
}

// What is still held arrives much later, often from a leader that is deposed by then.
void Stragglers::Impl::EndStall(range::RangeId range) {
  const auto stall = stalls_.extract(range);
  if (stall.empty()) return;
  cluster_->scheduler().After(Leases(0, 400), "late appends", 0,
                              [this, all = std::move(stall.mapped().held)] {
                                for (const Held& held : all) Send(held);
                              });
}

Stragglers::Stragglers(Cluster* cluster, const StragglerOptions& options, const Random& random)
    : impl_(std::make_unique<Impl>(cluster, options, random)) {}
Stragglers::~Stragglers() = default;

void Stragglers::Start() { impl_->Start(); }
void Stragglers::Stop() { impl_->Stop(); }

}  // namespace rasputin::sim
