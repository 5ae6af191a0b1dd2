// A write batch that can be read while it is being built. All ranges of a store share one.
//
// A read looks at the pending edits first and then at the engine. A command therefore sees what
// earlier commands wrote, and its outcome does not depend on how commands are grouped into batches.
// Commit() writes all edits atomically, including the ranges' applied indexes. Not thread-safe.

#ifndef RASPUTIN_KV_ENGINE_INDEXED_BATCH_H_
#define RASPUTIN_KV_ENGINE_INDEXED_BATCH_H_

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/container/flat_hash_set.h"
#include "absl/functional/function_ref.h"
#include "absl/hash/hash.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "kv/engine/empty_spans.h"
#include "kv/engine/engine.h"

namespace rasputin::kv {

class IndexedBatch {
 public:
  // The engine must outlive the batch.
  explicit IndexedBatch(Engine* engine);
  IndexedBatch(const IndexedBatch&) = delete;
  IndexedBatch& operator=(const IndexedBatch&) = delete;

  absl::StatusOr<std::optional<std::string>> Get(absl::string_view key) const;
  // Works like Get, but reads no bulk file. The result has no checksum.
  absl::StatusOr<std::optional<ValueHead>> GetHead(absl::string_view key) const;
  // Clears the cache for scans. Call it after the engine was changed directly, as by
  // Engine::Ingest.
  void ForgetRows() { empty_spans_.Clear(); }
  // Returns the cache for scans of the engine. It is only correct while all rows are written
  // through this batch.
  EmptySpans* empty_spans() { return &empty_spans_; }
  void Put(std::string key, std::string value);
  void Delete(std::string key);
  // All keys in [begin, end).
  void DeleteRange(std::string begin, std::string end);
  // Visits the rows of [begin, end) in key order, including pending edits. `visit` must not change
  // the batch. The first few calls after a commit each look at all pending edits. Later calls use a
  // sorted index.
  absl::Status ForEach(
      absl::string_view begin, absl::string_view end,
      absl::FunctionRef<void(absl::string_view key, absl::string_view value)> visit) const;
  // Works like ForEach, but stops when `visit` returns false.
  absl::Status ForEachWhile(
      absl::string_view begin, absl::string_view end,
      absl::FunctionRef<bool(absl::string_view key, absl::string_view value)> visit) const;
  // Works like ForEachWhile, but reads no bulk file. `head` and `size` are those of ValueHead.
  using HeadVisitor =
      absl::FunctionRef<bool(absl::string_view key, absl::string_view head, uint64_t size)>;
  absl::Status ForEachHeadWhile(absl::string_view begin, absl::string_view end,
                                HeadVisitor visit) const;

  // Counts the reads that the engine has failed. Other errors of a command are its own.
  uint64_t failed_reads() const { return failed_reads_; }
  size_t edit_count() const { return batch_.edits().size(); }
  // Takes back the edits that were made since edit_count() returned `count`.
  void RollBack(size_t count);

  bool Empty() const { return batch_.Empty(); }
  uint64_t SizeBytes() const { return batch_.SizeBytes(); }
  // Writes the pending edits to the engine. The batch is empty after a success and unchanged after
  // a failure. See Engine::Write for the errors.
  absl::Status Commit();

 private:
  // The indexes hold positions in `batch_` and compare them by the key of the edit at that
  // position. This avoids a second copy of keys and values.
  struct EditKey {
    using is_transparent = void;
    const EngineBatch* batch;
    absl::string_view Key(absl::string_view key) const { return key; }
    absl::string_view Key(uint32_t edit) const { return batch->edits()[edit].key; }
  };
  struct EditHash : EditKey {
    template <typename A>
    size_t operator()(const A& a) const {
      return absl::HashOf(Key(a));
    }
  };
  struct EditEqual : EditKey {
    template <typename A, typename B>
    bool operator()(const A& a, const B& b) const {
      return Key(a) == Key(b);
    }
  };
  struct EditLess : EditKey {
    template <typename A, typename B>
    bool operator()(const A& a, const B& b) const {
      return Key(a) < Key(b);
    }
  };

  // Iterates in order over the distinct keys in [begin, end) that have a pending put.
  class PendingKeys;

  // Visits whole values, or only their heads.
  absl::Status Walk(absl::string_view begin, absl::string_view end, bool whole,
                    HeadVisitor visit) const;
  // Brings `latest_` up to date. Only reads call it, so blind writes pay for no index.
  void IndexNewEdits() const;
  // Returns the newest pending edit that affects `key`, or null if there is none.
  const EngineBatch::Edit* Find(absl::string_view key) const;

  Engine* const engine_;
  EngineBatch batch_;
  // The newest put or delete of each key. It is never iterated, because its order is arbitrary.
  mutable absl::flat_hash_set<uint32_t, EditHash, EditEqual> latest_;
  mutable uint32_t indexed_ = 0;           // The number of edits that `latest_` covers.
  std::vector<uint32_t> range_deletions_;  // The positions of all range deletions, ascending.
  // One put of each key, in key order. It is only built once `walks_` has counted several calls of
  // ForEach. Replaying the meta range's log calls ForEach for each of thousands of commands, which
  // would take quadratic time without this index.
  mutable std::set<uint32_t, EditLess> ordered_;
  mutable int walks_ = 0;
  mutable uint64_t failed_reads_ = 0;
  mutable EmptySpans empty_spans_;  // Like the indexes, it changes no result.
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ENGINE_INDEXED_BATCH_H_
