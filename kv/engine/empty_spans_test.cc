// Tests EmptySpans with examples and against a plain set of keys.

#include "kv/engine/empty_spans.h"

#include <gtest/gtest.h>

#include <random>
#include <set>

namespace rasputin::kv {
namespace {

TEST(EmptySpans, WhatWasPassedInPartsIsLeftOutAsOne) {
  EmptySpans spans;
  spans.Add("b", "d");
  spans.Add("f", "h");
  spans.Add("d", "f");
  EXPECT_EQ(spans.size(), 1u);
  EXPECT_EQ(spans.Skip("a"), "a");
  EXPECT_EQ(spans.Skip("b"), "h");
  EXPECT_EQ(spans.Skip("g"), "h");
  EXPECT_EQ(spans.Skip("h"), "h");
}

TEST(EmptySpans, ARowDividesItsSpan) {
  EmptySpans spans;
  spans.Add("b", "h");
  spans.OnPut("d");
  EXPECT_EQ(spans.Skip("b"), "d");
  EXPECT_EQ(spans.Skip("d"), "d");
  EXPECT_EQ(spans.Skip("e"), "h");
  spans.OnPut("b");
  EXPECT_EQ(spans.Skip("b"), "b");
  spans.OnPut("h");
  spans.OnPut("a");
  EXPECT_EQ(spans.Skip("e"), "h");
}

TEST(EmptySpans, NeverLeavesARowOutAndStaysBounded) {
  std::mt19937_64 random(3);
  EmptySpans spans;
  std::set<std::string> rows;
  const auto key = [&random] { return std::to_string(100'000 + random() % 5000); };
  uint64_t skipped = 0;
  for (int i = 0; i < 200'000; ++i) {
    const std::string one = key();
    switch (random() % 4) {
      case 0:
        rows.insert(one);
        spans.OnPut(one);
        break;
      case 1:
      case 2:
        rows.erase(one);
        break;
      default:
        const auto next = rows.lower_bound(one);
        const std::string end = next == rows.end() ? "~" : *next;
        const std::string behind(spans.Skip(one));
        ASSERT_LE(behind, end) << "a row was left out";
        if (behind != one) ++skipped;
        spans.Add(one, end);
    }
    ASSERT_LE(spans.size(), EmptySpans::kSpansMax);
  }
  EXPECT_GT(skipped, 1000u);
}

}  // namespace
}  // namespace rasputin::kv
