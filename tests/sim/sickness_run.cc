// See sickness_run.h.

#include "tests/sim/sickness_run.h"

#include <algorithm>
#include <iterator>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "range/types/health.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "tests/sim/front_stage.h"

namespace rasputin::sim {
namespace {

constexpr range::RangeId kAilingRange(2);
constexpr RealTime kAilmentTick = 100 * kMillisecond;
constexpr RealTime kHandoverMax = 15 * kSecond;

struct Ailment {
  enum Kind : uint8_t { kStall, kFull, kSyncs, kLoss, kPauses, kDistance, kDebt };
  enum Victims : uint8_t { kLeader, kFollowers, kAll };

  const char* name;
  Kind kind;
  Victims victims;
  bool is_sickness;
  int amount = 0;  // It counts milliseconds, or the KiB that compactions drain in a tick.
};

constexpr Ailment kAilments[] = {
    {"the engine stalls", Ailment::kStall, Ailment::kLeader, true},
    {"compactions hang", Ailment::kDebt, Ailment::kLeader, true, 0},
    {"the disk is full", Ailment::kFull, Ailment::kLeader, true},
    {"syncs take 400 ms", Ailment::kSyncs, Ailment::kLeader, true, 400},
    {"syncs take 1,200 ms", Ailment::kSyncs, Ailment::kLeader, true, 1200},
    {"packets are lost", Ailment::kLoss, Ailment::kLeader, true},
    {"it runs a tenth of the time", Ailment::kPauses, Ailment::kLeader, true},
    {"it is far away", Ailment::kDistance, Ailment::kLeader, false, 80},
    {"all syncs take 200 ms", Ailment::kSyncs, Ailment::kAll, false, 200},
    {"all lose packets", Ailment::kLoss, Ailment::kAll, false},
    {"all compactions are slow", Ailment::kDebt, Ailment::kAll, false, 300},
    {"the followers' compactions are slow", Ailment::kDebt, Ailment::kFollowers, false, 300},
};
static_assert(std::size(kAilments) == kAilmentCount);

// The large machine takes the part of the leader.
constexpr Ailment kMachineAilments[] = {
    {"the large machine's syncs take 400 ms", Ailment::kSyncs, Ailment::kLeader, true, 400},
    {"the large machine loses packets", Ailment::kLoss, Ailment::kLeader, true},
    {"the small machines' syncs take 200 ms", Ailment::kSyncs, Ailment::kFollowers, false, 200},
};
static_assert(std::size(kMachineAilments) == kMachineAilmentCount);

ClusterOptions AilingCluster(uint64_t seed, bool trace, bool grouped) {
  ClusterOptions options;
  options.seed = seed;
  options.trace = trace;
  options.stores = options.replicas = seed % 5 == 0 && !grouped ? 5 : 3;
  if (grouped) {
    options.machines = {0, 1, 2, 0, 0};
    options.spares = 2;
    options.stores += options.spares;
  }
  options.idle_ranges = 9;
  options.front_ends = options.placement = options.encode = options.patient_connections = true;
  options.placement_rules.replication_factor = options.replicas;
  options.placement_rules.move_pause = std::chrono::seconds(1);
  options.placement_rules.store_suspect_after = std::chrono::seconds(3);
  options.store.log_segment_bytes = 256 << 10;
  options.store.log_reserve_bytes = options.store.flush_bytes = 1 << 20;
  return options;
}

class SicknessRun {
 public:
  SicknessRun(const Ailment& ailment, const ClusterOptions& options)
      : ailment_(ailment), stage_(options, 0) {}

  SicknessReport Run();

 private:
  void Write(int client, uint64_t sequence);
  void Afflict(int number, bool is_on);
  void Pass(RealTime length);
  // Counts for the store's whole machine.
  int LedBy(int number);
  void ExpectHandover(SicknessReport* report);
  void ExpectCalm();
  void Expect(bool holds, const std::string& otherwise) {
    if (!holds) stage_.Violate("Gray Failure", absl::StrCat(ailment_.name, ": ", otherwise));
  }

  const Ailment ailment_;
  FrontStage stage_;
  Cluster& cluster_ = stage_.cluster;
  int leader_ = 0;
  std::vector<int> victims_;
  bool floods_ = false;  // Clients write more than slow compactions drain.
  std::vector<RealTime> latencies_;
  std::string failure_;  // The last write that failed got this message.
};

// No client calls the first leader, whose load balancer would not choose it.
void SicknessRun::Write(int client, uint64_t sequence) {
  kv::v1::SetRequest set;
  set.set_key(absl::StrCat("client", client));
  set.set_value(std::string(floods_ ? 128 << 10 : 1 << 10, 'v'));
  set.mutable_request_id()->set_client_id(client + 1);
  set.mutable_request_id()->set_sequence(sequence);
  set.mutable_request_id()->set_acked_below(sequence);
  set.mutable_request_id()->set_issued_at_ms(stage_.clocks.TrueMs());
  const auto replied = [this, client, sequence, began = stage_.now()](const Reply& reply) {
    if (!reply.ok()) failure_ = absl::StrCat("a write failed: ", reply.message);
    latencies_.push_back(stage_.now() - began);
    stage_.After(stage_.random.ExponentialNs(200 * kMillisecond),
                 [this, client, sequence] { Write(client, sequence + 1); });
  };
  stage_.Call(Rpc::kKvSet, set, replied, 10 * kSecond, (leader_ + 1) % cluster_.stores());
}

void SicknessRun::Afflict(int number, bool is_on) {
  Node& node = cluster_.node(number);
  const auto has = [&](Ailment::Kind kind) { return is_on && ailment_.kind == kind; };
  node.StallEngine(has(Ailment::kStall));
  node.FillDisk(has(Ailment::kFull));
  node.mutable_engine()->LimitDebt(has(Ailment::kDebt) ? (ailment_.is_sickness ? 8 : 32) << 20 : 0);
  MachineSpeed speed;
  if (has(Ailment::kSyncs)) speed.sync_min = ailment_.amount * kMillisecond;
  node.set_speed(speed);
  LinkBehaviour link;
  if (has(Ailment::kDistance)) link.delay_min = ailment_.amount * kMillisecond;
  // TCP turns a loss into a delay.
  link.tail_chance = has(Ailment::kLoss) ? 0.1 : 0;
  link.tail_mean = 100 * kMillisecond;
  for (int other = 0; other < cluster_.stores(); ++other) {
    if (cluster_.MachineOf(other) == cluster_.MachineOf(number)) continue;
    cluster_.network().SetBehaviour(number, other, link);
    cluster_.network().SetBehaviour(other, number, link);
  }
}

void SicknessRun::Pass(RealTime length) {
  for (const RealTime end = stage_.now() + length; stage_.now() < end;) {
    for (const int victim : victims_) {
      Node& node = cluster_.node(victim);
      if (ailment_.kind == Ailment::kPauses) node.Pause(kAilmentTick / 10 * 9, /*suspend=*/false);
      node.mutable_engine()->Drain(static_cast<uint64_t>(ailment_.amount) << 10);
      Expect(ailment_.is_sickness || node.mutable_engine()->Debt().pressure < 1,
             "an engine stalls");
    }
    cluster_.RunFor(kAilmentTick);
  }
}

int SicknessRun::LedBy(int number) {
  int led = 0;
  for (const int store : cluster_.StoresBeside(number)) {
    for (const range::ReplicaStatus& replica : cluster_.node(store).ListReplicas()) {
      led += replica.role == consensus::Role::kLeader ? 1 : 0;
    }
  }
  return led;
}

void SicknessRun::ExpectHandover(SicknessReport* report) {
  for (RealTime time = 0; time < 2 * kHandoverMax; time += kAilmentTick) {
    if (LedBy(leader_) > 0) {
      report->handover_seconds = static_cast<double>(time) / kSecond;
      Expect(time < kHandoverMax, "the sick store still leads, or leads again");
    } else {
      floods_ = false;
    }
    if (time == kHandoverMax + 5 * kSecond) latencies_.clear();
    Pass(kAilmentTick);
  }
  Expect(!latencies_.empty() &&
             *std::max_element(latencies_.begin(), latencies_.end()) < 50 * kMillisecond,
         "writes are still slow");
  for (const int victim : std::exchange(victims_, {})) Afflict(victim, false);
  Pass(20 * kSecond);
  Expect(LedBy(leader_) == 0, "the store leads before it has been well for a while");
  stage_.Await([this] { return LedBy(leader_) > 0 ? "" : "the healed store gets no leadership"; });
}

void SicknessRun::ExpectCalm() {
  Pass((floods_ ? 1 : 4) * kHandoverMax);
  consensus::Duration paced{};
  for (int number = 0; number < cluster_.stores(); ++number) {
    const range::StoreCounters counters = cluster_.node(number).store()->counters();
    Expect(counters.sick_handovers == 0, "a store has stepped aside");
    paced += counters.paced_time;
  }
  Expect((paced.count() > 0) == floods_, "writes should wait exactly if compactions are behind");
}

SicknessReport SicknessRun::Run() {
  SicknessReport report{ailment_.name, "", 0};
  cluster_.Start();
  Pass(15 * kSecond);
  stage_.Await([this] { return cluster_.ServingNode(kAilingRange) < 0 ? "nobody leads" : ""; });
  if (cluster_.options().machines.empty())
    leader_ = std::max(cluster_.ServingNode(kAilingRange), 0);
  for (int number = 0; number < cluster_.stores(); ++number) {
    const bool is_leader = cluster_.MachineOf(number) == leader_;
    if (ailment_.victims == (is_leader ? Ailment::kFollowers : Ailment::kLeader)) continue;
    victims_.push_back(number);
    Afflict(number, true);
  }
  floods_ = ailment_.kind == Ailment::kDebt;
  for (int client = 0; client < 16; ++client) Write(client, 1);
  if (ailment_.is_sickness) {
    ExpectHandover(&report);
  } else {
    ExpectCalm();
  }
  // A full disk refuses writes until the handover.
  Expect(failure_.empty() || ailment_.kind == Ailment::kFull, failure_);
  if (const auto& violation = cluster_.checkers().violation()) {
    report.violation = violation->guarantee + ": " + violation->details;
  }
  return report;
}

}  // namespace

SicknessReport RunSickness(uint64_t seed, bool trace) {
  return SicknessRun(kAilments[seed % kAilmentCount], AilingCluster(seed, trace, false)).Run();
}

SicknessReport RunSickMachines(uint64_t seed, bool trace) {
  const Ailment& ailment = kMachineAilments[seed % kMachineAilmentCount];
  return SicknessRun(ailment, AilingCluster(seed, trace, /*grouped=*/true)).Run();
}

}  // namespace rasputin::sim
