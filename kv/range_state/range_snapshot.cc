// See range_snapshot.h.

#include "kv/range_state/range_snapshot.h"

#include <glog/logging.h>

#include <utility>

#include "absl/strings/str_cat.h"
#include "kv/format/key.h"
#include "kv/format/range_row_kind.h"

namespace rasputin::kv {
namespace {

constexpr char kChunkFormat = 1;
constexpr size_t kCollectionBytes = 8;
constexpr size_t kLengthBytes = 4;
// A chunk ends after stepping over this many deleted entries, at about 0.3 us each. The store's
// thread builds the chunks and must not be held up for long.
constexpr uint64_t kPassesMax = 4000;

void AppendLength(size_t length, std::string* out) {
  for (int shift = 24; shift >= 0; shift -= 8) out->push_back(static_cast<char>(length >> shift));
}

// Returns the engine key in `key_space` that corresponds to the bound `full_key`. An empty bound
// gives the end of the key space.
std::string Boundary(char key_space, absl::string_view full_key) {
  if (full_key.empty()) return std::string(1, static_cast<char>(key_space + 1));
  std::string key(1, key_space);
  absl::StrAppend(&key, full_key.substr(0, kCollectionBytes));
  if (full_key.size() <= kCollectionBytes) return key;
  const absl::string_view user_key = full_key.substr(kCollectionBytes);
  if (key_space == kDataSpace) {
    absl::StrAppend(&key, user_key);
  } else {
    AppendEscaped(user_key, &key);
  }
  return key;
}

// Takes a length off the front of `*in`.
bool ConsumeLength(absl::string_view* in, uint32_t* length) {
  if (in->size() < kLengthBytes) return false;
  *length = 0;
  for (size_t i = 0; i < kLengthBytes; ++i) {
    *length = *length << 8 | static_cast<uint8_t>((*in)[i]);
  }
  in->remove_prefix(kLengthBytes);
  return true;
}

bool ConsumeBytes(absl::string_view* in, uint32_t length, absl::string_view* bytes) {
  if (in->size() < length) return false;
  *bytes = in->substr(0, length);
  in->remove_prefix(length);
  return true;
}

}  // namespace

std::vector<KeySpan> SpansOf(const RangeBounds& bounds) {
  CHECK_GE(bounds.start_key.size(), kCollectionBytes);
  std::vector<KeySpan> spans;
  for (const char key_space : {kDataSpace, kHistorySpace, kLockSpace}) {
    spans.push_back({Boundary(key_space, bounds.start_key), Boundary(key_space, bounds.end_key)});
  }
  spans.push_back({RangeRowKey(bounds.range_id, kAppliedRow), RangeRowsEnd(bounds.range_id)});
  return spans;
}

RangeSnapshotReader::RangeSnapshotReader(const Engine& engine, const RangeBounds& bounds,
                                         uint64_t chunk_bytes_max)
    : chunk_bytes_max_(chunk_bytes_max) {
  for (const KeySpan& span : SpansOf(bounds)) {
    rows_.push_back(engine.NewPausingIterator(span.begin, span.end, kPassesMax));
    rows_.back()->Seek(span.begin);
  }
}

absl::StatusOr<std::string> RangeSnapshotReader::Next() {
  std::string chunk;
  uint64_t passed = 0;
  while (span_ < rows_.size()) {
    EngineIterator& row = *rows_[span_];
    if (!row.Valid()) {
      // A long run of deleted entries produces chunks without rows.
      if (const std::string paused_at = row.paused_at(); !paused_at.empty()) {
        if (!chunk.empty()) return chunk;
        chunk.push_back(kChunkFormat);
        row.Seek(paused_at);
        continue;
      }
      if (!row.status().ok()) return row.status();
      rows_[span_++].reset();
      continue;
    }
    const uint64_t bytes = 2 * kLengthBytes + row.key().size() + row.value().size();
    const bool full = chunk.size() + bytes > chunk_bytes_max_ || passed > kPassesMax;
    if (!chunk.empty() && full) return chunk;
    if (chunk.empty()) chunk.push_back(kChunkFormat);
    AppendLength(row.key().size(), &chunk);
    AppendLength(row.value().size(), &chunk);
    absl::StrAppend(&chunk, row.key(), row.value());
    const uint64_t before = row.passed();
    row.Next();
    passed += row.passed() - before;
  }
  return chunk;
}

RangeSnapshotWriter::RangeSnapshotWriter(const RangeBounds& bounds,
                                         std::map<std::string, std::string> extra_rows,
                                         std::unique_ptr<EngineIngest> staged, Engine* engine)
    : range_id_(bounds.range_id),
      spans_(SpansOf(bounds)),
      extra_rows_(std::move(extra_rows)),
      staged_(std::move(staged)),
      engine_(engine) {}

absl::StatusOr<std::unique_ptr<RangeSnapshotWriter>> RangeSnapshotWriter::Begin(
    const RangeBounds& bounds, std::vector<KeySpan> replaced,
    std::map<std::string, std::string> extra_rows, Engine* engine) {
  absl::StatusOr<std::unique_ptr<EngineIngest>> staged = engine->NewIngest(std::move(replaced));
  if (!staged.ok()) return staged.status();
  return std::unique_ptr<RangeSnapshotWriter>(
      new RangeSnapshotWriter(bounds, std::move(extra_rows), *std::move(staged), engine));
}

absl::Status RangeSnapshotWriter::PutExtraRows(const std::string* key) {
  while (!extra_rows_.empty() && (key == nullptr || extra_rows_.begin()->first < *key)) {
    const auto& [extra_key, value] = *extra_rows_.begin();
    if (absl::Status status = staged_->Put(extra_key, value); !status.ok()) return status;
    extra_rows_.erase(extra_rows_.begin());
  }
  return absl::OkStatus();
}

absl::Status RangeSnapshotWriter::Add(absl::string_view chunk) {
  if (chunk.empty() || chunk[0] != kChunkFormat) {
    return absl::DataLossError(absl::StrCat(
        "a chunk of a snapshot has format ", chunk.empty() ? 0 : static_cast<uint8_t>(chunk[0]),
        "; this program knows format 1: it is older, or the chunk is damaged"));
  }
  chunk.remove_prefix(1);
  while (!chunk.empty()) {
    uint32_t key_bytes = 0;
    uint32_t value_bytes = 0;
    absl::string_view key;
    absl::string_view value;
    if (!ConsumeLength(&chunk, &key_bytes) || !ConsumeLength(&chunk, &value_bytes) ||
        !ConsumeBytes(&chunk, key_bytes, &key) || !ConsumeBytes(&chunk, value_bytes, &value)) {
      return absl::DataLossError("a chunk of a snapshot is cut short");
    }
    while (span_ < spans_.size() && key >= absl::string_view(spans_[span_].end)) ++span_;
    if (span_ == spans_.size() || key < absl::string_view(spans_[span_].begin) ||
        key <= absl::string_view(last_key_)) {
      return absl::DataLossError(
          "a snapshot has rows that are not the range's, or not in their order");
    }
    last_key_ = std::string(key);
    if (absl::Status status = PutExtraRows(&last_key_); !status.ok()) return status;
    if (last_key_ == RangeRowKey(range_id_, kAppliedRow)) applied_row_ = std::string(value);
    if (last_key_ == RangeRowKey(range_id_, kDescriptorRow)) descriptor_row_ = std::string(value);
    if (absl::Status status = staged_->Put(key, value); !status.ok()) return status;
  }
  return absl::OkStatus();
}

absl::Status RangeSnapshotWriter::Ingest() { return engine_->Ingest(staged_.get()); }

}  // namespace rasputin::kv
