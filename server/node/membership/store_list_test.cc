// Tests which address of a store wins, and when the list is saved.

#include "server/node/membership/store_list.h"

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "consensus/core/types.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "rasputin/storage/v1/storage.pb.h"
#include "rasputin/type/v1/range.pb.h"
#include "server/net/peer/testing/fake_peers.h"
#include "server/node/storage/testing/temp_store.h"
#include "server/os/background/testing/manual_scheduler.h"

namespace rasputin::server {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::Pair;

using consensus::StoreId;

std::vector<type::v1::StoreDescriptor> Stores(const std::map<uint64_t, std::string>& addresses) {
  std::vector<type::v1::StoreDescriptor> stores;
  for (const auto& [id, address] : addresses) {
    stores.emplace_back().set_store_id(id);
    stores.back().set_peer_address(address);
  }
  return stores;
}

// The local store is 1, and an operator has declared store 3 lost.
class StoreListTest : public ::testing::Test, protected TempStore {
 protected:
  StoreListTest() {
    storage::v1::StoreManifest manifest = TestManifest();
    manifest.add_forgotten_store_ids(3);
    EXPECT_TRUE(store->Adopt(manifest).ok());
  }
  StoreList::Ports Ports() {
    StoreList::Ports ports;
    ports.connect = [this](StoreId id, const std::string& address) {
      events_.push_back(absl::StrCat(id.value(), " at ", address));
    };
    ports.disconnect = [this](StoreId id) { events_.push_back(absl::StrCat(id.value(), " gone")); };
    ports.reaches_us = [this](StoreId /*id*/) { return is_reached_; };
    return ports;
  }

  ManualScheduler scheduler_;
  bool is_reached_ = false;
  std::vector<std::string> events_;
  StoreList list_{store.get(), &scheduler_, Ports()};
};

TEST_F(StoreListTest, NeverConnectsToItselfOrToALostStore) {
  list_.Load({}, {});
  list_.Update(Stores({{1, "a:1"}, {2, "n2:1"}, {3, "b:1"}}));
  list_.OnAnnounced(StoreId(3), "c:1");
  EXPECT_THAT(list_.Addresses(), ElementsAre(Pair(2u, "n2:1")));
  EXPECT_THAT(events_, IsEmpty());
}

TEST_F(StoreListTest, ASeedOfTheSameClusterOverridesTheSavedList) {
  FakePeers peers;
  peers.Add("n2:1", kTestCluster, 5);
  peers.Add("n6:1", kTestCluster + 1, 6);
  list_.Load({"n2:1", "n6:1"}, peers.nodes);
  EXPECT_THAT(list_.Addresses(), ElementsAre(Pair(5u, "n2:1")));
}

TEST_F(StoreListTest, FollowsStoresThatAreAddedMovedAndRemoved) {
  list_.Load({}, {});
  list_.Update(Stores({{2, "moved:1"}, {4, "n4:1"}}));
  list_.Update(Stores({{4, "n4:1"}}));
  EXPECT_THAT(events_, ElementsAre("2 at moved:1", "4 at n4:1", "2 gone"));
}

TEST_F(StoreListTest, AnAnnouncedAddressHoldsUntilTheListChanges) {
  for (int i = 0; i < 2; ++i) {
    list_.OnAnnounced(StoreId(4), "new:1");
    list_.Update(Stores({{4, "old:1"}}));
  }
  list_.Update(Stores({{4, "newer:1"}}));
  EXPECT_THAT(events_, ElementsAre("4 at new:1", "4 at newer:1"));
}

TEST_F(StoreListTest, AStoreThatIsConnectedKeepsItsAddressAgainstTheList) {
  list_.Update(Stores({{4, "clone:1"}}));
  is_reached_ = true;
  list_.Update(Stores({{4, "ended:1"}}));
  EXPECT_THAT(events_, ElementsAre("4 at clone:1"));
  is_reached_ = false;
  list_.Update(Stores({{4, "ended:1"}}));
  EXPECT_THAT(events_, ElementsAre("4 at clone:1", "4 at ended:1"));
}

TEST_F(StoreListTest, SavesAListOnceEvenIfTheSchedulerWasFullAtFirst) {
  for (const bool full : {true, false}) {
    scheduler_.full = full;
    list_.Save(Stores({{4, "n4:1"}}), {});
  }
  scheduler_.Advance();
  EXPECT_EQ(store->ReadBook(TestManifest()).stores(0).store_id(), 4u);
  list_.Save(Stores({{4, "n4:1"}}), {});
  EXPECT_TRUE(scheduler_.idle());
}

TEST_F(StoreListTest, ALateTaskDoesNotSaveAnOlderList) {
  struct Tasks : WorkScheduler {
    bool Add(std::function<void()> work) override {
      queued.push_back(work);
      return true;
    }
    void AddAfter(std::chrono::milliseconds, std::function<void()>) override {}
    bool shutting_down() const override { return false; }
    std::vector<std::function<void()>> queued;
  } tasks;
  StoreList list(store.get(), &tasks, Ports());
  list.Save(Stores({{4, "old:1"}}), {});
  list.Save(Stores({{4, "new:1"}}), {});
  tasks.queued.at(1)();
  tasks.queued.at(0)();
  EXPECT_EQ(store->ReadBook(TestManifest()).stores(0).peer_address(), "new:1");
}

TEST_F(StoreListTest, TheKeyspacesOutliveARestart) {
  type::v1::Collection keyspace;
  keyspace.set_name("k8s");
  keyspace.set_type(type::v1::COLLECTION_TYPE_ETCD);
  list_.Save(Stores({{4, "n4:1"}}), {}, {keyspace});
  scheduler_.Advance();
  const storage::v1::StoreBook book = list_.Load({}, {});
  ASSERT_EQ(book.keyspaces_size(), 1);
  EXPECT_EQ(book.keyspaces(0).name(), "k8s");
}

TEST_F(StoreListTest, TheKnownCollectionsStayUntilTheDirectoryIsReadAgain) {
  storage::v1::KnownCollections known;
  known.set_change(9);
  list_.Save(Stores({{4, "n4:1"}}), {}, {}, {}, known);
  list_.Save(Stores({{4, "n4:2"}}), {});
  scheduler_.Advance();
  EXPECT_EQ(list_.Load({}, {}).known_collections().change(), 9u);
}

}  // namespace
}  // namespace rasputin::server
