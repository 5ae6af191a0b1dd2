// See blob_disk.h.

#include "tests/sim/blob_disk.h"

#include <glog/logging.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "kv/blob/place.h"

namespace rasputin::sim {
namespace {

struct Named {
  kv::Extent payload;
  kv::ValueHead name;
};

Named DecodeNamed(absl::string_view key, absl::string_view row) {
  kv::Place place;
  CHECK(kv::DecodePlace(row, &place).ok());
  return {kv::PayloadOf(key, place.location), std::move(place.name)};
}

std::vector<Named> ListNamed(const kv::Engine& rows) {
  std::vector<Named> named;
  const std::unique_ptr<kv::EngineIterator> at =
      rows.NewIterator("", std::string(1, kv::kLockSpace));
  for (at->Seek(""); at->Valid(); at->Next()) {
    if (kv::IsPlace(at->key(), at->value())) named.push_back(DecodeNamed(at->key(), at->value()));
  }
  return named;
}

}  // namespace

class BlobDisk::Iterator final : public kv::EngineIterator {
 public:
  Iterator(kv::MemoryBlobFiles* files, std::unique_ptr<kv::EngineIterator> rows)
      : files_(files), rows_(std::move(rows)) {}

  void Seek(absl::string_view key) override { rows_->Seek(key); }
  bool Valid() const override { return rows_->Valid(); }
  void Next() override { rows_->Next(); }
  absl::string_view key() const override { return rows_->key(); }
  absl::string_view value() const override { return ValueOf(files_, key(), rows_->value()); }
  absl::Status status() const override { return rows_->status(); }

 private:
  kv::MemoryBlobFiles* const files_;
  const std::unique_ptr<kv::EngineIterator> rows_;
};

absl::string_view BlobDisk::ValueOf(kv::MemoryBlobFiles* files, absl::string_view key,
                                    absl::string_view row) {
  if (!kv::IsPlace(key, row)) return row;
  const Named named = DecodeNamed(key, row);
  const absl::string_view value = files->Unflipped(named.payload);
  return value.empty() ? row.substr(row.size() - named.name.bytes.size()) : value;
}

absl::StatusOr<std::optional<std::string>> BlobDisk::Get(absl::string_view key) const {
  absl::StatusOr<std::optional<std::string>> row = rows_->Get(key);
  if (row.ok() && row->has_value()) **row = std::string(ValueOf(files_.get(), key, **row));
  return row;
}

std::unique_ptr<kv::EngineIterator> BlobDisk::NewIterator(absl::string_view begin,
                                                          absl::string_view end) const {
  return std::make_unique<Iterator>(
      files_.get(), rows_->NewIterator(begin, end.empty() ? kv::kLedgerBegin : end));
}

std::shared_ptr<const kv::Engine> BlobDisk::NewView() const {
  std::shared_ptr<const kv::Engine> rows = rows_->NewView();
  auto view = std::make_shared<BlobDisk>(rows.get());
  view->view_ = std::move(rows);
  view->files_ = files_;
  return view;
}

uint64_t BlobDisk::ApproximateBytes(absl::string_view begin, absl::string_view end) const {
  uint64_t bytes = 0;
  const std::unique_ptr<kv::EngineIterator> at = NewIterator(begin, end);
  for (at->Seek(begin); at->Valid(); at->Next()) bytes += at->key().size() + at->value().size();
  return bytes;
}

bool BlobDisk::FlipBit(Random* random) {
  const std::vector<Named> named = ListNamed(*rows_);
  if (named.empty()) return false;
  const kv::Extent& payload = named[random->Below(named.size())].payload;
  return files_->FlipBit(payload.file, payload.offset + random->Below(payload.size));
}

BlobDisk::Audit BlobDisk::TakeAudit() const {
  Audit audit;
  audit.values_without_row = files_->Values().size();
  for (const auto& [payload, name] : ListNamed(*rows_)) {
    if (payload.file.number == 0) {
      ++audit.damaged_values;
    } else if (kv::NameOf(files_->Unflipped(payload)) == name) {
      --audit.values_without_row;
      audit.damaged_values += files_->IsFlipped(payload);
    } else {
      ++audit.rows_without_value;
    }
  }
  return audit;
}

}  // namespace rasputin::sim
