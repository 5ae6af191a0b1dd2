// Shows that each mutant of the row cache gives a wrong row. The simulator does not run that cache.

#include <gtest/gtest.h>

#include <cstdint>
#include <optional>
#include <string>

#include "kv/engine/rocks_row_cache.h"
#include "tests/mutants/switch.h"

namespace rasputin::mutants {
namespace {

using kv::RowCache;

// Runs `stage`, after which the key must be unknown, and returns whether the cache has it.
template <typename Stage>
bool HasWrongRow(const Stage& stage) {
  RowCache cache(1 << 20, [](uint64_t) {});
  const kv::HashedKey key("key");
  stage(&cache, key);
  return cache.Find(key).has_value();
}

template <typename Stage>
void ExpectCaught(int mutant, const Stage& stage) {
  EXPECT_FALSE(HasWrongRow(stage));
  const ScopedMutant on(mutant);
  EXPECT_TRUE(HasWrongRow(stage));
}

void Forget(const std::string& begin, RowCache* cache) {
  const std::string end = begin + "~";
  kv::DeletedSpans spans;
  spans.Add({begin, end});
  RowCache::Change(cache).Forget(spans);
}

TEST(RowCacheMutants, ARowReturnsWhenItsForgottenSpanLeavesTheList) {
  ExpectCaught(250, [](RowCache* cache, const kv::HashedKey& key) {
    cache->Offer(key, std::optional<std::string>("old"), cache->generation());
    Forget("k", cache);
    for (int n = 1000; n < 2000; ++n) Forget(std::to_string(n), cache);
  });
}

TEST(RowCacheMutants, ALookupThatAChangeHasOvertakenIsCached) {
  ExpectCaught(251, [](RowCache* cache, const kv::HashedKey& key) {
    const uint64_t before = cache->generation();
    Forget("k", cache);
    cache->Offer(key, std::optional<std::string>("old"), before);
  });
}

TEST(RowCacheMutants, ARefusedLookupIsCachedAsAMissingKey) {
  ExpectCaught(252, [](RowCache* cache, const kv::HashedKey& key) {
    cache->Offer(key, absl::UnavailableError("refused"), cache->generation());
  });
}

}  // namespace
}  // namespace rasputin::mutants
