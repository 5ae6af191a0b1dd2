// See older_directory_run.h.

#include "tests/sim/older_directory_run.h"

#include <chrono>
#include <deque>
#include <memory>
#include <set>

#include "absl/strings/str_cat.h"
#include "api/identity/identity.h"
#include "api/route/full_key.h"
#include "kv/format/command.h"
#include "range/types/formats.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/auth/v1/auth.pb.h"
#include "rasputin/backup/v1/backup.pb.h"
#include "server/front/rpc_table.h"
#include "tests/sim/front_stage.h"
#include "tests/sim/program.h"

namespace rasputin::sim {
namespace {

class OlderDirectoryRun {
 public:
  explicit OlderDirectoryRun(uint64_t seed) : stage_(OptionsOf(seed), /*clock_offset_max=*/0) {
    for (int i = 0; i < cluster_.stores(); ++i) {
      Program& program = programs_.emplace_back(&cluster_, i, random_.Fork(100 + i));
      cluster_.node(i).SetProgram(program.options, &program);
    }
    for (int64_t i = random_.Between(1, cluster_.stores() / 2); i > 0; --i)
      absent_.insert(static_cast<int>(random_.Below(cluster_.stores())));
    server::Caller root;
    root.user = api::kRootUser;
    root.credential_id = std::string(64, 'f');
    root.is_admin = root.operates = true;
    stage_.caller = std::make_shared<server::Caller>(root);
    cluster_.set_restart_after_failure(kSecond);
    cluster_.set_applied_listener(
        [this](int node, range::RangeId range, consensus::Index, const absl::Cord& entry) {
          if (range.value() == api::kMetaRangeId) OnMetaEntry(node, entry);
        });
  }

  std::string Go(std::map<std::string, uint64_t>* totals) {
    cluster_.Start(absent_);
    // Without commands, the stores must raise the version by themselves.
    if (random_.Chance(0.7)) {
      for (const Rpc method : kChanges) KeepChanging(method);
    } else {
      ++stage_.totals["runs without commands"];
    }
    Disturb();
    AwaitService();
    if (random_.Chance(0.7)) BringBackTheAbsent();
    for (const auto& [name, count] : stage_.totals) (*totals)[name] += count;
    const auto& violation = cluster_.checkers().violation();
    return violation ? absl::StrCat(violation->guarantee, ": ", violation->details) : "";
  }

 private:
  static constexpr uint32_t kNewest = range::kNewestClusterVersion;
  static constexpr Rpc kChanges[] = {Rpc::kClusterChangeSetting, Rpc::kAuthPutUser,
                                     Rpc::kBackupReportBackup};

  ClusterOptions OptionsOf(uint64_t seed) {
    Random random = Random(seed).Fork(7);
    ClusterOptions options;
    options.seed = seed;
    options.cluster_version = 1 + seed % (range::kOldestClusterVersion - 1);
    options.stores = options.replicas = random.Chance(0.7) ? 3 : 5;
    options.front_ends = options.patient_connections = true;
    options.stores_period = std::chrono::seconds(1);
    options.store.lease_duration = std::chrono::milliseconds(400);
    options.store.log_segment_bytes = options.store.log_reserve_bytes = 64 << 10;
    // A late store then needs a snapshot, and never applies the raise.
    if (random.Chance(0.5)) options.store.log_retain_dead_bytes = options.store.flush_bytes = 256;
    options.store.log_retain_sizes = 0;
    options.store.dead_after = std::chrono::seconds(2);
    options.front.secret_number = [this] { return random_.Next(); };
    options.front.fresh_token = [] { return server::FreshToken(); };
    options.settings = [](int) {
      server::SettingsOptions settings;
      settings.flags = {{"ordered", "flag"}};
      settings.parse = [](const std::string&, const std::string& text) { return text; };
      settings.apply = [](const server::SettingValues&, server::FrontOptions*) {};
      return settings;
    };
    return options;
  }

  void Violate(const std::string& what) { stage_.Violate("Older Directories", what); }

  void OnMetaEntry(int node, const absl::Cord& entry) {
    const kv::Command command = kv::DecodeCommand(entry).value();
    if (command.operation != kv::Operation::kMeta) return;
    if (Parse<storage::v1::MetaCommand>(command.body).has_raise_version()) raised_at_.insert(node);
    if (raised_at_.empty()) Violate("a command of the meta range precedes the raise");
  }

  // A call may fail for the faults, but the cluster has no reason to refuse it.
  void Change(Rpc method, int node, const FrontStage::Tried& tried) {
    const auto replied = [this, tried](const Reply& reply) {
      if (reply.code == absl::StatusCode::kFailedPrecondition) Violate(reply.message);
      tried(reply.ok());
    };
    const std::string name = absl::StrCat("name", random_.Below(4));
    admin::v1::ChangeSettingRequest setting;
    setting.set_name("ordered");
    setting.set_value(name);
    auth::v1::PutUserRequest user;
    user.mutable_user()->set_name(name);
    backup::v1::ReportBackupRequest report;
    report.mutable_backup()->set_name(name);
    const google::protobuf::Message* request = &report;
    if (method == Rpc::kClusterChangeSetting) request = &setting;
    if (method == Rpc::kAuthPutUser) request = &user;
    stage_.Call(method, *request, replied, 3 * kSecond, node);
  }

  void KeepChanging(Rpc method) {
    if (stage_.ending) return;
    Change(method, stage_.SomeNode(), [this, method, early = raised_at_.empty()](bool done) {
      stage_.totals["changes that waited for the raise"] += early && done;
      stage_.After(random_.ExponentialNs(100 * kMillisecond), [=, this] { KeepChanging(method); });
    });
  }

  void Disturb() {
    LinkBehaviour lossy;
    lossy.loss = random_.Chance(0.5) ? 0.1 * random_.Unit() : 0;
    lossy.delay_min = random_.Between(1, 20) * kMillisecond;
    cluster_.network().SetBehaviour(lossy);
    for (int64_t faults = random_.Between(0, 12); faults > 0; --faults) {
      cluster_.RunFor(random_.ExponentialNs(300 * kMillisecond));
      const int node = stage_.SomeNode();
      if (absent_.count(node) == 0) Fault(node);
    }
    cluster_.RunFor(kSecond);
    stage_.ending = true;
    cluster_.network().SetBehaviour(LinkBehaviour());
    cluster_.network().HealAll();
    for (int i = 0; i < cluster_.stores(); ++i) {
      cluster_.node(i).SpareNextWrite();
      if (absent_.count(i) == 0 && !cluster_.node(i).alive()) cluster_.node(i).Start();
    }
  }

  void Fault(int number) {
    Node& node = cluster_.node(number);
    if (!node.alive()) return node.Start();
    if (programs_[number].recorded().prepared != kNewest)
      Violate(absl::StrCat("store ", number + 1, " runs, and older programs can open it"));
    ++stage_.totals[raised_at_.empty() ? "faults before the raise" : "faults after the raise"];
    const int other = stage_.SomeNode();
    switch (random_.Below(4)) {
      case 0:
        return node.KillAtNextWrite(KillKind::kPowerLoss);
      case 1:
        if (other != number) cluster_.network().Cut(number, other);
        return stage_.After(500 * kMillisecond, [this] { cluster_.network().HealAll(); });
      default:
        node.Kill(KillKind::kPowerLoss);
        return node.Start();
    }
  }

  // Each store that runs must get the newest version, and then take all changes.
  void AwaitService() {
    for (int node = 0; node < cluster_.stores(); ++node) {
      if (absent_.count(node) != 0) continue;
      stage_.Await([&]() -> std::string {
        const uint32_t row = StoresListedAt(cluster_.node(node)).cluster_version();
        const server::RecordedVersions manifest = programs_[node].recorded();
        if (row == kNewest && manifest.in_force == kNewest) return "";
        return absl::StrCat("store ", node + 1, " has version ", row, " in the meta range and ",
                            manifest.in_force, " in its manifest");
      });
    }
    for (int node = 0; node < cluster_.stores(); ++node) {
      if (absent_.count(node) != 0) continue;
      for (const Rpc method : kChanges) {
        stage_.Insist(absl::StrCat(server::PathOf(method), " at store ", node + 1),
                      [&](const FrontStage::Tried& tried) { Change(method, node, tried); });
      }
    }
  }

  // With one of the others gone, a quorum of three stores needs the late one.
  void BringBackTheAbsent() {
    if (stage_.Failed()) return;
    cluster_.RunFor(random_.Between(0, 10) * kSecond);
    const int late = *absent_.begin();
    const int leaving = stage_.SomeNode();
    for (const int node : absent_) cluster_.node(node).Start();
    if (absent_.count(leaving) == 0 && random_.Chance(0.5)) {
      cluster_.node(leaving).Kill(KillKind::kPowerLoss);
      absent_ = {leaving};
    } else {
      absent_.clear();
    }
    AwaitService();
    ++stage_.totals[raised_at_.count(late) != 0 ? "raises from the log" : "raises by a snapshot"];
  }

  FrontStage stage_;
  Cluster& cluster_ = stage_.cluster;
  Random& random_ = stage_.random;
  std::deque<Program> programs_;
  std::set<int> absent_;
  std::set<int> raised_at_;  // These stores have applied a raise from their logs.
};

}  // namespace

std::string RunOlderDirectories(uint64_t seed, std::map<std::string, uint64_t>* totals) {
  return OlderDirectoryRun(seed).Go(totals);
}

}  // namespace rasputin::sim
