// See blob_workload.h. Each value is written once, so a read shows which write it has seen.

#include "tests/sim/collections/blob_workload.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "rasputin/kv/v1/kv.pb.h"

namespace rasputin::sim::collections {
namespace {

constexpr char kBlobCollection[] = "bulk";
constexpr char kGuarantee[] = "Large Values";
constexpr int kKeys = 6;
constexpr char kUnsyncedLost[] = "bulk: the power fails before a sync";
constexpr char kKilledWithDead[] = "bulk: a process ends while dead values wait";
constexpr char kKilledWithQueued[] = "bulk: a process ends while values are queued";
constexpr char kBacklog[] = "bulk: the syncs are behind";
constexpr char kReserveSpent[] = "bulk: the reserve is spent";
constexpr char kSwapped[] = "bulk: a cas matches a value";
constexpr char kOldValueRead[] = "bulk: a replaced value is read at a snapshot";

std::string KeyOf(uint64_t number) { return absl::StrCat("k", number); }

void TuneForBlob(Random* random, ClusterOptions* cluster) {
  kv::BlobOptions& blob = cluster->blob.emplace();
  blob.value_bytes_min = 24 << random->Below(3);
  blob.block_bytes = 16;
  blob.file_bytes = 256 << random->Below(5);
  blob.file_age_max = std::chrono::milliseconds(200 << random->Below(5));
  blob.unsynced_bytes_max = 1024 << random->Below(7);
  blob.sample_bytes_max = random->Chance(0.3) ? 1024 : 1 << 20;
  blob.sweep_interval = std::chrono::milliseconds(20 << random->Below(3));
  blob.sweep_values = 4 << random->Below(6);
  blob.sweep_flush_bytes = 1 << random->Below(13);
  blob.sweep_memory_bytes = 2048 << random->Below(6);
  blob.reserve_bytes_max = 1024 * random->Below(3);
  blob.queue_bytes = random->Chance(0.3) ? 0 : 1024 << random->Below(4);
  cluster->store.repairs_per_day_max = 1'000'000;
}

class LargeValues final : public Workload {
 public:
  explicit LargeValues(Stage* stage) : stage_(stage), random_(stage->random) {}

  void Prepare() override {
    stage_->CreateCollection(kBlobCollection, type::v1::COLLECTION_TYPE_KV);
  }
  void Act(Then done) override;
  void ReadAt(const Snapshot& snapshot, Then done) override { Scan(snapshot.version, done); }
  void Finish() override;
  void Judge(const std::vector<Feed>& feeds) override;

 private:
  struct Write {
    std::string value;     // It is empty for a deletion.
    uint64_t version = 0;  // It is 0 unless the write is known to have changed the key.
    bool unknown = true;
  };
  // Says that the key had this value, or none, at the version `at`.
  struct Sight {
    std::string key;
    std::string value;
    uint64_t at = 0;
  };

  Write* AddWrite(const std::string& key, bool deletes);
  // Returns the last write that is known to have happened by the version.
  Write KnownAt(const std::string& key, uint64_t at = ~uint64_t{0});
  template <typename Request>
  void Send(Rpc method, Request request, Write* write,
            const std::function<void(const absl::Cord&)>& answered, const Then& done);
  void Set(const std::string& key, const Then& done);
  void Cas(const std::string& key, const Then& done);
  void Delete(const std::string& key, const Then& done);
  void Get(const std::string& key, const Then& done);
  void Scan(uint64_t at, const Then& done);
  void NoteScan(const Reply& reply, uint64_t at);
  void Judge(const Sight& sight);

  Stage* const stage_;
  Random& random_;
  const int64_t swaps_ = stage_->Setting("bulk.swaps", 0, 3);
  const int64_t deletes_ = stage_->Setting("bulk.deletes", 0, 3);
  std::map<std::string, std::deque<Write>> writes_;
  std::vector<Sight> sights_;
};

LargeValues::Write* LargeValues::AddWrite(const std::string& key, bool deletes) {
  Write& write = writes_[key].emplace_back();
  if (deletes) return &write;
  write.value = absl::StrCat(key, "/", writes_[key].size(), "/");
  // Equal sizes are common, so that a repair cannot tell two versions apart by size.
  write.value.resize(random_.Chance(0.2) ? 12 : 100 << random_.Below(3),
                     static_cast<char>(random_.Next()));
  return &write;
}

LargeValues::Write LargeValues::KnownAt(const std::string& key, uint64_t at) {
  Write last;
  for (const Write& write : writes_[key]) {
    if (write.version > last.version && write.version <= at) last = write;
  }
  return last;
}

void LargeValues::Act(Then done) {
  const std::string key = KeyOf(random_.Below(kKeys));
  const int64_t choice = random_.Between(0, 11);
  if (choice < swaps_) return Cas(key, done);
  if (choice < swaps_ + deletes_) return Delete(key, done);
  if (choice < 10) return Set(key, done);
  Get(key, done);
}

template <typename Request>
void LargeValues::Send(Rpc method, Request request, Write* write,
                       const std::function<void(const absl::Cord&)>& answered, const Then& done) {
  request.set_collection(kBlobCollection);
  *request.mutable_request_id() = stage_->NewRequestId();
  stage_->Write(method, request, [=](const Reply& reply) {
    write->unknown = reply.unknown;
    if (reply.ok()) answered(reply.body);
    done();
  });
}

void LargeValues::Set(const std::string& key, const Then& done) {
  Write* const write = AddWrite(key, /*deletes=*/false);
  kv::v1::SetRequest request;
  request.set_key(key);
  request.set_value(write->value);
  const auto answered = [=](const absl::Cord& bytes) {
    write->version = Parse<kv::v1::SetResponse>(bytes).version();
  };
  Send(Rpc::kKvSet, request, write, answered, done);
}

void LargeValues::Cas(const std::string& key, const Then& done) {
  Write* const write = AddWrite(key, /*deletes=*/false);
  const std::string expected = KnownAt(key).value;
  kv::v1::CasRequest request;
  request.set_key(key);
  request.set_value(write->value);
  request.set_expected_value(expected);
  const auto answered = [=, this](const absl::Cord& bytes) {
    const auto response = Parse<kv::v1::CasResponse>(bytes);
    if (response.success()) {
      stage_->Hit(kSwapped);
      write->version = response.version();
      sights_.push_back({key, expected, write->version - 1});
    } else if (response.found()) {
      if (response.value() == expected) stage_->Violate(kGuarantee, "a cas fails on equal values");
      sights_.push_back({key, response.value(), response.version()});
    }
  };
  Send(Rpc::kKvCas, request, write, answered, done);
}

void LargeValues::Delete(const std::string& key, const Then& done) {
  Write* const write = AddWrite(key, /*deletes=*/true);
  kv::v1::DeleteRequest request;
  request.set_key(key);
  const auto answered = [=, this](const absl::Cord& bytes) {
    const auto response = Parse<kv::v1::DeleteResponse>(bytes);
    if (!response.found()) return;
    write->version = response.version();
    sights_.push_back({key, response.previous_value(), write->version - 1});
  };
  Send(Rpc::kKvDelete, request, write, answered, done);
}

void LargeValues::Get(const std::string& key, const Then& done) {
  kv::v1::GetRequest request;
  request.set_collection(kBlobCollection);
  request.set_key(key);
  const uint64_t known = KnownAt(key).version;
  stage_->Call(Rpc::kKvGet, request, [=, this](const Reply& reply) {
    if (reply.ok()) {
      const auto response = Parse<kv::v1::GetResponse>(reply.body);
      sights_.push_back(
          {key, response.value(), std::max({known, response.version(), response.read_version()})});
    }
    done();
  });
}

void LargeValues::Scan(uint64_t at, const Then& done) {
  kv::v1::ScanRequest request;
  request.set_collection(kBlobCollection);
  request.set_at(at);
  stage_->Call(Rpc::kKvScan, request, [=, this](const Reply& reply) {
    NoteScan(reply, at);
    done();
  });
}

void LargeValues::NoteScan(const Reply& reply, uint64_t at) {
  if (!reply.ok()) return;
  std::map<std::string, std::string> values;
  for (int key = 0; key < kKeys; ++key) values[KeyOf(key)] = "";
  for (const absl::Cord& bytes : reply.pages) {
    const auto page = Parse<kv::v1::ScanResponse>(bytes);
    for (const kv::v1::KeyValue& row : page.rows()) {
      values[row.key()] = row.value();
      if (KnownAt(row.key()).version > at) stage_->Hit(kOldValueRead);
    }
  }
  for (const auto& [key, value] : values) sights_.push_back({key, value, at});
}

void LargeValues::Finish() {
  kv::v1::ScanRequest request;
  request.set_collection(kBlobCollection);
  NoteScan(stage_->Demand(Rpc::kKvScan, request), ~uint64_t{0});
  for (int number = 0; number < stage_->cluster.stores(); ++number) {
    const Node& node = stage_->cluster.node(number);
    stage_->Await([&]() -> std::string {
      const BlobDisk::Audit audit = node.blob_disk().TakeAudit();
      const std::string faults =
          absl::StrCat("store ", number + 1, " has ", audit.rows_without_value,
                       " rows that name nothing, ", audit.values_without_row,
                       " values without owner and ", audit.damaged_values, " damaged values");
      if (audit.rows_without_value > 0) stage_->Violate(kGuarantee, faults);
      return node.retired() || audit.values_without_row + audit.damaged_values == 0 ? "" : faults;
    });
    stage_->Hit(kUnsyncedLost, node.counters().unsynced_blob_losses);
    stage_->Hit(kKilledWithDead, node.counters().kills_with_dead_values);
    stage_->Hit(kKilledWithQueued, node.counters().kills_with_queued_values);
    stage_->Hit(kBacklog, node.counters().blob_backlogs);
    stage_->Hit(kReserveSpent, node.counters().reserves_spent);
  }
}

// The sets of one turn may become one command, and then share their version.
void LargeValues::Judge(const Sight& sight) {
  const uint64_t version = KnownAt(sight.key, sight.at).version;
  if (version == 0 && sight.value.empty()) return;
  for (const Write& write : writes_[sight.key]) {
    const bool may_be_last = write.unknown || (version != 0 && write.version == version);
    if (may_be_last && write.value == sight.value) return;
  }
  stage_->Violate(kGuarantee, absl::StrCat("at version ", sight.at, ", ", sight.key, " shows ",
                                           sight.value.size(), " bytes that the write of version ",
                                           version, " has not left"));
}

void LargeValues::Judge(const std::vector<Feed>& feeds) {
  for (const Sight& sight : sights_) Judge(sight);
  for (const Feed& feed : feeds) {
    std::set<std::pair<std::string, uint64_t>> seen;
    for (const change::v1::Change& change : feed.changes) {
      Judge(Sight{change.key(), change.value(), change.version()});
      seen.emplace(change.key(), change.version());
    }
    for (const auto& [key, writes] : writes_) {
      for (const Write& write : writes) {
        if (write.version > feed.after && write.version <= feed.mark &&
            seen.count({key, write.version}) == 0) {
          stage_->Violate(kGuarantee,
                          absl::StrCat("a subscriber misses version ", write.version, " of ", key));
        }
      }
    }
  }
}

}  // namespace

WorkloadKind BlobWorkload() {
  return {"bulk",
          {kUnsyncedLost, kKilledWithDead, kKilledWithQueued, kBacklog, kReserveSpent, kSwapped,
           kOldValueRead},
          TuneForBlob,
          [](Stage* stage) -> std::unique_ptr<Workload> {
            return std::make_unique<LargeValues>(stage);
          }};
}

}  // namespace rasputin::sim::collections
