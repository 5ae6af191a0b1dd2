// See rocks_write_back.h.

#include "kv/engine/rocks_write_back.h"

#include <glog/logging.h>
#include <pthread.h>

#include <algorithm>
#include <chrono>
#include <optional>
#include <shared_mutex>
#include <string>
#include <utility>

#include "kv/engine/deleted_spans.h"
#include "kv/engine/rocks_overlay.h"
#include "kv/engine/row_index.h"

namespace rasputin::kv {
namespace {

// Scans step over each deleted key until a compaction removes it, and memtables are not compacted.
constexpr uint64_t kDeletionsMax = 50'000;
// Only splits, copies and comparisons of a range scan its transient rows, so their deletions count
// this many times less.
constexpr uint64_t kTransientDivisor = 4;
// Each batch that deletes a range copies the list of all deleted ranges.
constexpr uint64_t kRangeDeletionsMax = 4096;
// Overwrites take no memory, but the caller's log grows, and with it the replay after a crash. They
// therefore count towards a flush, with their size in that log divided by this number.
constexpr uint64_t kOverwriteDivisor = 8;
// For large memtables the divisor falls, so that the replay stays about this long.
constexpr uint64_t kReplayedBytes = 512 << 20;
constexpr uint64_t kLogBytesPerEdit = 48;
constexpr std::chrono::milliseconds kStuckCheck(1);

}  // namespace

WriteBack::WriteBack(uint64_t memtable_bytes, RowCache* cache, AddToTables add_to_tables,
                     std::optional<char> cached_space)
    : memtable_bytes_(memtable_bytes),
      cache_(cache),
      add_to_tables_(std::move(add_to_tables)),
      cached_space_(cached_space) {
  active_ = std::make_shared<Memtable>(memtable_bytes_, &readers_);
  thread_ = std::thread([this] { Run(); });
}

WriteBack::~WriteBack() {
  Stop([] { return false; });
  thread_.join();
}

absl::Status WriteBack::Write(const EngineBatch& batch) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (!failure_.ok()) return failure_;
  const uint64_t frozen_bytes = frozen_ == nullptr ? 0 : frozen_->MemoryBytes();
  if (active_->MemoryBytes() + frozen_bytes >= 2 * memtable_bytes_) {
    return absl::ResourceExhaustedError("the engine's memtables are full: try again after a flush");
  }
  active_->Write(batch);
  const uint64_t transient = active_->counts().transient_deletions;
  const uint64_t deletions =
      active_->counts().deletions - transient + transient / kTransientDivisor;
  if (active_->MemoryBytes() >= memtable_bytes_ || deletions > kDeletionsMax ||
      active_->counts().range_deletions > kRangeDeletionsMax) {
    RequestFlush();
  }
  return absl::OkStatus();
}

RowCache::Result WriteBack::Get(absl::string_view key,
                                absl::FunctionRef<RowCache::Result()> look_up) const {
  const HashedKey hashed(key);
  if (std::optional<RowCache::Result> known = Find(hashed)) return *std::move(known);
  return cache_->Load(hashed, look_up);
}

std::optional<RowCache::Result> WriteBack::Find(const HashedKey& hashed) const {
  {
    const std::shared_lock<ReaderLock> lock(readers_);
    Memtable::Entry entry = active_->Get(hashed);
    if (!entry.known && frozen_ != nullptr) entry = frozen_->Get(hashed);
    if (entry.value.has_value()) {
      return RowCache::Result(std::optional<std::string>(*entry.value));
    }
    if (entry.known) return RowCache::Result(std::optional<std::string>());
  }
  return cache_->Find(hashed);
}

std::unique_ptr<EngineIterator> WriteBack::NewIterator(
    absl::string_view begin, absl::string_view end, uint64_t passes_max,
    absl::FunctionRef<std::unique_ptr<EngineIterator>()> iterate_tables) const {
  while (true) {
    std::unique_ptr<Memtable::View> views[2];  // The older one comes first.
    std::shared_lock<ReaderLock> lock(readers_);
    const uint64_t generation = generation_;
    if (frozen_ != nullptr) views[0] = std::make_unique<Memtable::View>(frozen_);
    if (!active_->Empty()) views[1] = std::make_unique<Memtable::View>(active_);
    lock.unlock();
    std::unique_ptr<EngineIterator> rows = iterate_tables();
    // It does not matter whether the tables include the frozen memtable. Anything later would.
    if (generation != generation_) continue;
    for (std::unique_ptr<Memtable::View>& view : views) {
      if (view == nullptr) continue;
      rows = std::make_unique<OverlayIterator>(std::move(view), std::move(rows), begin, end,
                                               passes_max);
    }
    return rows;
  }
}

std::vector<std::shared_ptr<const Memtable::View>> WriteBack::NewViews(
    absl::FunctionRef<void()> pin_tables) const {
  while (true) {
    std::vector<std::shared_ptr<const Memtable::View>> views;
    std::shared_lock<ReaderLock> lock(readers_);
    const uint64_t pinned_at = generation_;
    if (frozen_ != nullptr) views.push_back(std::make_shared<Memtable::View>(frozen_));
    if (!active_->Empty()) views.push_back(std::make_shared<Memtable::View>(active_));
    lock.unlock();
    pin_tables();
    if (pinned_at == generation_) return views;
  }
}

absl::Status WriteBack::StartFlush() {
  const std::lock_guard<std::mutex> lock(mutex_);
  RequestFlush();
  return failure_;
}

uint64_t WriteBack::UnflushedBytes() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return active_->counts().held_bytes + (frozen_ == nullptr ? 0 : frozen_->counts().held_bytes);
}

uint64_t WriteBack::BytesAwaitingFlush() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  const Memtable::Counts& counts = active_->counts();
  const uint64_t log_bytes = counts.written_bytes + counts.edits * kLogBytesPerEdit;
  const auto divisor = std::clamp<uint64_t>(kReplayedBytes / memtable_bytes_, 2, kOverwriteDivisor);
  return std::max(counts.held_bytes, log_bytes / divisor);
}

double WriteBack::Pressure() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  const uint64_t bytes = active_->MemoryBytes() + (frozen_ == nullptr ? 0 : frozen_->MemoryBytes());
  const double memtables = static_cast<double>(bytes) / static_cast<double>(memtable_bytes_);
  return std::clamp(2 * memtables - 3, 0.0, 1.0);
}

uint64_t WriteBack::ApproximateBytes(absl::string_view begin, absl::string_view end) const {
  const std::shared_lock<ReaderLock> lock(readers_);
  return active_->ApproximateBytes(begin, end) +
         (frozen_ == nullptr ? 0 : frozen_->ApproximateBytes(begin, end));
}

absl::Status WriteBack::FlushAndWait(absl::FunctionRef<bool()> stuck) {
  std::unique_lock<std::mutex> lock(mutex_);
  RequestFlush();
  const uint64_t wanted = flushes_wanted_;
  while (failure_.ok() && flushes_done_ < wanted) {
    if (stuck()) return absl::ResourceExhaustedError("the engine's disk is full");
    changed_.wait_for(lock, kStuckCheck);
  }
  return failure_;
}

// No memtable hides the cache from readers here. The cache therefore forgets the rows first, or one
// reader could get a new value from the tables, and a later one an old value from the cache.
absl::Status WriteBack::Replace(const std::vector<KeySpan>& spans,
                                absl::FunctionRef<absl::Status()> replace) {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    CHECK(active_->Empty() && frozen_ == nullptr) << "earlier writes are not flushed";
  }
  DeletedSpans replaced;
  for (const KeySpan& span : spans) replaced.Add({span.begin, span.end});
  RowCache::Change change(cache_);
  change.Forget(replaced);
  return replace();
}

bool WriteBack::Stop(absl::FunctionRef<bool()> stuck) {
  std::unique_lock<std::mutex> lock(mutex_);
  stopping_ = true;
  changed_.notify_all();
  while (!changed_.wait_for(lock, kStuckCheck, [this] { return has_ended_; })) {
    if (stuck()) return false;
  }
  return true;
}

void WriteBack::RequestFlush() {
  if (active_->Empty()) return;
  const uint64_t wanted = flushes_done_ + (frozen_ == nullptr ? 1 : 2);
  if (std::exchange(flushes_wanted_, wanted) != wanted) changed_.notify_all();
}

void WriteBack::Run() {
  pthread_setname_np(pthread_self(), "flush");
  std::unique_lock<std::mutex> lock(mutex_);
  while (failure_.ok()) {
    changed_.wait(lock, [this] { return stopping_ || flushes_done_ < flushes_wanted_; });
    if (stopping_) break;
    lock.unlock();
    const absl::Status status = Flush();
    lock.lock();
    failure_ = status;
  }
  has_ended_ = true;
  changed_.notify_all();
}

// Memtables are created and destroyed without a lock, so that the writer does not wait for that.
absl::Status WriteBack::Flush() {
  auto fresh = std::make_shared<Memtable>(memtable_bytes_, &readers_);
  std::shared_ptr<const Memtable> frozen;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    frozen = active_;
    SetMemtables(std::move(fresh), frozen);
  }
  if (absl::Status status = add_to_tables_(*frozen); !status.ok()) return status;
  {
    RowCache::Change change(cache_);
    change.Forget(frozen->deleted());
    frozen->ForEachRow([&](absl::string_view key, std::optional<absl::string_view> value) {
      change.Update(HashedKey(key), value, /*fills=*/!key.empty() && key[0] == cached_space_);
      return true;
    });
  }
  const std::lock_guard<std::mutex> lock(mutex_);
  SetMemtables(active_, nullptr);
  ++flushes_done_;
  changed_.notify_all();
  return absl::OkStatus();
}

void WriteBack::SetMemtables(std::shared_ptr<Memtable> active,
                             std::shared_ptr<const Memtable> frozen) {
  const std::lock_guard<ReaderLock> lock(readers_);
  active_ = std::move(active);
  frozen_ = std::move(frozen);
  ++generation_;
}

}  // namespace rasputin::kv
