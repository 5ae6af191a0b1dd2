// See collection_run.h.

#include "tests/sim/collections/collection_run.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "range/types/formats.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "tests/sim/cluster_draw.h"
#include "tests/sim/cluster_report.h"
#include "tests/sim/collections/async_workload.h"
#include "tests/sim/collections/blob_workload.h"
#include "tests/sim/collections/interval_workload.h"
#include "tests/sim/collections/keyspace_users_workload.h"
#include "tests/sim/collections/keyspace_workload.h"
#include "tests/sim/collections/log_workload.h"
#include "tests/sim/collections/object_workload.h"
#include "tests/sim/collections/recipe_workload.h"
#include "tests/sim/collections/samples_workload.h"
#include "tests/sim/collections/senders_workload.h"
#include "tests/sim/collections/tenants_workload.h"
#include "tests/sim/collections/timeseries_workload.h"
#include "tests/sim/collections/troupe.h"
#include "tests/sim/store_fates.h"

namespace rasputin::sim::collections {

namespace {

constexpr char kFlipped[] = "a bit was flipped in a bulk file";

std::vector<WorkloadKind> Kinds(bool keyspaces) {
  // The keyspace with users comes first, because the other one wants new neighbours behind it.
  if (keyspaces) return {KeyspaceUsersWorkload(), keyspace::KeyspaceWorkload()};
  std::vector<WorkloadKind> kinds;
  kinds.push_back(AsyncWorkload());
  // It comes last, so that its audit also covers what the others delete at their end.
  kinds.push_back(BlobWorkload());
  kinds.push_back(ObjectWorkload());
  kinds.push_back(LogWorkload());
  kinds.push_back(TimeseriesWorkload());
  kinds.push_back(RecipeWorkload());
  kinds.push_back(SendersWorkload());
  kinds.push_back(TenantsWorkload());
  kinds.push_back(SamplesWorkload());
  kinds.push_back(IntervalWorkload());
  return kinds;
}

struct Setup {
  std::vector<WorkloadKind> kinds;
  ClusterOptions cluster;
  LoadOptions load;
  FaultPlan plan;
  std::set<std::string> actions;  // Names what the load has, as `--without` takes it.
};

LoadOptions DrawLoad(Random* random) {
  LoadOptions load;
  load.clients = static_cast<int>(random->Between(2, 3));
  load.actions = 5 - load.clients;
  load.subscribers = 0.7 * random->Unit();
  load.snapshots = 0.4 * random->Unit();
  load.repeated = 0.4 * random->Unit();
  load.reshaped = 0.1 + 0.5 * random->Unit();
  load.aimed = random->Chance(0.6) ? 0.1 * random->Unit() : 0;
  load.held_back = random->Chance(0.5) ? 0.1 * random->Unit() : 0;
  load.held_back_mean = kMillisecond << random->Between(2, 8);
  constexpr RealTime kOffsetsMs[] = {0, 0, 1, 5, 20, 20, 100, 400};
  load.clock_offset_max = kOffsetsMs[random->Below(8)] * kMillisecond;
  load.flips = random->Chance(0.3) ? static_cast<int>(random->Between(1, 6)) : 0;
  return load;
}

void LeaveOut(const SimulationOptions& options, Setup* setup) {
  LoadOptions& load = setup->load;
  for (const std::string& name : options.without) {
    load.workloads.erase(name);
    load.settings[name] = INT64_MIN;
  }
  setup->actions = load.workloads;
  const auto consider = [&](const char* name, auto* setting) {
    if (options.without.count(name) != 0) *setting = {};
    if (*setting) setup->actions.insert(name);
  };
  consider("subscribers", &load.subscribers);
  consider("snapshots", &load.snapshots);
  consider("repeated", &load.repeated);
  consider("reshaped", &load.reshaped);
  consider("aimed", &load.aimed);
  consider("held_back", &load.held_back);
  consider("clock_offset_max", &load.clock_offset_max);
  consider("flips", &load.flips);
  consider("upgrade", &load.upgrade);
  SwitchOff(options.without, &setup->plan);
  if (options.clients_max != 0) load.clients = std::min(load.clients, options.clients_max);
}

Setup DrawSetup(const SimulationOptions& options) {
  Random random = Random(options.seed).Fork(22);
  Setup setup{Kinds(options.keyspaces),
              DrawCluster(options, &random),
              DrawLoad(&random),
              DrawPlan(&random),
              {}};
  ClusterOptions& cluster = setup.cluster;
  FaultPlan& plan = setup.plan;
  DrawShortRun(options, &random, &cluster, &plan);
  cluster.speed.flush_mean = kMillisecond << random.Between(2, 7);
  for (const WorkloadKind& kind : setup.kinds) {
    setup.load.workloads.insert(kind.name);
    if (kind.tune == nullptr) continue;  // It draws nothing, so older seeds keep their setup.
    Random own(random.Next());
    kind.tune(&own, &cluster);
  }
  if (options.keyspaces) setup.load.burst_interval_mean /= 2;  // There are only two workloads.
  if (random.Chance(0.5)) cluster.store.bulk_beside_keys_bytes = 512;
  // Other workloads make calls that need the newest cluster version.
  if (options.aim == nullptr && !options.keyspaces && options.without.count("senders") == 0 &&
      random.Chance(0.08)) {
    setup.load.upgrade = true;
    setup.load.workloads = {"senders", "samples", "timeseries"};
  }
  if (options.aim != nullptr) options.aim(&cluster, &setup.load, &plan);
  LeaveOut(options, &setup);
  cluster.front.history.permit_duration = cluster.store.lease_duration;
  if (!cluster.placement) plan.drains = plan.decommissions = plan.store_losses = false;
  if (setup.load.upgrade) {
    cluster.cluster_version = range::kOldestClusterVersion;
    plan.decommissions = plan.store_losses = false;
  }
  // A damaged value must have a copy on another store.
  if (setup.load.flips > 0) {
    plan.voters_min = 3;
    plan.store_losses = false;
  }
  if (plan.store_losses) plan.voters_min = SIZE_MAX;
  return setup;
}

class CollectionRun {
 public:
  explicit CollectionRun(const SimulationOptions& options)
      : length_(options.length), setup_(DrawSetup(options)) {}
  Report Go();

 private:
  struct KnownRange {
    range::RangeDescriptor descriptor;
    consensus::Index applied;
    Troupe* troupe = nullptr;
  };

  void OnDescriptor(const range::RangeDescriptor& descriptor);
  void OnApplied(int node, range::RangeId range, consensus::Index index, const absl::Cord& bytes);
  RealTime HoldBack(int from, const server::ForwardRequest& request);
  void Tick();
  void Prepare();
  void PlanFlips();
  void Upgrade();
  void Disturb();
  void Recover();
  void AwaitEqualReplicas();
  void Finish();
  void Count();

  const RealTime length_;
  const Setup setup_;
  Stage stage_{setup_.cluster, setup_.load};
  Cluster& cluster_ = stage_.cluster;
  std::deque<Troupe> troupes_;
  std::map<range::RangeId, KnownRange> ranges_;
  RealTime held_until_ = 0;
  std::optional<Nemesis> nemesis_;
  std::optional<StoreFates> fates_;
  Report report_;
};

void CollectionRun::OnDescriptor(const range::RangeDescriptor& descriptor) {
  KnownRange& known = ranges_[range::RangeId(descriptor.range_id())];
  if (descriptor.generation() <= known.descriptor.generation()) return;
  if (known.troupe != nullptr) known.troupe->OnRangeChanged(known.descriptor, descriptor);
  known.descriptor = descriptor;
  for (Troupe& troupe : troupes_) {
    if (troupe.Owns(descriptor.collection_id())) known.troupe = &troupe;
  }
}

void CollectionRun::OnApplied(int node, range::RangeId range, consensus::Index index,
                              const absl::Cord& bytes) {
  KnownRange& known = ranges_[range];
  const bool first = index > known.applied;
  if (first) known.applied = index;
  if (known.troupe == nullptr) return;
  const absl::StatusOr<kv::Command> command = kv::DecodeCommand(bytes);
  if (command.ok()) known.troupe->workload().OnApplied(node, range, *command, first);
}

RealTime CollectionRun::HoldBack(int from, const server::ForwardRequest& request) {
  if (stage_.ending) return 0;
  RealTime delay = stage_.random.Chance(setup_.load.held_back)
                       ? stage_.random.ExponentialNs(setup_.load.held_back_mean)
                       : 0;
  for (Troupe& troupe : troupes_)
    delay = std::max(delay, troupe.workload().HoldBack(from, request));
  held_until_ = std::max(held_until_, stage_.now() + delay);
  return delay;
}

void CollectionRun::Tick() {
  if (nemesis_ && !stage_.ending && setup_.plan.wall_steps && stage_.random.Chance(0.3))
    stage_.clocks.Step(stage_.SomeNode());
  stage_.clocks.Exchange();
  stage_.After(100 * kMillisecond, [this] { Tick(); });
}

void CollectionRun::Prepare() {
  stage_.splits = setup_.plan.splits;
  cluster_.set_restart_after_failure(200 * kMillisecond);
  cluster_.set_applied_listener(
      [this](int node, range::RangeId range, consensus::Index index, const absl::Cord& bytes) {
        OnApplied(node, range, index, bytes);
      });
  for (int node = 0; node < cluster_.stores() && setup_.load.upgrade; ++node) {
    server::UpgradeOptions upgrade;
    upgrade.period = std::chrono::seconds(1);
    stage_.manifests[node].Record(range::kOldestClusterVersion, range::kOldestClusterVersion);
    cluster_.node(node).SetProgram(upgrade, &stage_.manifests[node]);
  }
  cluster_.Start();
  Tick();
  for (const WorkloadKind& kind : setup_.kinds) {
    if (setup_.load.workloads.count(kind.name) != 0 && !stage_.Failed())
      troupes_.emplace_back(kind, setup_.plan, &stage_);
  }
  for (const auto& [id, range] : cluster_.checkers().ranges()) {
    OnDescriptor(range);
    const int leader = cluster_.LeadingNode(id);
    if (leader >= 0 && stage_.random.Chance(0.5))
      cluster_.node(leader).TransferLease(id, range::StoreId(1 + stage_.random.Below(3)));
  }
  cluster_.AddDescriptorListener(
      [this](int, const range::RangeDescriptor& descriptor, bool) { OnDescriptor(descriptor); });
}

void CollectionRun::PlanFlips() {
  stage_.situations[kFlipped] = 0;
  Node* const victim = &cluster_.node(stage_.SomeNode());
  for (int flip = 0; flip < setup_.load.flips; ++flip) {
    stage_.After(stage_.random.Between(0, length_), [this, victim] {
      if (victim->FlipBlobBit(&stage_.random)) stage_.Hit(kFlipped);
    });
  }
}

void CollectionRun::Upgrade() {
  stage_.Call(Rpc::kClusterFinishUpgrade, admin::v1::FinishUpgradeRequest(),
              [this](const Reply& reply) {
                if (!reply.ok()) stage_.After(100 * kMillisecond, [this] { Upgrade(); });
              });
}

void CollectionRun::Disturb() {
  PlanFlips();
  if (setup_.load.upgrade)
    stage_.After(stage_.random.Between(0, length_ / 2), [this] { Upgrade(); });
  FaultPlan plan = setup_.plan;
  plan.wall_steps = plan.splits = plan.merges = false;  // Tick and the troupes do these.
  nemesis_.emplace(&cluster_, plan, std::vector<std::string>(), cluster_.ClientEndpoint(0),
                   stage_.random.Fork(2));
  if (setup_.cluster.placement) {
    fates_.emplace(&cluster_, cluster_.ClientEndpoint(1), stage_.random.Fork(3));
    nemesis_->set_store_fates(&*fates_);
    fates_->Start();
  }
  nemesis_->Start();
  cluster_.set_forward_listener(
      [this](int from, const server::ForwardRequest& request) { return HoldBack(from, request); });
  for (Troupe& troupe : troupes_) troupe.Start();
  cluster_.RunFor(length_);
}

void CollectionRun::Recover() {
  stage_.ending = true;
  nemesis_->StopAndHeal();
  stage_.clocks.Align();
  const RealTime healed = stage_.now();
  for (const Troupe& troupe : troupes_) stage_.Await([&] { return troupe.Unfinished(); });
  stage_.Await([this] { return stage_.open_writes == 0 ? "" : "a write does not end"; });
  report_.recovery = stage_.now() - healed;
  stage_.Await([this] { return stage_.now() > held_until_ ? "" : "a request is held back"; });
  AwaitEqualReplicas();
}

void CollectionRun::AwaitEqualReplicas() {
  stage_.Await([this]() -> std::string {
    // Replicas that have all just restarted may agree on an old state.
    for (const auto& [id, range] : cluster_.checkers().ranges()) {
      if (cluster_.ServingNode(id) < 0) return absl::StrCat("nobody serves range ", id.value());
    }
    return ReplicasAgree(&cluster_, &report_)
               ? ""
               : "the members of a range do not come to hold the same rows";
  });
}

void CollectionRun::Finish() {
  for (int number = 0; number < cluster_.stores() && setup_.load.flips > 0; ++number) {
    const Node& node = cluster_.node(number);
    stage_.Await([&] {
      return node.retired() || node.blob_disk().TakeAudit().damaged_values == 0
                 ? ""
                 : "a damaged value is not repaired";
    });
  }
  for (Troupe& troupe : troupes_) troupe.AwaitFeeds();
  for (Troupe& troupe : troupes_) {
    if (!stage_.Failed()) troupe.workload().Finish();
  }
  AwaitEqualReplicas();
  for (Troupe& troupe : troupes_) {
    if (!stage_.Failed()) troupe.Judge();
  }
  JudgeTurns(&cluster_, stage_.explained_turns);
}

void CollectionRun::Count() {
  CountCluster(&cluster_, &report_);
  stage_.totals["stores lost by damage in the replay of a split"] = cluster_.replays_given_up();
  report_.plan = ToString(setup_.plan);
  report_.operations = absl::StrCat(absl::StrJoin(setup_.actions, " "), " ",
                                    absl::StrJoin(stage_.raised_settings, " "));
  report_.clients = setup_.load.clients;
  report_.acknowledged = stage_.calls.answered;
  report_.unknown = stage_.calls.unknown;
  report_.not_executed = stage_.calls.refused;
  const auto take = [this](const char* name) {
    const auto total = stage_.totals.extract(name);
    return total ? total.mapped() : 0;
  };
  report_.splits = take("splits");
  report_.merges = take("merges");
  if (nemesis_) {
    report_.changes_asked = nemesis_->counters().changes_asked + take("moves asked for");
    report_.changes_done = nemesis_->counters().changes_done + take("moves done");
  }
  report_.totals = stage_.totals;
  report_.named_situations = stage_.situations;
}

Report CollectionRun::Go() {
  Prepare();
  if (!stage_.Failed()) Disturb();
  if (!stage_.Failed()) Recover();
  if (!stage_.Failed()) Finish();
  Count();
  return std::move(report_);
}

}  // namespace

std::set<std::string> WorkloadNames() {
  std::set<std::string> names;
  for (const WorkloadKind& kind : Kinds(/*keyspaces=*/false)) names.insert(kind.name);
  return names;
}

Report RunCollections(const SimulationOptions& options) { return CollectionRun(options).Go(); }

}  // namespace rasputin::sim::collections
