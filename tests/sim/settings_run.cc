// See settings_run.h.

#include "tests/sim/settings_run.h"

#include <chrono>
#include <cstdint>
#include <set>
#include <string>

#include "absl/strings/str_cat.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "tests/sim/front_stage.h"
#include "tests/sim/nemesis.h"

namespace rasputin::sim {
namespace {

class SettingsRun {
 public:
  explicit SettingsRun(uint64_t seed) : stage_(OptionsOf(seed), /*clock_offset_max=*/0) {}

  std::string Go() {
    Cluster& cluster = stage_.cluster;
    FaultPlan plan = DrawPlan(&stage_.random);
    plan.changes = plan.merges = plan.wall_steps = false;
    plan.drains = plan.decommissions = plan.store_losses = false;
    plan.length_mean = kSecond;
    Nemesis nemesis(&cluster, plan, {}, cluster.ClientEndpoint(0), stage_.random.Fork(2));
    cluster.set_restart_after_failure(kSecond);
    cluster.AddDescriptorListener([this](int, const range::RangeDescriptor& range, bool) {
      if (range::CountFutureVoters(range) < 3) stage_.Violate("R-33", "a range has shrunk");
    });
    cluster.Start();
    nemesis.Start();
    stage_.After(stage_.random.ExponentialNs(kSecond), [this] { Order(); });
    cluster.RunFor(8 * kSecond);
    stage_.ending = true;
    nemesis.StopAndHeal();
    stage_.Insist("the settings", [this](const FrontStage::Tried& tried) {
      stage_.Call(Rpc::kClusterListSettings, admin::v1::ListSettingsRequest(),
                  [tried](const Reply& reply) {
                    const auto list = Parse<admin::v1::ListSettingsResponse>(reply.body);
                    server::SettingValues values;
                    for (const auto& setting : list.settings())
                      values[setting.name()] = setting.value();
                    tried(values == server::SettingValues{{"agreed", "flag"},
                                                          {"disputed", ""},
                                                          {"ordered", "command"},
                                                          {"replicas", "3"}});
                  });
    });
    stage_.Await([this] { return obeying_.size() == kNodes ? "" : "a node ignores the command"; });
    const auto& violation = cluster.checkers().violation();
    return violation ? absl::StrCat(violation->guarantee, ": ", violation->details) : "";
  }

 private:
  static constexpr size_t kNodes = 3;

  ClusterOptions OptionsOf(uint64_t seed) {
    ClusterOptions options;
    options.seed = seed;
    options.stores = kNodes;
    options.front_ends = options.patient_connections = options.placement = true;
    options.store.lease_duration = std::chrono::milliseconds(400);
    options.store.log_segment_bytes = options.store.log_reserve_bytes = 64 << 10;
    options.settings = [this, seed](int node) { return SettingsOf(node, (seed >> node & 1) != 0); };
    return options;
  }

  server::SettingsOptions SettingsOf(int node, bool wants_one_replica) {
    server::SettingsOptions settings;
    settings.flags = {{"agreed", "flag"},
                      {"disputed", absl::StrCat(node / 2)},
                      {"ordered", "flag"},
                      {"replicas", wants_one_replica ? "1" : "3"}};
    settings.parse = [](const std::string&, const std::string& text) { return text; };
    settings.apply = [this, node](const server::SettingValues& values,
                                  server::FrontOptions* front) {
      front->placement_rules.replication_factor = std::stoul(values.at("replicas"));
      obeying_.erase(node);
      if (values.at("ordered") == "command") obeying_.insert(node);
    };
    return settings;
  }

  void Order() {
    admin::v1::ChangeSettingRequest request;
    request.set_name("ordered");
    request.set_value("command");
    stage_.Call(Rpc::kClusterChangeSetting, request, [this](const Reply& reply) {
      if (!reply.ok()) stage_.After(100 * kMillisecond, [this] { Order(); });
    });
  }

  std::set<int> obeying_;
  FrontStage stage_;
};

}  // namespace

std::string RunSettings(uint64_t seed) { return SettingsRun(seed).Go(); }

}  // namespace rasputin::sim
