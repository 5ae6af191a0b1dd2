// Tests where DecideSplit cuts a range for relief, by the number of stores with room.

#include "range/load/relief_cuts.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "range/types/descriptor.h"

namespace rasputin::range {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

// The keys are the numbers from 1000 to 9000, and each stands for 1 MiB. Stores 1 to 3 hold them.
class ReliefCutsTest : public testing::Test {
 protected:
  ReliefCutsTest() {
    range.set_range_id(10);
    range.set_collection_id(5);
    range.set_start_key(KeyAt(1000));
    range.set_end_key(KeyAt(9000));
    for (const uint64_t store : {1, 2, 3}) {
      range.add_replicas()->set_store_id(store);
      range.mutable_replicas()->rbegin()->set_replica_id(store);
    }
    rules.size_bytes = uint64_t{8} << 30;
    input.descriptor = &range;
    input.size_bytes = uint64_t{8000} << 20;
    input.samples = &samples;
    input.strain = &strain;
    input.recent.emplace().writes = 9000;
    input.store_share = 1;
    input.bytes_before = [](const std::string& key) { return (NumberOf(key) - 1000) << 20; };
  }

  static std::string KeyAt(int number) { return absl::StrCat(CollectionPrefix(5), number); }
  static uint64_t NumberOf(const std::string& key) { return std::stoull(key.substr(8)); }

  // Nineteen samples lie `step` apart, with a twentieth of the requests between each two.
  void Spread(int first, int step) {
    for (uint32_t i = 1; i < 20; ++i) {
      samples.push_back({KeyAt(first + step * static_cast<int>(i)), 50 * i, 1000 - 50 * i});
    }
  }
  std::vector<uint64_t> CutsAmong(uint64_t stores) {
    strain.relieving_stores.clear();
    for (uint64_t store = 2; store <= stores; ++store) strain.relieving_stores.push_back(store);
    const SplitVerdict verdict = DecideSplit(input, ThresholdsInForce(rules, {}), rules);
    if (!verdict.split) return {};
    std::vector<uint64_t> cuts = {NumberOf(verdict.split_key)};
    for (const std::string& key : verdict.further_keys) cuts.push_back(NumberOf(key));
    return cuts;
  }

  RangeDescriptor range;
  SplitRules rules;
  std::vector<KeySample> samples;
  StoreStrain strain = {true, true, "it is strained"};
  SplitInput input;
};

TEST_F(ReliefCutsTest, AHotIntervalIsCutOutOnlyIfItMayBeCopied) {
  Spread(5000, 1);
  EXPECT_THAT(CutsAmong(3), ElementsAre(5010));
  EXPECT_THAT(CutsAmong(6), ElementsAre(5001, 5010, 5019));
}

TEST_F(ReliefCutsTest, StrayRequestsDoNotWidenTheInterval) {
  Spread(5000, 1);
  samples.front().key = KeyAt(2000);
  samples.back().key = KeyAt(5900);
  EXPECT_THAT(CutsAmong(6), ElementsAre(5002, 5010, 5018));
}

TEST_F(ReliefCutsTest, AnIntervalAtTheStartNeedsNoCutThere) {
  Spread(1000, 1);
  input.store_share = 0.3;
  EXPECT_THAT(CutsAmong(6), ElementsAre(1019));
}

TEST_F(ReliefCutsTest, AnEvenLoadIsCutOnceForEachSetOfStores) {
  Spread(1000, 400);
  EXPECT_THAT(CutsAmong(6), ElementsAre(5000));
  EXPECT_THAT(CutsAmong(12), ElementsAre(3000, 5000, 7000));
  input.store_share = 0.5;
  EXPECT_THAT(CutsAmong(12), ElementsAre(5000));
  input.store_share = 0.3;
  EXPECT_THAT(CutsAmong(12), IsEmpty());
}

TEST_F(ReliefCutsTest, NothingIsCutOutOfASmallRange) {
  Spread(5000, 1);
  input.size_bytes = 64 << 20;
  EXPECT_THAT(CutsAmong(6), ElementsAre(5010));
}

TEST_F(ReliefCutsTest, CutsRespectRowsThatChangeTogether) {
  Spread(5000, 10);
  input.round = [](const std::string& key) { return key.substr(0, 10) + "00"; };
  EXPECT_THAT(CutsAmong(6), testing::Each(testing::AnyOf(5000, 5100)));
}

}  // namespace
}  // namespace rasputin::range
