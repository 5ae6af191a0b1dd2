// See swaps_run.h.

#include "tests/sim/swaps_run.h"

#include <chrono>
#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "api/restores/closed_name.h"
#include "range/offline/plan_execution.h"
#include "range/offline/recovery_plan.h"
#include "range/store.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/backup/v1/backup.pb.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/lease/v1/lease.pb.h"
#include "rasputin/txn/v1/txn.pb.h"
#include "tests/sim/front_stage.h"
#include "tests/sim/nemesis.h"

namespace rasputin::sim {
namespace {

// The steps of an operator, who repeats each until it succeeds.
class PatientOperator {
 protected:
  using Collection = type::v1::Collection;

  explicit PatientOperator(uint64_t seed) : stage_(OptionsOf(seed), /*clock_offset_max=*/0) {}

  static ClusterOptions OptionsOf(uint64_t seed) {
    ClusterOptions options;
    options.seed = seed;
    options.front_ends = options.patient_connections = true;
    options.front.directory_period = std::chrono::seconds(1);
    options.store.lease_duration = std::chrono::milliseconds(400);
    options.store.log_segment_bytes = options.store.log_reserve_bytes = 64 << 10;
    return options;
  }

  // Repeats a call until it succeeds or has the code `also`.
  Reply Demand(Rpc rpc, const google::protobuf::Message& request,
               absl::StatusCode also = absl::StatusCode::kOk) {
    const auto last = std::make_shared<Reply>();
    // A swap takes several rounds over all its ranges.
    const RealTime patience = (rpc == Rpc::kBackupSwapCollections ? 4 : 2) * kSecond;
    stage_.Insist(std::string(request.GetTypeName()), [&](const FrontStage::Tried& tried) {
      const auto note = [last, tried, also](const Reply& reply) {
        *last = reply;
        tried(reply.ok() || reply.code == also);
      };
      stage_.Call(rpc, request, note, patience);
    });
    if (!last->message.empty()) last_refusal_ = last->message;
    return *last;
  }

  template <typename Request>
  static Request AtKey(const std::string& collection, const std::string& key) {
    Request request;
    request.set_collection(collection);
    request.set_key(key);
    return request;
  }

  void Set(const std::string& collection, const std::string& key, const std::string& value,
           uint64_t lease = 0) {
    auto set = AtKey<kv::v1::SetRequest>(collection, key);
    set.set_value(value);
    set.set_lease_id(lease);
    Demand(Rpc::kKvSet, set);
  }

  std::string Get(const std::string& collection, const std::string& key) {
    const Reply reply = Demand(Rpc::kKvGet, AtKey<kv::v1::GetRequest>(collection, key));
    return Parse<kv::v1::GetResponse>(reply.body).value();
  }

  void Split(const std::string& collection, const std::string& key) {
    admin::v1::SplitRangeRequest split;
    split.set_collection(collection);
    split.set_split_key(key);
    Demand(Rpc::kClusterSplitRange, split, absl::StatusCode::kFailedPrecondition);
  }

  Collection Find(const std::string& name) {
    admin::v1::GetCollectionRequest get;
    get.set_name(name);
    return Parse<admin::v1::GetCollectionResponse>(Demand(Rpc::kCollectionGetCollection, get).body)
        .collection();
  }

  backup::v1::SwapCollectionsRequest SwapOf(const std::string& first, const std::string& second) {
    backup::v1::SwapCollectionsRequest swap;
    for (const std::string& name : {first, second}) swap.add_names(api::NameWithId(Find(name)));
    return swap;
  }

  // Returns the lease of a new lock.
  uint64_t Lock(const std::string& collection, const std::string& key) {
    lease::v1::GrantRequest grant;
    grant.set_ttl_ms(600'000);
    const uint64_t lease =
        Parse<lease::v1::GrantResponse>(Demand(Rpc::kLeaseGrant, grant).body).lease_id();
    Set(collection, key, "locked", lease);
    return lease;
  }

  void ExpectEnded(const char* rule, uint64_t lease) {
    if (stage_.Failed()) return;
    lease::v1::GetRequest get;
    get.set_lease_id(lease);
    if (Demand(Rpc::kLeaseGet, get, absl::StatusCode::kNotFound).ok())
      stage_.Violate(rule, "a lease has outlived its lock");
  }

  void Restart(int node) {
    if (cluster_.node(node).alive()) cluster_.node(node).Kill(KillKind::kPowerLoss);
    cluster_.node(node).Start();
  }

  void Soon(Then then) {
    if (!is_over_) stage_.After(stage_.random.ExponentialNs(25 * kMillisecond), std::move(then));
  }

  std::string Verdict() {
    const auto& violation = cluster_.checkers().violation();
    if (!violation) return "";
    return absl::StrCat(violation->guarantee, ": ", violation->details, "; ", last_refusal_);
  }

  FrontStage stage_;
  Cluster& cluster_ = stage_.cluster;
  bool is_over_ = false;  // The clients stop.
  std::string last_refusal_;
};

// Round R swaps `default`, whose keys then have the value R, with the collection `copyR`.
class SwapsRun : private PatientOperator {
 public:
  explicit SwapsRun(uint64_t seed) : PatientOperator(seed) {}

  std::string Go() {
    FaultPlan plan = DrawPlan(&stage_.random);
    plan.changes = plan.merges = plan.splits = plan.wall_steps = false;
    plan.drains = plan.decommissions = plan.store_losses = false;
    plan.length_mean = kSecond / 2;
    Nemesis nemesis(&cluster_, plan, {}, cluster_.ClientEndpoint(0), stage_.random.Fork(2));
    cluster_.set_restart_after_failure(kSecond);
    cluster_.Start();
    for (int side = 0; side <= kRounds + 1; ++side) Prepare(side);
    const uint64_t lease = Lock("default", "lock");
    backup::v1::SwapCollectionsRequest first = SwapOf("default", CopyName(0));
    if (Demand(Rpc::kBackupSwapCollections, first, absl::StatusCode::kFailedPrecondition).ok())
      stage_.Violate("R-38", "a swap has taken a lock from its holder");
    for (int client = 0; client < 3; ++client) KeepReading();
    KeepWriting();
    KeepReshaping();
    nemesis.Start();
    // A swap needs all its ranges several times, which some plans of faults never allow.
    const auto heal = [&] {
      if (!std::exchange(stage_.ending, true)) nemesis.StopAndHeal();
    };
    stage_.After(15 * kSecond, heal);
    for (int round = 0; round < kRounds && !stage_.Failed(); ++round) Swap(round);
    heal();
    ExpectEnded("R-38", lease);
    for (const auto& [side, key] : written_) {
      const std::string name = side == kRounds ? "default" : CopyName(side);
      if (!stage_.Failed() && Get(name, key).empty())
        stage_.Violate("R-38", absl::StrCat("a write to side ", side, " is not there"));
    }
    is_over_ = true;
    if (!stage_.Failed()) AbandonSwap();
    return Verdict();
  }

 private:
  static constexpr int kRounds = 3;

  static std::string CopyName(int round) { return absl::StrCat("copy", round); }
  std::string SomeKey() { return stage_.random.Chance(0.5) ? "a" : "z"; }

  void Prepare(int side) {
    const std::string name = side == 0 ? "default" : CopyName(side - 1);
    admin::v1::CreateCollectionRequest create;
    create.set_name(name);
    create.set_type(type::v1::COLLECTION_TYPE_KV);
    Demand(Rpc::kCollectionCreateCollection, create);
    Split(name, "m");
    for (const char* key : {"a", "z"}) Set(name, key, absl::StrCat(side));
  }

  void Swap(int round) {
    txn::v1::SnapshotRequest snapshot;
    snapshot.add_intervals()->set_collection(CopyName(round));
    snapshot.set_hold_ms(600'000);
    Demand(Rpc::kTxnSnapshot, snapshot);  // The incoming side could now answer for later versions.
    snapshot.mutable_intervals(0)->set_collection("default");
    auto past = AtKey<kv::v1::GetRequest>("default", SomeKey());
    past.set_at(
        Parse<txn::v1::SnapshotResponse>(Demand(Rpc::kTxnSnapshot, snapshot).body).version());
    backup::v1::SwapCollectionsRequest swap = SwapOf("default", CopyName(round));
    swap.set_revoke_leases(true);
    ++begun_;
    Demand(Rpc::kBackupSwapCollections, swap);
    ++ended_;
    // A replica of the outgoing side that lags may still give the true answer.
    for (int reads = 0; reads < 3 && !stage_.Failed(); ++reads) {
      const Reply read = Demand(Rpc::kKvGet, past, absl::StatusCode::kOutOfRange);
      if (read.ok() && Parse<kv::v1::GetResponse>(read.body).value() != absl::StrCat(round))
        stage_.Violate("R-38", "a snapshot from before a swap shows the other collection");
    }
    Demand(Rpc::kBackupSwapCollections, swap);  // A repeat swaps nothing back.
    cluster_.RunFor(stage_.random.Between(100, 700) * kMillisecond);
  }

  // The name of a copy stands for the incoming side until its round, and then for the outgoing one.
  void KeepReading() {
    const int copy =
        stage_.random.Chance(0.6) ? -1 : static_cast<int>(stage_.random.Below(kRounds));
    const std::string name = copy < 0 ? "default" : CopyName(copy);
    const auto judge = [this, copy, name, ended = ended_](const Reply& reply) {
      const std::string value = Parse<kv::v1::GetResponse>(reply.body).value();
      bool is_possible = false;
      for (int swaps = ended; swaps <= begun_; ++swaps)
        is_possible |= value == absl::StrCat(copy < 0 ? swaps : swaps > copy ? copy : copy + 1);
      if (reply.ok() && !is_possible)
        stage_.Violate("R-38", absl::StrCat(name, " shows side ", value, " after swap ", ended));
      Soon([this] { KeepReading(); });
    };
    stage_.Call(Rpc::kKvGet, AtKey<kv::v1::GetRequest>(name, SomeKey()), judge);
  }

  void KeepWriting() {
    auto set = AtKey<kv::v1::SetRequest>("default", absl::StrCat(SomeKey(), ++count_));
    set.set_value("written");
    stage_.Call(Rpc::kKvSet, set, [this, key = set.key(), ended = ended_](const Reply& reply) {
      if (reply.ok() && begun_ == ended && !stage_.ending) written_.emplace(ended, key);
      Soon([this] { Soon([this] { KeepWriting(); }); });
    });
  }

  // Splits and merges must pass a fence on.
  void KeepReshaping() {
    const auto again = [this](const Reply&) {
      if (!stage_.ending) stage_.After(100 * kMillisecond, [this] { KeepReshaping(); });
    };
    if (stage_.random.Chance(0.5)) {
      admin::v1::SplitRangeRequest split;
      split.set_collection("default");
      split.set_split_key("m");
      return stage_.Call(Rpc::kClusterSplitRange, split, again);
    }
    const auto& ranges = cluster_.checkers().ranges();
    admin::v1::MergeRangesRequest merge;
    merge.set_range_id(
        std::next(ranges.begin(), stage_.random.Below(ranges.size()))->second.range_id());
    stage_.Call(Rpc::kClusterMergeRanges, merge, again);
  }

  // The node dies as soon as the first range has its fence.
  void AbandonSwap() {
    backup::v1::SwapCollectionsRequest swap = SwapOf("default", CopyName(kRounds));
    const uint64_t copy = Find(CopyName(kRounds)).id();
    const int node = stage_.SomeNode();
    cluster_.AddDescriptorListener([this, copy, node](int, const auto& range, bool) {
      if (range.collection_id() != copy || range.fence() == 0 || std::exchange(has_died_, true))
        return;
      stage_.After(0, [this, node] { Restart(node); });
    });
    stage_.Insist("the last swap", [&](const FrontStage::Tried& tried) {
      const auto note = [this, tried](const Reply&) { tried(has_died_); };
      stage_.Call(Rpc::kBackupSwapCollections, swap, note, 2 * kSecond, node);
    });
    for (const char* key : {"a", "z"}) {
      if (Get("default", key) == Get(CopyName(kRounds), key) && !stage_.Failed())
        stage_.Violate("R-38", "two names stand for one collection");
    }
  }

  int begun_ = 0;  // These count swaps.
  int ended_ = 0;
  uint64_t count_ = 0;
  bool has_died_ = false;
  std::set<std::pair<int, std::string>> written_;  // Each key, with the side that must have it.
};

// The keys of `default` from "m" to "t" lie only on the last store.
class LostRangeRun : private PatientOperator {
 public:
  explicit LostRangeRun(uint64_t seed) : PatientOperator(seed) {}

  std::string Go() {
    const Checkers first_checkers = cluster_.checkers();
    cluster_.Start();
    for (const char* key : {"m", "t"}) Split("default", key);
    for (const char* key : {"a", "n"}) Set("default", key, "saved");
    const uint64_t lease = Lock("default", "o");
    Set("default", "b", "leased", lease);
    ConfineToLastStore();
    if (stage_.Failed()) return Verdict();
    Recover(first_checkers);
    for (int client = 0; client < 3; ++client) KeepUsingLostKey();
    KeepWritingSurvivors();
    Collection damaged;
    stage_.Await([&] {
      damaged = Find("default");
      return damaged.has_loss() ? "" : "the collection is not closed";
    });
    Misuse(damaged);
    restores_ = stage_.random.Chance(0.6);
    restores_ ? Restore(damaged) : Accept(damaged);
    stage_.ending = true;
    cluster_.RunFor(kSecond);
    is_over_ = true;
    ExpectEnded("R-37", lease);
    stage_.Await([this] { return Get("default", "b").empty() ? "" : "a leased key stays"; });
    survivors_.insert("a");
    for (const std::string& key : std::set(survivors_)) {
      if (!stage_.Failed() && Get("default", key).empty())
        stage_.Violate("R-37", "a surviving key is gone");
    }
    if (!stage_.Failed() && Get("default", "n") != (restores_ ? "saved" : ""))
      stage_.Violate("R-37", "the lost key has a wrong value");
    return Verdict();
  }

 private:
  static constexpr int kLastNode = 2;

  range::RangeDescriptor Middle() {
    for (const auto& [id, range] : cluster_.KnownRanges()) {
      if (range::UserKey(range.start_key()) == "m") return range;
    }
    return {};
  }

  void ConfineToLastStore() {
    for (int node = 0; node < kLastNode; ++node) {
      admin::v1::ChangeReplicasRequest remove;
      remove.set_range_id(Middle().range_id());
      remove.set_remove_store_id(node + 1);
      Demand(Rpc::kClusterChangeReplicas, remove);
    }
    cluster_.RunFor(5 * kSecond);
  }

  // Takes the steps of `rasputind recover lost-majority`.
  void Recover(const Checkers& first_checkers) {
    for (int node = 0; node <= kLastNode; ++node) cluster_.node(node).Kill(KillKind::kProcess);
    cluster_.node(kLastNode).Retire();
    const std::vector<consensus::StoreId> lost = {consensus::StoreId(kLastNode + 1)};
    std::vector<std::unique_ptr<range::OfflineStore>> stores;
    std::vector<storage::v1::SurvivorReport> reports;
    for (int number = 0; number < kLastNode; ++number) {
      Node& node = cluster_.node(number);
      const consensus::ClockReading now = node.clock()->At(stage_.now());
      stores.push_back(range::OfflineStore::Open(cluster_.options().store, node.directory(),
                                                 node.mutable_engine(), now)
                           .value());
      reports.push_back(stores.back()->Survey(/*with_leased_keys=*/true).value());
      reports.back().set_taken_at_ms(now.wall_us / 1000);
    }
    const range::RecoveryPlan plan = range::PlanRecovery(reports, lost).value();
    for (int number = 0; number < kLastNode; ++number) {
      CHECK(range::Store::ForgetStores(cluster_.node(number).directory(), lost).ok());
      const auto note = [](const auto&) { return absl::OkStatus(); };
      CHECK(range::ExecutePlan(plan, stores[number].get(), note).ok());
    }
    stores.clear();
    // The checkers must forget the entries and terms that the operator has given up.
    const Checkers former = std::exchange(cluster_.checkers(), first_checkers);
    for (const auto& [id, known] : former.ranges()) cluster_.checkers().OnDescriptor(0, known);
    cluster_.RunFor(kSecond);
    for (int node = 0; node < kLastNode; ++node) cluster_.node(node).Start();
  }

  // A restarted node begins with the belief that `default` is open.
  void Pause() {
    if (stage_.random.Chance(0.4)) Restart(static_cast<int>(stage_.random.Below(kLastNode)));
    cluster_.RunFor(stage_.random.Between(0, 300) * kMillisecond);
  }

  void KeepUsingLostKey() {
    const bool writes = stage_.random.Chance(0.3);
    const auto judge = [this, writes](const Reply& reply) {
      const bool is_empty = !writes && !Parse<kv::v1::GetResponse>(reply.body).found();
      if (reply.ok() && (!may_serve_ || (restores_ && is_empty)))
        stage_.Violate("R-37", "a lost range has served a client");
      Soon([this] { KeepUsingLostKey(); });
    };
    if (writes) return stage_.Call(Rpc::kKvSet, AtKey<kv::v1::SetRequest>("default", "p"), judge);
    stage_.Call(Rpc::kKvGet, AtKey<kv::v1::GetRequest>("default", "n"), judge);
  }

  void KeepWritingSurvivors() {
    auto set = AtKey<kv::v1::SetRequest>("default", absl::StrCat("a", ++count_));
    set.set_value("written");
    stage_.Call(Rpc::kKvSet, set, [this, key = set.key()](const Reply& reply) {
      if (reply.ok()) survivors_.insert(key);
      Soon([this] { KeepWritingSurvivors(); });
    });
  }

  // None of these steps may succeed.
  void Misuse(const Collection& damaged) {
    const auto refuse = [this](Rpc rpc, const google::protobuf::Message& request) {
      if (!stage_.Failed() && Demand(rpc, request, absl::StatusCode::kFailedPrecondition).ok())
        stage_.Violate("R-37", absl::StrCat("a loss has allowed ", request.GetTypeName()));
      Pause();
    };
    backup::v1::CreateClosedCollectionRequest replace;
    replace.set_name("default");
    replace.set_type(damaged.type());
    replace.set_token(1);
    replace.set_replaces(damaged.id());
    refuse(Rpc::kBackupCreateClosedCollection, replace);
    backup::v1::OpenCollectionsRequest open;
    open.add_names(api::NameWithId(damaged));
    refuse(Rpc::kBackupOpenCollections, open);
  }

  void Restore(const Collection& damaged) {
    backup::v1::SealCollectionRequest seal;
    seal.set_name("default");
    seal.set_id(damaged.id());
    const auto sealed =
        Parse<backup::v1::SealCollectionResponse>(Demand(Rpc::kBackupSealCollection, seal).body);
    if (!stage_.Failed() && (sealed.lost_size() != 1 || sealed.lost(0).start() != "m"))
      stage_.Violate("R-37", "the seal names other keys than the lost ones");
    backup::v1::CreateClosedCollectionRequest create;
    create.set_name("new");
    create.set_type(damaged.type());
    create.set_token(2);
    Demand(Rpc::kBackupCreateClosedCollection, create);
    const std::string target = api::NameWithId(Find("new"));
    Set(target, "n", "saved");
    kv::v1::ScanRequest scan;
    scan.set_collection(api::NameWithId(damaged));
    const Reply scanned = Demand(Rpc::kKvScan, scan);
    for (const absl::Cord& bytes : scanned.pages) {
      const auto page = Parse<kv::v1::ScanResponse>(bytes);
      for (const kv::v1::KeyValue& row : page.rows()) {
        if (row.lease_id() == 0) Set(target, row.key(), row.value());
      }
    }
    Pause();
    backup::v1::SwapCollectionsRequest swap = SwapOf("default", "new");
    swap.set_ends_restore(true);
    swap.set_revoke_leases(true);
    may_serve_ = true;
    Demand(Rpc::kBackupSwapCollections, swap);
    Pause();
  }

  void Accept(const Collection& damaged) {
    backup::v1::AcceptLossRequest accept;
    accept.set_name("default");
    accept.set_id(damaged.id());
    const Reply accepted = Demand(Rpc::kBackupAcceptLoss, accept);
    if (accepted.ok() && Parse<backup::v1::AcceptLossResponse>(accepted.body).lost_size() != 1)
      stage_.Violate("R-37", "the accepted loss is not the lost range");
    Pause();
    backup::v1::OpenCollectionsRequest open;
    open.add_names(api::NameWithId(damaged));
    may_serve_ = true;
    Demand(Rpc::kBackupOpenCollections, open);
    Pause();
  }

  bool restores_ = false;
  bool may_serve_ = false;
  uint64_t count_ = 0;
  std::set<std::string> survivors_;  // These keys were acknowledged.
};

}  // namespace

std::string RunSwaps(uint64_t seed) { return SwapsRun(seed).Go(); }

std::string RunLostRange(uint64_t seed) { return LostRangeRun(seed).Go(); }

}  // namespace rasputin::sim
