// Tests the rules between names and paths.

#include "client/cli/commands/collections/object_paths.h"

#include <string>
#include <vector>

#include "gtest/gtest.h"

namespace rasputin::client {
namespace {

TEST(ObjectPaths, AFolderKeepsItsNameOnlyIfJustTheTargetSpellsAFolder) {
  const std::vector<std::vector<std::string>> rows = {
      {"a/b", "t/", "b/"}, {"a/b", ".", "b/"},   {"a/b", "", "b/"}, {"a/b", "t", ""},
      {"a/b/", "t/", ""},  {"b/.", "t/", ""},    {"..", "t/", ""},  {"", "t/", ""},
      {"/", "t/", ""},     {"...", "t/", ".../"}};
  for (const auto& row : rows) {
    EXPECT_EQ(PlaceOfFolder(row[0], row[1], /*is_only_source=*/true), row[2]) << row[0];
  }
  EXPECT_EQ(PlaceOfFolder("a/b//", "t", /*is_only_source=*/false), "b/");
}

TEST(ObjectPaths, SeveralSourcesNeedDifferentNames) {
  EXPECT_TRUE(CheckSourcesDiffer({"."}).ok());
  EXPECT_TRUE(CheckSourcesDiffer({"a/x", "a/y/"}).ok());
  EXPECT_FALSE(CheckSourcesDiffer({"a/x", "b/x/"}).ok());
  EXPECT_FALSE(CheckSourcesDiffer({"a", "b/.."}).ok());
}

// The command line of AWS missed the bare ".." (its issue 10579).
TEST(ObjectPaths, OnlyThePlainSpellingOfAPathWithinTheFolderPasses) {
  for (const char* path : {"", "a", "a/", "a/b", "...", "..a/b..", "-", "\xff\n\\..\\"}) {
    EXPECT_TRUE(CheckStaysWithin(path).ok()) << path;
  }
  for (const char* path : {"..", "../", "../x", "a/../../x", "a/..", ".", "./a", "/", "/etc/x",
                           "a//b", "a//", ".rasputin-1.part"}) {
    EXPECT_FALSE(CheckStaysWithin(path).ok()) << path;
  }
  EXPECT_FALSE(CheckStaysWithin(std::string("..\0x", 4)).ok());
}

TEST(ObjectPaths, AFileBlocksTheFolderOfItsNameThoughOtherNamesLieBetween) {
  FilesInTheWay files;
  std::string blocked;
  for (const char* path : {"", "a", "a.b", "a.b/c", "a/", "a/b", "ab", "b/", "b/c", "b/c/d"}) {
    if (!files.Admit(path)) blocked += std::string(path) + " ";
  }
  EXPECT_EQ(blocked, "a.b/c a/ a/b b/c/d ");
}

}  // namespace
}  // namespace rasputin::client
