// Calls that have looked a name up, and then outlast a loss or a swap.

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <string>

#include "client/route/full_key.h"
#include "etcd/rpc.pb.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/object/v1/object.pb.h"
#include "rasputin/txn/v1/txn.pb.h"
#include "server/front/testing/fake_cluster.h"

namespace rasputin::server {
namespace {

constexpr uint64_t kLostAt = 77;

class StaleNamesTest : public testing::Test {
 protected:
  // Changes the collection's row, and lets node 1 read it.
  void Announce(const storage::v1::MetaCommand& command, const std::string& name) {
    cluster_.ApplyToMeta(command);
    admin::v1::GetCollectionRequest get;
    get.set_name(name);
    ASSERT_TRUE(cluster_.Call(1, Rpc::kCollectionGetCollection, get).ok());
  }

  void AnnounceLoss(uint64_t id, const std::string& name) {
    storage::v1::MetaCommand command;
    command.mutable_note_loss()->set_collection_id(id);
    Announce(command, name);
    ASSERT_TRUE(cluster_.front(1).router().StandingOf(id).closed);
  }

  void AnnounceFence(uint64_t id, const std::string& name) {
    storage::v1::MetaCommand command;
    command.mutable_end_swap()->add_ids(id);
    command.mutable_end_swap()->add_fences(1);
    Announce(command, name);
    ASSERT_EQ(cluster_.front(1).router().StandingOf(id).fence, 1u);
  }

  // Starts a transaction that reads two ranges, of which the second has these marks.
  void StartReading(const std::string& name, uint64_t lost_at, uint64_t fence, FakeCall* call) {
    cluster_.SplitSilently(client::FullKey(2, "m"), 50);
    cluster_.Mark(client::FullKey(2, "a"), 0, 0);
    cluster_.Mark(client::FullKey(2, "z"), lost_at, fence);
    cluster_.Start(1, Rpc::kTxnCommit, ReadOfBoth(name).SerializeAsString(), call);
    cluster_.Settle();
  }

  static txn::v1::CommitRequest ReadOfBoth(const std::string& name) {
    txn::v1::CommitRequest commit;
    for (const char* key : {"a", "z"}) {
      txn::v1::Operation* operation = commit.add_operations();
      operation->set_collection(name);
      operation->mutable_get()->set_key(key);
    }
    return commit;
  }

  FakeCluster cluster_;
};

TEST_F(StaleNamesTest, ATransactionDoesNotWaitUntilALostRangeReadsAsEmpty) {
  FakeCall read;
  StartReading("default", kLostAt, 0, &read);
  AnnounceLoss(2, "default");
  cluster_.RunUntilDone(read);
  EXPECT_EQ(read.result->code, absl::StatusCode::kUnavailable);
  EXPECT_TRUE(cluster_.Call(1, Rpc::kTxnCommit, ReadOfBoth("default@2")).ok());
}

TEST_F(StaleNamesTest, ATransactionDoesNotWaitForTheEndOfASwap) {
  FakeCall read;
  StartReading("default", 0, 1, &read);
  AnnounceFence(2, "default");
  cluster_.RunUntilDone(read);
  EXPECT_EQ(read.result->code, absl::StatusCode::kUnavailable);
  EXPECT_TRUE(cluster_.Call(1, Rpc::kTxnCommit, ReadOfBoth("default")).ok());
}

TEST_F(StaleNamesTest, APutThatRestsDuringASwapFails) {
  admin::v1::CreateCollectionRequest create;
  create.set_name("files");
  create.set_type(type::v1::COLLECTION_TYPE_OBJECT);
  const uint64_t id = cluster_.Call(1, Rpc::kCollectionCreateCollection, create)
                          .Body<admin::v1::CreateCollectionResponse>()
                          .collection()
                          .id();
  object::v1::PutRequest first;
  first.set_collection("files");
  first.set_name("report");
  first.set_data("bytes");
  FakeCall put;
  cluster_.Open(1, Rpc::kObjectPut, first, &put);
  cluster_.Mark(client::KeyPrefix(id), 0, 1);
  AnnounceFence(id, "files");
  cluster_.EndInput(&put);
  cluster_.RunUntilDone(put);
  EXPECT_EQ(put.result->code, absl::StatusCode::kUnavailable);
  EXPECT_EQ(cluster_.requests_executed(kv::Operation::kObjectPut), 0u);
  EXPECT_TRUE(cluster_.Call(1, Rpc::kObjectPut, first).ok());
}

TEST_F(StaleNamesTest, AStreamOfEtcdNeverLearnsThatALostKeyspaceHasNoLeases) {
  const uint64_t id = cluster_.CreateKeyspace("space").id();
  etcdserverpb::LeaseKeepAliveRequest renewal;
  renewal.set_id(5);
  FakeCall stream;
  cluster_.Open(1, Rpc::kEtcdLeaseKeepAlive, renewal, &stream);
  cluster_.Mark(client::KeyPrefix(id), kLostAt, 0);
  AnnounceLoss(id, "space");
  const uint64_t reads = cluster_.requests_executed(kv::Operation::kKeyspaceLeaseRead);
  cluster_.Send(renewal, &stream);
  cluster_.Advance(std::chrono::seconds(1));
  EXPECT_EQ(cluster_.requests_executed(kv::Operation::kKeyspaceLeaseRead), reads);
}

}  // namespace
}  // namespace rasputin::server
