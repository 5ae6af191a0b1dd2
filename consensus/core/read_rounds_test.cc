// Tests read_rounds.h.

#include "consensus/core/read_rounds.h"

#include <gtest/gtest.h>

#include <vector>

namespace rasputin::consensus {
namespace {

TEST(ReadRounds, ARoundConfirmsOnlyTheReadsThatCameBeforeIt) {
  ReadRounds reads;
  std::vector<ReadIndexResult> results;
  reads.Add(1);
  reads.Begin(5, Index(10));
  reads.Add(2);
  reads.Complete(4, &results);
  EXPECT_TRUE(results.empty());
  reads.Complete(9, &results);
  ASSERT_EQ(results.size(), 1u);
  EXPECT_EQ(results[0].context, 1u);
  EXPECT_EQ(results[0].index, Index(10));
  EXPECT_FALSE(reads.empty());
}

TEST(ReadRounds, ARoundOfAnEarlierTermConfirmsNothing) {
  ReadRounds reads;
  std::vector<ReadIndexResult> results;
  reads.Add(1);
  reads.Begin(5, Index(10));
  reads.AskAgain();
  reads.Complete(5, &results);
  EXPECT_TRUE(results.empty());
  reads.Fail(&results);
  ASSERT_EQ(results.size(), 1u);
  EXPECT_TRUE(results[0].failed);
}

}  // namespace
}  // namespace rasputin::consensus
