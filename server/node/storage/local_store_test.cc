// Tests what a start finds in a directory, and which stores a node may adopt.

#include "server/node/storage/local_store.h"

#include <cstdint>
#include <fstream>

#include "absl/status/status.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "rasputin/storage/v1/storage.pb.h"
#include "server/node/storage/testing/temp_store.h"

namespace rasputin::server {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class LocalStoreTest : public ::testing::Test, protected TempStore {};

TEST_F(LocalStoreTest, OpensAnAdoptedStoreOnceAndFindsItAfterARestart) {
  EXPECT_FALSE(store->manifest().has_value());
  ASSERT_TRUE(store->Adopt(TestManifest(2)).ok());
  ASSERT_TRUE(store->Adopt(TestManifest(2)).ok());
  EXPECT_EQ(times_opened, 1);
  EXPECT_TRUE(absl::IsFailedPrecondition(store->Adopt(TestManifest(3))));
  EXPECT_FALSE(Restart().MustRejoin());
  EXPECT_EQ(store->manifest().value().store_id(), 2u);
  EXPECT_FALSE(store->is_open());
}

TEST_F(LocalStoreTest, KeepsItsIdentityWhenOpeningFails) {
  open_result = absl::ResourceExhaustedError("disk full");
  EXPECT_EQ(store->Adopt(TestManifest()), open_result);
  EXPECT_TRUE(store->manifest().has_value());
  EXPECT_FALSE(store->is_open());
  open_result = absl::OkStatus();
  EXPECT_TRUE(store->Adopt(TestManifest()).ok());
  EXPECT_TRUE(store->is_open());
}

TEST_F(LocalStoreTest, ShowsTheManifestWhileItIsBeingChecked) {
  const absl::Status checked = store->Publish(TestManifest(), [this] {
    EXPECT_TRUE(store->manifest().has_value());
    return absl::FailedPreconditionError("runs elsewhere");
  });
  EXPECT_EQ(checked.message(), "runs elsewhere");
}

TEST_F(LocalStoreTest, OnlyDataLossMarkersTheStore) {
  EXPECT_EQ(store->MarkIfDamaged(absl::InternalError("sync")), absl::InternalError("sync"));
  EXPECT_FALSE(Restart().MustRejoin());
  EXPECT_TRUE(absl::IsDataLoss(store->MarkIfDamaged(absl::DataLossError("bad block"))));
  EXPECT_EQ(Restart().damage, "bad block");
}

TEST_F(LocalStoreTest, ReportsADamagedManifestWithItsPath) {
  ASSERT_TRUE(store->Adopt(TestManifest()).ok());
  std::ofstream(path + "/log/MANIFEST", std::ios::app) << "x";
  EXPECT_THAT(Restart().damage, HasSubstr(path + "/log/MANIFEST"));
}

TEST_F(LocalStoreTest, ADamagedStoreGivesWayOnlyToAnotherId) {
  ASSERT_TRUE(store->Adopt(TestManifest(1)).ok());
  ASSERT_TRUE(store->quarantine().MarkDamaged("bad block").ok());
  Restart();
  EXPECT_TRUE(absl::IsFailedPrecondition(store->Adopt(TestManifest(1))));
  EXPECT_FALSE(store->AdoptReplacement(TestManifest(1), 1, [] {}).ok());
  EXPECT_THAT(store->quarantine().Kept(), IsEmpty());
  int opened_before = -1;
  ASSERT_TRUE(
      store->AdoptReplacement(TestManifest(4), 1, [&] { opened_before = times_opened; }).ok());
  EXPECT_EQ(opened_before, 0);
  EXPECT_EQ(times_opened, 1);
  EXPECT_THAT(store->quarantine().Kept(), ElementsAre(HasSubstr("quarantined-1-")));
  EXPECT_EQ(Restart().manifest.value().store_id(), 4u);
}

TEST_F(LocalStoreTest, IgnoresTheSavedListOfAnotherCluster) {
  storage::v1::StoreBook book;
  book.add_stores()->set_store_id(9);
  for (const uint64_t cluster : {kTestCluster, kTestCluster + 1}) {
    book.set_cluster_id(cluster);
    ASSERT_TRUE(store->storage_dir()->WriteStores(book.SerializeAsString()).ok());
    EXPECT_EQ(store->ReadBook(TestManifest()).stores_size(), cluster == kTestCluster ? 1 : 3);
  }
}

}  // namespace
}  // namespace rasputin::server
