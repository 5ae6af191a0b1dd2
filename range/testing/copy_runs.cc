// See copy_runs.h.

#include "range/testing/copy_runs.h"

#include <glog/logging.h>

#include <chrono>
#include <functional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "range/testing/merge_steps.h"
#include "range/testing/test_cluster.h"

namespace rasputin::range {
namespace {

// Range 2 holds 200 kB on stores 1 to 3. A copy to store 4 takes four seconds, and that store then
// takes about 160 kB of log a second. The fixed limits of the log are far too small for that.
class CopyRun : private Completion {
 public:
  static constexpr uint64_t kRange = 2;
  static constexpr uint64_t kKeys = 200;

  static TestClusterOptions Options(uint64_t seed) {
    TestClusterOptions options;
    options.stores = 4;
    options.seed = seed;
    options.complete_flushes = true;
    StoreOptions& store = options.store;
    store.steps_aside = false;
    store.flush_bytes = store.log_retain_dead_bytes = 2'000;
    store.log_retain_bytes = store.in_flight_bytes_max = 8'000;
    store.append_bytes_max = 2'000;
    store.dead_after = std::chrono::seconds(1);
    store.snapshot_bytes_per_second_max = 50'000;
    store.copy_paced_bytes_per_second_min = 4'000;
    return options;
  }

  explicit CopyRun(const TestClusterOptions& options) : cluster(options), steps(&cluster) {
    for (uint64_t i = 0; i < kKeys; ++i) steps.Set(kRange, KeyOf(i), std::string(1'000, 'v'));
    CHECK(steps.Lead(kRange, 1));
  }

  // Lets store 3 die, and returns when its replacement has a part of its snapshot.
  void BeginRepair() {
    cluster.Crash(3);
    WriteFor(4'000);
    CHECK(cluster.AddLearner(kRange, receiver));
    AwaitCopy();
  }
  void AwaitCopy() {
    CHECK(WriteUntil([this] { return Counters(receiver).snapshot_bytes_staged > 40'000; }));
  }

  // Overwrites a key every `write_interval_ms`, unless eight writes are unanswered.
  bool WriteUntil(const std::function<bool()>& done, int milliseconds = 40'000) {
    for (int i = 0; i < milliseconds && !done(); ++i) {
      if (++ticks_ % write_interval_ms == 0 && sent_ < answered_ + 8) Write();
      cluster.StallLog(receiver, ticks_ % 50 != 0);
      cluster.RunFor(1);
    }
    cluster.StallLog(receiver, false);
    return done();
  }
  // Returns how many writes have succeeded meanwhile.
  uint64_t WriteFor(int milliseconds) {
    const uint64_t before = written_;
    WriteUntil([] { return false; }, milliseconds);
    return written_ - before;
  }

  StoreCounters Counters(int store) { return cluster.store(store).counters(); }
  uint64_t LastIndex(int store, uint64_t range) {
    return cluster.store(store).log()->Last(RangeId(range)).index.value();
  }
  uint64_t LogBytes(int store) { return cluster.store(store).log()->stats().bytes_live; }

  std::string FinishRepair() {
    const bool is_done =
        WriteUntil([this] { return LastIndex(receiver, kRange) + 8 >= LastIndex(1, kRange); });
    // An offer that was decided before may still come.
    if (is_done) WriteFor(15'000);
    const StoreCounters counters = Counters(receiver);
    if (is_done && counters.snapshots_installed == 1 && counters.snapshot_bytes_staged < 230'000) {
      return "";
    }
    return absl::StrCat("One Snapshot: the receiver has ", is_done ? "" : "not ",
                        "caught up after ", counters.snapshots_installed, " snapshots and ",
                        counters.snapshot_bytes_staged, " bytes");
  }

  int receiver = 4;
  int write_interval_ms = 25;
  TestCluster cluster;
  MergeSteps steps;

 private:
  // The first half of the keys lies before "m".
  static std::string KeyOf(uint64_t i) { return absl::StrCat(i < kKeys / 2 ? "a" : "z", i); }

  void Write() {
    const int leader = cluster.Leader(kRange);
    if (leader == 0) return;
    const std::string key = KeyOf(sent_++ % (kKeys / 2));
    Request request;
    request.range = RangeId(kRange);
    request.generation = Generation(cluster.Descriptor(leader, kRange)->generation());
    request.operation = kv::Operation::kSet;
    request.first_key = request.last_key = DefaultKey(key);
    request.body = absl::Cord(SetBody(key, std::string(1'000, 'w')));
    request.completion = this;
    cluster.store(leader).Submit(cluster.NowAt(leader), std::move(request));
  }
  void Done(Response response) override {
    ++answered_;
    written_ += response.outcome == Outcome::kOk ? 1 : 0;
  }

  int ticks_ = 0;
  uint64_t sent_ = 0;
  uint64_t answered_ = 0;
  uint64_t written_ = 0;
};

}  // namespace

std::string ChangesLeaderAfterACopy(uint64_t seed) {
  CopyRun run(CopyRun::Options(seed));
  run.BeginRepair();
  CHECK(run.WriteUntil([&] { return run.Counters(1).snapshots_sent > 0; }));
  run.steps.CutOff(CopyRun::kRange, run.receiver);
  CHECK(run.steps.Lead(CopyRun::kRange, 2));
  run.cluster.drop = nullptr;
  return run.FinishRepair();
}

std::string ChangesLeaderDuringACopy(uint64_t seed) {
  CopyRun run(CopyRun::Options(seed));
  run.cluster.Crash(3);
  run.WriteFor(6'000);
  run.cluster.Restart(3);
  run.receiver = 3;
  run.write_interval_ms = 50;
  run.AwaitCopy();
  CHECK(run.steps.Lead(CopyRun::kRange, 2));
  return run.FinishRepair();
}

std::string SplitsDuringACopy(uint64_t seed) {
  constexpr uint64_t kChild = 10;
  CopyRun run(CopyRun::Options(seed));
  run.BeginRepair();
  CHECK(run.steps.Split(CopyRun::kRange, "m", kChild).outcome == Outcome::kOk);
  if (std::string violation = run.FinishRepair(); !violation.empty()) return violation;
  const bool has_child = run.LastIndex(run.receiver, kChild) == run.LastIndex(1, kChild);
  return has_child ? "" : "Convergence: the receiver does not follow the child";
}

std::string ReturnsToAKeptLog(uint64_t seed) {
  CopyRun run(CopyRun::Options(seed));
  run.cluster.RunFor(1'000);
  run.cluster.Crash(3);
  run.write_interval_ms = 200;
  run.WriteFor(7'000);
  run.cluster.RunFor(1'000);
  run.cluster.Restart(3);
  CHECK(run.cluster.Converges(CopyRun::kRange));
  if (run.Counters(3).snapshots_installed > 0) return "No Snapshot: a short absence needed one";
  run.cluster.RunFor(2'000);
  if (run.LogBytes(1) < 8'000 && run.LogBytes(2) < 8'000) return "";
  return "Bounded Log: entries stay that every member has";
}

std::string OutgrowsTheLogBudget(uint64_t seed) {
  for (const bool counts_entries : {false, true}) {
    TestClusterOptions options = CopyRun::Options(seed);
    if (counts_entries) {
      options.store.log_kept_entries_max = 100;
    } else {
      options.store.log_kept_bytes_max = 110'000;
    }
    CopyRun run(options);
    run.BeginRepair();
    run.steps.CutOff(CopyRun::kRange, run.receiver);
    // A log may exceed the budget by what is written between two runs of the truncator.
    if (run.WriteUntil([&] { return run.LogBytes(1) > 170'000 || run.LogBytes(2) > 170'000; },
                       10'000)) {
      return "Bounded Log: a store keeps more than its budget";
    }
  }
  return "";
}

std::string OutrunsAReceiver(uint64_t seed) {
  TestClusterOptions options = CopyRun::Options(seed);
  // The copy ends before the lag counts, so only the catching up can slow the writer.
  options.store.log_retain_sizes = 20;
  CopyRun run(options);
  run.write_interval_ms = 4;
  run.BeginRepair();
  return run.FinishRepair();
}

std::string LosesAReceiver(uint64_t seed) {
  CopyRun run(CopyRun::Options(seed));
  run.write_interval_ms = 4;
  run.BeginRepair();
  run.WriteFor(1'500);
  if (run.WriteFor(1'000) > 50) return "Pacing: the writer outruns the copy";
  run.steps.CutOff(CopyRun::kRange, run.receiver);
  run.WriteFor(1'500);
  return run.WriteFor(1'000) > 240 ? "" : "Pacing: the writer waits for a receiver that is stuck";
}

std::string ReportsAnAdvancingCopy(uint64_t seed) {
  CopyRun run(CopyRun::Options(seed));
  const auto is_reported = [&run] {
    return !run.cluster.store(1).ReportCopies(run.cluster.NowAt(1)).advancing.empty();
  };
  run.BeginRepair();
  CHECK(run.steps.Lead(CopyRun::kRange, 2));
  if (!is_reported()) return "Progress: a copy advances and is not reported";
  run.steps.CutOff(CopyRun::kRange, run.receiver);
  if (run.WriteUntil([&] { return !is_reported(); })) return "";
  return "Progress: a copy stands still and is reported";
}

std::string CopiesOntoASmallDisk(uint64_t seed) {
  TestClusterOptions options = CopyRun::Options(seed);
  options.store.snapshot_small_bytes = 20'000;
  CopyRun run(options);
  const auto refused = [&run] {
    return run.cluster.store(run.receiver).ReportCopies(run.cluster.NowAt(run.receiver)).refused;
  };
  run.cluster.engine(run.receiver).SetRoomToStage(300'000);  // The copy fits only once.
  CHECK(run.cluster.AddLearner(CopyRun::kRange, run.receiver));
  run.WriteFor(2'000);
  if (run.Counters(run.receiver).snapshot_bytes_staged > 0) return "Room: a copy cannot fit";
  if (refused().size() != 1) return "Room: the refusal is not reported";
  run.cluster.engine(run.receiver).SetRoomToStage(1'000'000);
  if (!refused().empty()) return "Room: a store with room reports a refusal";
  return run.FinishRepair();
}

std::string CopiesBesideALargeCopy(uint64_t seed) {
  constexpr uint64_t kSmall = 10;
  TestClusterOptions options = CopyRun::Options(seed);
  options.store.snapshots_max = 1;
  options.store.snapshot_small_bytes = 20'000;
  CopyRun run(options);
  CHECK(run.steps.Split(CopyRun::kRange, "zz", kSmall).outcome == Outcome::kOk);
  CHECK(run.steps.Lead(kSmall, 1));
  CHECK(run.cluster.AddLearner(CopyRun::kRange, run.receiver));
  run.AwaitCopy();
  CHECK(run.cluster.AddLearner(kSmall, run.receiver));
  CHECK(run.WriteUntil([&] { return run.Counters(run.receiver).snapshots_installed > 0; }));
  if (run.Counters(run.receiver).snapshot_bytes_staged < 190'000) return "";
  return "Small First: a small range has waited for the copy of a large one";
}

}  // namespace rasputin::range
