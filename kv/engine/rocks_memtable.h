// Holds the edits that are not flushed yet. It takes the place of RocksDB's own memtable.
//
// Edits are numbered by a *sequence*, and each put or delete adds a version to its row. Readers
// ignore versions above the published sequence, which moves only after a whole batch. A replaced
// version is soon freed unless a view needs it, so the table grows with keys, not with writes.
//
// One thread at a time may write, while any others read. Readers hold the ReaderLock shared. The
// writer takes it only to free versions and to publish range deletions.

#ifndef RASPUTIN_KV_ENGINE_ROCKS_MEMTABLE_H_
#define RASPUTIN_KV_ENGINE_ROCKS_MEMTABLE_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/strings/string_view.h"
#include "kv/engine/deleted_spans.h"
#include "kv/engine/engine.h"
#include "kv/engine/rocks_reader_lock.h"
#include "kv/engine/row_arena.h"
#include "kv/engine/row_index.h"

namespace rasputin::kv {

class Memtable {
 public:
  // What the table knows of a key.
  struct Entry {
    bool known = false;                      // If this is false, older data decides.
    std::optional<absl::string_view> value;  // It is nullopt if the key was deleted.
  };

  // The table as it was when the view was created. Its keys and values live as long as the view.
  class View {
   public:
    explicit View(std::shared_ptr<const Memtable> table);  // The caller holds the lock shared.
    ~View();
    View(const View&) = delete;
    View& operator=(const View&) = delete;

    // The index includes later rows. Read tells them apart.
    const RowIndex& index() const { return table_->index_; }
    Entry Read(const RowIndex::Row& row) const;  // The caller does not hold the lock.
    const DeletedSpans& deleted() const { return *deleted_; }

   private:
    const std::shared_ptr<const Memtable> table_;
    const uint64_t sequence_;
    const std::shared_ptr<const DeletedSpans> deleted_;
  };

  struct Counts {
    uint64_t edits = 0;
    uint64_t deletions = 0;            // Counts deletions of single keys.
    uint64_t transient_deletions = 0;  // This many of those are in kTransientSpace.
    uint64_t range_deletions = 0;
    uint64_t written_bytes = 0;  // The keys and values of all edits.
    uint64_t held_bytes = 0;     // The same without those that were overwritten.
  };

  // The table is laid out for `bytes_expected` of memory. `readers` must outlive it.
  Memtable(uint64_t bytes_expected, ReaderLock* readers);

  // The caller of these holds the lock shared, for as long as it uses a value.
  Entry Get(const HashedKey& key) const;
  uint64_t ApproximateBytes(absl::string_view begin, absl::string_view end) const;
  bool Empty() const { return published_ == 0; }

  // The remaining methods must not run beside Write, and their caller does not hold the lock.
  void Write(const EngineBatch& batch);
  const Counts& counts() const { return counts_; }
  uint64_t MemoryBytes() const { return index_.size_bytes() + arena_.size_bytes(); }
  // Deleting these spans and then applying the rows of ForEachRow has the effect of all edits.
  const DeletedSpans& deleted() const { return *deleted_; }
  // Visits puts and deletions in key order until `visit` returns false.
  void ForEachRow(
      absl::FunctionRef<bool(absl::string_view key, std::optional<absl::string_view> value)> visit)
      const;

 private:
  void AddVersion(RowIndex::Row* row, const EngineBatch::Edit& edit);
  void AddRangeDeletion(const EngineBatch::Edit& edit);
  absl::string_view Keep(absl::string_view bytes);  // Copies the bytes to the arena.
  void Publish();
  void FreeReplacedVersions();

  ReaderLock* const readers_;
  std::atomic<uint64_t> published_{0};
  // The published range deletions. They are replaced, never changed, because views share them.
  std::shared_ptr<const DeletedSpans> deleted_ = std::make_shared<DeletedSpans>();
  RowIndex index_;

  // Only the writer uses these fields.
  RowArena arena_;
  Counts counts_;  // The number of edits is also the sequence of the last one.
  std::shared_ptr<DeletedSpans> next_deleted_;  // Null unless the current batch deletes ranges.
  std::vector<HashedKey> keys_;                 // The keys of the edits that come next.
  std::vector<RowIndex::Row*> replaced_;        // Rows that may have versions to free.
  uint64_t replaced_bytes_ = 0;

  mutable std::mutex views_mutex_;
  mutable std::multiset<uint64_t> views_;  // The sequences of all views.
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ENGINE_ROCKS_MEMTABLE_H_
