// Tests the order in which a damaged store is marked, recorded, set aside and succeeded.

#include "server/node/repair/rejoiner.h"

#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "server/net/peer/testing/fake_peers.h"
#include "server/node/bootstrap/testing/test_node.h"
#include "server/node/repair/room_maker.h"
#include "server/node/storage/local_store.h"
#include "server/node/storage/quarantine.h"
#include "server/node/storage/testing/temp_store.h"
#include "server/os/background/testing/manual_scheduler.h"

namespace rasputin::server {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

class RejoinerTest : public ::testing::Test, protected TempStore {
 protected:
  RejoinerTest() {
    EXPECT_TRUE(store->Adopt(TestManifest()).ok());
    peers_.Add("n2:1", kTestCluster, 2);
  }
  // Plays a new process that finds `damage`, up to the end of its first attempt.
  void StartProcess(const std::string& damage = "bad block") {
    scheduler_ = ManualScheduler();
    const LocalStore::Contents found = Restart();
    Rejoiner::Ports ports;
    ports.call_peer = peers_.Caller();
    ports.set_lost = [this](const std::string& text) { lost_ = text; };
    ports.retry_open = [this](auto) { ++open_retries_; };
    rejoiner_ =
        std::make_unique<Rejoiner>(TestNode(seeds_), enabled_, store.get(), &scheduler_, ports);
    ASSERT_TRUE(rejoiner_->Start(damage, found.manifest).ok());
    scheduler_.Advance();
  }
  Replacement Recorded() const { return store->quarantine().ReadReplacement().value().value(); }

  FakePeers peers_;
  ManualScheduler scheduler_;
  std::vector<std::string> seeds_ = {"n2:1"};
  bool enabled_ = true;
  std::string lost_;
  int open_retries_ = 0;
  std::unique_ptr<Rejoiner> rejoiner_;
};

TEST_F(RejoinerTest, MovesNothingUntilTheClusterGivesAnId) {
  StartProcess();
  EXPECT_EQ(store->quarantine().Damage(), "bad block");
  EXPECT_THAT(Recorded().stores, ElementsAre(1u));
  EXPECT_FALSE(store->quarantine().IsSetAside());
  EXPECT_THAT(lost_, HasSubstr("no quorum"));
  peers_.new_store_id = 4;
  scheduler_.Advance(1000);
  EXPECT_TRUE(store->is_open());
  EXPECT_THAT(store->quarantine().Kept(), SizeIs(1));
  EXPECT_THAT(Recorded().stores, ElementsAre(1u, 4u));
  EXPECT_NE(Recorded().join_token, peers_.join_tokens.at(0));
  EXPECT_EQ(lost_, "");
  EXPECT_EQ(rejoiner_->damage_text(), "");
  EXPECT_TRUE(scheduler_.idle());
}

TEST_F(RejoinerTest, AsksWithTheSameTokenAfterEachCrash) {
  StartProcess();
  const uint64_t token = Recorded().join_token;
  StartProcess();
  ASSERT_TRUE(store->quarantine().SetAside(1).ok());
  EXPECT_TRUE(Restart().set_aside);
  peers_.new_store_id = 4;
  StartProcess("");
  EXPECT_THAT(peers_.join_tokens, ElementsAre(token, token, token));
  EXPECT_TRUE(store->is_open());
}

TEST_F(RejoinerTest, KeepsItsIdAndItsFilesUntilOthersHaveTheData) {
  peers_.new_store_id = 4;
  peers_.stop.set_obstacle("no leader answers for range 7");
  StartProcess();
  EXPECT_THAT(lost_, HasSubstr("range 7"));
  EXPECT_THAT(peers_.join_tokens, IsEmpty());
  EXPECT_FALSE(store->quarantine().ReadReplacement().value().has_value());
  peers_.stop.Clear();
  scheduler_.Advance(1000);
  EXPECT_TRUE(store->is_open());
}

TEST_F(RejoinerTest, ACloneDoesNotReplaceItsOriginal) {
  peers_.new_store_id = 4;
  peers_.stop.add_running_store_ids(1);
  StartProcess();
  EXPECT_THAT(lost_, HasSubstr("runs at another node"));
  EXPECT_THAT(peers_.join_tokens, IsEmpty());
}

TEST_F(RejoinerTest, TheOldFilesGoOnlyIfRoomIsShortAndOthersHaveTheData) {
  peers_.new_store_id = 4;
  StartProcess();
  std::filesystem::space_info disk{1 << 30, 1 << 30, 1 << 30};
  const SecondOpinion others(TestNode(seeds_), store.get(), peers_.Caller());
  RoomMaker maker(store.get(), &others, &scheduler_, [&disk](const auto&) { return disk; });
  maker.Start();
  scheduler_.Advance(1000);
  disk.available = 1 << 20;
  peers_.stop.set_obstacle("no leader answers for range 7");
  scheduler_.Advance(1000);
  EXPECT_THAT(store->quarantine().FoldersWithData(1), SizeIs(1));
  peers_.stop.Clear();
  scheduler_.Advance(1000);
  EXPECT_THAT(store->quarantine().FoldersWithData(1), IsEmpty());
  EXPECT_THAT(store->quarantine().Kept(), SizeIs(1));
}

TEST_F(RejoinerTest, NeverJoinsAnotherCluster) {
  peers_.Add("n2:1", kTestCluster + 1, 2);
  StartProcess();
  EXPECT_THAT(peers_.join_tokens, IsEmpty());
  EXPECT_THAT(lost_, HasSubstr("correct --seed-peers"));
}

TEST_F(RejoinerTest, AsksNobodyWhenOnlyAnOperatorCanHelp) {
  for (size_t i = 0; i < Quarantine::kKeptMax; ++i) {
    std::filesystem::create_directory(absl::StrCat(path, "/quarantined-", i));
  }
  StartProcess();
  EXPECT_THAT(lost_, HasSubstr("replace the disk"));
  seeds_.clear();
  StartProcess();
  EXPECT_THAT(lost_, HasSubstr("no other node to ask"));
  enabled_ = false;
  StartProcess();
  EXPECT_THAT(lost_, HasSubstr("--quarantine-rejoin is off"));
  EXPECT_EQ(peers_.calls, 0);
}

TEST_F(RejoinerTest, HandsOverANewStoreThatCannotBeOpened) {
  peers_.new_store_id = 4;
  open_result = absl::ResourceExhaustedError("disk full");
  StartProcess();
  EXPECT_EQ(open_retries_, 1);
  EXPECT_TRUE(scheduler_.idle());
}

}  // namespace
}  // namespace rasputin::server
