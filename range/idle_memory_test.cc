// How many bytes a store holds for a range that nobody uses: a bound that a test can keep.
//
// Counts what operator new gives out in this process, as malloc rounds it up, so it stands in a
// binary of its own. Not counted: the front end's copies, and the engine (bounded by its own
// limits, whatever the number of ranges).

#include <glog/logging.h>
#include <gtest/gtest.h>
#include <malloc.h>

#include <algorithm>
#include <cstdlib>
#include <iostream>
#include <map>
#include <new>
#include <vector>

#include "kv/range_state/range_rows.h"
#include "range/testing/merge_steps.h"
#include "range/testing/test_cluster.h"
#include "range/types/descriptor.h"

namespace {

constexpr size_t kMallocHeaderBytes = 8;
constexpr size_t kSizeMax = 4096;

size_t live_bytes = 0;
// Blocks by their size; what is larger counts as kSizeMax.
size_t live_blocks[kSizeMax + 1];

size_t SizeOf(void* block) { return malloc_usable_size(block) + kMallocHeaderBytes; }

}  // namespace

void* operator new(size_t size, const std::nothrow_t& /*tag*/) noexcept {
  void* block = std::malloc(size);
  if (block == nullptr) std::abort();
  live_bytes += SizeOf(block);
  ++live_blocks[std::min(SizeOf(block), kSizeMax)];
  return block;
}

void* operator new(size_t size) { return operator new(size, std::nothrow); }

void operator delete(void* block) noexcept {
  if (block == nullptr) return;
  live_bytes -= SizeOf(block);
  --live_blocks[std::min(SizeOf(block), kSizeMax)];
  std::free(block);
}

void operator delete(void* block, size_t /*size*/) noexcept { operator delete(block); }

namespace rasputin::range {
namespace {

// 4.0 and 4.6 KB were measured. A container that allocates while it is empty (a deque: 600 bytes)
// exceeds these bounds; the rest of the 10 KiB that a range may cost is the front end's, and the
// allocator's.
constexpr size_t kBytesPerFollowerMax = 4300;
constexpr size_t kBytesPerLeaderMax = 4900;
constexpr int kRanges = 400;

std::string Key(int i) { return CollectionPrefix(2) + "key-" + std::to_string(10000 + i); }

struct Held {
  size_t bytes = 0;
  std::vector<size_t> blocks;
};

// What ending a store gives back.
Held HeldBy(TestCluster* cluster, int id) {
  std::vector<size_t> before(live_blocks, live_blocks + kSizeMax + 1);
  const size_t bytes_before = live_bytes;
  cluster->Crash(id);
  Held held;
  held.bytes = bytes_before - live_bytes;
  for (size_t i = 0; i <= kSizeMax; ++i) held.blocks.push_back(before[i] - live_blocks[i]);
  return held;
}

// A cluster that has `ranges` ranges more than the first two, and has been left alone for a while:
// everything is flushed and cut from the log.
Held HeldWith(int ranges, bool by_leader) {
  TestClusterOptions options;
  options.complete_flushes = true;
  options.store.flush_bytes = 1;
  TestCluster cluster(options);
  // From behind, so that it is always the first range that is split.
  for (int i = ranges; i > 0; --i) {
    const std::string body = SplitBody(Key(i), static_cast<uint64_t>(100 + i), 2);
    CHECK(cluster.CallLeader(2, kv::Operation::kSplit, Key(i), body).outcome == Outcome::kOk);
  }
  CHECK(cluster.RunUntil([&] { return cluster.Leader(100 + kRanges) != 0 || ranges == 0; }));
  cluster.RunFor(10'000);
  const int leader = cluster.Leader(2);
  return HeldBy(&cluster, by_leader ? leader : leader % 3 + 1);
}

void ExpectLittle(bool leads) {
  const Held few = HeldWith(0, leads);
  const Held many = HeldWith(kRanges, leads);
  const size_t each = (many.bytes - few.bytes) / kRanges;
  std::cout << "an idle replica that " << (leads ? "leads" : "follows") << " holds " << each
            << " bytes, in blocks of:";
  for (size_t size = 0; size <= kSizeMax; ++size) {
    const size_t count = (many.blocks[size] - few.blocks[size] + kRanges / 2) / kRanges;
    if (count > 0 && count < kRanges) std::cout << " " << count << "x" << size;
  }
  std::cout << "\n";
  EXPECT_LE(each, leads ? kBytesPerLeaderMax : kBytesPerFollowerMax);
}

// What a store remembers of each range that was absorbed, for good (README.md "Merge"): 247 bytes
// were measured, and a row of 47, with keys of 17 bytes. After a start, when the log's cache of
// entries is empty.
TEST(IdleMemory, OfAnAbsorbedRangeIsBounded) {
  constexpr int kMerges = 100;
  const auto held = [](int merges, size_t* row_bytes) {
    TestClusterOptions options;
    options.complete_flushes = true;
    options.store.flush_bytes = 1;
    TestCluster cluster(options);
    MergeSteps steps(&cluster);
    for (int i = merges; i > 0; --i) {
      const std::string body = SplitBody(Key(i), static_cast<uint64_t>(100 + i), 2);
      CHECK(cluster.CallLeader(2, kv::Operation::kSplit, Key(i), body).outcome == Outcome::kOk);
    }
    for (int i = 1; i <= merges; ++i) {
      const auto right = static_cast<uint64_t>(100 + i);
      CHECK(steps.Merge(2, right).outcome == Outcome::kOk);
    }
    cluster.RunFor(10'000);
    for (int id = 1; id <= 3; ++id) {
      cluster.Crash(id);
      cluster.Restart(id);
    }
    cluster.RunFor(10'000);
    const auto rows = kv::ListAbsorbed(cluster.engine(cluster.Leader(2)));
    CHECK(rows.ok() && rows->size() == static_cast<size_t>(merges));
    for (const std::string& row : *rows) *row_bytes += kv::AbsorbedKey(100).size() + row.size();
    return HeldBy(&cluster, cluster.Leader(2)).bytes;
  };
  size_t row_bytes = 0;
  const size_t none = held(0, &row_bytes);
  const size_t each = (held(kMerges, &row_bytes) - none) / kMerges;
  std::cout << "an absorbed range is remembered in " << each << " bytes, its row has "
            << row_bytes / kMerges << "\n";
  EXPECT_LE(each, 300u);
  EXPECT_LE(row_bytes / kMerges, 60u);
}

TEST(IdleMemory, OfAReplicaThatFollowsIsBounded) { ExpectLittle(false); }

TEST(IdleMemory, OfAReplicaThatLeadsIsBounded) { ExpectLittle(true); }

}  // namespace
}  // namespace rasputin::range
