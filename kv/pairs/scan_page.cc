// See scan_page.h. Field numbers are those of rasputin/kv/v1/kv.proto.

#include "kv/pairs/scan_page.h"

#include <utility>

#include "kv/format/wire.h"

namespace rasputin::kv {
namespace {

constexpr uint32_t kRows = 1;
constexpr uint32_t kMore = 2;
constexpr uint32_t kResumeKey = 3;
constexpr uint32_t kCovered = 4;
constexpr uint32_t kReadVersion = 5;
constexpr uint32_t kCountedKeys = 6;

// Returns the encoded size of a field with this many bytes. An empty field is not encoded.
uint64_t FieldSize(uint64_t bytes) { return bytes == 0 ? 0 : 1 + VarintSize(bytes) + bytes; }
uint64_t NumberSize(uint64_t number) { return number == 0 ? 0 : 1 + VarintSize(number); }

}  // namespace

bool AddScanRow(absl::string_view key, const RowView& row, bool keys_only, uint64_t bytes_max,
                std::string* page) {
  const absl::string_view value = keys_only ? absl::string_view() : row.payload;
  const uint64_t size = FieldSize(key.size()) + NumberSize(row.version) + FieldSize(value.size()) +
                        NumberSize(row.expires) + NumberSize(row.lease_id);
  if (!page->empty() && page->size() + FieldSize(size) > bytes_max) return false;
  AppendBytesHeader(kRows, size, page);
  AppendBytesField(1, key, page);
  AppendNumberField(2, row.version, page);
  AppendBytesField(3, value, page);
  if (row.expires != 0) AppendNumberField(4, row.expires, page);
  if (row.lease_id != 0) AppendNumberField(5, row.lease_id, page);
  return true;
}

void AddScanCount(uint64_t count, std::string* page) {
  AppendNumberField(kCountedKeys, count, page);
}

void EndScanPage(const std::optional<std::string>& resume_key, uint64_t read_version,
                 std::string* page) {
  if (resume_key.has_value()) {
    AppendNumberField(kMore, 1, page);
    AppendBytesField(kResumeKey, *resume_key, page);
  }
  AppendNumberField(kReadVersion, read_version, page);
}

absl::StatusOr<ScanPageSummary> SummarizeScanPage(const absl::Cord& page) {
  ScanPageSummary summary;
  const CordBytes bytes(page);
  WireReader reader(page);
  bool well_formed = true;
  while (well_formed && reader.Next()) {
    const bool is_bytes = reader.type() == WireType::kBytes;
    switch (reader.field()) {
      case kRows:
        well_formed = is_bytes;
        ++summary.rows;
        break;
      case kCountedKeys:
        well_formed = reader.type() == WireType::kVarint;
        summary.rows += reader.number();
        break;
      case kMore:
        well_formed = reader.type() == WireType::kVarint;
        summary.more = reader.number() != 0;
        break;
      case kResumeKey:
        well_formed = is_bytes;
        if (!well_formed) break;
        summary.resume_key.clear();
        bytes.AppendTo(reader.span(), &summary.resume_key);
        break;
      default:  // A newer store may send further fields.
        break;
    }
  }
  if (!well_formed || !reader.ok()) {
    return absl::DataLossError("the range answered with something that is no page of a scan");
  }
  return summary;
}

void ReplaceRowsByCount(absl::Cord* page) {
  const CordBytes bytes(*page);
  std::string rest;
  uint64_t rows = 0;
  WireReader reader(*page);
  for (uint64_t begin = reader.offset(); reader.Next(); begin = reader.offset()) {
    if (reader.field() == kRows) {
      ++rows;
    } else {
      bytes.AppendTo({begin, reader.offset() - begin}, &rest);
    }
  }
  AddScanCount(rows, &rest);
  *page = std::move(rest);
}

void SetMore(absl::string_view resume_key, absl::Cord* page) {
  std::string fields;
  AppendNumberField(kMore, 1, &fields);
  AppendBytesField(kResumeKey, resume_key, &fields);
  page->Append(std::move(fields));
}

void SetCovered(absl::string_view start, absl::string_view end, absl::Cord* page) {
  std::string span;
  AppendBytesField(1, start, &span);
  AppendBytesField(2, end, &span);
  std::string field;
  AppendBytesHeader(kCovered, span.size(), &field);
  page->Append(field + span);
}

}  // namespace rasputin::kv
