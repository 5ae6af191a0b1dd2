// Tests manifest.h without a Store around it.

#include "range/startup/manifest.h"

#include <gtest/gtest.h>

#include <chrono>
#include <string>

#include "range/testing/replica_bench.h"
#include "range/types/formats.h"

namespace rasputin::range {
namespace {

class ManifestTest : public ReplicaBench {
 protected:
};

TEST_F(ManifestTest, ADirectoryBelongsToOneStore) {
  EXPECT_TRUE(absl::IsNotFound(LoadManifest(&directory).status()));
  ASSERT_TRUE(CreateManifest(&directory, manifest).ok());
  ASSERT_TRUE(CreateManifest(&directory, manifest).ok());
  manifest.set_store_id(2);
  EXPECT_TRUE(absl::IsFailedPrecondition(CreateManifest(&directory, manifest)));
}

TEST_F(ManifestTest, OnlyAnOlderDirectoryGetsTheNewestFormatWhenItIsOpened) {
  for (const uint32_t version : {0u, 11u, kOldestClusterVersion}) {
    consensus::log::MemoryDirectory folder;
    manifest.set_cluster_version(version);
    manifest.mutable_bootstrap()->set_cluster_version(version);
    ASSERT_TRUE(CreateManifest(&folder, manifest).ok());
    storage::v1::StoreManifest found = LoadManifest(&folder).value();
    const bool is_older = version < kOldestClusterVersion;
    EXPECT_EQ(IsOlderDirectory(found), is_older);
    ASSERT_TRUE(ClaimOlderDirectory(&folder, &found).ok());
    found = LoadManifest(&folder).value();
    EXPECT_EQ(found.format(), is_older ? kStoreFormat : version);
    EXPECT_EQ(found.cluster_version(), version);
    EXPECT_FALSE(IsOlderDirectory(found));
  }
}

TEST_F(ManifestTest, NoticesAFlippedBit) {
  ASSERT_TRUE(CreateManifest(&directory, manifest).ok());
  std::string content = directory.ReadFile("MANIFEST").value();
  content.back() ^= 1;
  ASSERT_TRUE(directory.ReplaceFile("MANIFEST", content).ok());
  EXPECT_TRUE(absl::IsDataLoss(LoadManifest(&directory).status()));
}

TEST_F(ManifestTest, TheLongestPromiseNeverShrinks) {
  ASSERT_TRUE(RecordLongestPromise(&directory, std::chrono::seconds(3), &manifest).ok());
  ASSERT_TRUE(RecordLongestPromise(&directory, std::chrono::seconds(1), &manifest).ok());
  EXPECT_EQ(LoadManifest(&directory)->longest_promise_us(), 3'000'000u);
}

TEST_F(ManifestTest, ListsEachForgottenStoreOnce) {
  ASSERT_TRUE(CreateManifest(&directory, manifest).ok());
  ASSERT_TRUE(AddForgottenStores(&directory, {StoreId(4), StoreId(kForgottenStore)}).ok());
  EXPECT_EQ(LoadManifest(&directory)->forgotten_store_ids_size(), 2);
}

}  // namespace
}  // namespace rasputin::range
