// See blob_sweeper.h.

#include "kv/blob/blob_sweeper.h"

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "kv/format/key.h"

namespace rasputin::kv {
namespace {

constexpr absl::string_view kMarkerKey(kLedgerBegin, sizeof(kLedgerBegin) - 1);
constexpr int kIntervalsUntilFlush = 5;
// An interval has this many slices of a search, or this many looks at a running flush.
constexpr int kSlicesPerInterval = 100;
constexpr int kPollsPerInterval = 5;
// Stepping over this many deleted rows costs about as much as checking one value.
constexpr uint64_t kPassesPerValue = 8;

// Estimates the memory of an entry in one of the lists, which has about two such keys.
uint64_t MemoryOf(const std::string& key) { return 128 + 2 * key.size(); }

absl::StatusOr<uint64_t> DecodeMarker(const absl::StatusOr<std::optional<std::string>>& row) {
  if (!row.ok()) return row.status();
  if (!row->has_value()) return 0;
  if ((*row)->size() != 8) return absl::DataLossError("the mark of the bulk sweeper is malformed");
  return ReadFixed64(**row);
}

}  // namespace

void BlobSweeper::AddSuspects(std::string begin, const std::string& end) {
  const auto [span, is_new] = suspects_.try_emplace(std::move(begin));
  if (span->second < end) span->second = end;
  if (is_new) suspects_memory_bytes_ += MemoryOf(span->first);
  if (suspects_memory_bytes_ <= options_->sweep_memory_bytes) return;
  // Joining neighbours halves the memory, and only makes more keys suspect.
  for (auto at = suspects_.begin(); at != suspects_.end() && std::next(at) != suspects_.end();) {
    const auto next = std::next(at);
    if (at->second < next->second) at->second = next->second;
    suspects_memory_bytes_ -= MemoryOf(next->first);
    at = suspects_.erase(next);
  }
}

// A second look before freeing would not do: a value may die, come back with a snapshot, and die
// again by a write that is not flushed.
void BlobSweeper::OnReplaced(const KeySpan& span) {
  const auto end = dead_.lower_bound(LedgerBound(span.end));
  for (auto at = dead_.lower_bound(LedgerBound(span.begin)); at != end;) at = Forget(at);
  Suspect(span);
}

BlobSweeper::DeadValues::iterator BlobSweeper::Forget(DeadValues::iterator dead) {
  dead_memory_bytes_ -= MemoryOf(dead->first);
  return dead_.erase(dead);
}

absl::StatusOr<BlobSweeper::Time> BlobSweeper::Run(Time now, bool urgent) {
  const Time interval = options_->sweep_interval;
  if (IsIdle()) return interval;
  const absl::StatusOr<uint64_t> flushed = DecodeMarker(rows_->GetPersisted(kMarkerKey));
  if (!flushed.ok()) return flushed.status();
  marker_ = std::max(marker_, *flushed);  // This continues the markers of an earlier process.
  if (freed_.empty() && (*flushed > flushed_marker_ || now >= free_at_)) {
    flushed_marker_ = *flushed;
    free_at_ = now + interval;
    Free(*flushed);
  }
  // The search must see the values that are not listed yet, and the marker must follow the search.
  absl::Status status = WriteRows();
  if (status.ok() && HasSuspects() && HasRoom()) status = Search();
  if (status.ok()) status = WriteRows();
  if (!status.ok()) return status;

  const bool searches = !searched_.empty() && HasRoom();
  if (*flushed == marker_) bytes_awaiting_flush_ = 0;
  flush_at_ = bytes_awaiting_flush_ == 0
                  ? Time::max()
                  : std::min(flush_at_, now + kIntervalsUntilFlush * interval);
  const bool is_worth =
      urgent || !HasRoom() || bytes_awaiting_flush_ >= options_->sweep_flush_bytes;
  if (bytes_awaiting_flush_ > 0 && (now >= flush_at_ || (is_worth && !searches))) {
    if (status = rows_->StartFlush(); !status.ok()) return status;
    bytes_awaiting_flush_ = 0;
    flush_at_ = Time::max();
  }
  if (searches) return interval / kSlicesPerInterval;
  const bool flushes = *flushed < marker_ && bytes_awaiting_flush_ == 0;
  return flushes || !freed_.empty() ? interval / kPollsPerInterval : interval;
}

absl::Status BlobSweeper::Search() {
  if (searched_.empty()) {
    searched_.swap(suspects_);
    suspects_memory_bytes_ = 0;
  }
  const std::unique_ptr<EngineIterator> at =
      rows_->NewPausingIterator(kLedgerBegin, kLedgerEnd, options_->sweep_values * kPassesPerValue);
  uint64_t steps = 0;
  const auto is_tired = [&] {
    return steps + at->passed() / kPassesPerValue >= options_->sweep_values;
  };
  for (; !searched_.empty() && !is_tired(); ++steps) {
    const auto [begin, end] = *searched_.begin();
    for (at->Seek(begin); at->Valid() && at->key() < end && !is_tired(); at->Next(), ++steps) {
      if (absl::Status status = Check(*at); !status.ok()) return status;
    }
    std::string reached = at->Valid() ? std::string(at->key()) : at->paused_at();
    if (reached.empty() && !at->status().ok()) return at->status();
    if (reached.empty()) reached = kLedgerEnd;
    // Only what lies beyond that key remains of this span and of those that overlap it.
    std::string rest;
    const auto later = searched_.upper_bound(reached);
    for (auto span = searched_.begin(); span != later; span = searched_.erase(span)) {
      if (rest < span->second) rest = std::move(span->second);
    }
    if (reached < rest) searched_.emplace(std::move(reached), std::move(rest));
  }
  return absl::OkStatus();
}

absl::Status BlobSweeper::Check(const EngineIterator& at) {
  ++checked_;
  std::string ledger_key(at.key());
  if (dead_.count(ledger_key) > 0 || freed_.count(ledger_key) > 0) return absl::OkStatus();
  absl::StatusOr<LedgerRow> row = DecodeLedgerRow(at);
  if (!row.ok()) return row.status();
  const absl::StatusOr<std::optional<Place>> place = ReadPlace(*rows_, row->key);
  if (!place.ok()) return place.status();
  if (place->has_value() && (*place)->location == row->location) return absl::OkStatus();
  // At the start, the sample took dead values from the ledger too.
  if (place->has_value()) {
    sizes_->Set(row->key, (*place)->location.size);
  } else {
    sizes_->Remove(row->key);
  }
  wants_marker_ = true;
  bytes_awaiting_flush_ += row->key.size() + row->location.size;
  dead_memory_bytes_ += MemoryOf(ledger_key);
  dead_.emplace(std::move(ledger_key), Dead{*std::move(row), marker_ + 1, views_->last()});
  return absl::OkStatus();
}

// A value leaves the ledger only when its hole is durable, or a crash would leak the space.
absl::Status BlobSweeper::WriteRows() {
  EngineBatch batch;
  const bool deletes = !freed_.empty() && !files_->IsFreeing();
  if (deletes) {
    for (const std::string& key : freed_) batch.Delete(key);
  }
  if (wants_marker_) {
    std::string marker;
    AppendFixed64(marker_ + 1, &marker);
    batch.Put(std::string(kMarkerKey), std::move(marker));
  }
  if (absl::Status status = ledger_->Write(std::move(batch)); !status.ok()) return status;
  if (deletes) freed_.clear();
  if (std::exchange(wants_marker_, false)) ++marker_;
  return absl::OkStatus();
}

void BlobSweeper::Free(uint64_t flushed_marker) {
  std::vector<LedgerRow> values;
  for (auto at = dead_.begin(); at != dead_.end();) {
    Dead& dead = at->second;
    const bool is_flushed = dead.marker <= flushed_marker;
    if (!is_flushed || views_->Covers(dead.row.key, dead.last_view)) {
      ++at;
      continue;
    }
    values.push_back(std::move(dead.row));
    freed_.insert(at->first);
    at = Forget(at);
  }
  ledger_->Free(values);
}

}  // namespace rasputin::kv
