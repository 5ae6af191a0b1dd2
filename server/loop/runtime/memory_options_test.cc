// Adds up what a node with default flags may hold.

#include "server/loop/runtime/memory_options.h"

#include <cstdint>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "server/loop/runtime/flag_options.h"
#include "server/os/flags/flags.h"

namespace rasputin::server {
namespace {

constexpr uint64_t kMebibyte = 1 << 20;

// Returns the sum for one of three nodes. Uncommitted entries are among the admitted requests.
uint64_t BytesUnderWrites(const Flags& flags) {
  constexpr uint64_t kIdleBytes = 40 * kMebibyte;
  constexpr uint64_t kThreadsAndCompactionsBytes = 48 * kMebibyte;
  // The log's index takes about 32 bytes for an entry, and few entries are smaller than this.
  constexpr uint64_t kEntryBytes = 320;
  return kIdleBytes + kThreadsAndCompactionsBytes + flags.block_cache_bytes +
         2 * RocksOptionsOf(flags, "").memtable_bytes + flags.log_cache_bytes +
         flags.log_live_bytes_max / kEntryBytes * 32 + flags.change_ring_bytes +
         flags.client_memory_bytes + flags.peer_memory_bytes + flags.call_bytes_max +
         flags.node_request_bytes_max + 2 * PeerQueueBytes(flags.memory_bytes) +
         StoreOptionsOf(flags, 1).session_cache_bytes + FreePageBytesMax(flags.memory_bytes);
}

TEST(MemoryOptions, AllThatWritesCanFillFitsTheMemory) {
  for (uint64_t bytes = 512 * kMebibyte; bytes < kMebibyte * kMebibyte; bytes += bytes / 4) {
    EXPECT_LE(BytesUnderWrites(*ParseFlags({}, bytes)), bytes) << bytes / kMebibyte << " MiB";
  }
}

TEST(MemoryOptions, OnlyASmallMemoryLowersTheOptions) {
  const Flags small = *ParseFlags({}, 512 * kMebibyte);
  EXPECT_EQ(StoreOptionsOf(small, 1).in_flight_bytes_max, 4 * kMebibyte);
  EXPECT_EQ(FrontOptionsOf(small, 1).subscriptions.memory_bytes, 32 * kMebibyte);
  EXPECT_THAT(DescribeMemory(small), testing::HasSubstr("512 MiB of memory: 128 for blocks"));
  for (const Flags& flags : {Flags(), *ParseFlags({}, 16384 * kMebibyte)}) {
    EXPECT_GE(RocksOptionsOf(flags, "").memtable_bytes, kv::RocksOptions().memtable_bytes);
    EXPECT_EQ(FrontOptionsOf(flags, 1).subscriptions.memory_bytes,
              SubscriptionOptions().memory_bytes);
  }
}

}  // namespace
}  // namespace rasputin::server
