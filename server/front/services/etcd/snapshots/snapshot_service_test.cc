// Saves snapshots through real front ends, and reads the files.

#include "server/front/services/etcd/snapshots/snapshot_service.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <fstream>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "api/etcd_snapshot/snapshot_reader.h"
#include "api/route/full_key.h"
#include "api/wire/big_endian.h"
#include "etcd/rpc.pb.h"
#include "rasputin/keyspace/v1/keyspace.pb.h"
#include "server/front/ports/snapshot_files.h"
#include "server/front/testing/fake_cluster.h"

namespace rasputin::server {
namespace {

namespace pb = etcdserverpb;
using api::etcd::SnapshotReader;
using std::chrono::milliseconds;
using std::chrono::seconds;
using Revisions = std::map<std::string, int64_t>;  // It has the last revision of each key.

struct CountedFiles final : SnapshotFiles {
  struct File final : api::etcd::UnlinkedFile {
    explicit File(int* open) : UnlinkedFile(testing::TempDir(), ""), count(open) { ++*count; }
    ~File() override { --*count; }
    int* const count;
  };
  absl::StatusOr<std::unique_ptr<api::etcd::ScratchFile>> Create(uint64_t /*bytes*/) override {
    if (is_full) return absl::FailedPreconditionError("no room");
    return std::unique_ptr<api::etcd::ScratchFile>(std::make_unique<File>(&open));
  }

  int open = 0;
  bool is_full = false;
};

class ReadsAllSight final : public Sight {
 public:
  bool ShowsCollection(const std::string&) const override { return true; }
  bool ShowsAllRanges() const override { return false; }
  bool Cut(const std::string&, range::RangeDescriptor*) const override { return false; }
  bool MayRead(const std::string&, const std::string&, const std::string&) const override {
    return true;
  }
  bool MayWrite(const std::string&, const std::string&, const std::string&) const override {
    return false;
  }
};

class EtcdSnapshots : public testing::Test {
 protected:
  EtcdSnapshots() { cluster_.CreateKeyspace("k"); }

  FrontOptions Options() const {
    FrontOptions options;
    options.snapshot_files = files_;
    options.secret_number = [] { return 7; };
    return options;
  }
  int64_t Put(const std::string& key, size_t value_bytes = 1) {
    pb::PutRequest put;
    put.set_key(key);
    put.set_value(std::string(value_bytes, 'v'));
    return cluster_.Call(2, Rpc::kEtcdPut, put).Body<pb::PutResponse>().header().revision();
  }
  void Start(FakeCall* call) { cluster_.Start(2, Rpc::kEtcdSnapshot, "", call, Duration::max()); }
  FakeCall Save() { return cluster_.Call(2, Rpc::kEtcdSnapshot, pb::SnapshotRequest()); }
  void Pass(Duration time) {
    for (; time > Duration(); time -= milliseconds(20)) cluster_.Advance(milliseconds(20));
  }

  // Sets `file_` and `contents_`, and returns the keys.
  Revisions Read(FakeCall call) {
    EXPECT_TRUE(call.ok()) << call.result.value().message;
    file_.clear();
    for (const auto& page : call.TakePages<pb::SnapshotResponse>()) {
      EXPECT_EQ(page.remaining_bytes() == 0, page.blob().size() == 32);
      file_ += page.blob();
    }
    const std::string path = testing::TempDir() + "/saved";
    std::ofstream(path) << file_;
    const std::unique_ptr<SnapshotReader> reader = SnapshotReader::Open(path, {}).value();
    contents_ = reader->contents();
    Revisions keys;
    const auto take = [&](const keyspace::v1::Key& key) {
      keys[key.key()] = key.mod_revision();
      return absl::OkStatus();
    };
    EXPECT_TRUE(reader->ReadKeys(take).ok());
    return keys;
  }
  bool HasDeletionAt(uint64_t revision, uint64_t place) const {
    const std::string key = api::BigEndian(revision, 8) + '_' + api::BigEndian(place, 8) + 't';
    return file_.find(key) != std::string::npos;
  }
  // Loads leases and a user.
  void Load(int leases) {
    keyspace::v1::LoadRequest load;
    load.set_collection("k");
    load.set_begin(true);
    for (int id = 1; id <= leases; ++id) {
      keyspace::v1::Lease* const lease = load.add_leases();
      lease->set_id(id);
      lease->set_ttl_ms(60'000);
    }
    authpb::User user;
    user.set_name("anna");
    user.mutable_options()->set_no_password(true);
    load.mutable_users()->add_users(user.SerializeAsString());
    load.set_end_revision(5'000'000'000);
    const FakeCall call = cluster_.Call(2, Rpc::kKeyspaceLoad, load);
    ASSERT_TRUE(call.ok()) << call.result->message;
  }

  const std::shared_ptr<CountedFiles> files_ = std::make_shared<CountedFiles>();
  std::vector<FakeCall> calls_{SnapshotService::kSnapshotsAtOnce + 1};
  FakeCluster cluster_{3, Options()};
  std::string file_;
  SnapshotReader::Contents contents_;
};

TEST_F(EtcdSnapshots, ShowOneRevisionWhileWritesAndCompactionsGoOn) {
  std::map<int64_t, Revisions> history;
  Revisions present;
  int64_t revision = 0;
  for (int step = 0; !calls_[0].result.has_value(); ++step) {
    ASSERT_LT(step, 1000);
    if (step == 4) Start(&calls_[0]);
    const std::string key = std::to_string(step % 4);
    present[key] = revision = Put(key, step < 8 ? 1 << 20 : 1);
    history[revision] = present;
    pb::CompactionRequest compaction;
    compaction.set_revision(revision);
    compaction.set_physical(true);
    ASSERT_TRUE(cluster_.Call(2, Rpc::kEtcdCompact, compaction).ok());
    cluster_.Advance(milliseconds(1));
  }
  const Revisions keys = Read(calls_[0]);
  EXPECT_GE(contents_.revision, 5u);
  EXPECT_LT(static_cast<int64_t>(contents_.revision) + 4, revision);
  EXPECT_EQ(keys, history.at(static_cast<int64_t>(contents_.revision)));
}

TEST_F(EtcdSnapshots, HaveTheDeletionsOfTheirRevision) {
  EXPECT_TRUE(Read(Save()).empty());
  for (const char* key : {"a", "b", "c"}) Put(key);
  pb::DeleteRangeRequest deletion;
  deletion.set_key("b");
  deletion.set_range_end("d");
  ASSERT_TRUE(cluster_.Call(2, Rpc::kEtcdDeleteRange, deletion).ok());
  EXPECT_EQ(Read(Save()), (Revisions{{"a", 2}}));
  EXPECT_EQ(contents_.revision, 5u);
  EXPECT_TRUE(HasDeletionAt(5, 1) && HasDeletionAt(5, 2));
}

TEST_F(EtcdSnapshots, HaveAllLeasesAndUsersAndMarkASkippedRevision) {
  Load(/*leases=*/2500);
  EXPECT_TRUE(Read(Save()).empty());
  EXPECT_EQ(contents_.leases, 2500u);
  EXPECT_EQ(contents_.users, 1u);
  EXPECT_EQ(contents_.revision, 5'000'000'000u);
  EXPECT_TRUE(HasDeletionAt(5'000'000'000, 0));
}

TEST_F(EtcdSnapshots, NeedAdminOnlyIfTheyHaveUsers) {
  const ReadsAllSight sight;
  Caller reader;
  reader.user = "reader";
  reader.sight = &sight;
  cluster_.caller = &reader;
  EXPECT_TRUE(Save().ok());
  cluster_.caller = nullptr;
  Load(/*leases=*/0);
  cluster_.caller = &reader;
  const FakeCall denied = Save();
  EXPECT_EQ(denied.result->code, absl::StatusCode::kPermissionDenied);
  EXPECT_TRUE(denied.encoded_pages.empty());
  reader.is_admin = true;
  EXPECT_TRUE(Save().ok());
}

TEST_F(EtcdSnapshots, ComeFromAReplicaIfNobodyLeads) {
  Put("a");
  cluster_.SetLeader(cluster_.RangeOf(api::FullKey(cluster_.keyspace, ""))->range_id(), 0);
  EXPECT_EQ(Read(Save()), (Revisions{{"a", 2}}));
}

TEST_F(EtcdSnapshots, AreRefusedWithoutRoom) {
  files_->is_full = true;
  const FakeCall call = Save();
  EXPECT_EQ(call.result->message, "no room");
  EXPECT_TRUE(call.encoded_pages.empty());
}

TEST_F(EtcdSnapshots, WaitWithSignsOfLifeUntilAClientGoesOrStalls) {
  Put("a");
  for (FakeCall& call : calls_) {
    call.takes_pages = &call == &calls_.back();
    Start(&call);
  }
  Pass(seconds(5));
  EXPECT_EQ(files_->open, 2);
  EXPECT_EQ(calls_.back().encoded_pages.size(), 2u);
  EXPECT_FALSE(calls_.back().result.has_value());
  cluster_.front(2).Cancel(calls_[0].id);
  Pass(seconds(1));
  EXPECT_EQ(Read(calls_.back()), (Revisions{{"a", 2}}));
  EXPECT_EQ(files_->open, 1);
  Pass(seconds(60));
  EXPECT_THAT(calls_[1].result.value().message, testing::HasSubstr("read nothing"));
  EXPECT_EQ(files_->open, 0);
}

}  // namespace
}  // namespace rasputin::server
