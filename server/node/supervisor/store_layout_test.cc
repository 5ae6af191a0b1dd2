// Tests which stores a node runs, and above all that it leaves none out.

#include "server/node/supervisor/store_layout.h"

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace rasputin::server {
namespace {

using ::testing::HasSubstr;

// In flags and results, "@" stands for the test's folder.
class StoreLayoutTest : public ::testing::Test {
 protected:
  StoreLayoutTest() { EXPECT_NE(mkdtemp(folder_.data()), nullptr); }

  // Makes the stores as a start would, and returns their directories or the refusal.
  std::string Start(std::vector<std::string> arguments) {
    arguments.push_back("--storage-dir=@/a");
    for (std::string& argument : arguments) absl::StrReplaceAll({{"@", folder_}}, &argument);
    const Flags node = ParseFlags(arguments).value();
    const absl::StatusOr<std::vector<Flags>> stores = LayOutStores(node);
    std::string text(stores.status().message());
    for (const Flags& store : stores.value_or(std::vector<Flags>())) {
      EXPECT_TRUE(stores->size() == 1 || RecordStoreDirs(node).ok());
      MakeStore(store.storage_dir);
      absl::StrAppend(&text, store.storage_dir, store.place.is_given_up ? "(given up) " : " ");
    }
    return absl::StrReplaceAll(text, {{folder_, "@"}});
  }
  static void MakeStore(const std::string& directory) {
    std::filesystem::create_directories(directory + "/log");
    std::ofstream(directory + "/log/MANIFEST").put('m');
  }

  std::string folder_ = ::testing::TempDir() + "/layout-XXXXXX";
};

TEST_F(StoreLayoutTest, ANodeThatNeverHadFurtherStoresTouchesNoFolder) {
  MakeStore(folder_ + "/a/store-2");
  EXPECT_EQ(Start({}), "@/a ");
}

TEST_F(StoreLayoutTest, SurplusStoresRunUntilTheyAreGone) {
  EXPECT_EQ(Start({"--stores=3", "--store-dirs=@/b"}), "@/a @/b @/a/store-3 ");
  EXPECT_EQ(Start({"--stores=1", "--store-dirs=@/b"}), "@/a @/b(given up) @/a/store-3(given up) ");
  std::filesystem::remove_all(folder_ + "/b");
  EXPECT_EQ(Start({}), "@/a @/a/store-3(given up) ");
}

TEST_F(StoreLayoutTest, ACopyOfANodeDoesNotRunOnTheDisksOfItsOriginal) {
  EXPECT_EQ(Start({"--store-dirs=@/b"}), "@/a @/b ");
  std::filesystem::copy(folder_ + "/a", folder_ + "/copy",
                        std::filesystem::copy_options::recursive);
  const Flags copy =
      ParseFlags({"--storage-dir=" + folder_ + "/copy", "--store-dirs=" + folder_ + "/b"}).value();
  EXPECT_THAT(std::string(LayOutStores(copy).status().message()), HasSubstr("is a copy of"));
  std::filesystem::remove_all(folder_ + "/a");
  EXPECT_TRUE(LayOutStores(copy).ok());
}

TEST_F(StoreLayoutTest, AManifestThatCannotBeReadIsLeftToItsStore) {
  std::filesystem::create_directories(folder_ + "/b/log/MANIFEST");
  EXPECT_EQ(Start({"--store-dirs=@/b"}), "@/a @/b ");
}

TEST_F(StoreLayoutTest, RefusesToLeaveAStoreOut) {
  Start({"--stores=3", "--store-dirs=@/b"});
  EXPECT_THAT(Start({}), HasSubstr("/b holds a store of this node"));
  EXPECT_THAT(Start({"--store-dirs=@/b,@/c"}), HasSubstr("@/a/store-3 holds a store"));
  EXPECT_EQ(Start({"--store-dirs=@/a/store-3/,@/b"}), "@/a @/a/store-3/ @/b ");
}

TEST_F(StoreLayoutTest, ASingleNodeMakesNoNewClusterBesideAStoreOfItsOldOne) {
  Start({"--single-node", "--store-dirs=@/b"});
  std::filesystem::remove_all(folder_ + "/a");
  EXPECT_THAT(Start({"--single-node", "--store-dirs=@/b"}), HasSubstr("mount the first disk"));
}

TEST_F(StoreLayoutTest, RefusesWhatTwoStoresWouldShare) {
  EXPECT_THAT(Start({"--store-dirs=@/b/../a/"}), HasSubstr("number 1 and 2 would share"));
  EXPECT_THAT(Start({"--stores=2", "--http-port=8881"}),
              HasSubstr("would get 8881, which belongs to --http-port"));
  EXPECT_THAT(Start({"--stores=2", "--peer-port=65535"}), HasSubstr("too high"));
}

}  // namespace
}  // namespace rasputin::server
