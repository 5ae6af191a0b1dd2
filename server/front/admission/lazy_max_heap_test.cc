// Compares the heap with a linear search over long random histories.

#include "server/front/admission/lazy_max_heap.h"

#include <algorithm>
#include <map>
#include <random>

#include "gtest/gtest.h"

namespace rasputin::server {
namespace {

TEST(LazyMaxHeap, AnEmptyHeapReturnsWeightZero) {
  LazyMaxHeap heap;
  EXPECT_FALSE(heap.built());
  heap.Build({});
  EXPECT_TRUE(heap.built());
  EXPECT_EQ(heap.Top([](uint64_t) { return uint64_t{0}; }).weight, 0u);
}

TEST(LazyMaxHeap, FindsTheGreatestWhoeverGetsMoreOrLess) {
  std::mt19937_64 random(1);
  std::map<uint64_t, uint64_t> weight;
  LazyMaxHeap heap;
  int built = 0;
  for (int step = 0; step < 200'000; ++step) {
    const uint64_t id = random() % 50;
    uint64_t& value = weight[id];
    if (random() % 2 == 0) {
      value += 1 + random() % 3;
      heap.Increase(id, value);
    } else {
      value -= std::min<uint64_t>(value, random() % 4);
    }
    if (random() % 3 != 0) continue;
    if (!heap.built()) {
      ++built;
      std::vector<LazyMaxHeap::Entry> all;
      for (const auto& [each, amount] : weight) {
        if (amount > 0) all.push_back({amount, each});
      }
      heap.Build(std::move(all));
    }
    uint64_t most = 0;
    for (const auto& [each, amount] : weight) most = std::max(most, amount);
    const LazyMaxHeap::Entry top = heap.Top([&](uint64_t each) { return weight.at(each); });
    ASSERT_EQ(top.weight, most) << "step " << step;
    if (most > 0) {
      ASSERT_EQ(weight.at(top.id), most) << "step " << step;
    }
  }
  EXPECT_GT(built, 1) << "it never grew beyond its bound";
  EXPECT_LT(built, 1000);
}

}  // namespace
}  // namespace rasputin::server
