// Tests the merge of many runs.

#include "client/etcd/revision_sorter.h"

#include <fcntl.h>
#include <gtest/gtest.h>

#include <map>

namespace rasputin::client::etcd {
namespace {

TEST(RevisionSorter, MergesRunsAndKeepsTheOrderWithinARevision) {
  backup::File file(::testing::TempDir() + "/runs");
  ASSERT_TRUE(file.Open(O_RDWR | O_CREAT | O_TRUNC).ok());
  RevisionSorter sorter(&file, /*run_bytes=*/500);
  std::multimap<uint64_t, std::string> added;
  for (uint64_t i = 0; i < 1000; ++i) {
    const auto one = added.emplace(i * 37 % 101, i == 7 ? "" : std::to_string(i));
    ASSERT_TRUE(sorter.Add(one->first, one->second).ok());
  }
  std::vector<std::pair<uint64_t, std::string>> sorted;
  const auto take = [&](uint64_t revision, std::string value) {
    sorted.emplace_back(revision, std::move(value));
    return absl::OkStatus();
  };
  ASSERT_TRUE(sorter.Drain(take).ok());
  EXPECT_EQ(sorted, decltype(sorted)(added.begin(), added.end()));
}

}  // namespace
}  // namespace rasputin::client::etcd
