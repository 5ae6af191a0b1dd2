// Caches the results of lookups in RocksDB's tables, including that a key is missing.
//
// The cache mirrors the tables, not the memtables, so a write costs it nothing. Whoever changes the
// tables corrects it through a Change. Rows that were not used again are evicted first, in the
// order of their arrival. Thread-safe, but there may be only one Change at a time.

#ifndef RASPUTIN_KV_ENGINE_ROCKS_ROW_CACHE_H_
#define RASPUTIN_KV_ENGINE_ROCKS_ROW_CACHE_H_

#include <array>
#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <mutex>
#include <optional>
#include <string>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "kv/engine/deleted_spans.h"
#include "kv/engine/row_index.h"

namespace rasputin::kv {

class RowCache {
 public:
  using Result = absl::StatusOr<std::optional<std::string>>;

  // A lookup that overlaps the life of a Change is not cached. Otherwise a slow reader could store
  // an old value after the Change has passed its key.
  class Change {
   public:
    explicit Change(RowCache* cache) : cache_(cache) { ++cache_->generation_; }
    ~Change() { ++cache_->generation_; }
    Change(const Change&) = delete;
    Change& operator=(const Change&) = delete;

    // Replaces the key's value if the key is cached.
    void Update(const HashedKey& key, std::optional<absl::string_view> value);
    // Forgets all keys in the spans. It looks at every cached row, unless there is no span.
    void Forget(const DeletedSpans& spans);

   private:
    RowCache* const cache_;
  };

  // The cache claims its memory in steps, and reports the total to `on_growth` from any thread.
  RowCache(uint64_t bytes_max, std::function<void(uint64_t bytes)> on_growth);

  // Returns the cached result, or else that of `look_up`, which runs without a lock.
  Result Get(const HashedKey& key, absl::FunctionRef<Result()> look_up);

 private:
  static constexpr size_t kShards = 256;

  struct Row {
    enum class State : uint8_t { kForgotten, kFound, kMissing };

    absl::string_view key() const { return {bytes.data(), key_bytes}; }

    std::string bytes;  // The key, followed by the value.
    uint32_t key_bytes = 0;
    State state = State::kForgotten;
    bool used = false;  // A used row is spared once by the eviction.
  };
  struct alignas(64) Shard {
    Row* Find(const HashedKey& key);  // Returns null unless the row is cached.

    std::mutex mutex;
    absl::flat_hash_map<uint64_t, Row> rows;  // By hash. Keys with one hash displace each other.
    std::deque<uint64_t> queue;               // Has each hash of `rows` once.
    uint64_t bytes = 0;
    uint64_t claimed_bytes = 0;
  };

  Shard& ShardOf(const HashedKey& key) { return shards_[key.hash % kShards]; }
  // The caller of these holds the shard's mutex.
  void Store(const HashedKey& key, std::optional<absl::string_view> value, Shard* shard);
  void MakeRoom(Shard* shard);

  const uint64_t shard_bytes_max_;
  const std::function<void(uint64_t)> on_growth_;
  std::atomic<uint64_t> generation_{0};  // It is odd during a Change.
  std::mutex growth_mutex_;
  uint64_t claimed_bytes_ = 0;
  std::array<Shard, kShards> shards_;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ENGINE_ROCKS_ROW_CACHE_H_
