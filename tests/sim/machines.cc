// See machines.h.

#include "tests/sim/machines.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <iterator>
#include <numeric>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "range/types/formats.h"

namespace rasputin::sim {
namespace {

constexpr int kStoresOnAMachineMax = 3;
constexpr int kGainsMax = 2;
// A clock that is far behind may have requests refused, as it may without siblings [T-1].
constexpr int64_t kOddErrorsMs[] = {int64_t{365} * 86'400'000, 3'600'000, 50'000, -20'000, 0};
// The time that a store keeps may run fast by the rate error of its clock.
constexpr RealTime kVersionsAheadMax = 5 * kSecond;

// In a third of the seeds, one machine has most of the stores that share ranges with another.
std::vector<int> GroupStores(int machine_count, Random* random) {
  std::vector<int> machines(static_cast<size_t>(machine_count));
  std::iota(machines.begin(), machines.end(), 0);
  const bool is_lopsided = random->Chance(1.0 / 3);
  const auto large = static_cast<int>(random->Below(3));
  for (int machine = 0; machine < machine_count; ++machine) {
    const int64_t drawn = random->Between(machine == large ? 2 : 1, kStoresOnAMachineMax);
    const int64_t stores = !is_lopsided ? drawn : machine == large ? kStoresOnAMachineMax : 1;
    machines.insert(machines.end(), static_cast<size_t>(stores - 1), machine);
  }
  return machines;
}

}  // namespace

void DrawMachines(ClusterOptions* cluster, WorkloadOptions*, FaultPlan* plan) {
  Random random = Random(cluster->seed).Fork(60);
  const int machine_count = random.Chance(0.6) ? 3 : random.Chance(0.7) ? 4 : 5;
  cluster->machines = GroupStores(machine_count, &random);
  cluster->stores = static_cast<int>(cluster->machines.size());
  cluster->replicas = 3;
  cluster->spares = cluster->stores - cluster->replicas;
  cluster->replacements = kGainsMax;
  cluster->idle_ranges = static_cast<int>(random.Between(1, 4));
  for (ClockErrors& clock : cluster->clocks) clock.wall_offset_us /= 10;
  cluster->front_ends = cluster->placement = cluster->tells_clocks = true;
  cluster->sample_interval = 100 * kMillisecond;
  cluster->store.snapshot_bytes_per_second = 32 << 20;
  cluster->store.snapshot_bytes_per_second_max = 256 << 20;
  cluster->stores_period = std::chrono::seconds(random.Between(1, 10));
  cluster->zones = random.Below(4);
  range::PlacementRules& rules = cluster->placement_rules;
  rules.replication_factor = machine_count == 5 && random.Chance(0.5) ? 5 : 3;
  rules.store_suspect_after = std::chrono::milliseconds(random.Between(1500, 4000));
  rules.store_dead_after = rules.store_suspect_after + std::chrono::seconds(random.Between(1, 6));
  rules.move_pause = std::chrono::milliseconds(random.Between(500, 5000));
  rules.leftover_after = std::chrono::milliseconds(random.Between(1000, 5000));
  plan->wall_steps = false;  // They would give a wrong clock to a second machine.
  plan->wrong_clock = random.Chance(0.7);
  plan->gains = random.Chance(0.5);
  plan->give_ups = random.Chance(0.5);
  plan->machine_losses = random.Chance(0.4);
  plan->store_losses = random.Chance(0.3);
}

Machines::Machines(Cluster* cluster, const FaultPlan& plan, int endpoint, const Random& random)
    : cluster_(cluster), plan_(plan), random_(random), caller_(cluster, endpoint, random.Fork(1)) {
  // A large machine is chosen more often.
  odd_ = cluster->MachineOf(static_cast<int>(random_.Below(cluster->stores())));
  cluster->checkers().set_versions_ahead_max(kVersionsAheadMax);
  cluster->AddDescriptorListener(
      [this](int, const range::RangeDescriptor& descriptor, bool) { CountMove(descriptor); });
}

void Machines::Start() {
  cluster_->scheduler().After(random_.ExponentialNs(3 * kSecond), "machines", 0, [this] { Act(); });
}

void Machines::Act() {
  if (stopped_) return;
  if (plan_.wrong_clock) SetOddClock(kOddErrorsMs[random_.Below(std::size(kOddErrorsMs))]);
  if (plan_.gains && random_.Chance(0.4)) Gain();
  Start();
}

void Machines::Stop() {
  stopped_ = true;
  SetOddClock(0);
}

void Machines::SetOddClock(int64_t error_ms) {
  if (error_ms == odd_error_ms_) return;
  cluster_->scheduler().Note(
      absl::StrCat("the machine of store ", odd_ + 1, " is ", error_ms, " ms ahead"));
  const int64_t step_us = (error_ms - std::exchange(odd_error_ms_, error_ms)) * 1000;
  for (const int store : cluster_->StoresBeside(odd_)) {
    cluster_->node(store).clock()->StepWall(step_us);
  }
  ++totals_["clocks of machines set"];
}

void Machines::Gain() {
  if (IsJoining() || cluster_->stores() == cluster_->options().stores + kGainsMax) return;
  const int machine = cluster_->MachineOf(static_cast<int>(random_.Below(cluster_->stores())));
  const std::vector<int> beside = cluster_->StoresBeside(machine);
  const auto left = std::count_if(beside.begin(), beside.end(),
                                  [this](int store) { return !cluster_->node(store).retired(); });
  if (left == 0 || left == kStoresOnAMachineMax) return;
  join_.emplace();
  join_->set_cluster_id(kClusterId);
  *join_->mutable_store() = cluster_->DescribeStore(machine, beside.size() + 1);
  join_->set_join_token(random_.Next() | 1);
  join_->set_known_version(range::kNewestClusterVersion);
  Join(machine);
}

void Machines::Join(int machine) {
  Call call;
  call.method = server::Rpc::kPeerJoin;
  call.body = absl::Cord(join_->SerializeAsString());
  call.repeatable = true;
  caller_.Start(std::move(call), [this, machine](const CallResult& result) {
    if (result.outcome != CallOutcome::kAnswered) {
      return cluster_->scheduler().After(kSecond, "join", 0, [this, machine] { Join(machine); });
    }
    peer::v1::JoinResponse response;
    CHECK(response.ParseFromString(std::string(result.response.body)));
    cluster_->scheduler().Note(absl::StrCat("the machine of store ", machine + 1, " gains store ",
                                            response.manifest().store_id()));
    CHECK(cluster_->AddStore(response.manifest(), machine));
    join_.reset();
    ++totals_["stores gained"];
  });
}

void Machines::CountMove(const range::RangeDescriptor& descriptor) {
  uint64_t& counted = counted_[descriptor.range_id()];
  if (descriptor.generation() <= counted) return;
  std::set<int> machines;
  for (const auto& replica : descriptor.replicas()) {
    if (replica.role() == type::v1::REPLICA_ROLE_LEARNER) continue;
    if (machines.insert(cluster_->MachineOf(static_cast<int>(replica.store_id()) - 1)).second) {
      continue;
    }
    counted = descriptor.generation();
    ++totals_["moves between siblings"];
  }
}

void Machines::AddTotals(const StoreFates::Counters& fates,
                         std::map<std::string, uint64_t>* totals) const {
  totals->insert(totals_.begin(), totals_.end());
  (*totals)["stores lost"] = fates.lost;
  (*totals)["machines with several stores lost"] = fates.machines_lost;
  (*totals)["stores given up"] = fates.further_retired;
}

}  // namespace rasputin::sim
