// Tests that the memory of a burst goes back to the system.

#include "server/os/memory/free_pages.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace rasputin::server {
namespace {

TEST(FreePages, WhatABurstLeavesIsReleased) {
  if (!FreePageBytes().has_value()) GTEST_SKIP() << "this build does not use tcmalloc";
  std::vector<std::string> burst(256, std::string(512 << 10, 'x'));
  // Every other block stays, so that the free ones do not join into one span.
  for (size_t i = 0; i < burst.size(); i += 2) std::string().swap(burst[i]);
  ASSERT_GT(*FreePageBytes(), 32u << 20);
  ReleaseFreePages(16 << 20);
  EXPECT_LE(*FreePageBytes(), 17u << 20);
  EXPECT_GE(*FreePageBytes(), 8u << 20);
}

TEST(FreePages, StayWhileALoadReusesThemAndGoWhenItHasEnded) {
  if (!FreePageBytes().has_value()) GTEST_SKIP() << "this build does not use tcmalloc";
  constexpr uint64_t kKeptBytesMax = 512 << 20;
  ReleaseFreePages(0);
  FreePageTrimmer trimmer;
  std::vector<std::string> load(256, std::string(512 << 10, 'x'));
  trimmer.Trim(kKeptBytesMax);
  for (size_t i = 0; i < load.size(); i += 2) std::string().swap(load[i]);
  for (int i = 1; i < FreePageTrimmer::kTrimsPerWindow; ++i) trimmer.Trim(kKeptBytesMax);
  EXPECT_GT(*FreePageBytes(), 24u << 20);
  for (int i = 0; i < FreePageTrimmer::kTrimsPerWindow; ++i) trimmer.Trim(kKeptBytesMax);
  EXPECT_LT(*FreePageBytes(), 8u << 20);
}

}  // namespace
}  // namespace rasputin::server
