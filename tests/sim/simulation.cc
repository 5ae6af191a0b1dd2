// Safety runs, and what is judged at their end; see simulation.h.

#include "tests/sim/simulation.h"

#include <algorithm>
#include <cmath>
#include <memory>

#include "absl/strings/str_cat.h"
#include "api/messages/message_text.h"
#include "api/route/full_key.h"
#include "tests/harness/linearizability/checker.h"
#include "tests/harness/linearizability/instants.h"
#include "tests/sim/cluster.h"
#include "tests/sim/cluster_draw.h"
#include "tests/sim/cluster_report.h"
#include "tests/sim/collections/collection_run.h"
#include "tests/sim/contest_draw.h"
#include "tests/sim/damage.h"
#include "tests/sim/directory_keeper.h"
#include "tests/sim/liveness.h"
#include "tests/sim/machines.h"
#include "tests/sim/merge_driver.h"
#include "tests/sim/nemesis.h"
#include "tests/sim/permissions_load.h"
#include "tests/sim/quarantine.h"
#include "tests/sim/rollbacks.h"
#include "tests/sim/store_fates.h"
#include "tests/sim/transactions/transaction_run.h"
#include "tests/sim/workload.h"
#include "tests/sim/wrong_rows.h"
#include "tests/sim/zone_preferences.h"

namespace rasputin::sim {
namespace {

using range::RangeDescriptor;
using range::RangeId;

// Once all faults have ended, writes must succeed again within so many lease lengths: restart wait,
// election, the slowest back-off of clients, and twice as much for luck.
constexpr int kRecoveryLeases = 10;
constexpr RealTime kWarmUp = 3 * kSecond;
// In a run with damage: how many stores may be replaced, the fewest voters of a range, and how long
// after all other faults it may take until everything is whole.
constexpr int kReplacements = 10;
constexpr size_t kVotersMin = 3;
constexpr RealTime kRepairMax = 120 * kSecond;
// Left-over replicas ask once in a lease length.
constexpr RealTime kSettleMax = 60 * kSecond;
// A range whose move failed rests for up to two minutes, and snapshots leave one after the other.
constexpr RealTime kPlacementMax = 600 * kSecond;

struct NamedWeight {
  const char* name;
  int WorkloadOptions::*weight;
};
constexpr NamedWeight kOperations[] = {
    {"gets", &WorkloadOptions::gets},        {"sets", &WorkloadOptions::sets},
    {"cases", &WorkloadOptions::cases},      {"deletes", &WorkloadOptions::deletes},
    {"scans", &WorkloadOptions::scans},      {"batches", &WorkloadOptions::batches},
    {"counts", &WorkloadOptions::increments}};

std::string OperationsOf(const WorkloadOptions& workload) {
  std::string text;
  for (const NamedWeight& operation : kOperations) {
    if (workload.*operation.weight != 0)
      text += (text.empty() ? "" : " ") + std::string(operation.name);
  }
  return text;
}

WorkloadOptions DrawWorkload(const SimulationOptions& options, Random* random) {
  WorkloadOptions workload;
  workload.clients = static_cast<int>(random->Between(2, 6));
  workload.keys = static_cast<int>(random->Between(2, 12));
  workload.counters = static_cast<int>(random->Between(1, 3));
  workload.think_mean = random->Between(20, 80) * kMillisecond;
  workload.padding_max = random->Chance(0.6) ? 0 : uint64_t{1} << random->Between(6, 11);
  workload.with_id = random->Unit();
  workload.with_read_index = random->Chance(0.5) ? 0 : 0.3;
  int* const weights[] = {&workload.gets,    &workload.sets,  &workload.cases,
                          &workload.deletes, &workload.scans, &workload.batches};
  for (int* weight : weights) {
    if (random->Chance(0.25)) *weight = 0;
  }
  for (const NamedWeight& operation : kOperations) {
    if (options.without.count(operation.name) != 0) workload.*operation.weight = 0;
  }
  if (OperationsOf(workload).empty()) workload.sets = 1;
  if (options.clients_max != 0) workload.clients = std::min(workload.clients, options.clients_max);
  return workload;
}

// One seed in twenty is a contest, unless the options ask for what a contest would undo.
bool IsContest(const SimulationOptions& options) {
  if (options.contest) return true;
  if (options.adjust != nullptr || options.damage || options.placement) return false;
  return options.stores_max == 0 && Random(options.seed).Fork(30).Chance(0.05);
}

bool StartsBefore(const RangeDescriptor& a, const RangeDescriptor& b) {
  return a.start_key() < b.start_key();
}

// Everything of one safety run.
class SafetyRun {
 public:
  explicit SafetyRun(const SimulationOptions& options);
  Report Go();

 private:
  bool Failed() const { return cluster_->checkers().violation().has_value(); }
  bool WaitUntil(const std::function<bool()>& done, RealTime most);
  void Fault();
  void Recover();
  void PlanDamage(ClusterOptions* cluster);
  void JudgeRepair();
  void JudgeRollbacks();
  void PlanPlacement(ClusterOptions* cluster);
  void PlanWrongRows(ClusterOptions* cluster) const;
  void JudgePlacement();
  void Settle();
  void JudgeHistory();
  void JudgeCounters();
  std::vector<RangeDescriptor> SortedRanges();
  bool DirectoryConverges();
  void JudgeDirectory();
  uint64_t SnapshotsInstalled();
  void JudgeReplicas();
  void JudgePermissions();
  void Violate(const std::string& guarantee, const std::string& details) {
    cluster_->checkers().Report(guarantee, details);
  }
  void Count();

  SimulationOptions options_;
  Random random_;
  FaultPlan plan_;
  std::unique_ptr<Cluster> cluster_;
  std::unique_ptr<Workload> workload_;
  std::unique_ptr<Nemesis> nemesis_;
  std::unique_ptr<DirectoryKeeper> directory_;
  std::unique_ptr<MergeDriver> merges_;
  std::unique_ptr<StoreFates> fates_;       // Not in every run.
  std::unique_ptr<Quarantine> quarantine_;  // Not in every run.
  std::unique_ptr<Machines> machines_;      // Not in every run.
  std::unique_ptr<Damage> damage_;
  std::unique_ptr<Rollbacks> rollbacks_;
  std::unique_ptr<PermissionsLoad> permissions_;  // Not in every run.
  std::unique_ptr<WrongRows> wrong_rows_;         // Not in every run.
  std::unique_ptr<ZonePreferences> preferences_;  // Not in every run.
  Report report_;
  std::string listed_;  // By the meta range, when it was last asked.
};

SafetyRun::SafetyRun(const SimulationOptions& options)
    : options_(options), random_(Random(options.seed).Fork(7)) {
  WorkloadOptions workload = DrawWorkload(options, &random_);
  ClusterOptions cluster = DrawCluster(options, &random_);
  plan_ = DrawPlan(&random_);
  if (IsContest(options)) DrawContest(&cluster, &workload, &plan_);
  if (options.adjust != nullptr) options.adjust(&cluster, &workload, &plan_);
  SwitchOff(options.without, &plan_);
  cluster.clients = workload.clients + 3;
  if (options.damage || plan_.rollbacks) PlanDamage(&cluster);
  PlanPlacement(&cluster);
  cluster.permissions =
      cluster.permissions && cluster.front_ends && options.without.count("rights") == 0;
  if (cluster.permissions) ++cluster.clients;
  PlanWrongRows(&cluster);
  cluster_ = std::make_unique<Cluster>(cluster);
  workload_ = std::make_unique<Workload>(cluster_.get(), workload, random_.Fork(1));
  nemesis_ = std::make_unique<Nemesis>(cluster_.get(), plan_, workload_->keys(),
                                       cluster_->ClientEndpoint(workload.clients), random_.Fork(2));
  directory_ = std::make_unique<DirectoryKeeper>(
      cluster_.get(), cluster_->ClientEndpoint(workload.clients + 1), random_.Fork(3));
  merges_ = std::make_unique<MergeDriver>(
      cluster_.get(), cluster_->ClientEndpoint(workload.clients + 2), random_.Fork(6));
  nemesis_->set_merge_driver(merges_.get());
  if (cluster.placement) {
    fates_ = std::make_unique<StoreFates>(
        cluster_.get(), cluster_->ClientEndpoint(workload.clients + 3), random_.Fork(8));
    nemesis_->set_store_fates(fates_.get());
    if (plan_.voters_min >= kVotersMin) cluster_->checkers().set_voters_min(kVotersMin);
  }
  if (cluster.placement && cluster.prefers_zones && cluster.zones > 1) {
    preferences_ = std::make_unique<ZonePreferences>(cluster_.get(), fates_.get(),
                                                     cluster_->ClientEndpoint(workload.clients + 3),
                                                     random_.Fork(20));
  }
  if (!cluster.machines.empty()) {
    machines_ = std::make_unique<Machines>(
        cluster_.get(), plan_, cluster_->ClientEndpoint(workload.clients + 3), random_.Fork(9));
  }
  if (cluster.permissions) {
    permissions_ = std::make_unique<PermissionsLoad>(
        cluster_.get(), cluster_->ClientEndpoint(cluster.clients - 1), random_.Fork(19));
  }
  if (MayEndProcesses(plan_)) cluster_->set_restart_after_failure(kSecond);
  if (!options.damage && !plan_.rollbacks) return;
  quarantine_ = std::make_unique<Quarantine>(
      cluster_.get(), cluster_->ClientEndpoint(workload.clients + 3), random_.Fork(4));
  if (plan_.rollbacks) {
    rollbacks_ = std::make_unique<Rollbacks>(cluster_.get(), quarantine_.get(), random_.Fork(5));
    return;
  }
  damage_ = std::make_unique<Damage>(cluster_.get(), quarantine_.get(), random_.Fork(5));
}

// Front ends know the meta range's members by its first descriptor only; here they all may go.
void SafetyRun::PlanDamage(ClusterOptions* cluster) {
  cluster->front_ends = false;
  cluster->replacements = kReplacements;
  ++cluster->clients;
  plan_.voters_min = kVotersMin;
}

// Where a store may be lost, a range must never get along with two; so only controllers remove.
void SafetyRun::PlanPlacement(ClusterOptions* cluster) {
  cluster->placement = cluster->placement && cluster->front_ends;
  if (!cluster->placement) {
    plan_.drains = plan_.decommissions = plan_.store_losses = false;
    return;
  }
  ++cluster->clients;
  if (plan_.store_losses || plan_.machine_losses || !plan_.changes) plan_.voters_min = SIZE_MAX;
}

// If the only sound replica were lost for good, the range would need a recovery.
void SafetyRun::PlanWrongRows(ClusterOptions* cluster) const {
  Random random = Random(options_.seed).Fork(42);
  random.Next();  // Skipping a number keeps the options that known seeds draw.
  cluster->wrong_rows = !cluster->permissions &&
                        cluster->store.compare_interval < std::chrono::minutes(1) &&
                        cluster->replacements == 0 && !plan_.store_losses &&
                        options_.without.count("wrong-rows") == 0 && random.Chance(0.5);
}

bool SafetyRun::WaitUntil(const std::function<bool()>& done, RealTime most) {
  const RealTime end = cluster_->scheduler().now() + most;
  while (!Failed() && !done() && cluster_->scheduler().now() < end) {
    cluster_->RunFor(20 * kMillisecond);
  }
  return done();
}

void SafetyRun::Fault() {
  cluster_->Start();
  directory_->Start();
  merges_->Start();
  workload_->Start();
  if (permissions_ != nullptr) permissions_->Start();
  cluster_->RunFor(kWarmUp);
  const RealTime lease = cluster_->options().store.lease_duration.count();
  if (!WaitUntil([&] { return workload_->acknowledged() > 0; }, 3 * lease) && !Failed()) {
    Violate("Liveness", "nothing was acknowledged after the first start");
  }
  if (Failed()) return;
  if (cluster_->options().wrong_rows) {
    wrong_rows_ = std::make_unique<WrongRows>(cluster_.get(), Random(options_.seed).Fork(43));
    wrong_rows_->Run(cluster_->scheduler().now() + options_.length);
  }
  nemesis_->Start();
  if (fates_ != nullptr) fates_->Start();
  if (preferences_ != nullptr) preferences_->Start();
  if (machines_ != nullptr) machines_->Start();
  if (quarantine_ != nullptr) quarantine_->Start();
  if (damage_ != nullptr) damage_->Start();
  if (rollbacks_ != nullptr) rollbacks_->Start();
  cluster_->RunFor(options_.length);
}

void SafetyRun::Recover() {
  nemesis_->StopAndHeal();
  if (machines_ != nullptr) machines_->Stop();
  if (rollbacks_ != nullptr) rollbacks_->Stop();
  const RealTime healed = cluster_->scheduler().now();
  const RealTime lease = cluster_->options().store.lease_duration.count();
  // Of those that are left when a store is lost one may need a snapshot before it makes a majority.
  const bool lost = (fates_ != nullptr && fates_->counters().lost > 0) ||
                    (rollbacks_ != nullptr && !rollbacks_->Whole()) ||
                    (quarantine_ != nullptr && quarantine_->Busy());
  const bool recovered = WaitUntil([&] { return workload_->last_mutation() > healed; },
                                   kRecoveryLeases * lease + kSecond + (lost ? kRepairMax : 0));
  report_.recovery = workload_->last_mutation() - healed;
  if (!recovered && !Failed()) Violate("Liveness", "no write succeeded after all faults had ended");
}

// "Repaired without an operator": nothing is damaged, and who was is replaced everywhere.
void SafetyRun::JudgeRepair() {
  damage_->Stop();
  if (!WaitUntil([&] { return damage_->Whole(); }, kRepairMax) && !Failed()) {
    Violate("Repair", "a damaged store is not replaced by the end");
  }
  if (Failed()) return;
  // Where an operator moved replicas as well, the two may take one away that the other had counted.
  const auto find_problem = [this] {
    return damage_->CheckMembers(plan_.changes ? kVotersMin - 1 : kVotersMin);
  };
  // After a restart, replicas show older members until a leader lets them replay their logs.
  if (WaitUntil([&] { return find_problem().empty(); }, kSettleMax) || Failed()) return;
  Violate("Repair", find_problem());
}

void SafetyRun::JudgeRollbacks() {
  if (!WaitUntil([&] { return rollbacks_->Whole(); }, kRepairMax) && !Failed()) {
    Violate("Rollback", "a store that went back in time is not replaced by the end");
  }
  report_.totals = rollbacks_->totals();
}

// What drains leads nothing, what is lost or decommissioned holds nothing where there is room, and
// each range has the replicas that it should have.
void SafetyRun::JudgePlacement() {
  if (machines_ != nullptr && !WaitUntil([&] { return !machines_->IsJoining(); }, kSettleMax)) {
    return Violate("Placement", "a store that a machine has gained cannot join");
  }
  const auto find_problem = [this] {
    const std::string problem = preferences_ == nullptr ? "" : preferences_->Problem();
    return problem.empty() ? fates_->Problem() : problem;
  };
  if (WaitUntil([&] { return find_problem().empty(); }, kPlacementMax) || Failed()) return;
  const std::string problem = find_problem();
  std::optional<std::string> plan;
  fates_->AskPlan([&plan](std::string said) { plan = std::move(said); });
  WaitUntil([&] { return plan.has_value(); }, 20 * kSecond);
  Violate("Placement", absl::StrCat(problem, "; the controller says: ", plan.value_or("nothing")));
}

void SafetyRun::Settle() {
  cluster_->RunFor(2 * kSecond);
  if (Failed()) return;
  workload_->StopStarting();
  if (permissions_ != nullptr) permissions_->Stop();
  if (!WaitUntil([&] { return workload_->Idle(); }, 2 * workload_->options().patience) &&
      !Failed()) {
    Violate("Liveness", "a client's call did not end");
  }
  for (int round = 0; round < 3 && !Failed(); ++round) {
    workload_->ReadAllKeys();
    WaitUntil([&] { return workload_->Idle(); }, 60 * kSecond);
    if (workload_->unread_keys() == 0) break;
  }
  if (!Failed() && workload_->unread_keys() > 0) {
    Violate("Liveness", "a key could not be read after all faults had ended");
  }
}

void SafetyRun::JudgeHistory() {
  const linearizability::History& history = workload_->history();
  linearizability::Verdict verdict = linearizability::CheckLinearizable(history);
  report_.checked_operations = verdict.operations;
  if (verdict.judgement == linearizability::Judgement::kViolation) {
    Violate("Linearizability", absl::StrCat("key ", verdict.key, ": ", verdict.explanation));
  } else if (verdict.judgement == linearizability::Judgement::kUndecided) {
    Violate("Linearizability", "undecided: the search was given up");
  }
  verdict = linearizability::CheckInstants(history);
  if (verdict.judgement != linearizability::Judgement::kLinearizable) {
    Violate("Linearizability", absl::StrCat("key ", verdict.key, ": ", verdict.explanation));
  }
  verdict = linearizability::CheckVersions(history);
  if (verdict.judgement != linearizability::Judgement::kLinearizable) {
    Violate("Versions", absl::StrCat("key ", verdict.key, ": ", verdict.explanation));
  }
}

void SafetyRun::JudgeCounters() {
  for (const auto& [key, tally] : workload_->tallies()) {
    const auto found = workload_->final_values().find(key);
    if (found == workload_->final_values().end()) continue;
    const uint64_t count = Workload::CountOf(found->second);
    if (count >= tally.acknowledged && count <= tally.acknowledged + tally.unknown) continue;
    Violate("Exactly Once",
            absl::StrCat("counter ", key, " ends at ", count, " after ", tally.acknowledged,
                         " acknowledged and ", tally.unknown, " unknown increments"));
  }
}

std::vector<RangeDescriptor> SafetyRun::SortedRanges() {
  std::vector<RangeDescriptor> known;
  for (auto& [range, descriptor] : cluster_->KnownRanges()) known.push_back(std::move(descriptor));
  std::sort(known.begin(), known.end(), StartsBefore);
  return known;
}

// The meta range lists the ranges that the stores hold, after a while.
bool SafetyRun::DirectoryConverges() {
  for (int round = 0; round < 40; ++round) {
    cluster_->RunFor(500 * kMillisecond);
    const std::vector<RangeDescriptor> known = SortedRanges();  // A change may be completed late.
    if (Failed() || !WaitUntil([&] { return directory_->UpToDate(); }, 20 * kSecond)) return false;
    std::vector<RangeDescriptor> listed;
    bool answered = false;
    directory_->ReadAll([&](std::vector<RangeDescriptor> ranges) {
      listed = std::move(ranges);
      answered = true;
    });
    WaitUntil([&] { return answered; }, 20 * kSecond);
    std::sort(listed.begin(), listed.end(), StartsBefore);
    bool same = listed.size() == known.size();
    for (size_t i = 0; same && i < known.size(); ++i) {
      same = known[i].SerializeAsString() == listed[i].SerializeAsString();
    }
    if (same) return true;
    listed_.clear();
    for (const RangeDescriptor& range : listed) listed_ += " " + api::MessageText(range);
  }
  return false;
}

// Every key in exactly one range of the stores, and the meta range says the same.
void SafetyRun::JudgeDirectory() {
  const std::vector<RangeDescriptor> known = SortedRanges();
  std::string expected_start = api::KeyPrefix(api::kMetaCollectionId);
  for (const RangeDescriptor& descriptor : known) {
    if (descriptor.start_key() != expected_start) {
      Violate("One Serving Range", "ranges overlap or leave a gap at the end of the run");
      return;
    }
    expected_start = descriptor.end_key();
  }
  if (!expected_start.empty())
    Violate("One Serving Range", "the last range does not reach the end");
  if (!Failed() && !DirectoryConverges() && !Failed()) {
    Violate("Directory", absl::StrCat("the meta range does not come to list the ", known.size(),
                                      " ranges that the stores hold; it lists:", listed_));
  }
}

uint64_t SafetyRun::SnapshotsInstalled() {
  uint64_t sum = 0;
  for (int i = 0; i < cluster_->stores(); ++i) {
    sum += cluster_->node(i).store_counters().snapshots_installed;
  }
  return sum;
}

// As many snapshots as are owed leave one after the other, and at the lowest rate that is drawn
// each takes half a minute: what is demanded of them is that they go on.
void SafetyRun::JudgeReplicas() {
  if (!WaitUntil([&] { return merges_->Settled(); }, kSettleMax) && !Failed()) {
    return Violate("Convergence", "a merge is neither carried out nor given up");
  }
  uint64_t installed = SnapshotsInstalled();
  const RealTime begin = cluster_->scheduler().now();
  RealTime progress_at = begin;
  while (!Failed() && !ReplicasAgree(cluster_.get(), &report_)) {
    const RealTime now = cluster_->scheduler().now();
    if (now - progress_at > 120 * kSecond || now - begin > 1200 * kSecond) {
      return Violate("Convergence", "the members of a range do not come to hold the same rows");
    }
    cluster_->RunFor(500 * kMillisecond);  // Each look reads all rows.
    if (SnapshotsInstalled() > installed) {
      installed = SnapshotsInstalled();
      progress_at = cluster_->scheduler().now();
    }
  }
}

void SafetyRun::JudgePermissions() {
  if (WaitUntil([&] { return permissions_->Converged(); }, kSettleMax) || Failed()) return;
  Violate("Convergence", "a node does not come to enforce and save the newest rights");
}

void SafetyRun::Count() {
  CountCluster(cluster_.get(), &report_);
  report_.plan = ToString(plan_);
  report_.operations = OperationsOf(workload_->options());
  report_.clients = workload_->options().clients;
  report_.acknowledged = workload_->acknowledged();
  report_.totals.insert(workload_->totals().begin(), workload_->totals().end());
  report_.unknown = workload_->unknown();
  report_.not_executed = workload_->not_executed();
  report_.splits = nemesis_->counters().splits_done;
  report_.merges = merges_->counters().done + nemesis_->counters().merges_done;
  report_.changes_asked = nemesis_->counters().changes_asked;
  report_.changes_done = nemesis_->counters().changes_done;
  if (machines_ != nullptr) machines_->AddTotals(fates_->counters(), &report_.totals);
  if (preferences_ != nullptr)
    report_.totals["changes of the preferred zone"] = preferences_->updates();
  if (damage_ != nullptr) report_.damage = damage_->report();
  if (options_.keep_history) report_.history = workload_->history();
}

Report SafetyRun::Go() {
  Fault();
  if (!Failed()) Recover();
  if (!Failed() && damage_ != nullptr) JudgeRepair();
  if (!Failed() && rollbacks_ != nullptr) JudgeRollbacks();
  if (!Failed()) Settle();
  if (!Failed() && fates_ != nullptr) JudgePlacement();
  // What clients saw is judged whatever else was found: it says more.
  if (!Failed()) JudgeReplicas();
  if (!Failed()) JudgeDirectory();
  if (!Failed() && permissions_ != nullptr) JudgePermissions();
  if (!Failed()) JudgeHistory();
  if (!Failed()) JudgeCounters();
  if (!Failed()) JudgeTurns(cluster_.get());
  Count();
  return std::move(report_);
}

}  // namespace

Report Simulate(const SimulationOptions& options) {
  if (options.collections || options.keyspaces) return collections::RunCollections(options);
  if (options.transactions) return transactions::RunTransactions(options);
  return options.liveness ? RunLiveness(options) : SafetyRun(options).Go();
}

}  // namespace rasputin::sim
