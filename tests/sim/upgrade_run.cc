// See upgrade_run.h.

#include "tests/sim/upgrade_run.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "range/startup/manifest.h"
#include "range/types/formats.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/peer/v1/peer.pb.h"
#include "tests/sim/cluster.h"
#include "tests/sim/program.h"

namespace rasputin::sim {

namespace {

constexpr uint32_t kNew = range::kNewestClusterVersion;
constexpr uint32_t kOld = range::kOldestClusterVersion;
constexpr int kFirstStores = 3;  // One more may join.
constexpr int kRounds = 3;

ClusterOptions OptionsOf(uint64_t seed) {
  ClusterOptions options;
  options.seed = seed;
  options.cluster_version = kOld;
  options.stores = kFirstStores;
  options.replacements = 1;
  options.front_ends = true;
  options.stores_period = std::chrono::seconds(1);
  options.store.lease_duration = std::chrono::milliseconds(800);
  options.store.log_segment_bytes = options.store.log_reserve_bytes = 64 << 10;
  return options;
}

class UpgradeRun {
 public:
  explicit UpgradeRun(uint64_t seed) : random_(Random(seed).Fork(7)), cluster_(OptionsOf(seed)) {
    for (int i = 0; i <= kFirstStores; ++i) programs_.emplace_back(&cluster_, i, random_.Fork(i));
    if (random_.Chance(0.7)) programs_.back().options.known_version = kOld;
    cluster_.set_restart_after_failure(kSecond);
    cluster_.set_start_listener(
        [this](int i) { cluster_.node(i).SetProgram(programs_[i].options, &programs_[i]); });
  }

  UpgradeReport Go() {
    cluster_.Start();
    Run(4 * kSecond);
    if (CountAt(kOld) != kFirstStores) Violate("the way back closed although it was held open");
    for (int round = 0; round < kRounds; ++round) Race();
    FinishByItself();
    return Report();
  }

  UpgradeReport GoWithHold() {
    for (Program& program : programs_) program.options.finish_after = std::chrono::seconds(3);
    random_.Chance(0.7) ? HoldAtTheLastMoment() : LoseTheFirstHolders();
    for (int round = 0; round < kRounds; ++round) {
      Fault();
      Run(2 * kSecond);
      Heal(/*upgrade_chance=*/1);
      Run(5 * kSecond);
    }
    holders_.clear();
    random_.Chance(0.5) ? Release() : Override();
    FinishByItself();
    return Report();
  }

 private:
  UpgradeReport Report() {
    if (const auto& violation = cluster_.checkers().violation()) {
      report_.violation = absl::StrCat(violation->guarantee, ": ", violation->details);
    }
    return report_;
  }

  int AnyNode() { return static_cast<int>(random_.Below(cluster_.stores())); }
  void Violate(const std::string& what) { cluster_.checkers().Report("Cluster Version", what); }

  int CountAt(uint32_t version) const {
    return static_cast<int>(
        std::count_if(programs_.begin(), programs_.begin() + cluster_.stores(),
                      [version](const Program& program) {
                        const server::RecordedVersions recorded = program.recorded();
                        return recorded.prepared == version && recorded.in_force == version;
                      }));
  }

  void Race() {
    cluster_.node(AnyNode()).Call(server::Rpc::kClusterFinishUpgrade, {}, 7 * kSecond,
                                  [this](const FrontAnswer& answer) { Succeeded(answer); });
    for (int faults = 0; faults < 2; ++faults) {
      Run(random_.Between(0, 300) * kMillisecond);
      Fault();
    }
    Run(7 * kSecond);
    Heal(/*upgrade_chance=*/0.5);
    Run(3 * kSecond);
  }

  // Returns nullopt if the call fails.
  std::optional<admin::v1::HoldUpgradeResponse> Hold(bool release) {
    admin::v1::HoldUpgradeRequest request;
    request.set_release(release);
    hold_ended_ = false;
    hold_answer_.reset();
    cluster_.node(0).Call(
        server::Rpc::kClusterHoldUpgrade, absl::Cord(request.SerializeAsString()), 7 * kSecond,
        [this](const FrontAnswer& answer) {
          hold_ended_ = true;
          if (!Succeeded(answer)) return;
          CHECK(hold_answer_.emplace().ParseFromString(std::string(answer.result.body)));
          for (const std::string& failure : hold_answer_->failures()) {
            report_.refusals.push_back(failure);
          }
        });
    for (int steps = 0; steps < 160 && !hold_ended_; ++steps) Run(50 * kMillisecond);
    return hold_answer_;
  }

  void HoldAtTheLastMoment() {
    cluster_.Start();
    Run(random_.Between(2500, 4500) * kMillisecond);
    if (random_.Chance(0.2)) cluster_.node(1).FillDisk(true);
    if (random_.Chance(0.2)) Kill(2);
    const auto held = Hold(/*release=*/false);
    // A hold that comes after the raise is one for the next upgrade.
    if (!held.has_value() || held->upgrade().cluster_version() != kOld) return;
    for (const uint64_t store : held->saved_store_ids()) {
      holders_.push_back(static_cast<int>(store) - 1);
    }
  }

  // Only the store that was down during the hold keeps it, so that store must have copied it.
  void LoseTheFirstHolders() {
    for (int i = 1; i < kFirstStores; ++i) programs_[i].options.known_version = kOld;
    cluster_.Start();
    Run(4 * kSecond);
    Kill(2);
    const auto held = Hold(/*release=*/false);
    if (!held.has_value()) return Violate("a mixed cluster cannot be held");
    holders_ = {0, 1, 2};
    Heal(/*upgrade_chance=*/1);
    Run(10 * kSecond);
    for (const int node : {0, 1}) {
      Kill(node);
      programs_[node].LoseHold();
      Restart(node, kNew);
    }
  }

  void Release() {
    Kill(1);
    const auto partly = Hold(/*release=*/true);
    if (partly.has_value() && partly->failures().empty()) Violate("a release hides a missed store");
    Heal(/*upgrade_chance=*/1);
    for (int tries = 0; tries < 10; ++tries) {
      Run(3 * kSecond);
      const auto released = Hold(/*release=*/true);
      if (released.has_value() && released->failures().empty()) return;
    }
    Violate("a healthy cluster cannot be released");
  }

  void Override() {
    for (int tries = 0; tries < 10 && CountAt(kNew) < kFirstStores; ++tries) {
      cluster_.node(AnyNode()).Call(server::Rpc::kClusterFinishUpgrade, {}, 7 * kSecond,
                                    [this](const FrontAnswer& answer) { Succeeded(answer); });
      Run(7 * kSecond);
      Heal(/*upgrade_chance=*/1);
    }
  }

  void Fault() {
    const int node = AnyNode();
    switch (random_.Below(6)) {
      case 0:
        return Restart(node, kOld);
      case 1:
        return Kill(node);
      case 2:
        return cluster_.node(node).FillDisk(true);
      case 3:
        return cluster_.network().CutBoth(node, (node + 1) % cluster_.stores());
      default:
        return Join();
    }
  }

  void Heal(double upgrade_chance) {
    cluster_.network().HealAll();
    for (int i = 0; i < cluster_.stores(); ++i) {
      cluster_.node(i).FillDisk(false);
      const bool upgrade =
          programs_[i].options.known_version < kNew && random_.Chance(upgrade_chance);
      if (upgrade || !cluster_.node(i).alive()) Restart(i, kNew);
    }
  }

  void FinishByItself() {
    for (Program& program : programs_) program.options.finish_after = std::chrono::seconds(3);
    for (int i = 0; i < cluster_.stores(); ++i) Kill(i);
    programs_.back().options.known_version = kNew;
    Heal(/*upgrade_chance=*/1);
    for (int seconds = 0; CountAt(kNew) <= kFirstStores; ++seconds) {
      if (seconds == 90) return Violate("the upgrade does not finish by itself");
      Join();
      Run(kSecond);
    }
  }

  void Kill(int node) {
    if (cluster_.node(node).alive()) cluster_.node(node).Kill(KillKind::kPowerLoss);
  }

  void Restart(int node, uint32_t known) {
    Kill(node);
    if (programs_[node].recorded().prepared > known) return;  // The program refuses the directory.
    programs_[node].options.known_version = known;
    cluster_.node(node).Start();
  }

  bool Succeeded(const FrontAnswer& answer) {
    if (answer.result.code == absl::StatusCode::kOk) return true;
    report_.refusals.push_back(answer.result.message);
    return false;
  }

  void Join() {
    if (cluster_.stores() > kFirstStores) return;
    peer::v1::JoinRequest request;
    request.set_cluster_id(range::LoadManifest(cluster_.node(0).directory())->cluster_id());
    request.mutable_store()->set_peer_address("joiner:1");
    request.set_join_token(1);
    request.set_known_version(programs_.back().options.known_version);
    cluster_.node(AnyNode()).Call(
        server::Rpc::kPeerJoin, absl::Cord(request.SerializeAsString()), 3 * kSecond,
        [this](const FrontAnswer& answer) {
          if (Succeeded(answer)) CHECK(joined_.ParseFromString(std::string(answer.result.body)));
        });
  }

  void Run(RealTime length) {
    constexpr RealTime kStep = 50 * kMillisecond;
    for (; length > 0; length -= kStep) {
      cluster_.RunFor(std::min(length, kStep));
      if (joined_.has_manifest() && cluster_.stores() == kFirstStores) {
        cluster_.AddStore(joined_.manifest(), /*machine=*/0);
      }
      for (int i = 0; i < kFirstStores; ++i) Check(cluster_.node(i));
      for (const int holder : holders_) {
        if (programs_[holder].recorded().prepared == kOld) continue;
        Violate(absl::StrCat("store ", holder + 1, " closed the way back in spite of a hold"));
      }
    }
  }

  // Holds one replica of the meta range against all machines.
  void Check(const Node& replica) {
    const storage::v1::MetaQueryResult meta = StoresListedAt(replica);
    for (const auto& store : meta.stores()) {
      const int node = static_cast<int>(store.store_id()) - 1;
      uint32_t oldest = programs_[node].options.known_version;
      if (node < cluster_.stores()) oldest = std::min(oldest, programs_[node].recorded().prepared);
      if (oldest >= meta.cluster_version()) continue;
      Violate(absl::StrCat("store ", store.store_id(), " can run a program of version ", oldest,
                           " in a cluster of version ", meta.cluster_version()));
    }
  }

  Random random_;
  std::deque<Program> programs_;
  Cluster cluster_;
  peer::v1::JoinResponse joined_;
  bool hold_ended_ = false;
  std::optional<admin::v1::HoldUpgradeResponse> hold_answer_;
  std::vector<int> holders_;  // These nodes must stay open to the old program.
  UpgradeReport report_;
};

}  // namespace

UpgradeReport RunUpgrade(uint64_t seed) { return UpgradeRun(seed).Go(); }

UpgradeReport RunHeldUpgrade(uint64_t seed) { return UpgradeRun(seed).GoWithHold(); }

}  // namespace rasputin::sim
