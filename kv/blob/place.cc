// See place.h.

#include "kv/blob/place.h"

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "api/checksum/crc32c.h"
#include "api/wire/big_endian.h"

namespace rasputin::kv {
namespace {

constexpr char kPlaceFormat = 1;
constexpr size_t kPlaceBytes = 22;        // The head of the value follows.
constexpr size_t kValueHeaderBytes = 16;  // The key follows.

void AppendFixed32(uint32_t value, std::string* out) { api::AppendBigEndian(value, 4, out); }
uint32_t ReadFixed32(absl::string_view bytes) { return api::ReadBigEndian(bytes.substr(0, 4)); }

void AppendPosition(const Location& location, std::string* out) {
  AppendFixed64(location.file, out);
  AppendFixed32(location.offset, out);
}

absl::Status Unknown(absl::string_view what) {
  return absl::DataLossError(absl::StrCat(what,
                                          " does not have format 1, which this program knows: it "
                                          "is damaged, or needs a newer program"));
}

}  // namespace

std::string EncodePlace(const Place& place) {
  std::string row = {kPlaceMark, kPlaceFormat};
  row.reserve(kPlaceBytes + kValueHeadBytes);
  AppendPosition(place.location, &row);
  AppendFixed32(place.location.size, &row);
  AppendFixed32(place.name.checksum.value_or(0), &row);
  row += place.name.bytes;
  return row;
}

absl::Status DecodePlace(absl::string_view row, Place* place) {
  if (row.size() < kPlaceBytes || row[1] != kPlaceFormat)
    return Unknown("the place of a large value");
  place->location = {ReadFixed64(row.substr(2)), ReadFixed32(row.substr(10)),
                     ReadFixed32(row.substr(14))};
  place->name.size = place->location.size;
  place->name.checksum = ReadFixed32(row.substr(18));
  place->name.bytes.assign(row.data() + kPlaceBytes, row.size() - kPlaceBytes);
  return absl::OkStatus();
}

absl::StatusOr<std::optional<Place>> ReadPlace(const Engine& rows, absl::string_view key) {
  const absl::StatusOr<std::optional<std::string>> row = rows.Get(key);
  if (!row.ok()) return row.status();
  if (!row->has_value() || !IsPlace(key, **row)) return std::optional<Place>();
  Place place;
  if (absl::Status status = DecodePlace(**row, &place); !status.ok()) return status;
  return std::optional<Place>(std::move(place));
}

Extent PayloadOf(absl::string_view key, const Location& location) {
  return {{BlobCollectionOf(key), location.file},
          location.offset + kValueHeaderBytes + key.size(),
          location.size};
}

Extent BlocksOf(absl::string_view key, const Location& location, uint64_t block_bytes) {
  const Extent payload = PayloadOf(key, location);
  const uint64_t blocks = (payload.end() - location.offset + block_bytes - 1) / block_bytes;
  return {payload.file, location.offset, blocks * block_bytes};
}

std::string EncodeFileHeader(uint64_t store_id, BlobFileId file) {
  std::string header = "RASPBULK";
  AppendFixed32(kPlaceFormat, &header);
  std::string ids;
  for (const uint64_t id : {store_id, file.collection_id, file.number}) AppendFixed64(id, &ids);
  AppendFixed32(api::Crc32c(header + ids), &header);
  return header + ids;
}

std::string EncodeValueHeader(absl::string_view key, const Place& place) {
  std::string checked;
  AppendPosition(place.location, &checked);
  const size_t position_bytes = checked.size();
  AppendFixed32(place.location.size, &checked);
  AppendFixed32(place.name.checksum.value_or(0), &checked);
  AppendFixed32(static_cast<uint32_t>(key.size()), &checked);
  absl::StrAppend(&checked, key);
  std::string checksum;
  AppendFixed32(api::Crc32c(checked), &checksum);
  checked.replace(0, position_bytes, checksum);
  return checked;
}

std::string LedgerBound(absl::string_view key) {
  std::string bound = kLedgerBegin;
  AppendEscaped(key, &bound);
  return bound;
}

std::string LedgerKey(const LedgerRow& row) {
  std::string key = LedgerBound(row.key);
  AppendPosition(row.location, &key);
  return key;
}

std::string LedgerValue(const LedgerRow& row) {
  std::string value(1, kPlaceFormat);
  AppendFixed32(row.location.size, &value);
  return value;
}

absl::StatusOr<LedgerRow> DecodeLedgerRow(const EngineIterator& at) {
  absl::string_view key = at.key().substr(1);
  const absl::string_view value = at.value();
  LedgerRow row;
  if (!ConsumeEscaped(&key, &row.key) || key.size() != 12 || value.size() != 5 ||
      value[0] != kPlaceFormat) {
    return Unknown("a row of the ledger of bulk files");
  }
  row.location = {ReadFixed64(key), ReadFixed32(key.substr(8)), ReadFixed32(value.substr(1))};
  return row;
}

}  // namespace rasputin::kv
