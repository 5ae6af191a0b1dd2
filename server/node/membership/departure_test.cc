// Tests when a store leaves, returns and is deleted, and above all when it is not deleted.

#include "server/node/membership/departure.h"

#include <filesystem>
#include <fstream>
#include <memory>
#include <string>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "server/net/peer/testing/fake_peers.h"
#include "server/node/bootstrap/testing/test_node.h"
#include "server/node/storage/testing/temp_store.h"
#include "server/os/background/testing/manual_scheduler.h"

namespace rasputin::server {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using type::v1::STORE_STATE_ACTIVE;
using type::v1::STORE_STATE_DECOMMISSIONING;

// The local store is 1. The seed is store 2, and its list has only itself.
class DepartureTest : public ::testing::Test, protected TempStore {
 protected:
  DepartureTest() {
    EXPECT_TRUE(store->Adopt(TestManifest()).ok());
    peers_.Add("n2:1", kTestCluster, 2);
    List(2, "n2:1");
  }
  void List(uint64_t id, const std::string& address) {
    type::v1::StoreDescriptor* listed = peers_.list.add_stores();
    listed->set_store_id(id);
    listed->set_peer_address(address);
  }
  void Touch(const std::string& name) { EXPECT_TRUE(std::ofstream(path + "/" + name).good()); }
  bool Has(const std::string& name) { return std::filesystem::exists(path + "/" + name); }

  // Returns whether the node still has its store.
  bool StartNode() {
    NodeInfo node = TestNode({"n2:1"});
    node.storage_dir = path;
    node.place = place_;
    Departure::Ports ports;
    ports.call_peer = peers_.Caller();
    ports.call = [this](Rpc, const google::protobuf::MessageLite& request, auto) {
      asked_.push_back(static_cast<const admin::v1::DrainStoreRequest&>(request).state());
      return answer_;
    };
    ports.is_ready = [this] { return ready_; };
    ports.is_retired = [this] { return retired_; };
    ports.end_process = [this](const absl::Status& status) { end_ = status; };
    ports.stop_process = [this] { stopped_ = true; };
    departure_ = std::make_unique<Departure>(node, store.get(), &scheduler_, ports);
    const bool has_store = departure_->Inspect().value().manifest.has_value();
    departure_->Start(1);
    return has_store;
  }

  FakePeers peers_;
  ManualScheduler scheduler_;
  std::vector<type::v1::StoreState> asked_;
  CallResult answer_;
  bool ready_ = true;
  bool retired_ = false;
  bool stopped_ = false;
  StorePlace place_;
  absl::Status end_;
  std::unique_ptr<Departure> departure_;
};

TEST_F(DepartureTest, WithoutAMarkerARemovedStoreIsKeptAndNobodyIsAsked) {
  retired_ = true;
  EXPECT_TRUE(StartNode());
  scheduler_.Advance(5000);
  EXPECT_EQ(peers_.calls, 0);
  EXPECT_THAT(asked_, IsEmpty());
  EXPECT_TRUE(end_.ok());
}

TEST_F(DepartureTest, AsksToBeDecommissionedUntilTheClusterAgrees) {
  StartNode();
  Touch("LEAVING");
  answer_.code = absl::StatusCode::kFailedPrecondition;
  scheduler_.Advance(1000);
  answer_.code = absl::StatusCode::kOk;
  scheduler_.Advance(5000);
  EXPECT_THAT(asked_, ElementsAre(STORE_STATE_DECOMMISSIONING, STORE_STATE_DECOMMISSIONING));
}

TEST_F(DepartureTest, AFurtherStoreLeavesWithTheFirstAndKeepsAMarkerOfItsOwn) {
  place_.number = 2;
  place_.node_dir = MakeTempDir();
  StartNode();
  ASSERT_TRUE(DepartureMarkers(place_.node_dir).MarkLeaving().ok());
  scheduler_.Advance(2000);
  EXPECT_THAT(asked_, ElementsAre(STORE_STATE_DECOMMISSIONING));
  EXPECT_TRUE(Has("LEAVING"));
}

TEST_F(DepartureTest, AFurtherStoreTakesNoEmptyMountPointForANewDisk) {
  place_.number = 2;
  place_.node_dir = MakeTempDir();
  StartNode();
  for (const char* folder : {"/log", "/state"}) std::filesystem::remove_all(path + folder);
  EXPECT_THAT(std::string(departure_->Inspect().status().message()), HasSubstr("mount its disk"));
  std::filesystem::remove(place_.node_dir + "/JOINED-2");
  EXPECT_TRUE(departure_->Inspect().ok());
}

TEST_F(DepartureTest, AStoreThatWasGivenUpRunsUntilItIsOffTheListAndNeverJoinsAgain) {
  place_.is_given_up = true;
  List(1, "n1:1");
  Touch("LEAVING");
  EXPECT_TRUE(StartNode());
  EXPECT_EQ(peers_.calls, 0);
  scheduler_.Advance(5000);
  EXPECT_THAT(asked_, ElementsAre(STORE_STATE_DECOMMISSIONING));
  EXPECT_FALSE(stopped_);
  retired_ = true;
  scheduler_.Advance(1000);
  EXPECT_TRUE(stopped_);
  peers_.list.mutable_stores()->RemoveLast();
  EXPECT_TRUE(absl::IsCancelled(departure_->Inspect().status()));
  EXPECT_FALSE(Has("log/MANIFEST"));
}

TEST_F(DepartureTest, DeletesAMarkedStoreThatIsOffTheList) {
  for (const char* name : {"LEAVING", "STORES", "AUDIT"}) Touch(name);
  EXPECT_FALSE(StartNode());
  for (const char* name : {"LEAVING", "RETURNING", "REMOVED", "STORES"}) EXPECT_FALSE(Has(name));
  EXPECT_TRUE(Has("AUDIT"));
  scheduler_.Advance(5000);
  EXPECT_THAT(asked_, IsEmpty());
}

TEST_F(DepartureTest, DeletesNoFileOfAnotherProgram) {
  std::filesystem::create_directories(path + "/state/bulk/7");
  for (const char* name : {"LEAVING", "log/notes", "state/bulk/notes"}) Touch(name);
  EXPECT_FALSE(StartNode());
  EXPECT_TRUE(Has("log/notes") && Has("state/bulk/notes"));
  EXPECT_FALSE(Has("log/MANIFEST") || Has("state/bulk/7"));
}

TEST_F(DepartureTest, FinishesAnInterruptedDeletion) {
  Touch("REMOVED");
  EXPECT_FALSE(StartNode());
  EXPECT_FALSE(Has("REMOVED"));
}

TEST_F(DepartureTest, KeepsTheStoreIfNobodyAnswers) {
  Touch("LEAVING");
  peers_.nodes.clear();
  EXPECT_TRUE(StartNode());
}

TEST_F(DepartureTest, KeepsTheStoreIfAnotherClusterAnswers) {
  Touch("LEAVING");
  peers_.Add("n2:1", kTestCluster + 1, 2);
  EXPECT_TRUE(StartNode());
}

TEST_F(DepartureTest, KeepsAStoreThatWasDeclaredLost) {
  Touch("LEAVING");
  List(3, "n3:1");
  peers_.Add("n3:1", kTestCluster, 3).add_forgotten_store_ids(1);
  EXPECT_TRUE(StartNode());
}

TEST_F(DepartureTest, KeepsAStoreWhileANodeThatMayKnowOfItsLossIsSlow) {
  Touch("LEAVING");
  List(3, "slow:1");
  admin::v1::StoreStatus* status = peers_.list.add_statuses();
  *status->mutable_store() = peers_.list.stores(peers_.list.stores_size() - 1);
  status->set_reachable(true);
  EXPECT_TRUE(StartNode());
}

TEST_F(DepartureTest, AListedStoreBecomesActiveOnceItIsReadyAndLosesItsMarkerLater) {
  Touch("LEAVING");
  List(1, "n1:1");
  ready_ = false;
  EXPECT_TRUE(StartNode());
  scheduler_.Advance(60'000);
  EXPECT_THAT(asked_, IsEmpty());
  ready_ = true;
  scheduler_.Advance(Departure::kPollsAfterReturn * 1000);
  EXPECT_TRUE(Has("RETURNING"));
  scheduler_.Advance(1000);
  EXPECT_FALSE(Has("RETURNING"));
  EXPECT_THAT(asked_, ElementsAre(STORE_STATE_ACTIVE));
}

TEST_F(DepartureTest, AStoreThatIsRemovedDuringItsReturnEndsTheProcessAndKeepsItsMarker) {
  Touch("LEAVING");
  List(1, "n1:1");
  StartNode();
  scheduler_.Advance(2000);
  retired_ = true;
  scheduler_.Advance(60'000);
  EXPECT_THAT(std::string(end_.message()), HasSubstr("start the node again"));
  EXPECT_TRUE(Has("RETURNING"));
}

TEST_F(DepartureTest, ASecondScaleDownWinsOverTheReturn) {
  Touch("LEAVING");
  List(1, "n1:1");
  StartNode();
  scheduler_.Advance(1000);
  Touch("LEAVING");
  scheduler_.Advance(1000);
  retired_ = true;
  scheduler_.Advance(60'000);
  EXPECT_THAT(asked_, ElementsAre(STORE_STATE_ACTIVE, STORE_STATE_DECOMMISSIONING));
  EXPECT_TRUE(end_.ok());
}

}  // namespace
}  // namespace rasputin::server
