// See range_snapshot.h.

#include "kv/range_state/range_snapshot.h"

#include <glog/logging.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "api/wire/big_endian.h"
#include "kv/engine/blob_values.h"
#include "kv/engine/one_pass.h"
#include "kv/format/key.h"
#include "kv/format/range_row_kind.h"
#include "kv/format/separation.h"

namespace rasputin::kv {
namespace {

constexpr char kChunkFormat = 1;
constexpr char kNamesFormat = 2;
// This bit in the length of a value says that only its name follows.
constexpr uint32_t kByName = uint32_t{1} << 31;
// The writer looks up all names of a chunk before it replies.
constexpr size_t kNamesMax = 256;
constexpr size_t kCollectionBytes = 8;
constexpr size_t kLengthBytes = 4;
// A chunk ends after stepping over this many deleted entries, at about 0.3 us each. The receiver
// would give a silent transfer up.
constexpr uint64_t kPassesMax = 4000;

void AppendLength(size_t length, std::string* out) {
  api::AppendBigEndian(length, kLengthBytes, out);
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
  *length = api::ReadBigEndian(in->substr(0, kLengthBytes));
  in->remove_prefix(kLengthBytes);
  return true;
}

bool ConsumeBytes(absl::string_view* in, uint32_t length, absl::string_view* bytes) {
  if (in->size() < length) return false;
  *bytes = in->substr(0, length);
  in->remove_prefix(length);
  return true;
}

void AppendRow(absl::string_view key, absl::string_view value, std::string* chunk,
               uint32_t flag = 0) {
  AppendLength(key.size(), chunk);
  AppendLength(value.size() | flag, chunk);
  absl::StrAppend(chunk, key, value);
}

ValueHead NameAt(const EngineIterator& row) {
  return {std::string(row.value_head()), row.value_size(), row.value_checksum()};
}

absl::StatusOr<ValueHead> DecodeValueName(absl::string_view bytes) {
  uint32_t size = 0;
  uint32_t checksum = 0;
  if (!ConsumeLength(&bytes, &size) || !ConsumeLength(&bytes, &checksum) ||
      bytes.size() != std::min<size_t>(size, kValueHeadBytes)) {
    return absl::DataLossError("a snapshot has a malformed name of a value");
  }
  return ValueHead{std::string(bytes), size, checksum};
}

}  // namespace

std::string EncodeValueName(const ValueHead& name) {
  std::string bytes;
  AppendLength(name.size, &bytes);
  AppendLength(name.checksum.value_or(0), &bytes);
  return bytes + name.bytes;
}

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
                                         uint64_t chunk_bytes_max, MayOmit may_omit)
    : engine_(engine), may_omit_(std::move(may_omit)), chunk_bytes_max_(chunk_bytes_max) {
  const OnePass one_pass;
  for (const KeySpan& span : SpansOf(bounds)) {
    rows_.push_back(engine.NewPausingIterator(span.begin, span.end, kPassesMax));
    begins_.push_back(span.begin);
    if (engine.blob() == nullptr) continue;
    scouts_.push_back(engine.NewPausingIterator(span.begin, span.end, kPassesMax));
  }
}

absl::StatusOr<std::string> RangeSnapshotReader::Next() {
  if (unanswered_names_ > 0) return absl::AbortedError("the snapshot waits for a reply");
  for (size_t i = 0; i < begins_.size(); ++i) rows_[i]->Seek(begins_[i]);
  begins_.clear();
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
      if (!scouts_.empty()) scouts_[span_].reset();
      rows_[span_++].reset();
      continue;
    }
    const bool separated = row.value_checksum().has_value();
    if (separated && names_values_ && held_.empty()) return chunk.empty() ? NameValues(row) : chunk;
    const bool held = separated && names_values_ && held_.front();
    const uint64_t bytes = 2 * kLengthBytes + row.key().size() +
                           (held ? 2 * kLengthBytes + kValueHeadBytes : row.value_size());
    const bool full = chunk.size() + bytes > chunk_bytes_max_ || passed > kPassesMax;
    if (!chunk.empty() && full) return chunk;
    if (chunk.empty()) chunk.push_back(kChunkFormat);
    const uint64_t before = row.passed();
    if (!separated) {
      AppendRow(row.key(), row.value(), &chunk);
      row.Next();
    } else if (absl::Status status = AddSeparated(&row, &chunk); !status.ok()) {
      if (absl::IsAborted(status) && chunk.size() > 1) return chunk;
      return status;
    }
    passed += row.passed() - before;
  }
  return chunk;
}

std::string RangeSnapshotReader::NameValues(const EngineIterator& row) {
  std::string chunk(1, kNamesFormat);
  AppendRow(row.key(), EncodeValueName(NameAt(row)), &chunk);
  ++name_chunks_;
  unanswered_names_ = 1;
  EngineIterator& scout = *scouts_[span_];
  const uint64_t steps_end = scout.passed() + kPassesMax;
  scout.Seek(std::string(row.key()) + '\0');
  for (uint64_t rows = 0; scout.Valid() && rows + scout.passed() < steps_end;
       ++rows, scout.Next()) {
    if (unanswered_names_ == kNamesMax || chunk.size() >= chunk_bytes_max_) break;
    if (!scout.value_checksum().has_value()) continue;
    AppendRow(scout.key(), EncodeValueName(NameAt(scout)), &chunk);
    ++unanswered_names_;
  }
  return chunk;
}

void RangeSnapshotReader::OnReply(absl::string_view reply) {
  uint32_t name_chunks = 0;
  if (!ConsumeLength(&reply, &name_chunks)) return;
  names_values_ = !scouts_.empty();
  if (name_chunks != name_chunks_ || reply.size() != unanswered_names_) return;
  for (const char held : reply) held_.push_back(held != 0);
  unanswered_names_ = 0;
}

absl::Status RangeSnapshotReader::AddSeparated(EngineIterator* row, std::string* chunk) {
  const std::string key(row->key());
  const ValueHead name = NameAt(*row);
  ValueWatch watch;
  if (names_values_ && held_.front()) {
    AppendRow(key, EncodeValueName(name), chunk, kByName);
    row->Next();
  } else if (const absl::string_view value = row->value(); watch.failure().ok()) {
    AppendRow(key, value, chunk);
    row->Next();
  } else {
    absl::Status status = AddRepaired(key, name, chunk);
    row->Seek(status.ok() ? key + '\0' : key);  // Only a seek revives the iterator.
    if (!status.ok()) return status;
  }
  if (names_values_) held_.pop_front();
  return absl::OkStatus();
}

absl::Status RangeSnapshotReader::AddRepaired(const std::string& key, const ValueHead& name,
                                              std::string* chunk) const {
  ValueWatch watch;
  const absl::StatusOr<std::optional<std::string>> row = engine_.Get(key);
  if (!row.ok() && watch.failure().ok()) return row.status();
  const bool same = row.ok() ? row->has_value() && NameOf(**row) == name : watch.name() == name;
  if (!same) return absl::CancelledError("a damaged value of the snapshot was replaced");
  if (row.ok()) {
    AppendRow(key, **row, chunk);
  } else if (may_omit_ != nullptr && may_omit_(watch) && names_values_) {
    AppendRow(key, EncodeValueName(name), chunk, kByName);
  } else {
    return absl::AbortedError("the snapshot waits for a repair");
  }
  return absl::OkStatus();
}

RangeSnapshotWriter::RangeSnapshotWriter(const RangeBounds& bounds,
                                         std::map<std::string, std::string> extra_rows,
                                         std::unique_ptr<EngineIngest> staged, Engine* engine)
    : range_id_(bounds.range_id),
      spans_(SpansOf(bounds)),
      extra_rows_(std::move(extra_rows)),
      staged_(std::move(staged)),
      engine_(engine) {
  AppendLength(name_chunks_, &reply_);
}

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
  if (chunk.empty() || (chunk[0] != kChunkFormat && chunk[0] != kNamesFormat)) {
    return absl::DataLossError(absl::StrCat(
        "a chunk of a snapshot has format ", chunk.empty() ? 0 : static_cast<uint8_t>(chunk[0]),
        "; this program knows formats 1 and 2: it is older, or the chunk is damaged"));
  }
  const bool of_names = chunk[0] == kNamesFormat;
  if (of_names) {
    reply_.clear();
    AppendLength(++name_chunks_, &reply_);
  }
  chunk.remove_prefix(1);
  while (!chunk.empty()) {
    uint32_t key_bytes = 0;
    uint32_t value_bytes = 0;
    absl::string_view key;
    absl::string_view value;
    if (!ConsumeLength(&chunk, &key_bytes) || !ConsumeLength(&chunk, &value_bytes) ||
        !ConsumeBytes(&chunk, key_bytes, &key) ||
        !ConsumeBytes(&chunk, value_bytes & ~kByName, &value)) {
      return absl::DataLossError("a chunk of a snapshot is cut short");
    }
    while (span_ < spans_.size() && key >= absl::string_view(spans_[span_].end)) ++span_;
    if (span_ == spans_.size() || key < absl::string_view(spans_[span_].begin) ||
        key <= absl::string_view(last_key_)) {
      return absl::DataLossError(
          "a snapshot has rows that are not the range's, or not in their order");
    }
    if (of_names) {
      if (absl::Status status = AddName(key, value); !status.ok()) return status;
      continue;
    }
    last_key_ = std::string(key);
    if (absl::Status status = PutExtraRows(&last_key_); !status.ok()) return status;
    if (last_key_ == RangeRowKey(range_id_, kAppliedRow)) applied_row_ = std::string(value);
    if (last_key_ == RangeRowKey(range_id_, kDescriptorRow)) descriptor_row_ = std::string(value);
    absl::Status status =
        (value_bytes & kByName) != 0 ? PutByName(value) : staged_->Put(key, value);
    if (!status.ok()) return status;
  }
  return absl::OkStatus();
}

bool RangeSnapshotWriter::NeedsWritingThread(absl::string_view chunk) const {
  const BlobValues* blob = engine_->blob();
  if (blob == nullptr || chunk.empty() || chunk[0] != kChunkFormat) return false;
  const uint64_t separated_bytes = blob->value_bytes_min();
  chunk.remove_prefix(1);
  uint32_t key_bytes = 0;
  uint32_t value_bytes = 0;
  while (ConsumeLength(&chunk, &key_bytes) && ConsumeLength(&chunk, &value_bytes)) {
    if ((value_bytes & kByName) != 0 ||
        IsWorthSeparating(chunk.substr(0, key_bytes), value_bytes, separated_bytes)) {
      return true;
    }
    chunk = absl::ClippedSubstr(chunk, size_t{key_bytes} + value_bytes);
  }
  return false;
}

absl::Status RangeSnapshotWriter::AddName(absl::string_view key, absl::string_view name) {
  const absl::StatusOr<ValueHead> head = DecodeValueName(name);
  if (!head.ok()) return head.status();
  const absl::StatusOr<bool> held = staged_->Hold(key, *head);
  if (!held.ok()) return held.status();
  if (*held) held_.emplace(key);
  reply_.push_back(*held ? 1 : 0);
  return absl::OkStatus();
}

absl::Status RangeSnapshotWriter::PutByName(absl::string_view name) {
  if (held_.erase(last_key_) != 0) return staged_->PutHeld(last_key_);
  const absl::StatusOr<ValueHead> head = DecodeValueName(name);
  return head.ok() ? staged_->PutLost(last_key_, *head) : head.status();
}

absl::Status RangeSnapshotWriter::Ingest() { return engine_->Ingest(staged_.get()); }

}  // namespace rasputin::kv
