// See transaction_run.h.

#include "tests/sim/transactions/transaction_run.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "kv/format/key.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/log/v1/log.pb.h"
#include "tests/sim/cluster_report.h"
#include "tests/sim/store_fates.h"
#include "tests/sim/transactions/actions.h"
#include "tests/sim/transactions/judge.h"
#include "tests/sim/transactions/meddler.h"
#include "tests/sim/transactions/protocol_watch.h"
#include "tests/sim/transactions/replica_rows.h"
#include "tests/sim/transactions/setup.h"
#include "tests/sim/transactions/subscriber.h"
#include "tests/sim/transactions/subscriber_name.h"

namespace rasputin::sim::transactions {

namespace {

// Leaves out what the meddler does.
FaultPlan PlanOfNemesis(FaultPlan plan) {
  plan.wall_steps = plan.splits = plan.merges = false;
  return plan;
}

// Returns true for the operations of transactions, history and change streams.
bool MayComeLate(kv::Operation operation) {
  return (operation >= kv::Operation::kChanges && operation < kv::Operation::kSet) ||
         (operation >= kv::Operation::kCommit && operation < kv::Operation::kSplit);
}

class TransactionRun {
 public:
  explicit TransactionRun(const SimulationOptions& options);
  Report Go();

 private:
  using Tried = Stage::Tried;

  uint64_t CreateCollection(const std::string& name, type::v1::CollectionType kind);
  void Prepare();
  void Tick();
  void Burst();
  void Upgrade();
  void Disturb();
  void Recover();
  void ReadEverything();
  void ReadEvents();
  std::string RowsLeft(char space, const char* what);
  void Settle();
  void Count();

  const RealTime length_;
  const Setup setup_;
  std::vector<Manifest> manifests_;
  Stage stage_{setup_.cluster, setup_.load};
  Cluster& cluster_ = stage_.cluster;
  Promises promises_{&stage_};
  Reader reader_{&stage_, &promises_};
  Writer writer_{&stage_};
  Actions actions_{&stage_, &reader_, &writer_};
  Meddler meddler_{&stage_, &promises_, setup_.plan};
  ProtocolWatch watch_;
  SubscriberName name_{&stage_};
  std::deque<Subscriber> subscribers_;
  std::optional<Nemesis> nemesis_;
  std::optional<StoreFates> fates_;
  Report report_;
};

TransactionRun::TransactionRun(const SimulationOptions& options)
    : length_(options.length),
      setup_(DrawSetup(options)),
      manifests_(setup_.cluster.stores),
      watch_(&stage_, [this](range::RangeId range, int coordinator) {
        meddler_.OnPrepared(range, coordinator);
      }) {
  server::UpgradeOptions upgrade;
  upgrade.period = std::chrono::seconds(1);
  for (int node = 0; node < cluster_.stores(); ++node) {
    manifests_[node].Record(setup_.cluster.cluster_version, setup_.cluster.cluster_version);
    cluster_.node(node).SetProgram(upgrade, &manifests_[node]);
  }
  cluster_.set_restart_after_failure(200 * kMillisecond);
  cluster_.set_start_listener([this](int node) { JournalReplicas(node, &stage_); });
  cluster_.set_forward_listener([this](int from, const server::ForwardRequest& request) {
    watch_.OnForward(from, request);
    const bool late = !stage_.ending && MayComeLate(request.payload.operation) &&
                      stage_.random.Chance(setup_.load.held_back);
    return late ? stage_.random.ExponentialNs(setup_.load.held_back_mean) : 0;
  });
}

uint64_t TransactionRun::CreateCollection(const std::string& name, type::v1::CollectionType kind) {
  admin::v1::CreateCollectionRequest request;
  request.set_name(name);
  request.set_type(kind);
  if (kind == type::v1::COLLECTION_TYPE_KV)
    request.mutable_options()->set_real_time_order(setup_.load.real_time_order);
  uint64_t id = 0;
  stage_.Insist("creating a collection", [&](const Tried& tried) {
    stage_.Call(Rpc::kCollectionCreateCollection, request, [&id, tried](const Reply& reply) {
      if (reply.ok()) id = Parse<admin::v1::CreateCollectionResponse>(reply.body).collection().id();
      tried(reply.ok());
    });
  });
  return id;
}

void TransactionRun::Prepare() {
  cluster_.Start();
  Tick();
  const LoadOptions& load = setup_.load;
  if (load.events) CreateCollection(kEventsCollection, type::v1::COLLECTION_TYPE_LOG);
  if (load.drop)
    stage_.dropped_collection_id =
        CreateCollection(kDroppedCollection, type::v1::COLLECTION_TYPE_KV);
  // The collection that was created first has the primarys.
  if (load.real_time_order || (load.drop && stage_.random.Chance(0.5))) {
    stage_.collection = "created";
    stage_.collection_id = CreateCollection(stage_.collection, type::v1::COLLECTION_TYPE_KV);
  }
  if (load.real_time_order) stage_.Hit(Situation::kRealTimeOrder);
  for (int group = 1; group < load.groups; ++group) {
    const uint64_t before = watch_.splits();
    stage_.Insist("a first split", [&](const Tried& tried) {
      meddler_.Split(Stage::Key(group, ""),
                     [this, before, tried](const Reply&) { tried(watch_.splits() > before); });
    });
  }
  for (const auto& [id, range] : cluster_.checkers().ranges()) {
    const int leader = cluster_.LeadingNode(id);
    if (leader >= 0) cluster_.node(leader).TransferLease(id, range::StoreId(1 + id.value() % 3));
  }
}

void TransactionRun::Tick() {
  stage_.clocks.Exchange();
  watch_.ReadCounters();
  if (!stage_.ending && stage_.random.Chance(0.3)) JournalReplicas(stage_.SomeNode(), &stage_);
  stage_.After(100 * kMillisecond, [this] { Tick(); });
}

void TransactionRun::Burst() {
  if (stage_.ending) return;
  actions_.Burst();
  if (stage_.random.Chance(0.3)) meddler_.ChangeSomeRange();
  stage_.After(stage_.random.ExponentialNs(setup_.load.burst_interval_mean), [this] { Burst(); });
}

void TransactionRun::Upgrade() {
  stage_.After(stage_.random.ExponentialNs(200 * kMillisecond), [this] {
    stage_.Call(Rpc::kClusterFinishUpgrade, admin::v1::FinishUpgradeRequest(),
                [this](const Reply& reply) {
                  if (!reply.ok()) Upgrade();
                });
  });
}

void TransactionRun::Disturb() {
  nemesis_.emplace(&cluster_, PlanOfNemesis(setup_.plan), std::vector<std::string>(),
                   cluster_.ClientEndpoint(0), stage_.random.Fork(2));
  if (setup_.cluster.placement) {
    fates_.emplace(&cluster_, cluster_.ClientEndpoint(1), stage_.random.Fork(3));
    nemesis_->set_store_fates(&*fates_);
    fates_->Start();
  }
  nemesis_->Start();
  meddler_.Start();
  if (setup_.load.upgrade) Upgrade();
  if (setup_.load.named) name_.Create();
  for (int i = setup_.load.named ? -2 : 0; i < setup_.load.subscribers; ++i) {
    Subscriber* subscriber =
        &subscribers_.emplace_back(&stage_, &reader_, &promises_, i < 0 ? &name_ : nullptr);
    // Until a late one comes, the windows may be closed.
    stage_.After(stage_.random.Chance(0.3) ? stage_.random.Between(0, length_) : 0,
                 [subscriber] { subscriber->Start(); });
  }
  Burst();
  cluster_.RunFor(length_);
}

void TransactionRun::Recover() {
  stage_.ending = true;
  nemesis_->StopAndHeal();
  stage_.clocks.Align();
  const RealTime healed = stage_.now();
  Plan plan;
  for (int group = 0; group < setup_.load.groups; ++group) {
    plan.operations.gets.push_back(Stage::Key(group, "free"));
    plan.operations.writes.push_back({Stage::Key(group, "free"), ""});
  }
  stage_.Insist("a commit after the faults", [&](const Tried& tried) {
    writer_.Submit("last commit", plan,
                   [tried](const Op& op) { tried(op.fate == Op::Fate::kDone); });
  });
  report_.recovery = stage_.now() - healed;
  stage_.Await([this] { return actions_.idle() ? writer_.Unsettled() : "a client does not end"; });
}

void TransactionRun::ReadEverything() {
  const auto last = stage_.written.back();
  stage_.Insist("a watch of the last write", [&](const Tried& tried) {
    reader_.Watch(Span::Of(last.first), last.second - 1,
                  [tried](bool changed, uint64_t) { tried(changed); });
  });
  uint64_t end = 0;
  stage_.Insist("a snapshot without the keys of abandoned leases", [&](const Tried& tried) {
    reader_.Scan({}, {0, 0, true}, [&end, tried](const std::vector<Fact>& facts, uint64_t version) {
      end = version;
      tried(version != 0 && std::none_of(facts.begin(), facts.end(), [](const Fact& fact) {
              return fact.lease_id.value_or(0) != 0;
            }));
    });
  });
  for (Subscriber& subscriber : subscribers_) {
    stage_.Await([&] { return subscriber.Lack(end); });
    subscriber.Stop();
  }
}

void TransactionRun::ReadEvents() {
  log::v1::ReadRequest request;
  request.set_collection(kEventsCollection);
  request.set_stream(kEventsStream);
  request.set_from_offset(0);
  stage_.Insist("a read of the events", [&](const Tried& tried) {
    stage_.Call(Rpc::kLogRead, request, [this, tried](const Reply& reply) {
      stage_.journal.events.clear();
      for (const absl::Cord& bytes : reply.pages) {
        const auto page = Parse<log::v1::ReadResponse>(bytes);
        for (const log::v1::Batch& batch : page.batches()) {
          uint64_t offset = batch.first_offset();
          for (const log::v1::Record& record : batch.records())
            stage_.journal.events.push_back({offset++, batch.version(), record.value()});
        }
      }
      tried(reply.ok());
    });
  });
}

std::string TransactionRun::RowsLeft(char space, const char* what) {
  for (const auto& [id, range] : cluster_.checkers().ranges()) {
    for (const auto& replica : range.replicas()) {
      const Node& node = cluster_.node(static_cast<int>(replica.store_id()) - 1);
      if (node.retired() || CountRows(node.engine(), range, space) == 0) continue;
      return absl::StrCat("range ", id.value(), " keeps ", what, " on store ", replica.store_id());
    }
  }
  return "";
}

void TransactionRun::Settle() {
  stage_.Await([this] { return RowsLeft(kv::kLockSpace, "a lock or an outcome row"); });
  stage_.Await([this] {
    return ReplicasAgree(&cluster_, &report_)
               ? ""
               : "the members of a range do not come to hold the same rows";
  });
  for (int node = 0; node < cluster_.stores(); ++node) JournalReplicas(node, &stage_);
  if (!setup_.load.await_garbage) return;
  stage_.Insist("ending the retention", [this](const Tried& tried) {
    meddler_.SetRetention(0, [tried](const Reply& reply) { tried(reply.ok()); });
  });
  stage_.Await([this] { return RowsLeft(kv::kHistorySpace, "history that nobody needs"); });
}

void TransactionRun::Count() {
  watch_.ReadCounters();
  CountCluster(&cluster_, &report_);
  report_.plan = sim::ToString(setup_.plan);
  report_.operations = setup_.actions;
  report_.clients = setup_.load.clients;
  report_.splits = watch_.splits();
  report_.merges = watch_.merges();
  if (nemesis_) {
    report_.changes_asked = nemesis_->counters().changes_asked;
    report_.changes_done = nemesis_->counters().changes_done;
  }
  for (const Op& op : stage_.journal.ops) {
    if (op.end != kNever) {
      ++report_.acknowledged;
    } else if (!op.writes.empty()) {
      ++(op.fate == Op::Fate::kRefused ? report_.not_executed : report_.unknown);
    }
    if (op.fate == Op::Fate::kDone && op.order == Op::Order::kStrict) ++report_.checked_operations;
  }
  report_.totals = stage_.totals;
}

Report TransactionRun::Go() {
  Prepare();
  if (!stage_.Failed()) Disturb();
  if (!stage_.Failed()) Recover();
  if (!stage_.Failed()) ReadEverything();
  if (!stage_.Failed() && setup_.load.events) ReadEvents();
  if (!stage_.Failed()) Settle();
  if (!stage_.Failed()) {
    const Verdict verdict = Judge(&stage_.journal);
    if (!verdict.guarantee.empty()) stage_.Violate(verdict.guarantee, verdict.details);
    stage_.totals["judged: reads of a key"] = verdict.facts;
    stage_.totals["judged: changes in streams and windows"] = verdict.changes;
    cluster_.coverage().Hit(Situation::kExpirySeen, verdict.expiries_seen);
    JudgeTurns(&cluster_);
  }
  Count();
  return std::move(report_);
}

}  // namespace

Report RunTransactions(const SimulationOptions& options) { return TransactionRun(options).Go(); }

}  // namespace rasputin::sim::transactions
