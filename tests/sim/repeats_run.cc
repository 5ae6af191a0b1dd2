// See repeats_run.h.

#include "tests/sim/repeats_run.h"

#include <chrono>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/cord.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/log/v1/log.pb.h"
#include "rasputin/txn/v1/txn.pb.h"
#include "tests/sim/front_stage.h"
#include "tests/sim/nemesis.h"

namespace rasputin::sim {
namespace {

constexpr uint64_t kKeyedOrders = 24;
constexpr int kTriesUnderFaults = 4;

type::v1::RequestId FirstIdOf(FrontStage* stage, uint64_t client_id) {
  type::v1::RequestId id;
  id.set_client_id(client_id);
  id.set_sequence(1);
  id.set_acked_below(stage->random.Below(2));  // The outcome lies in a slot, or in the row.
  id.set_issued_at_ms(stage->clocks.TrueMs());
  return id;
}

void AddRecordTo(const char* stream, txn::v1::CommitRequest* commit) {
  txn::v1::LogAppend& append = *commit->add_appends();
  append.set_collection("events");
  append.set_stream(stream);
  append.add_records();
}

// Several programs place the same order, each with a request id of its own or with none.
class KeyedOrder {
 public:
  KeyedOrder(FrontStage* stage, uint64_t number) : stage_(stage) {
    const std::string name = absl::StrCat("order ", number);
    commit_.set_idempotency_key(name);
    // A repeat of such an order fails its own comparison too.
    if (number % 3 == 0) {
      commit_.add_comparisons()->set_key(name);
      commit_.mutable_comparisons(0)->set_absent(true);
    }
    kv::v1::AddOperation& add = *commit_.add_operations()->mutable_add();
    add.set_key("orders");
    add.set_amount(1);
    commit_.add_operations()->mutable_set()->set_key(name);
    AddRecordTo("orders", &commit_);
  }

  void StartProgram(uint64_t client_id) {
    txn::v1::CommitRequest commit = commit_;
    if (stage_->random.Chance(0.7)) *commit.mutable_request_id() = FirstIdOf(stage_, client_id);
    Persist(commit, kTriesUnderFaults);
  }

  void Place(const FrontStage::Tried& tried) { Send(commit_, tried); }

 private:
  void Persist(const txn::v1::CommitRequest& commit, int tries) {
    Send(commit, [this, commit, tries](bool answered) {
      if (!answered && tries > 1) Persist(commit, tries - 1);
    });
  }

  void Send(const txn::v1::CommitRequest& commit, const FrontStage::Tried& tried) {
    stage_->Call(Rpc::kTxnCommit, commit, [this, tried](const Reply& reply) {
      if (reply.ok()) Judge(Parse<txn::v1::CommitResponse>(reply.body));
      if (reply.code == absl::StatusCode::kAlreadyExists ||
          reply.code == absl::StatusCode::kFailedPrecondition) {
        stage_->Violate("T-97", reply.message);
      }
      tried(reply.ok());
    });
  }

  void Judge(txn::v1::CommitResponse answer) {
    const std::string& name = commit_.idempotency_key();
    if (!answer.success()) return stage_->Violate("T-97", name + " has failed on its own write");
    if (!answer.repeated() && std::exchange(has_executor_, true))
      stage_->Violate("T-97", "two programs were told that they have placed " + name);
    answer.clear_repeated();
    const std::string encoded = answer.SerializeAsString();
    if (answer_.value_or(encoded) != encoded) stage_->Violate("T-97", name + " has two answers");
    answer_ = encoded;
  }

  FrontStage* const stage_;
  txn::v1::CommitRequest commit_;
  std::optional<std::string> answer_;
  bool has_executor_ = false;
};

// Two writes of neighbouring keys that have the same request id.
class ReusedId {
 public:
  ReusedId(FrontStage* stage, uint64_t number)
      : stage_(stage), number_(number), id_(FirstIdOf(stage, 1'000'000 + number)) {}

  std::string Key(int write) const { return absl::StrCat("reused ", number_, " ", write); }
  // Attempts over ranges remember their ids only when they are resolved. So both writes may be
  // executed if they overlap, and the repeats of one of them are then refused.
  bool Allows(int write, bool exists) const {
    return exists ? SpansRanges() || !refused_[write] : !acknowledged_[write];
  }

  void Persist(int write, int tries) {
    Send(write, [this, write, tries](bool) {
      if (tries > 1) Persist(write, tries - 1);
    });
  }

  // FrontStage::Call would take the refusal for a fault.
  void Send(int write, const FrontStage::Tried& tried) {
    const auto once = std::make_shared<FrontStage::Tried>(tried);
    const auto finish = [once](bool answered) {
      if (*once != nullptr) std::exchange(*once, nullptr)(answered);
    };
    const RealTime patience =
        (stage_->ending ? 1000 : stage_->random.Between(30, 900)) * kMillisecond;
    const auto [rpc, request] = RequestFor(write);
    stage_->cluster.node(stage_->SomeNode())
        .Call(rpc, absl::Cord(request), patience, [this, write, finish](const FrontAnswer& answer) {
          const bool answered = Judge(write, answer.result);
          stage_->After(kMillisecond, [finish, answered] { finish(answered); });
        });
    stage_->After(patience + 20 * kMillisecond, [finish] { finish(false); });
  }

 private:
  bool SpansRanges() const { return number_ % 3 == 1; }

  std::pair<Rpc, std::string> RequestFor(int write) const {
    if (number_ % 3 == 0) {
      kv::v1::SetRequest set;
      *set.mutable_request_id() = id_;
      set.set_key(Key(write));
      return {Rpc::kKvSet, set.SerializeAsString()};
    }
    txn::v1::CommitRequest commit;
    *commit.mutable_request_id() = id_;
    commit.add_operations()->mutable_set()->set_key(Key(write));
    if (SpansRanges()) AddRecordTo("reused", &commit);
    return {Rpc::kTxnCommit, commit.SerializeAsString()};
  }

  bool Judge(int write, const server::CallResult& result) {
    const bool ok = result.code == absl::StatusCode::kOk;
    if (!ok && !absl::StrContains(result.message, "new random client_id")) return false;
    (ok ? acknowledged_ : refused_)[write] = true;
    return true;
  }

  FrontStage* const stage_;
  const uint64_t number_;
  const type::v1::RequestId id_;
  bool acknowledged_[2] = {};
  bool refused_[2] = {};
};

class RepeatsRun {
 public:
  explicit RepeatsRun(uint64_t seed) : stage_(OptionsOf(seed), /*clock_offset_max=*/0) {}

  std::string Go() {
    Cluster& cluster = stage_.cluster;
    FaultPlan plan = DrawPlan(&stage_.random);
    plan.changes = plan.merges = plan.wall_steps = false;
    plan.drains = plan.decommissions = plan.store_losses = false;
    plan.length_mean = kSecond / 2;
    Nemesis nemesis(&cluster, plan, {}, cluster.ClientEndpoint(0), stage_.random.Fork(2));
    cluster.set_restart_after_failure(kSecond);
    cluster.Start();
    admin::v1::CreateCollectionRequest create;
    create.set_name("events");
    create.set_type(type::v1::COLLECTION_TYPE_LOG);
    Demand(Rpc::kCollectionCreateCollection, create);
    nemesis.Start();
    for (uint64_t number = 0; number < kKeyedOrders; ++number) {
      StartPrograms(number);
      cluster.RunFor(kSecond / 5);
    }
    stage_.ending = true;
    nemesis.StopAndHeal();
    JudgeOrders();
    for (ReusedId& reused : reused_) JudgeWrites(&reused);
    const auto& violation = cluster.checkers().violation();
    return violation ? absl::StrCat(violation->guarantee, ": ", violation->details) : "";
  }

 private:
  static ClusterOptions OptionsOf(uint64_t seed) {
    ClusterOptions options;
    options.seed = seed;
    options.front_ends = options.patient_connections = true;
    options.store.lease_duration = std::chrono::milliseconds(400);
    options.store.log_segment_bytes = options.store.log_reserve_bytes = 64 << 10;
    return options;
  }

  void Soon(Then then) {
    stage_.After(stage_.random.ExponentialNs(20 * kMillisecond), std::move(then));
  }

  void StartPrograms(uint64_t number) {
    KeyedOrder* const order = &orders_.emplace_back(&stage_, number);
    for (uint64_t program = 1; program <= 3; ++program)
      Soon([order, client_id = number * 3 + program] { order->StartProgram(client_id); });
    ReusedId* const reused = &reused_.emplace_back(&stage_, number);
    for (const int write : {0, 1})
      Soon([reused, write] { reused->Persist(write, kTriesUnderFaults); });
  }

  Reply Demand(Rpc rpc, const google::protobuf::Message& request) {
    const auto last = std::make_shared<Reply>();
    stage_.Insist(std::string(request.GetTypeName()), [&](const FrontStage::Tried& tried) {
      stage_.Call(rpc, request, [last, tried](const Reply& reply) {
        *last = reply;
        tried(reply.ok());
      });
    });
    return *last;
  }

  kv::v1::GetResponse Get(const std::string& key) {
    kv::v1::GetRequest get;
    get.set_key(key);
    return Parse<kv::v1::GetResponse>(Demand(Rpc::kKvGet, get).body);
  }

  void JudgeOrders() {
    for (KeyedOrder& order : orders_)
      stage_.Insist("an order", [&order](const auto& tried) { order.Place(tried); });
    const std::string counted = Get("orders").value();
    log::v1::DescribeRequest describe;
    describe.set_collection("events");
    describe.set_stream("orders");
    const auto stream = Parse<log::v1::DescribeResponse>(Demand(Rpc::kLogDescribe, describe).body);
    const uint64_t records = stream.partitions().empty() ? 0 : stream.partitions(0).end_offset();
    if (stage_.Failed() || (counted == absl::StrCat(kKeyedOrders) && records == kKeyedOrders))
      return;
    stage_.Violate("T-97", absl::StrCat(kKeyedOrders, " orders have added ", counted,
                                        " to their counter, and ", records, " records"));
  }

  void JudgeWrites(ReusedId* reused) {
    bool has_one = false;
    for (const int write : {0, 1}) {
      stage_.Insist("a write", [=](const auto& tried) { reused->Send(write, tried); });
      const bool exists = Get(reused->Key(write)).found();
      if (!stage_.Failed() && !reused->Allows(write, exists))
        stage_.Violate("H-26", "the answer does not tell whether there is " + reused->Key(write));
      has_one |= exists;
    }
    if (!stage_.Failed() && !has_one)
      stage_.Violate("H-26", "both writes were refused beside " + reused->Key(0));
  }

  std::deque<KeyedOrder> orders_;
  std::deque<ReusedId> reused_;
  FrontStage stage_;
};

}  // namespace

std::string RunRepeats(uint64_t seed) { return RepeatsRun(seed).Go(); }

}  // namespace rasputin::sim
