// See ledger.h.

#include "kv/blob/ledger.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <iterator>
#include <map>
#include <memory>
#include <string>
#include <tuple>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace rasputin::kv {

absl::StatusOr<uint64_t> Ledger::Load(SizeSample* sizes) {
  const absl::StatusOr<std::map<BlobFileId, uint64_t>> lengths = files_->List();
  if (!lengths.ok()) return lengths.status();
  uint64_t count = 0;
  std::map<BlobFileId, uint64_t> ends;
  const std::unique_ptr<EngineIterator> at = rows_->NewIterator(kLedgerBegin, kLedgerEnd);
  for (at->Seek(LedgerBound("")); at->Valid(); at->Next(), ++count) {
    const absl::StatusOr<LedgerRow> row = DecodeLedgerRow(*at);
    if (!row.ok()) return row.status();
    sizes->Set(row->key, row->location.size);
    if (row->location.file == 0) {
      last_lost_ = std::max(last_lost_, row->location.offset);
      short_files_.insert({BlobCollectionOf(row->key), 0});
      continue;
    }
    const Extent blocks = BlocksOf(row->key, row->location, options_->block_bytes);
    Count(blocks);
    if (const auto length = lengths->find(blocks.file);
        length == lengths->end() || length->second < PayloadOf(row->key, row->location).end())
      short_files_.insert(blocks.file);
    uint64_t& end = ends[blocks.file];
    end = std::max(end, blocks.end());
    last_number_ = std::max(last_number_, blocks.file.number);
  }
  if (!at->status().ok()) return at->status();
  for (const auto& [file, length] : *lengths) {
    last_number_ = std::max(last_number_, file.number);
    if (const uint64_t end = ends[file]; end == 0) {
      files_->Remove(file);
    } else if (length > end) {
      files_->Punch({file, end, length - end + options_->block_bytes});
    }
  }
  return count;
}

void Ledger::Count(const Extent& blocks) {
  ++value_counts_[blocks.file];
  file_count_ = value_counts_.size();
  held_bytes_ += blocks.size;
}

absl::StatusOr<Ledger::OpenFile*> Ledger::OpenFileOf(uint64_t collection_id) {
  if (const auto open = open_.find(collection_id); open != open_.end()) return &open->second;
  const BlobFileId file = {collection_id, ++last_number_};
  const std::string header = EncodeFileHeader(options_->store_id, file);
  if (absl::Status status = files_->Append(file, 0, header, ""); !status.ok()) return status;
  const uint64_t blocks = (header.size() + options_->block_bytes - 1) / options_->block_bytes;
  return &(open_[collection_id] = {file.number, blocks * options_->block_bytes, now_});
}

absl::StatusOr<Place> Ledger::Append(AppendMethod append, absl::string_view key,
                                     absl::string_view value) {
  const uint64_t collection_id = BlobCollectionOf(key);
  const absl::StatusOr<OpenFile*> open = OpenFileOf(collection_id);
  if (!open.ok()) return open.status();
  const Location location = {(*open)->number, static_cast<uint32_t>((*open)->end),
                             static_cast<uint32_t>(value.size())};
  Place place = {location, NameOf(value)};
  const Extent blocks = BlocksOf(key, location, options_->block_bytes);
  absl::Status status =
      (files_->*append)(blocks.file, blocks.offset, EncodeValueHeader(key, place), value);
  (*open)->end = blocks.end();
  if (!status.ok() || blocks.end() >= options_->file_bytes) open_.erase(collection_id);
  if (!status.ok()) {
    if (value_counts_.count(blocks.file) == 0) RemoveFile(blocks.file);
    return status;
  }
  Count(blocks);
  written_bytes_ += blocks.size;
  unlisted_.push_back({std::string(key), location});
  return place;
}

Place Ledger::AddLost(absl::string_view key, const ValueHead& name) {
  short_files_.insert({BlobCollectionOf(key), 0});
  const Location nowhere = {0, ++last_lost_, static_cast<uint32_t>(name.size)};
  unlisted_.push_back({std::string(key), nowhere});
  return {nowhere, name};
}

absl::Status Ledger::Write(EngineBatch batch) {
  for (const LedgerRow& row : unlisted_) batch.Put(LedgerKey(row), LedgerValue(row));
  if (batch.Empty()) return absl::OkStatus();
  if (absl::Status status = rows_->Write(batch); !status.ok()) return status;
  unlisted_.clear();
  ++writes_;
  return absl::OkStatus();
}

void Ledger::Free(const std::vector<LedgerRow>& values) {
  std::vector<Extent> holes;
  for (const LedgerRow& value : values) {
    if (value.location.file == 0) continue;
    const Extent blocks = BlocksOf(value.key, value.location, options_->block_bytes);
    held_bytes_ -= blocks.size;
    freed_bytes_ += blocks.size;
    holes.push_back(blocks);
    if (--value_counts_.at(blocks.file) == 0) RemoveFile(blocks.file);
  }
  std::sort(holes.begin(), holes.end(), [](const Extent& a, const Extent& b) {
    return std::tie(a.file, a.offset) < std::tie(b.file, b.offset);
  });
  for (auto next = holes.begin(); next != holes.end();) {
    Extent hole = *next++;
    while (next != holes.end() && next->file.number == hole.file.number &&
           next->offset == hole.end()) {
      hole.size += next++->size;
    }
    if (value_counts_.count(hole.file) > 0) files_->Punch(hole);
  }
}

void Ledger::RemoveFile(BlobFileId file) {
  const auto open = open_.find(file.collection_id);
  if (open != open_.end() && open->second.number == file.number) open_.erase(open);
  value_counts_.erase(file);
  file_count_ = value_counts_.size();
  files_->Remove(file);
}

void Ledger::EndOldFiles(std::chrono::nanoseconds now) {
  now_ = now;
  for (auto at = open_.begin(); at != open_.end();) {
    at = now - at->second.begun >= options_->file_age_max ? open_.erase(at) : std::next(at);
  }
}

}  // namespace rasputin::kv
