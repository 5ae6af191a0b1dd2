// Tests the gets of etcd's API in direct_reader.h, on rows that the real type has written.

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "etcd/rpc.pb.h"
#include "kv/engine/testing/memory_engine.h"
#include "kv/etcd/keyspace_type.h"
#include "server/loop/direct/direct_reader.h"

namespace rasputin::server {
namespace {

// Lets something happen before one of the next gets.
class InterruptedEngine : public kv::MemoryEngine {
 public:
  absl::StatusOr<std::optional<std::string>> Get(absl::string_view key) const override {
    if (gets_left_ > 0 && --gets_left_ == 0) event_();
    return MemoryEngine::Get(key);
  }
  void BeforeGet(int number, std::function<void()> event) {
    gets_left_ = number;
    event_ = std::move(event);
  }

 private:
  mutable int gets_left_ = 0;
  std::function<void()> event_;
};

class DirectKeyspace : public testing::Test, public range::Clock {
 protected:
  static constexpr uint64_t kKeyspace = 3;

  DirectKeyspace() {
    permit_->engine = &engine_;
    permit_->collection_id = kKeyspace;
    permit_->keyspace = {99, consensus::StoreId(4), consensus::Term(6),
                         std::make_shared<std::atomic<uint64_t>>(0)};
    permit_->until.Store(consensus::DualInstant::At({}).Plus(std::chrono::seconds(1)));
    table_.Add(permit_);
    request_.set_key("a");
    Write("a", "one");
  }

  consensus::ClockReading Now() override { return {}; }
  void Apply(kv::Operation operation, const google::protobuf::MessageLite& body) {
    kv::RangeScope scope{5, kKeyspace};
    scope.item_type = &kv::KeyspaceType();
    const kv::Command command = {
        1, ++version_, 0, 0, {}, operation, absl::Cord(body.SerializeAsString())};
    kv::IndexedBatch batch(&engine_);
    ASSERT_EQ(kv::KeyspaceType().Apply(scope, command, &batch).value().code, kv::OutcomeCode::kOk);
    ASSERT_TRUE(batch.Commit().ok());
  }
  // An empty value deletes the key.
  void Write(const std::string& key, const std::string& value) {
    etcdserverpb::TxnRequest txn;
    etcdserverpb::RequestOp* const operation = txn.add_success();
    if (value.empty()) {
      operation->mutable_request_delete_range()->set_key(key);
    } else {
      operation->mutable_request_put()->set_key(key);
      operation->mutable_request_put()->set_value(value);
    }
    storage::v1::KeyspaceWrite write;
    write.add_transactions()->set_request(txn.SerializeAsString());
    Apply(kv::Operation::kKeyspaceWrite, write);
  }
  bool Serve(uint64_t keyspace = kKeyspace, const EtcdUser* etcd_user = nullptr) {
    absl::Cord request(request_.SerializeAsString());
    absl::Cord answer;
    const auto may_read = [](absl::string_view key) { return key != "secret"; };
    return reader_.ServeKeyspace(DirectReader::kRangePath, keyspace, etcd_user, may_read, &request,
                                 &answer) &&
           response_.ParseFromString(std::string(answer));
  }

  InterruptedEngine engine_;
  uint64_t version_ = 0;
  PermitTable table_;
  DirectReader reader_{kv::Limits(), &table_, this, [](const auto&) {}};
  const std::shared_ptr<range::ReadPermit> permit_ = std::make_shared<range::ReadPermit>();
  etcdserverpb::RangeRequest request_;
  etcdserverpb::RangeResponse response_;
};

TEST_F(DirectKeyspace, AnswersAtTheCurrentRevisionAndNotesIt) {
  Write("b", "two");
  ASSERT_TRUE(Serve());
  EXPECT_EQ(response_.header().revision(), 3);
  EXPECT_EQ(response_.header().member_id(), 4u);
  EXPECT_EQ(response_.header().raft_term(), 6u);
  ASSERT_EQ(response_.count(), 1);
  EXPECT_EQ(response_.kvs(0).value(), "one");
  EXPECT_EQ(response_.kvs(0).mod_revision(), 2);
  EXPECT_EQ(permit_->keyspace->shown->load(), 3u);
  Write("a", "");
  ASSERT_TRUE(Serve());
  EXPECT_EQ(response_.kvs_size(), 0);
  EXPECT_EQ(response_.count(), 0);
}

TEST_F(DirectKeyspace, LeavesAllElseToTheEventLoop) {
  EXPECT_FALSE(Serve(kKeyspace + 1));
  EXPECT_EQ(table_.Find("", "a"), nullptr);
  request_.set_range_end("b");
  EXPECT_FALSE(Serve());
  request_.clear_range_end();
  Write("large", std::string(16 << 10, 'v'));
  for (const char* key : {"", "secret", "large"}) {
    request_.set_key(key);
    EXPECT_FALSE(Serve()) << key;
  }
  EXPECT_EQ(permit_->keyspace->shown->load(), 0u);
}

TEST_F(DirectKeyspace, ServesNoEtcdUserWhomTheUsersMustJudge) {
  using Change = storage::v1::KeyspaceUsersChange;
  EtcdUser etcd_user;
  EXPECT_TRUE(Serve(kKeyspace, &etcd_user));
  etcd_user.needs_user = true;
  EXPECT_FALSE(Serve(kKeyspace, &etcd_user));
  etcd_user.needs_user = false;
  Change change;
  change.set_user("root");
  change.set_role("root");
  change.set_secret("secret");
  for (const auto kind :
       {Change::KIND_USER_ADD, Change::KIND_USER_GRANT_ROLE, Change::KIND_AUTH_ENABLE}) {
    change.set_kind(kind);
    Apply(kv::Operation::kKeyspaceUsers, change);
  }
  EXPECT_FALSE(Serve(kKeyspace, &etcd_user));
  EXPECT_TRUE(Serve());
}

TEST_F(DirectKeyspace, AnswersNothingThatChangedWhileItWasRead) {
  engine_.BeforeGet(2, [this] { Write("a", "two"); });
  EXPECT_FALSE(Serve());
  engine_.BeforeGet(2, [this] {
    Write("a", "");
    Write("b", "two");
    storage::v1::KeyspaceCompact compact;
    compact.set_revision(5);
    Apply(kv::Operation::kKeyspaceCompact, compact);
    storage::v1::KeyspaceSweep sweep;
    sweep.set_below(5);
    Apply(kv::Operation::kKeyspaceSweep, sweep);
  });
  EXPECT_FALSE(Serve());
  EXPECT_TRUE(Serve());
  engine_.BeforeGet(2, [this] { permit_->revoked = true; });
  EXPECT_FALSE(Serve());
}

}  // namespace
}  // namespace rasputin::server
