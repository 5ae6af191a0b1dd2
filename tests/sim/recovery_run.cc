// See recovery_run.h.

#include "tests/sim/recovery_run.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <deque>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "etcd/rpc.pb.h"
#include "range/offline/offline_store.h"
#include "range/offline/plan_execution.h"
#include "range/offline/recovery_plan.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/change/v1/change.pb.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/lease/v1/lease.pb.h"
#include "rasputin/txn/v1/txn.pb.h"
#include "tests/sim/front_stage.h"

namespace rasputin::sim {
namespace {

using CopiedRows = std::map<std::string, std::string>;

constexpr int kRecoveryKeys = 12;
constexpr char kLockPrefix[] = "z";

std::string LetterKey(int64_t number) { return {static_cast<char>('a' + number)}; }

// Returns the version at which the scan has read.
uint64_t TakeRows(const Reply& scan, CopiedRows* rows) {
  rows->clear();
  uint64_t version = 0;
  for (const absl::Cord& bytes : scan.pages) {
    const auto page = Parse<kv::v1::ScanResponse>(bytes);
    for (const auto& row : page.rows()) (*rows)[row.key()] = row.value();
    version = page.read_version();
  }
  return version;
}

// Keeps a copy of some keys, by a subscription or by a watch. It reads them anew only when it is
// told to, and may stay away for long. It knows only versions, and names no history.
class Copier {
 public:
  explicit Copier(FrontStage* stage) : stage_(stage), subscribes_(stage->random.Chance(0.6)) {
    const int64_t first = stage->random.Between(0, kRecoveryKeys - 1);
    start_ = LetterKey(first);
    end_ = stage->random.Chance(0.3) ? start_ + '\0'
                                     : LetterKey(stage->random.Between(first + 1, kRecoveryKeys));
  }

  void Load() {
    kv::v1::ScanRequest request;
    request.set_start(start_);
    request.set_end(end_);
    request.set_snapshot(true);
    stage_->Call(Rpc::kKvScan, request, [this](const Reply& reply) {
      if (!reply.ok()) return Later([this] { Load(); });
      position_ = TakeRows(reply, &rows_);
      Follow();
    });
  }

  // Returns how the copy differs from the rows of the cluster, or "".
  std::string Difference(const CopiedRows& all) const {
    if (rows_ == CopiedRows(all.lower_bound(start_), all.lower_bound(end_))) return "";
    return absl::StrCat("the copy of a ", subscribes_ ? "subscriber" : "watcher",
                        " of the keys from ", start_, " at version ", position_,
                        " differs from the cluster for good");
  }

 private:
  void Follow() { subscribes_ ? Subscribe() : Watch(); }
  void Later(Then then) {
    const RealTime mean = stage_->random.Chance(0.2) ? 3 * kSecond : 200 * kMillisecond;
    stage_->After(stage_->random.ExponentialNs(mean), std::move(then));
  }

  void Watch() {
    change::v1::WatchRequest request;
    request.set_key(start_);
    request.set_end(end_);
    request.set_after(position_);
    stage_->Call(Rpc::kChangeWatch, request, [this](const Reply& reply) {
      if (!reply.ok()) return Later([this] { Watch(); });
      const auto response = Parse<change::v1::WatchResponse>(reply.body);
      if (response.changed()) return Load();
      position_ = response.version();
      Watch();
    });
  }

  void Subscribe() {
    change::v1::SubscribeRequest request;
    request.set_start(start_);
    request.set_end(end_);
    request.set_after(position_);
    Node* node = &stage_->cluster.node(stage_->SomeNode());
    if (!node->alive()) return Later([this] { Subscribe(); });
    const auto stream = std::make_shared<FrontStream>();
    stream->page = [this](const absl::Cord& bytes) {
      const auto page = Parse<change::v1::SubscribeResponse>(bytes);
      for (const change::v1::Change& change : page.changes()) {
        rows_.erase(change.key());
        if (!change.deleted()) rows_[change.key()] = change.value();
      }
      position_ = page.complete_to();
      return true;
    };
    const auto ended = [this, stream](FrontAnswer answer) {
      if (std::exchange(stream->cancelled, true)) return;
      const bool gone = stage_->ReplyOf(std::move(answer)).reason == v1::ERROR_REASON_HISTORY_GONE;
      stage_->totals["marks refused"] += gone;
      Later([this, gone] { gone ? Load() : Subscribe(); });
    };
    node->Call(Rpc::kChangeSubscribe, absl::Cord(request.SerializeAsString()), 3600 * kSecond,
               ended, nullptr, stream);
    NoticeKill(stream, node, node->counters().kills);
  }

  void NoticeKill(const std::shared_ptr<FrontStream>& stream, Node* node, uint64_t kills) {
    stage_->After(100 * kMillisecond, [this, stream, node, kills] {
      if (stream->cancelled) return;
      if (node->counters().kills == kills) return NoticeKill(stream, node, kills);
      stream->cancelled = true;
      Later([this] { Subscribe(); });
    });
  }

  FrontStage* const stage_;
  const bool subscribes_;
  std::string start_;
  std::string end_;
  CopiedRows rows_;
  uint64_t position_ = 0;
};

// Keeps the entries of one range from one node, so that its ranges end at different moments.
class RangeLag final : public Interceptor {
 public:
  RangeLag(int node, uint64_t range) : node_(node), range_(range) {}

  bool Holds(int, int to, const consensus::Message& message) override {
    return to == node_ && message.range == range_;
  }
  bool Loses(int, int, const consensus::lease::LeaseMessage&) override { return false; }
  void OnEvent(int, const consensus::Event&) override {}

 private:
  const int node_;
  const consensus::RangeId range_;
};

ClusterOptions RecoveryOptionsOf(uint64_t seed, bool trace) {
  ClusterOptions options;
  options.seed = seed;
  options.trace = trace;
  options.front_ends = options.patient_connections = true;
  options.sample_interval = 500 * kMillisecond;
  options.store.lease_duration = std::chrono::milliseconds(400);
  options.store.log_segment_bytes = options.store.log_reserve_bytes = 64 << 10;
  return options;
}

class RecoveryRun {
 public:
  RecoveryRun(uint64_t seed, bool trace)
      : stage_(RecoveryOptionsOf(seed, trace), /*clock_offset_max=*/50 * kMillisecond),
        cluster_(stage_.cluster),
        first_checkers_(cluster_.checkers()),
        random_(stage_.random),
        survivor_(static_cast<int>(random_.Below(cluster_.stores()))) {}

  RecoveryReport Go(bool keyspace) {
    cluster_.Start();
    for (int64_t splits = random_.Between(0, 2); splits > 0; --splits) {
      stage_.Insist("a split", [this](const FrontStage::Tried& tried) { Split(tried); });
    }
    for (int i = 0; i < 6; ++i) copiers_.emplace_back(&stage_).Load();
    KeepWriting();
    keyspace ? UseKeyspace() : KeepLocking();
    RunFor(2000, 3000);
    LoseMajority();
    RunFor(0, 2000);
    Recover();
    for (int64_t steps = random_.Between(0, 4); steps > 0; --steps) {
      RunFor(0, 1500);
      Disturb();
    }
    stage_.ending = true;
    RunFor(3000, 3000);
    Judge();
    RecoveryReport report{"", stage_.totals};
    if (const auto& violation = cluster_.checkers().violation()) {
      report.violation = absl::StrCat(violation->guarantee, ": ", violation->details);
    }
    return report;
  }

 private:
  void RunFor(int64_t ms_min, int64_t ms_max) {
    if (!stage_.Failed()) cluster_.RunFor(random_.Between(ms_min, ms_max) * kMillisecond);
  }
  void Kill(int node) {
    cluster_.node(node).Kill(random_.Chance(0.5) ? KillKind::kProcess : KillKind::kPowerLoss);
  }

  void KeepWriting() {
    if (stage_.ending) return;
    txn::v1::CommitRequest request;
    const int64_t first = random_.Between(0, kRecoveryKeys - 1);
    for (const int64_t key : {first, (first + kRecoveryKeys / 2) % kRecoveryKeys}) {
      txn::v1::Operation* operation = request.add_operations();
      if (random_.Chance(0.2)) {
        operation->mutable_delete_()->set_key(LetterKey(key));
      } else {
        operation->mutable_set()->set_key(LetterKey(key));
        operation->mutable_set()->set_value(absl::StrCat(++writes_));
      }
      if (random_.Chance(0.7)) break;
    }
    stage_.Call(Rpc::kTxnCommit, request, [](const Reply&) {});
    // Few writes follow the recovery, or they would replace what a client has got wrong.
    const RealTime mean = (recovered_ ? 700 : 60) * kMillisecond;
    stage_.After(random_.ExponentialNs(mean), [this] { KeepWriting(); });
  }

  // Nobody renews these leases, so their keys must go, whatever each range has missed.
  void KeepLocking() {
    if (!lost_.empty()) return;
    lease::v1::GrantRequest grant;
    grant.set_ttl_ms(1000);
    stage_.Call(Rpc::kLeaseGrant, grant, [this](const Reply& reply) {
      if (!reply.ok()) return;
      kv::v1::SetRequest set;
      set.set_lease_id(Parse<lease::v1::GrantResponse>(reply.body).lease_id());
      set.set_key(absl::StrCat(kLockPrefix, set.lease_id()));
      stage_.Call(Rpc::kKvSet, set, [](const Reply&) {});
    });
    stage_.After(random_.ExponentialNs(100 * kMillisecond), [this] { KeepLocking(); });
  }

  void UseKeyspace() {
    admin::v1::CreateCollectionRequest request;
    request.set_name("keyspace");
    request.set_type(type::v1::COLLECTION_TYPE_ETCD);
    stage_.Insist("the creation of a keyspace", [&](const FrontStage::Tried& tried) {
      stage_.Call(Rpc::kCollectionCreateCollection, request, [this, tried](const Reply& reply) {
        stage_.keyspace = Parse<admin::v1::CreateCollectionResponse>(reply.body).collection().id();
        tried(reply.ok());
      });
    });
    KeepPutting();
  }

  void KeepPutting() {
    if (stage_.ending) return;
    Put([](bool) {});
    stage_.After(random_.ExponentialNs(200 * kMillisecond), [this] { KeepPutting(); });
  }

  void Put(const FrontStage::Tried& tried) {
    etcdserverpb::PutRequest request;
    request.set_key("a");
    stage_.Call(
        Rpc::kEtcdPut, request, [this, tried, known = revision_, term = term_](const Reply& reply) {
          const auto header = Parse<etcdserverpb::PutResponse>(reply.body).header();
          const int64_t made = header.revision();
          if (reply.ok() && header.raft_term() < term)
            stage_.Violate("Terms",
                           absl::StrCat("a put shows term ", header.raft_term(), " after ", term));
          term_ = std::max<uint64_t>(term_, header.raft_term());
          if (reply.ok() && made <= known)
            stage_.Violate("Revisions",
                           absl::StrCat("a put made revision ", made, " after ", known));
          stage_.totals["puts after a recovery"] += reply.ok() && recovered_;
          revision_ = std::max(revision_, made);
          tried(reply.ok());
        });
  }

  void Split(const FrontStage::Tried& tried) {
    admin::v1::SplitRangeRequest request;
    request.set_split_key(LetterKey(random_.Between(1, kRecoveryKeys - 1)));
    stage_.Call(
        Rpc::kClusterSplitRange, request, [tried](const Reply& reply) { tried(reply.ok()); },
        2 * kSecond);
  }

  // The survivor may miss the last writes, because it is down or cut off.
  void LoseMajority() {
    const uint64_t fault = random_.Below(6);
    if (fault >= 4) cluster_.set_interceptor(&lag_.emplace(survivor_, SomeRange()));
    if (fault < 2) Kill(survivor_);
    for (int node = 0; node < cluster_.stores(); ++node) {
      if (fault == 2 && node != survivor_) cluster_.network().CutBoth(node, survivor_);
    }
    RunFor(0, 3000);
    if (stage_.keyspace != 0) ElectWithoutSurvivor();
    for (int node = 0; node < cluster_.stores(); ++node) {
      if (node == survivor_) continue;
      Kill(node);
      cluster_.node(node).Retire();
      lost_.emplace_back(node + 1);
      RunFor(0, 300);
    }
  }

  uint64_t SomeRange() {
    const auto& ranges = cluster_.checkers().ranges();
    return std::next(ranges.begin(), random_.Below(ranges.size()))->second.range_id();
  }

  // A survivor that is away misses these terms.
  void ElectWithoutSurvivor() {
    for (int64_t rounds = random_.Between(0, 4); rounds > 0; --rounds) {
      for (int node = 0; node < cluster_.stores(); ++node) {
        if (node == survivor_) continue;
        Kill(node);
        cluster_.node(node).Start();
      }
      RunFor(1500, 2000);
    }
  }

  // Takes the steps of `rasputind recover lost-majority`.
  void Recover() {
    if (stage_.Failed()) return;
    Kill(survivor_);
    Node& node = cluster_.node(survivor_);
    auto store = range::OfflineStore::Open(cluster_.options().store, node.directory(),
                                           node.mutable_engine(), node.clock()->At(stage_.now()))
                     .value();
    const range::RecoveryPlan plan =
        range::PlanRecovery({store->Survey(/*with_leased_keys=*/true).value()}, lost_).value();
    CHECK(range::Store::ForgetStores(node.directory(), lost_).ok());
    for (const auto& [id, verdict] : plan.verdicts) {
      stage_.totals["ranges that lost entries"] +=
          verdict.position.index < cluster_.checkers().AppliedOf(consensus::RangeId(id));
    }
    CHECK(range::ExecutePlan(plan, store.get(), [](const auto&) { return absl::OkStatus(); }).ok());
    // The checkers must forget the entries and terms that the operator has given up.
    const Checkers former = std::exchange(cluster_.checkers(), first_checkers_);
    for (const auto& [id, known] : former.ranges()) cluster_.checkers().OnDescriptor(0, known);
    store.reset();
    recovered_ = true;
    // An operator takes longer than the clocks differ.
    RunFor(200, 1000);
    node.Start();
  }

  void Disturb() {
    const uint64_t choice = random_.Below(4);
    if (stage_.Failed()) return;
    if (choice == 0) {
      Kill(survivor_);
      return cluster_.node(survivor_).Start();
    }
    if (choice < 3) return Split([this](bool done) { stage_.totals["later splits"] += done; });
    admin::v1::MergeRangesRequest request;
    request.set_range_id(2);
    const auto count = [this](const Reply& reply) { stage_.totals["later merges"] += reply.ok(); };
    stage_.Call(Rpc::kClusterMergeRanges, request, count, 2 * kSecond);
  }

  void Judge() {
    if (stage_.keyspace != 0)
      stage_.Insist("the last put", [this](const FrontStage::Tried& tried) { Put(tried); });
    CopiedRows rows;
    stage_.Insist("a scan without keys of ended leases", [&](const FrontStage::Tried& tried) {
      kv::v1::ScanRequest request;
      request.set_snapshot(true);
      stage_.Call(Rpc::kKvScan, request, [&rows, tried](const Reply& reply) {
        TakeRows(reply, &rows);
        tried(reply.ok() && rows.lower_bound(kLockPrefix) == rows.end());
      });
    });
    for (const Copier& copier : copiers_) stage_.Await([&] { return copier.Difference(rows); });
  }

  std::optional<RangeLag> lag_;
  FrontStage stage_;
  Cluster& cluster_;
  const Checkers first_checkers_;
  Random& random_;
  const int survivor_;
  std::vector<range::StoreId> lost_;
  std::deque<Copier> copiers_;
  uint64_t writes_ = 0;
  int64_t revision_ = 0;  // The highest one that a put was answered with.
  uint64_t term_ = 0;     // Likewise.
  bool recovered_ = false;
};

}  // namespace

RecoveryReport RunRecovery(uint64_t seed, bool trace, bool keyspace) {
  return RecoveryRun(seed, trace).Go(keyspace);
}

}  // namespace rasputin::sim
