// Tests the merge of many runs.

#include "api/etcd_snapshot/external_sorter.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>

namespace rasputin::api::etcd {
namespace {

using Sorted = std::vector<std::pair<uint64_t, std::string>>;

Sorted Drain(ExternalSorter* sorter) {
  Sorted sorted;
  for (sorter->Rewind(); sorter->Next();) sorted.emplace_back(sorter->number(), sorter->value());
  return sorted;
}

TEST(ExternalSorter, MergesRunsRepeatedlyAndKeepsTheOrderWithinANumber) {
  for (const uint64_t run_bytes : {1, 500, 9000, 1 << 20}) {
    UnlinkedFile file(::testing::TempDir(), "");
    ExternalSorter sorter(&file, run_bytes);
    ExternalSorter neighbour(&file, run_bytes);
    std::multimap<uint64_t, std::string> added;
    for (uint64_t i = 0; i < 1000; ++i) {
      const std::string value = std::to_string(i) + std::string(i % 90 == 0 ? 3000 : 0, 'v');
      const auto one = added.emplace(i * 37 % 101, i % 7 == 0 ? "" : value);
      sorter.Add(one->first, one->second);
      neighbour.Add(i, "other");
    }
    EXPECT_EQ(Drain(&sorter), Sorted(added.begin(), added.end()));
    EXPECT_EQ(Drain(&sorter), Sorted(added.begin(), added.end()));
    EXPECT_TRUE(sorter.status().ok());
    EXPECT_EQ(file.size() == 0, run_bytes == 1 << 20);
  }
}

TEST(ExternalSorter, YieldsNothingAfterAnErrorOfItsFile) {
  UnlinkedFile file(::testing::TempDir() + "/missing", "make the folder");
  ExternalSorter sorter(&file, 100);
  for (uint64_t i = 0; i < 20; ++i) sorter.Add(i, "value");
  EXPECT_TRUE(Drain(&sorter).empty());
  EXPECT_THAT(std::string(sorter.status().message()), testing::EndsWith("make the folder"));
}

}  // namespace
}  // namespace rasputin::api::etcd
