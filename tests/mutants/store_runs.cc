// The situations of store_runs.h.

#include "tests/mutants/store_runs.h"

#include <glog/logging.h>

#include <chrono>
#include <memory>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "range/offline/plan_execution.h"
#include "range/testing/cold_cluster.h"
#include "range/testing/copy_runs.h"
#include "range/testing/election_runs.h"
#include "range/testing/growth_model.h"
#include "range/testing/merge_steps.h"
#include "range/testing/test_cluster.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "server/front/testing/late_rollback.h"

namespace rasputin::mutants {
namespace {

constexpr uint64_t kRange = 2;
constexpr char kKey[] = "k";

// A client that asks a store which does not lead.
void AskForARead(range::TestCluster* cluster, int store) {
  const auto descriptor = cluster->Descriptor(store, kRange);
  if (!descriptor.has_value()) return;
  range::Request request;
  request.range = range::RangeId(kRange);
  request.generation = range::Generation(descriptor->generation());
  request.operation = kv::Operation::kGet;
  request.first_key = request.last_key = descriptor->start_key();
  request.body = absl::Cord(range::GetBody(kKey));
  cluster->Call(store, std::move(request));
}

// A leader leaves the range by its own last act, and not one of its releases arrives. Its store is
// there and goes on to extend its promises and to be promised to, so nothing ends the bindings of
// those who stay but a word of that store [H-7] [H-11].
std::string LeaderLeaves(uint64_t seed) {
  range::TestClusterOptions options;
  options.stores = 4;
  options.store.seed = seed;
  range::TestCluster cluster(options);
  CHECK(cluster.RunUntil([&] { return cluster.Leader(kRange) != 0; }));
  CHECK(cluster.AddVoter(kRange, 4));
  const int leader = cluster.Leader(kRange);
  const range::StoreId left(static_cast<uint64_t>(leader));
  cluster.drop = [left](const consensus::Message& message) {
    return message.from_store == left && message.range == range::RangeId(kRange) &&
           std::holds_alternative<consensus::Release>(message.body);
  };
  std::vector<int> others;
  for (int store = 1; store <= 4; ++store) {
    if (store != leader) others.push_back(store);
  }
  CHECK(cluster.SetVoters(kRange, others));
  CHECK(cluster.RunUntil([&] { return !cluster.Descriptor(leader, kRange).has_value(); }));
  cluster.drop = nullptr;
  for (int second = 0; second < 20 && cluster.Leader(kRange) == 0; ++second) {
    for (const int store : others) AskForARead(&cluster, store);
    cluster.RunFor(1000);
  }
  return cluster.Leader(kRange) != 0 ? "" : "Liveness: nobody leads 10 D after the leader left";
}

// A leader that has earned a read permit hands the range over.
std::string HandsOverWithAPermit(uint64_t seed) {
  range::TestClusterOptions options;
  options.store.seed = seed;
  range::TestCluster cluster(options);
  range::MergeSteps steps(&cluster);
  std::shared_ptr<const range::ReadPermit> permit;
  cluster.on_permit = [&permit](const auto& granted) { permit = granted; };
  steps.Set(kRange, kKey, "v");
  cluster.RunFor(100);
  steps.Value(kRange, kKey);
  CHECK(permit != nullptr);
  bool holds = false;
  cluster.drop = [&](const consensus::Message& message) {
    holds |=
        std::holds_alternative<consensus::Release>(message.body) && permit->Holds(cluster.Now());
    return false;
  };
  CHECK(steps.Lead(kRange, cluster.Leader(kRange) % 3 + 1));
  return holds ? "No Preemption: a store may still read after it has let the others vote" : "";
}

// A store starts a year ahead, and wins an election before any lease message has reached it [T-2].
std::string LeadsBeforeHearingAClock(uint64_t seed) {
  range::TestClusterOptions options;
  options.store.seed = seed;
  range::TestCluster cluster(options);
  range::MergeSteps steps(&cluster);
  CHECK(steps.Lead(kRange, 2));
  cluster.RunFor(1000);
  cluster.Crash(1);
  cluster.Crash(2);
  cluster.SetWallError(1, int64_t{365} * 86'400'000);
  cluster.deaf_to_leases = 1;
  cluster.drop = [](const consensus::Message& message) {
    return message.from_store == range::StoreId(3) &&
           std::holds_alternative<consensus::ProbeRequest>(message.body);
  };
  cluster.Restart(1);
  const auto describe = [&] {
    return *cluster.store(1).DescribeReplica(cluster.NowAt(1), range::RangeId(kRange));
  };
  CHECK(cluster.RunUntil([&] { return describe().role == consensus::Role::kLeader; }));
  cluster.RunFor(20);
  range::Request request;
  request.range = range::RangeId(kRange);
  request.generation = range::Generation(describe().descriptor.generation());
  request.operation = kv::Operation::kSet;
  request.first_key = request.last_key = range::DefaultKey(kKey);
  request.body = absl::Cord(range::SetBody(kKey, "v"));
  const range::Response response = cluster.Call(1, std::move(request));
  kv::v1::SetResponse set;
  if (response.outcome == range::Outcome::kOk)
    CHECK(set.ParseFromString(std::string(response.body)));
  const auto true_ms = static_cast<uint64_t>(cluster.Now().wall_us / 1000);
  return set.version() >> 16 > true_ms + 60'000 ? "True Time: a version lies a year ahead" : "";
}

// ---- Merges of range 2 with range 10, which was split off it at "m" and holds "z".

constexpr uint64_t kRight = 10;

struct MergeRun {
  explicit MergeRun(uint64_t seed, int stores = 0) : MergeRun(Options(seed, stores)) {}
  explicit MergeRun(const range::TestClusterOptions& options) : cluster(options), steps(&cluster) {
    CHECK(steps.Set(kRange, "z", "old").outcome == range::Outcome::kOk);
    CHECK(steps.Split(kRange, "m", kRight).outcome == range::Outcome::kOk);
    CHECK(steps.Lead(kRange, 1));
    CHECK(steps.Lead(kRight, 2));
  }

  static range::TestClusterOptions Options(uint64_t seed, int stores) {
    range::TestClusterOptions options;
    options.stores = stores;
    options.store.seed = seed;
    return options;
  }

  // A request for "z" under the range's generation, to the store given.
  range::Response Call(uint64_t range, int store, kv::Operation operation, const std::string& body,
                       std::optional<kv::RequestId> id) {
    range::Request request;
    request.range = range::RangeId(range);
    request.generation = range::Generation(cluster.Descriptor(store, range)->generation());
    request.operation = operation;
    request.first_key = request.last_key = range::DefaultKey("z");
    request.body = absl::Cord(body);
    request.id = id;
    return cluster.Call(store, std::move(request));
  }

  range::TestCluster cluster;
  range::MergeSteps steps;
};

// The right range's leader does not hear of the merge, and is asked.
std::string AsksTheFrozenRange(uint64_t seed) {
  MergeRun run(seed);
  run.steps.CutOff(kRange, 2);
  CHECK(run.steps.Merge(kRange, kRight).outcome == range::Outcome::kOk);
  CHECK(run.steps.Set(kRange, "z", "new").outcome == range::Outcome::kOk);
  const range::Response read =
      run.Call(kRight, 2, kv::Operation::kGet, range::GetBody("z"), std::nullopt);
  if (read.outcome != range::Outcome::kOk || range::ValueOf(read) == "new") return "";
  return "Linearizability: a read misses what was written to the merged range";
}

// A write to the right range is repeated after the merge and after another write.
std::string RepeatsAfterAMerge(uint64_t seed) {
  MergeRun run(seed);
  const kv::RequestId id{7, 1, 0, static_cast<uint64_t>(run.cluster.Now().wall_us / 1000)};
  const std::string body = range::SetBody("z", "once");
  CHECK(run.Call(kRight, 2, kv::Operation::kSet, body, id).outcome == range::Outcome::kOk);
  CHECK(run.steps.Merge(kRange, kRight).outcome == range::Outcome::kOk);
  CHECK(run.steps.Set(kRange, "z", "later").outcome == range::Outcome::kOk);
  run.Call(kRange, run.cluster.Leader(kRange), kv::Operation::kSet, body, id);
  return run.steps.Value(kRange, "z") == "later" ? "" : "Exactly Once: a write was executed twice";
}

// A member of the right range does not get the freeze.
std::string FreezesWithoutAMember(uint64_t seed) {
  MergeRun run(seed);
  CHECK(run.steps.Note(kRange, kRight).outcome == range::Outcome::kOk);
  run.steps.CutOff(kRight, 3);
  const range::Response frozen = run.steps.Freeze(kRange, kRight);
  if (frozen.outcome == range::Outcome::kOk) {
    run.steps.Absorb(kRange, range::MergeSteps::Frozen(frozen));
  }
  run.cluster.drop = nullptr;
  return run.cluster.Converges(kRange) ? "" : "Convergence: a member cannot apply the merge";
}

// What was frozen is merged after the merge was given up and the right range went on.
std::string MergesAfterGivingUp(uint64_t seed) {
  MergeRun run(seed);
  CHECK(run.steps.Note(kRange, kRight).outcome == range::Outcome::kOk);
  const auto frozen = range::MergeSteps::Frozen(run.steps.Freeze(kRange, kRight));
  const range::RangeDescriptor noted = run.steps.Of(kRange);
  storage::v1::MergeAbandon abandon;
  abandon.set_right_range_id(kRight);
  abandon.set_right_generation(noted.merge().right_generation());
  run.steps.Step(kRange, kv::Operation::kMergeAbandon, abandon.SerializeAsString());
  storage::v1::ThawRange thaw;
  thaw.set_left_range_id(kRange);
  thaw.set_right_generation(noted.merge().right_generation());
  run.steps.Step(kRight, kv::Operation::kThaw, thaw.SerializeAsString());
  CHECK(run.steps.Set(kRight, "z", "new").outcome == range::Outcome::kOk);
  const bool merged = run.steps.Absorb(kRange, frozen).outcome == range::Outcome::kOk;
  return merged ? "One Serving Range: a merge that was abandoned was carried out" : "";
}

// All stores lose what their engines have not flushed, the merge with it.
std::string CrashesAfterAMerge(uint64_t seed) {
  MergeRun run(seed);
  for (int id = 1; id <= 3; ++id) {
    CHECK(run.cluster.engine(id).StartFlush().ok());
    run.cluster.engine(id).CompleteFlush();
  }
  CHECK(run.steps.Set(kRight, "z", "new").outcome == range::Outcome::kOk);
  CHECK(run.steps.Merge(kRange, kRight).outcome == range::Outcome::kOk);
  run.cluster.RunFor(3000);
  for (int id = 1; id <= 3; ++id) run.cluster.Crash(id);
  for (int id = 1; id <= 3; ++id) {
    const absl::Status opened = run.cluster.TryRestart(id);
    if (!opened.ok()) return "Process: a store does not start again: " + opened.ToString();
  }
  return run.steps.Value(kRange, "z") == "new" ? "" : "Durability: an acknowledged write is gone";
}

// The right range's leader has a clock that is ahead.
std::string MergesWithAWrongClock(uint64_t seed) {
  range::TestClusterOptions options = MergeRun::Options(seed, 0);
  options.store.follows_fastest_clock = false;
  MergeRun run(options);
  run.cluster.RunFor(3000);
  run.cluster.SetWallError(2, 900);  // A store would not follow a greater error [T-2].
  const auto version = [](const range::Response& response) {
    kv::v1::SetResponse set;
    CHECK(set.ParseFromString(std::string(response.body)));
    return set.version();
  };
  const uint64_t right = version(run.steps.Set(kRight, "z", "1"));
  CHECK(run.steps.Merge(kRange, kRight).outcome == range::Outcome::kOk);
  if (version(run.steps.Set(kRange, "z", "2")) > right) return "";
  return "Versions: a version went backwards";
}

// A store has not got to the merge for a while; its replica of the right range asks meanwhile.
std::string LagsBehindAMerge(uint64_t seed) {
  MergeRun run(seed);
  run.steps.CutOff(kRange, 3);
  CHECK(run.steps.Merge(kRange, kRight).outcome == range::Outcome::kOk);
  run.cluster.RunFor(20'000);
  run.cluster.drop = nullptr;
  return run.cluster.Converges(kRange) ? "" : "Convergence: a member cannot apply the merge";
}

// The store then leaves the merged range; its replica of the right one is left over.
std::string LeavesAMergedRange(uint64_t seed) {
  MergeRun run(seed, 4);
  run.steps.CutOff(kRange, 3);
  CHECK(run.steps.Merge(kRange, kRight).outcome == range::Outcome::kOk);
  CHECK(run.cluster.AddVoter(kRange, 4));
  CHECK(run.cluster.SetVoters(kRange, {1, 2, 4}));
  run.cluster.drop = nullptr;
  const bool gone = run.cluster.RunUntil([&] { return run.steps.IsGone(3, kRight); }, 60'000);
  return gone ? "" : "Convergence: a replica of a range that is no more stays for ever";
}

// The only survivor has the freeze, but not the note from which its left range would thaw that.
std::string RecoversAFrozenRange(uint64_t seed) {
  MergeRun run(seed);
  run.steps.CutOff(kRange, 3);
  CHECK(run.steps.Note(kRange, kRight).outcome == range::Outcome::kOk);
  CHECK(run.steps.Freeze(kRange, kRight).outcome == range::Outcome::kOk);
  for (int id = 1; id <= 3; ++id) run.cluster.Crash(id);
  run.cluster.drop = nullptr;
  range::StoreOptions options;
  options.lease_duration = std::chrono::milliseconds(1);
  auto store = range::OfflineStore::Open(options, &run.cluster.directory(3), &run.cluster.engine(3),
                                         run.cluster.Now())
                   .value();
  const std::vector<range::StoreId> lost = {range::StoreId(1), range::StoreId(2)};
  const auto plan = range::PlanRecovery({store->Survey(/*with_leased_keys=*/false).value()}, lost);
  CHECK(range::Store::ForgetStores(&run.cluster.directory(3), lost).ok());
  CHECK(range::ExecutePlan(*plan, store.get(), [](const auto&) { return absl::OkStatus(); }).ok());
  store.reset();
  run.cluster.Restart(3);
  const bool serves = run.steps.Set(kRight, "z", "new").outcome == range::Outcome::kOk;
  return serves ? "" : "Liveness: a revived range takes no writes";
}

std::string FreezesAfterAThaw(uint64_t seed) {
  return MergeRun(seed).steps.FreezeAfterAThaw(kRange, kRight);
}

std::string AbsorbsTwice(uint64_t seed) {
  return MergeRun(seed).steps.AbsorbTwice(kRange, kRight, /*by_snapshot=*/false);
}

std::string AbsorbsALeftover(uint64_t seed) {
  range::TestClusterOptions options = MergeRun::Options(seed, 0);
  options.store.flush_bytes = 1000;
  options.store.log_retain_sizes = 0;
  options.store.log_retain_bytes = 2000;
  options.store.log_retain_dead_bytes = 1000;
  options.complete_flushes = true;
  return MergeRun(options).steps.AbsorbTwice(kRange, kRight, /*by_snapshot=*/true);
}

constexpr StoreRun kRuns[] = {
    {"growth", range::RunGrowth},
    {"leader-leaves", LeaderLeaves},
    {"hands-over-permit", HandsOverWithAPermit},
    {"leads-before-clock", LeadsBeforeHearingAClock},
    {"recovers-frozen", RecoversAFrozenRange},
    {"scans-beside-write", [](uint64_t s) { return range::ColdCluster(s).ScanBesideAWrite(); }},
    {"scans-up-to-lock", [](uint64_t s) { return range::ColdCluster(s).ScanUpToALock(); }},
    {"repeats-behind-split",
     [](uint64_t s) { return range::ColdCluster(s).RepeatBehindAColdSplit(); }},
    {"asks-frozen", AsksTheFrozenRange},
    {"repeats-after-merge", RepeatsAfterAMerge},
    {"freezes-without-member", FreezesWithoutAMember},
    {"merges-after-giving-up", MergesAfterGivingUp},
    {"crashes-after-merge", CrashesAfterAMerge},
    {"merges-wrong-clock", MergesWithAWrongClock},
    {"lags-behind-merge", LagsBehindAMerge},
    {"leaves-merged-range", LeavesAMergedRange},
    {"freezes-after-thaw", FreezesAfterAThaw},
    {"absorbs-twice", AbsorbsTwice},
    {"absorbs-leftover", AbsorbsALeftover},
    {"leader-after-copy", range::ChangesLeaderAfterACopy},
    {"leader-during-copy", range::ChangesLeaderDuringACopy},
    {"outgrows-log-budget", range::OutgrowsTheLogBudget},
    {"outruns-receiver", range::OutrunsAReceiver},
    {"loses-receiver", range::LosesAReceiver},
    {"reports-copy", range::ReportsAnAdvancingCopy},
    {"small-disk", range::CopiesOntoASmallDisk},
    {"beside-large-copy", range::CopiesBesideALargeCopy},
    {"starts-alone", range::StartsAloneWithManyRanges},
    {"beside-dead-ranges", range::FailsOverBesideDeadRanges},
    {"late-rollback", [](uint64_t) { return server::RollsBackLate(); }},
};

}  // namespace

const StoreRun* FindStoreRun(const std::string& name) {
  for (const StoreRun& run : kRuns) {
    if (name == run.name) return &run;
  }
  return nullptr;
}

}  // namespace rasputin::mutants
