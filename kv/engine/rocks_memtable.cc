// See rocks_memtable.h.

#include "kv/engine/rocks_memtable.h"

#include <glog/logging.h>

#include <algorithm>
#include <new>
#include <shared_mutex>
#include <utility>

#include "kv/engine/transient_space.h"

namespace rasputin::kv {

// In memory, a version is followed by its value.
struct RowVersion {
  uint64_t sequence;
  RowVersion* older;  // It changes only while the ReaderLock keeps all readers out.
  uint32_t value_bytes;
  bool deletes;

  size_t size_bytes() const { return sizeof(RowVersion) + value_bytes; }
  std::optional<absl::string_view> value() const {
    if (deletes) return std::nullopt;
    return absl::string_view(reinterpret_cast<const char*>(this + 1), value_bytes);
  }
};

namespace {

using Edit = EngineBatch::Edit;

// The smallest rows take about half as much, which gives two rows for each bucket of the index.
constexpr uint64_t kRowBytesExpected = 192;
// Freeing versions holds up readers, so it is done for this many bytes at a time.
constexpr uint64_t kReplacedBytesMax = 64 << 10;

// Starts to load a version and the beginning of its value. It reads nothing, so it does not wait.
void PrefetchVersion(const RowVersion* version) {
  constexpr uintptr_t kLineBytes = 64;
  constexpr uintptr_t kLines = 6;
  const auto address = reinterpret_cast<uintptr_t>(version);
  for (uintptr_t line = 0; line < kLines; ++line) {
    __builtin_prefetch(reinterpret_cast<const void*>(address + line * kLineBytes));
  }
}

// Neighbours in key order lie far apart in memory, so a walk loads ahead.
void PrefetchAfter(const RowIndex::Row& row) {
  if (const RowIndex::Row* const next = row.next()) {
    __builtin_prefetch(next->next());
    PrefetchVersion(next->newest.load(std::memory_order_relaxed));
  }
}

// Returns the state of a key as of `sequence`. `row` and `span` are null if it has none.
Memtable::Entry EntryAt(uint64_t sequence, const RowIndex::Row* row,
                        const DeletedSpans::Span* span) {
  const RowVersion* version =
      row == nullptr ? nullptr : row->newest.load(std::memory_order_acquire);
  while (version != nullptr && version->sequence > sequence) version = version->older;
  if (version != nullptr && (span == nullptr || span->sequence < version->sequence)) {
    return {true, version->value()};
  }
  return {span != nullptr, std::nullopt};
}

}  // namespace

Memtable::View::View(std::shared_ptr<const Memtable> table)
    : table_(std::move(table)), sequence_(table_->published_), deleted_(table_->deleted_) {
  const std::lock_guard<std::mutex> lock(table_->views_mutex_);
  table_->views_.insert(sequence_);
}

Memtable::View::~View() {
  const std::lock_guard<std::mutex> lock(table_->views_mutex_);
  table_->views_.erase(table_->views_.find(sequence_));
}

Memtable::Entry Memtable::View::Read(const RowIndex::Row& row) const {
  PrefetchAfter(row);
  // The way to the view's version leads through newer ones, which the writer may free.
  const std::shared_lock<ReaderLock> lock(*table_->readers_);
  return EntryAt(sequence_, &row, deleted_->Find(row.key()));
}

Memtable::Memtable(uint64_t bytes_expected, ReaderLock* readers)
    : readers_(readers), index_(bytes_expected / kRowBytesExpected) {}

Memtable::Entry Memtable::Get(const HashedKey& key) const {
  const uint64_t sequence = published_;  // The index has all rows up to here, so this comes first.
  if (sequence == 0) return {};
  return EntryAt(sequence, index_.Find(key), deleted_->Find(key.bytes));
}

uint64_t Memtable::ApproximateBytes(absl::string_view begin, absl::string_view end) const {
  return index_.EstimateSum(begin, end, [this](const RowIndex::Row& row) -> uint64_t {
    const Entry entry = EntryAt(published_, &row, deleted_->Find(row.key()));
    return entry.value.has_value() ? row.key().size() + entry.value->size() : 0;
  });
}

void Memtable::Write(const EngineBatch& batch) {
  const std::vector<Edit>& edits = batch.edits();
  for (size_t next = 0; next < edits.size();) {
    if (edits[next].kind == Edit::Kind::kDeleteRange) {
      AddRangeDeletion(edits[next++]);
      continue;
    }
    const size_t end = std::min(next + RowIndex::kGroupKeysMax, edits.size());
    keys_.clear();
    for (size_t i = next; i < end && edits[i].kind != Edit::Kind::kDeleteRange; ++i) {
      keys_.emplace_back(edits[i].key);
    }
    const RowIndex::Group rows = index_.FindOrAdd(keys_);
    for (size_t i = 0; i < keys_.size(); ++i) AddVersion(rows[i], edits[next++]);
  }
  counts_.written_bytes += batch.SizeBytes();
  Publish();
  if (replaced_bytes_ >= kReplacedBytesMax) FreeReplacedVersions();
}

void Memtable::AddVersion(RowIndex::Row* row, const Edit& edit) {
  RowVersion* const older = row->newest.load(std::memory_order_relaxed);
  const bool deletes = edit.kind == Edit::Kind::kDelete;
  auto* const version = new (arena_.Allocate(sizeof(RowVersion) + edit.value.size()))
      RowVersion{++counts_.edits, older, static_cast<uint32_t>(edit.value.size()), deletes};
  std::copy(edit.value.begin(), edit.value.end(), reinterpret_cast<char*>(version + 1));
  row->newest.store(version, std::memory_order_release);
  if (deletes) ++counts_.deletions;
  if (deletes && IsTransient(edit.key)) ++counts_.transient_deletions;
  counts_.held_bytes += edit.value.size();
  if (older == nullptr) {
    counts_.held_bytes += edit.key.size();
    return;
  }
  counts_.held_bytes -= older->value_bytes;
  PrefetchVersion(older);  // Its memory will soon take another value.
  replaced_.push_back(row);
  replaced_bytes_ += older->size_bytes();
}

void Memtable::AddRangeDeletion(const Edit& edit) {
  CHECK(!edit.value.empty()) << "a range deletion needs an end";
  if (edit.key >= edit.value) return;
  if (next_deleted_ == nullptr) next_deleted_ = std::make_shared<DeletedSpans>(*deleted_);
  next_deleted_->Add({Keep(edit.key), Keep(edit.value), ++counts_.edits});
  ++counts_.range_deletions;
  counts_.held_bytes += edit.key.size() + edit.value.size();
}

absl::string_view Memtable::Keep(absl::string_view bytes) {
  if (bytes.empty()) return "";
  char* const kept = static_cast<char*>(arena_.Allocate(bytes.size()));
  std::copy(bytes.begin(), bytes.end(), kept);
  return {kept, bytes.size()};
}

void Memtable::Publish() {
  if (next_deleted_ == nullptr) {
    published_ = counts_.edits;
    return;
  }
  const std::lock_guard<ReaderLock> lock(*readers_);
  deleted_ = std::exchange(next_deleted_, nullptr);
  published_ = counts_.edits;
}

// A version that a view needs stays until its row is written again after the view has ended.
void Memtable::FreeReplacedVersions() {
  const std::lock_guard<ReaderLock> lock(*readers_);
  const std::lock_guard<std::mutex> views_lock(views_mutex_);
  // Many small batches lie in between, after which the rows have left the processor's cache.
  for (const RowIndex::Row* row : replaced_) __builtin_prefetch(row);
  for (const RowIndex::Row* row : replaced_)
    __builtin_prefetch(row->newest.load(std::memory_order_relaxed));
  for (const RowIndex::Row* row : replaced_)
    __builtin_prefetch(row->newest.load(std::memory_order_relaxed)->older, 1);
  for (const RowIndex::Row* row : replaced_) {
    RowVersion* newer = row->newest.load(std::memory_order_relaxed);
    while (RowVersion* const version = newer->older) {
      const auto view = views_.lower_bound(version->sequence);
      if (view != views_.end() && *view < newer->sequence) {
        newer = version;
      } else {
        newer->older = version->older;
        arena_.Free(version, version->size_bytes());
      }
    }
  }
  replaced_.clear();
  replaced_bytes_ = 0;
}

void Memtable::ForEachRow(
    absl::FunctionRef<bool(absl::string_view key, std::optional<absl::string_view> value)> visit)
    const {
  for (const RowIndex::Row* row = index_.Seek(""); row != nullptr; row = row->next()) {
    PrefetchAfter(*row);
    const DeletedSpans::Span* const span = deleted_->Find(row->key());
    const Entry entry = EntryAt(counts_.edits, row, span);
    if (span != nullptr && !entry.value.has_value()) continue;
    if (!visit(row->key(), entry.value)) return;
  }
}

}  // namespace rasputin::kv
