// Tests that the file REPLACES stays until the old stores are gone.

#include "server/node/repair/replacement_loop.h"

#include <algorithm>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "server/front/ports/ports.h"
#include "server/loop/turn/log_lines.h"
#include "server/node/storage/quarantine.h"
#include "server/node/storage/testing/temp_store.h"
#include "server/os/background/testing/manual_scheduler.h"

namespace rasputin::server {
namespace {

using ::testing::SizeIs;

class ReplacementLoopTest : public ::testing::Test {
 protected:
  void StartReplacingStoreOne() {
    ASSERT_TRUE(quarantine_.WriteReplacement({kTestCluster, 5, {1, 4}}).ok());
    loop_.Start(4);
  }
  bool HasFile() const { return quarantine_.ReadReplacement().value().has_value(); }

  const Quarantine quarantine_{MakeTempDir()};
  ManualScheduler scheduler_;
  CallResult answer_;
  std::vector<Rpc> calls_;
  ReplacementLoop loop_{&quarantine_, &scheduler_, [this](Rpc method, const auto&, auto) {
                          calls_.push_back(method);
                          return answer_;
                        }};
};

TEST_F(ReplacementLoopTest, DoesNothingWithoutTheFile) {
  loop_.Start(4);
  EXPECT_TRUE(scheduler_.idle());
}

TEST_F(ReplacementLoopTest, RetriesEverySecondAndRemovesTheFileLast) {
  LogLines log;
  answer_.code = absl::StatusCode::kUnavailable;
  StartReplacingStoreOne();
  scheduler_.Advance(2000);
  ASSERT_EQ(calls_.size(), 3u);
  EXPECT_THAT(log.lines, SizeIs(1));
  EXPECT_TRUE(HasFile());
  answer_.code = absl::StatusCode::kOk;
  scheduler_.Advance(1000);
  EXPECT_EQ(calls_.back(), Rpc::kClusterDecommissionStore);
  EXPECT_FALSE(HasFile());
  EXPECT_TRUE(scheduler_.idle());
}

TEST_F(ReplacementLoopTest, ReplacesTheStoreThatWasAtItsAddressUnlessThatIsElsewhere) {
  storage::v1::StoreManifest manifest;
  manifest.set_store_id(4);
  for (const char* address : {"a:1", "b:1", "c:1", "b:1"}) {
    auto* store = manifest.mutable_bootstrap()->add_stores();
    store->set_store_id(manifest.bootstrap().stores_size());
    store->set_peer_address(address);
  }
  storage::v1::StoreBook book;
  *book.mutable_stores() = manifest.bootstrap().stores();
  book.mutable_stores(1)->set_peer_address("moved:1");
  book.mutable_stores(2)->set_peer_address("b:1");
  loop_.AddPredecessors(manifest, book);
  loop_.Start(4);
  EXPECT_TRUE(scheduler_.idle()) << "a store that has moved is not lost";

  *book.mutable_stores() = manifest.bootstrap().stores();
  loop_.AddPredecessors(manifest, book, /*present=*/{2});
  loop_.Start(4);
  EXPECT_TRUE(scheduler_.idle()) << "nor is one in another directory of the node";

  loop_.AddPredecessors(manifest, book);
  answer_.code = absl::StatusCode::kUnavailable;
  loop_.Start(4);
  scheduler_.Advance(1000);
  answer_.code = absl::StatusCode::kOk;
  scheduler_.Advance(1000);
  EXPECT_EQ(std::count(calls_.begin(), calls_.end(), Rpc::kClusterDecommissionStore), 1);
  EXPECT_TRUE(scheduler_.idle());
}

TEST_F(ReplacementLoopTest, LeavesTheFileForTheNextProcessAtShutdown) {
  StartReplacingStoreOne();
  scheduler_.shutdown = true;
  scheduler_.Advance();
  EXPECT_TRUE(HasFile());
  EXPECT_TRUE(scheduler_.idle());
}

}  // namespace
}  // namespace rasputin::server
