// See restores_run.h.

#include "tests/sim/restores_run.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "api/restores/closed_name.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/backup/v1/backup.pb.h"
#include "rasputin/keyspace/v1/keyspace.pb.h"
#include "rasputin/log/v1/log.pb.h"
#include "tests/sim/front_stage.h"
#include "tests/sim/nemesis.h"

namespace rasputin::sim {
namespace {

constexpr int kContestedLogs = 6;
constexpr uint64_t kFirstSavedOffset = 5;
constexpr size_t kSavedRecords = 4;

template <typename Request>
Request AtStreamOf(const std::string& collection) {
  Request request;
  request.set_collection(collection);
  request.set_stream("s");
  return request;
}

std::vector<std::string> ValuesRead(const Reply& reply) {
  std::vector<std::string> values;
  for (const absl::Cord& bytes : reply.pages) {
    const auto page = Parse<log::v1::ReadResponse>(bytes);
    for (const log::v1::Batch& batch : page.batches()) {
      for (const log::v1::Record& record : batch.records()) values.push_back(record.value());
    }
  }
  return values;
}

// An empty log, into which restores and a producer want to write at about the same time.
class ContestedLog {
 public:
  ContestedLog(FrontStage* stage, std::string name) : stage_(stage), name_(std::move(name)) {}

  const std::string& name() const { return name_; }

  void Start() {
    for (int i = 0; i < 3; ++i) Soon([this] { Restore([] {}); });
    Soon([this] { LiftSeal(); });
    stage_->After(stage_->random.ExponentialNs(150 * kMillisecond), [this] { Produce(); });
    KeepReading(20);
  }

  // Makes one attempt, which ends at its first failure.
  void Restore(const Then& done) {
    Look(done, [this, done](const Collection& found) {
      if (found.closed_by() != 0) return Replace(found, 0, done);
      backup::v1::SealCollectionRequest seal;
      seal.set_name(name_);
      seal.set_id(found.id());
      Step(Rpc::kBackupSealCollection, seal, done, [this, found, done](const Reply& sealed) {
        const uint64_t number = Parse<backup::v1::SealCollectionResponse>(sealed.body).seal();
        Step(Rpc::kLogRead, AtStreamOf<log::v1::ReadRequest>(name_), done,
             [=, this](const Reply& read) {
               ValuesRead(read).empty() ? Replace(found, number, done) : Open(found, done);
             });
      });
    });
  }

  void Read(const FrontStage::Tried& tried) {
    stage_->Call(Rpc::kLogRead, AtStreamOf<log::v1::ReadRequest>(name_),
                 [this, tried, before = acknowledged_](const Reply& reply) {
                   if (reply.ok()) Judge(ValuesRead(reply), before);
                   tried(reply.ok());
                 });
  }

  void Append(const FrontStage::Tried& tried) {
    auto append = AtStreamOf<log::v1::AppendRequest>(name_);
    const std::string value = absl::StrCat("new ", ++count_);
    append.add_records()->set_value(value);
    stage_->Call(Rpc::kLogAppend, append, [this, value, tried](const Reply& reply) {
      if (reply.ok()) acknowledged_.insert(value);
      tried(reply.ok());
    });
  }

 private:
  using Collection = type::v1::Collection;

  static std::string SavedValue(const Collection& closed) {
    return absl::StrCat("saved ", closed.id());
  }

  void Soon(Then then) {
    stage_->After(stage_->random.ExponentialNs(30 * kMillisecond), std::move(then));
  }

  void Step(Rpc rpc, const google::protobuf::Message& request, const Then& failed,
            const FrontStage::Replied& next) {
    stage_->Call(rpc, request, [this, failed, next](const Reply& reply) {
      Soon([=] { reply.ok() ? next(reply) : failed(); });
    });
  }

  void Look(const Then& failed, const std::function<void(const Collection&)>& next) {
    admin::v1::GetCollectionRequest get;
    get.set_name(name_);
    Step(Rpc::kCollectionGetCollection, get, failed, [next](const Reply& reply) {
      next(Parse<admin::v1::GetCollectionResponse>(reply.body).collection());
    });
  }

  // This is a restore that gives up because another collection is not empty.
  void LiftSeal() {
    Look([] {},
         [this](const Collection& found) {
           if (found.closed_by() == 0) Soon([this, found] { Open(found, [] {}); });
         });
  }

  void Replace(const Collection& old, uint64_t seal, const Then& done) {
    backup::v1::CreateClosedCollectionRequest create;
    create.set_name(name_);
    create.set_type(old.type());
    create.set_token(++count_);
    create.set_replaces(old.id());
    create.set_seal(seal);
    Step(Rpc::kBackupCreateClosedCollection, create, done, [this, done](const Reply& reply) {
      Fill(Parse<backup::v1::CreateClosedCollectionResponse>(reply.body).collection(), 0, done);
    });
  }

  void Fill(const Collection& closed, uint64_t end, const Then& done) {
    if (end == kFirstSavedOffset + kSavedRecords) return Open(closed, done);
    auto request = AtStreamOf<backup::v1::AppendBatchesRequest>(api::ServedName(closed));
    request.set_expected_offset(end);
    request.set_first_offset(std::max(end, kFirstSavedOffset));
    log::v1::ReadResponse pack;
    for (uint64_t i = 0; i < kSavedRecords / 2; ++i) {
      log::v1::Batch& batch = *pack.add_batches();
      batch.set_first_offset(request.first_offset() + i);
      batch.add_records()->set_value(SavedValue(closed));
    }
    request.set_batches(pack.SerializeAsString());
    if (stage_->random.Chance(0.3))
      Soon([this, request] {
        stage_->Call(Rpc::kBackupAppendBatches, request, [](const Reply&) {});
      });
    Step(Rpc::kBackupAppendBatches, request, done, [this, closed, done](const Reply& reply) {
      Fill(closed, Parse<backup::v1::AppendBatchesResponse>(reply.body).end_offset(), done);
    });
  }

  void Open(const Collection& collection, const Then& done) {
    backup::v1::OpenCollectionsRequest open;
    open.add_names(api::NameWithId(collection));
    Step(Rpc::kBackupOpenCollections, open, done, [this, collection, done](const Reply&) {
      if (collection.closed_by() != 0) acknowledged_.insert(SavedValue(collection));
      done();
    });
  }

  void Produce(int left = 8) {
    if (left > 0) Append([this, left](bool) { Soon([this, left] { Produce(left - 1); }); });
  }

  void KeepReading(int left) {
    if (left > 0) Read([this, left](bool) { Soon([this, left] { KeepReading(left - 1); }); });
  }

  void Judge(const std::vector<std::string>& values, const std::set<std::string>& acknowledged) {
    const auto saved =
        static_cast<size_t>(std::count_if(values.begin(), values.end(), [](const std::string& one) {
          return one.starts_with("saved");
        }));
    if (saved != 0 && (saved != kSavedRecords || values[0] != values[saved - 1] ||
                       !values[0].starts_with("saved")))
      stage_->Violate("T-92", name_ + " has served a part of a restore");
    for (const std::string& value : acknowledged) {
      if (std::count(values.begin(), values.end(), value) == 0)
        stage_->Violate("T-92", absl::StrCat(name_, " lacks '", value, "'"));
    }
  }

  FrontStage* const stage_;
  const std::string name_;
  uint64_t count_ = 0;
  std::set<std::string> acknowledged_;
};

class RestoresRun {
 public:
  explicit RestoresRun(uint64_t seed) : stage_(OptionsOf(seed), /*clock_offset_max=*/0) {}

  std::string Go() {
    Cluster& cluster = stage_.cluster;
    FaultPlan plan = DrawPlan(&stage_.random);
    plan.changes = plan.merges = plan.wall_steps = false;
    plan.drains = plan.decommissions = plan.store_losses = false;
    plan.length_mean = kSecond / 2;
    Nemesis nemesis(&cluster, plan, {}, cluster.ClientEndpoint(0), stage_.random.Fork(2));
    cluster.set_restart_after_failure(kSecond);
    cluster.Start();
    const uint64_t queue = CreateLog("queue");
    for (int i = 0; i < kContestedLogs; ++i)
      CreateLog(logs_.emplace_back(&stage_, absl::StrCat("log", i)).name());
    nemesis.Start();
    for (ContestedLog& one : logs_) {
      one.Start();
      cluster.RunFor(kSecond / 2);
    }
    stage_.After(3 * kSecond, [&] {
      stage_.ending = true;
      nemesis.StopAndHeal();
    });
    TrimUnderBackup(queue);
    LoadTwice();
    stage_.Await([this] { return stage_.ending ? "" : "the faults go on"; });
    for (ContestedLog& one : logs_) {
      stage_.Insist("a repeated restore", [&one](const auto& tried) {
        one.Restore([&one, tried] { one.Append(tried); });
      });
      stage_.Insist("the last read", [&one](const auto& tried) { one.Read(tried); });
    }
    const auto& violation = cluster.checkers().violation();
    return violation ? absl::StrCat(violation->guarantee, ": ", violation->details) : "";
  }

 private:
  static ClusterOptions OptionsOf(uint64_t seed) {
    ClusterOptions options;
    options.seed = seed;
    options.stores = 3;
    options.front_ends = options.patient_connections = true;
    options.store.lease_duration = std::chrono::milliseconds(400);
    options.store.log_segment_bytes = options.store.log_reserve_bytes = 64 << 10;
    return options;
  }

  // Repeats a call until it succeeds or has the code `also`.
  Reply Demand(Rpc rpc, const google::protobuf::Message& request,
               absl::StatusCode also = absl::StatusCode::kOk) {
    const auto last = std::make_shared<Reply>();
    stage_.Insist(std::string(request.GetTypeName()), [&](const FrontStage::Tried& tried) {
      stage_.Call(rpc, request, [last, tried, also](const Reply& reply) {
        *last = reply;
        tried(reply.ok() || reply.code == also);
      });
    });
    return *last;
  }

  uint64_t CreateLog(const std::string& name) {
    admin::v1::CreateCollectionRequest create;
    create.set_name(name);
    create.set_type(type::v1::COLLECTION_TYPE_LOG);
    return Parse<admin::v1::CreateCollectionResponse>(
               Demand(Rpc::kCollectionCreateCollection, create).body)
        .collection()
        .id();
  }

  void TrimUnderBackup(uint64_t queue) {
    auto append = AtStreamOf<log::v1::AppendRequest>("queue");
    append.set_expected_offset(0);
    append.add_records()->set_value("unread");
    Demand(Rpc::kLogAppend, append);
    backup::v1::ReadChangesRequest poll;
    poll.set_hold_ms(600'000);
    poll.add_cursors()->set_collection("queue");
    poll.mutable_cursors(0)->set_collection_id(queue);
    auto read = AtStreamOf<log::v1::ReadRequest>("queue");
    while (read.at() == 0 && !stage_.Failed()) {
      const auto held =
          Parse<backup::v1::ReadChangesResponse>(Demand(Rpc::kBackupReadChanges, poll).body);
      poll.set_history(held.history());
      if (!held.results().empty()) read.set_at(held.results(0).floor());
    }
    auto trim = AtStreamOf<log::v1::TrimRequest>("queue");
    trim.set_before(1);
    Demand(Rpc::kLogTrim, trim);
    stage_.cluster.RunFor(kSecond);
    if (ValuesRead(Demand(Rpc::kLogRead, read, absl::StatusCode::kOutOfRange)).empty())
      stage_.Violate("C-12", "a held version has lost a trimmed record");
    Demand(Rpc::kBackupReadChanges, poll);
    poll.mutable_history()->append("000");
    if (Demand(Rpc::kBackupReadChanges, poll, absl::StatusCode::kOutOfRange).ok())
      stage_.Violate("T-93", "a history is accepted that the cluster has not had");
  }

  // The second keyspace of the name asks for a lower revision.
  void LoadTwice() {
    backup::v1::CreateClosedCollectionRequest create;
    create.set_name("keyspace");
    create.set_type(type::v1::COLLECTION_TYPE_ETCD);
    uint64_t before = 0;
    for (const uint64_t wanted : {uint64_t{1} << 50, uint64_t{1}}) {
      create.set_token(wanted);
      const auto closed = Parse<backup::v1::CreateClosedCollectionResponse>(
                              Demand(Rpc::kBackupCreateClosedCollection, create).body)
                              .collection();
      create.set_replaces(closed.id());
      keyspace::v1::LoadRequest end;
      end.set_collection(api::ServedName(closed));
      end.set_end_revision(wanted);
      const uint64_t revision =
          Parse<keyspace::v1::LoadResponse>(Demand(Rpc::kKeyspaceLoad, end).body).revision();
      if (revision <= std::exchange(before, revision))
        stage_.Violate("E-16", "a revision has fallen");
    }
  }

  std::deque<ContestedLog> logs_;
  FrontStage stage_;
};

}  // namespace

std::string RunRestores(uint64_t seed) { return RestoresRun(seed).Go(); }

}  // namespace rasputin::sim
