// Draws many operations with a fixed seed and compares their shares with the definitions.

#include "client/cli/bench/operation_source.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <numeric>

namespace rasputin::client {
namespace {

constexpr int kDraws = 50'000;

// Returns the share of each key, the greatest first.
std::vector<double> SharesOfKeys(Distribution distribution, uint64_t keys) {
  Mix mix;
  mix.distribution = distribution;
  std::atomic<uint64_t> next{keys};
  OperationSource source(mix, keys, &next, 12345);
  std::vector<double> shares(keys);
  for (int i = 0; i < kDraws; ++i) shares.at(source.Next().key) += 1.0 / kDraws;
  std::sort(shares.rbegin(), shares.rend());
  return shares;
}

TEST(OperationSource, ChoosesKeysAsTheDistributionsSay) {
  EXPECT_NEAR(SharesOfKeys(Distribution::kUniform, 10).back(), 0.1, 0.01);
  EXPECT_NEAR(SharesOfKeys(Distribution::kHot, 1000)[0], 0.9, 0.01);
  // The weights of 100,000 ranks add up to 12.78, and those of the first hundred to 5.29.
  const std::vector<double> zipfian = SharesOfKeys(Distribution::kZipfian, 100'000);
  EXPECT_NEAR(zipfian[0], 1 / 12.78, 0.005);
  EXPECT_NEAR(std::accumulate(zipfian.begin(), zipfian.begin() + 100, 0.0), 5.29 / 12.78, 0.03);
  for (const uint64_t keys : {1, 2, 3})
    EXPECT_GT(SharesOfKeys(Distribution::kTail, keys).back(), 0);
}

TEST(OperationSource, ReadsANewKeyOnlyAfterItsInsertWasAcknowledged) {
  std::atomic<uint64_t> next{100};
  OperationSource source(*FindMix("ycsb-d"), 100, &next, 12345);
  int reads_of_new_keys = 0;
  for (int i = 0; i < kDraws; ++i) {
    const PlannedOperation operation = source.Next();
    const bool acknowledged = operation.key % 2 == 0;
    if (operation.action == Action::kInsert) {
      if (acknowledged) source.Inserted(operation.key);
    } else if (operation.key >= 100) {
      ASSERT_TRUE(acknowledged && operation.key < next) << operation.key;
      ++reads_of_new_keys;
    }
  }
  EXPECT_NEAR(static_cast<double>(next - 100) / kDraws, 0.05, 0.005);
  EXPECT_GT(reads_of_new_keys, kDraws * 0.9);
}

}  // namespace

}  // namespace rasputin::client
