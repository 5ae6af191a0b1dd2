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

}  // namespace
}  // namespace rasputin::server
