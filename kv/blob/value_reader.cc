// See value_reader.h.

#include "kv/blob/value_reader.h"

#include <cstdint>
#include <iterator>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "api/checksum/crc32c.h"
#include "kv/engine/reread.h"
#include "kv/engine/value_watch.h"

namespace rasputin::kv {
namespace {

constexpr size_t kDamagedMax = 1024;
// A slice of the search passes this many rows of the ledger, or reads 16 values.
constexpr uint64_t kSeekStepsMax = 8192;

}  // namespace

class ValueReader::Iterator final : public EngineIterator {
 public:
  Iterator(ValueReader* reader, std::shared_ptr<const OpenViews::View> view,
           std::unique_ptr<EngineIterator> rows)
      : reader_(reader), view_(std::move(view)), rows_(std::move(rows)) {}

  void Seek(absl::string_view key) override {
    failure_ = absl::OkStatus();
    rows_->Seek(key);
    OnMoved();
  }
  bool Valid() const override { return on_row_ && failure_.ok(); }
  void Next() override {
    if (!failure_.ok()) return;
    rows_->Next();
    OnMoved();
  }
  absl::string_view key() const override { return rows_->key(); }
  absl::string_view value() const override {
    if (!separated_) return row_;
    if (value_.empty() && failure_.ok()) {
      absl::StatusOr<std::string> read = reader_->Read(key(), place_);
      failure_ = read.status();
      if (read.ok()) {
        value_ = *std::move(read);
      } else {
        ValueWatch::Report(failure_, key(), place_.name);
      }
    }
    return value_;
  }
  std::string TakeValue() override {
    const absl::string_view bytes = value();
    return separated_ ? std::exchange(value_, {}) : std::string(bytes);
  }
  absl::string_view value_head() const override {
    return separated_ ? absl::string_view(place_.name.bytes) : row_.substr(0, kValueHeadBytes);
  }
  uint64_t value_size() const override { return separated_ ? place_.name.size : row_.size(); }
  std::optional<uint32_t> value_checksum() const override {
    return separated_ ? place_.name.checksum : std::nullopt;
  }
  absl::Status status() const override { return failure_.ok() ? rows_->status() : failure_; }
  uint64_t passed() const override { return rows_->passed(); }
  std::string paused_at() const override { return rows_->paused_at(); }

 private:
  void OnMoved() {
    on_row_ = rows_->Valid();
    if (!on_row_) return;
    row_ = rows_->value();
    separated_ = IsPlace(key(), row_);
    if (!separated_) return;
    value_.clear();
    failure_ = DecodePlace(row_, &place_);
  }

  ValueReader* const reader_;
  const std::shared_ptr<const OpenViews::View> view_;
  const std::unique_ptr<EngineIterator> rows_;
  bool on_row_ = false;
  bool separated_ = false;
  absl::string_view row_;
  Place place_;
  mutable std::string value_;  // It is empty until it is asked for.
  mutable absl::Status failure_;
};

std::unique_ptr<EngineIterator> ValueReader::NewIterator(
    std::shared_ptr<const OpenViews::View> view, std::unique_ptr<EngineIterator> rows) {
  return std::make_unique<Iterator>(this, std::move(view), std::move(rows));
}

// A get opens no view, so another thread may free the value meanwhile. Its space is never used
// again, so the read then fails, and the row has changed.
ValueReader::Row ValueReader::Resolve(absl::string_view key, Row row,
                                      absl::FunctionRef<Row()> get) {
  while (row.ok() && row->has_value() && IsPlace(key, **row)) {
    Place place;
    if (absl::Status status = DecodePlace(**row, &place); !status.ok()) return status;
    absl::StatusOr<std::string> value = Read(key, place);
    if (value.ok()) return std::optional<std::string>(*std::move(value));
    Row again = absl::IsDataLoss(value.status()) ? get() : row;
    if (again == row) {
      ValueWatch::Report(value.status(), key, place.name);
      return value.status();
    }
    row = std::move(again);
  }
  return row;
}

absl::StatusOr<std::string> ValueReader::Read(absl::string_view key, const Place& place) {
  const ValueWatch::Files files = ValueWatch::files();
  if (files == ValueWatch::Files::kNever) return absl::UnavailableError("it is in a bulk file");
  const bool waits = files == ValueWatch::Files::kAlways;
  return ReadFrom(waits ? BlobFiles::Source::kAny : BlobFiles::Source::kMemory, key, place);
}

absl::StatusOr<std::string> ValueReader::ReadFrom(BlobFiles::Source source, absl::string_view key,
                                                  const Place& place) {
  const Extent payload = PayloadOf(key, place.location);
  absl::StatusOr<std::string> value =
      place.location.file == 0 ? absl::DataLossError("no member had it when the replica came here")
                               : files_->Read(payload, source);
  if (value.ok() && api::Crc32c(*value) != place.name.checksum) {
    value = absl::DataLossError("its checksum is wrong");
  }
  if (!absl::IsDataLoss(value.status())) return value;
  files_->Reopen(payload.file);
  const std::string file =
      absl::StrCat("bulk/", payload.file.collection_id, "/", payload.file.number);
  if (!IsDamaged(std::string(key), place.location)) {
    absl::StatusOr<std::string> again = files_->Read(payload, BlobFiles::Source::kDisk);  // [C-31]
    if (again.ok() && api::Crc32c(*again) == place.name.checksum) {
      ReportGlitch(file);
      return again;
    }
  }
  const std::string where =
      absl::StrCat("the value of ", payload.size, " bytes at offset ", place.location.offset,
                   " of ", file, " is damaged: ", value.status().message());
  const std::optional<Place> newest = ReadPlace(*rows_, key).value_or(std::nullopt);
  if (newest.has_value() && newest->name == place.name) {
    // An iterator may be older than the repair.
    if (!(newest->location == place.location)) return ReadFrom(source, key, *newest);
    NoteDamage(key, {place, where});
  }
  return absl::DataLossError(where);
}

void ValueReader::NoteDamage(absl::string_view key, Damage damage) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (damaged_.size() >= kDamagedMax) return;
  Damage& known = damaged_[std::string(key)];
  if (known.place.location == damage.place.location) return;
  known = std::move(damage);
  has_damage_ = true;
  ++damaged_total_;
  if (options_->on_damage) options_->on_damage(known.where);
}

void ValueReader::ForgetDamage(const std::string& key) {
  const std::lock_guard<std::mutex> lock(mutex_);
  damaged_.erase(key);
}

bool ValueReader::IsDamaged(const std::string& key, const Location& location) const {
  const std::lock_guard<std::mutex> lock(mutex_);
  const auto known = damaged_.find(key);
  return location.file == 0 ||
         (known != damaged_.end() && known->second.place.location == location);
}

std::vector<DamagedValue> ValueReader::ListDamaged() {
  std::vector<DamagedValue> listed;
  if (!has_damage_) return listed;
  const std::lock_guard<std::mutex> lock(mutex_);
  for (auto at = damaged_.begin(); at != damaged_.end();) {
    const auto& [key, damage] = *at;
    const std::optional<Place> place = ReadPlace(*rows_, key).value_or(damage.place);
    const bool is_named = place.has_value() && place->location == damage.place.location;
    if (is_named) listed.push_back({key, place->name, damage.where});
    at = is_named ? std::next(at) : damaged_.erase(at);
  }
  has_damage_ = !damaged_.empty();
  return listed;
}

absl::StatusOr<uint64_t> ValueReader::Verify(const LedgerRow& row) {
  const absl::StatusOr<std::optional<Place>> place = ReadPlace(*rows_, row.key);
  if (!place.ok()) return place.status();
  if (!place->has_value() || !((*place)->location == row.location)) return 0;
  absl::Status read = ReadFrom(BlobFiles::Source::kDisk, row.key, **place).status();
  if (absl::IsUnavailable(read)) return read;
  return row.location.size;
}

absl::StatusOr<bool> ValueReader::SeekMissing(const std::set<BlobFileId>& files, std::string* last,
                                              uint64_t* missing) {
  if (ListDamaged().size() >= kDamagedMax / 2) return true;
  const std::unique_ptr<EngineIterator> at = rows_->NewIterator(LedgerBound(""), kLedgerEnd);
  uint64_t steps = 0;
  for (at->Seek(*last + '\0'); at->Valid(); at->Next(), ++steps) {
    if (steps >= kSeekStepsMax) return true;
    const absl::StatusOr<LedgerRow> row = DecodeLedgerRow(*at);
    if (!row.ok()) return row.status();
    if (files.contains(PayloadOf(row->key, row->location).file)) {
      const absl::StatusOr<uint64_t> read = Verify(*row);
      if (absl::IsUnavailable(read.status())) return true;
      if (!read.ok()) return read.status();
      if (*read != 0) steps += kSeekStepsMax / 16;
      if (*read != 0 && IsDamaged(row->key, row->location)) ++*missing;
    }
    *last = std::string(at->key());
  }
  if (!at->status().ok()) return at->status();
  return false;
}

absl::StatusOr<uint64_t> ValueReader::VerifyNext(std::string* last) {
  const std::unique_ptr<EngineIterator> at = rows_->NewIterator(LedgerBound(""), kLedgerEnd);
  uint64_t bytes = 0;
  for (at->Seek(*last + '\0'); at->Valid(); at->Next()) {
    if (bytes >= options_->file_bytes) return bytes;
    *last = std::string(at->key());
    const absl::StatusOr<LedgerRow> row = DecodeLedgerRow(*at);
    if (!row.ok()) return row.status();
    const absl::StatusOr<uint64_t> read = Verify(*row);
    if (!read.ok()) return read.status();
    bytes += *read;
  }
  if (!at->status().ok()) return at->status();
  last->clear();
  return bytes;
}

}  // namespace rasputin::kv
