// Implements ScanPage of state_machine.h, which reads one page from one snapshot of the engine.
//
// The caller decides which range serves the page. Field numbers are those of
// rasputin/kv/v1/kv.proto.

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "kv/format/key.h"
#include "kv/pairs/request_parser.h"
#include "kv/pairs/response.h"
#include "kv/pairs/state_machine.h"

namespace rasputin::kv {
namespace {

// The key bounds and size limits of a page.
struct Page {
  std::string begin;  // Both bounds are engine keys.
  std::string end;
  bool range_ends_first = false;
  uint64_t rows_max = 0;
  uint64_t bytes_max = 0;
};

Page PageOf(const RangeScope& scope, absl::string_view start, absl::string_view end,
            const absl::Cord& request, const ParsedScan& scan) {
  const CordBytes bytes(request);
  std::string start_scratch;
  std::string end_scratch;
  const absl::string_view first = bytes.View(scan.start, &start_scratch);
  const absl::string_view stop = bytes.View(scan.end, &end_scratch);
  Page page;
  page.begin = DataKey(scope.collection_id, std::max(first, start));
  page.range_ends_first = !end.empty() && (stop.empty() || end < stop);
  const absl::string_view last = page.range_ends_first ? end : stop;
  page.end = last.empty() ? DataEnd(scope.collection_id) : DataKey(scope.collection_id, last);
  page.rows_max =
      scan.page_rows_max == 0 ? kPageRowsMax : std::min(scan.page_rows_max, kPageRowsMax);
  if (scan.limit != 0) page.rows_max = std::min(page.rows_max, scan.limit);
  page.bytes_max =
      scan.page_bytes_max == 0 ? kPageBytesDefault : std::min(scan.page_bytes_max, kPageBytesMax);
  return page;
}

// Returns the encoded size of a field with this many bytes. An empty field is not encoded.
uint64_t FieldSize(uint64_t bytes) { return bytes == 0 ? 0 : 1 + VarintSize(bytes) + bytes; }

// Adds the row and returns true, unless the page would become too large. The first row always fits.
bool AddRow(absl::string_view key, const RowView& row, bool keys_only, uint64_t bytes_max,
            std::string* page) {
  const absl::string_view value = keys_only ? absl::string_view() : row.payload;
  const uint64_t version_size = row.version == 0 ? 0 : 1 + VarintSize(row.version);
  const uint64_t size = FieldSize(key.size()) + version_size + FieldSize(value.size());
  if (!page->empty() && page->size() + FieldSize(size) > bytes_max) return false;
  AppendBytesHeader(1, size, page);
  AppendBytesField(1, key, page);
  AppendNumberField(2, row.version, page);
  AppendBytesField(3, value, page);
  return true;
}

// The rows of a page, and the key to resume at if more may follow.
struct Rows {
  std::string encoded;
  std::optional<std::string> resume_key;
};

constexpr uint64_t kReservedBytesMax = 64 << 10;
// An empty span is only cached if crossing it took at least `passes_max` divided by this number.
constexpr uint64_t kEmptySpanDivisor = 8;

// Records the span that the iterator crossed in its first move as empty.
void NoteEmpty(const Page& page, const EngineIterator& rows, uint64_t passes_max,
               EmptySpans* empty) {
  if (empty == nullptr || rows.passed() * kEmptySpanDivisor < passes_max) return;
  const std::string paused_at = rows.paused_at();
  if (rows.Valid()) {
    empty->Add(page.begin, rows.key());
  } else if (!paused_at.empty()) {
    empty->Add(page.begin, paused_at);
  } else if (rows.status().ok()) {
    empty->Add(page.begin, page.end);
  }
}

absl::StatusOr<Rows> ReadRows(const Page& page, bool keys_only, uint64_t passes_max,
                              const Engine& engine, EmptySpans* empty) {
  Rows read;
  uint64_t rows_left = page.rows_max;
  const std::unique_ptr<EngineIterator> rows =
      engine.NewPausingIterator(page.begin, page.end, passes_max);
  rows->Seek(empty == nullptr ? absl::string_view(page.begin) : empty->Skip(page.begin));
  NoteEmpty(page, *rows, passes_max, empty);
  for (; rows->Valid(); rows->Next()) {
    const absl::string_view key = UserKeyOf(rows->key());
    bool fits = rows_left > 0 && rows->passed() <= passes_max;
    if (fits) {
      RowView row;
      if (absl::Status status = DecodeRow(rows->value(), &row); !status.ok()) return status;
      fits = AddRow(key, row, keys_only, page.bytes_max, &read.encoded);
    }
    if (!fits) {
      read.resume_key = std::string(key);
      return read;
    }
    if (rows_left == page.rows_max && read.encoded.size() < kReservedBytesMax) {
      // The other rows are probably like the first, and growing the page would copy it.
      read.encoded.reserve(std::min((rows_left + 1) * read.encoded.size(), kReservedBytesMax));
    }
    --rows_left;
  }
  if (const std::string paused_at = rows->paused_at(); !paused_at.empty()) {
    read.resume_key = std::string(UserKeyOf(paused_at));
    return read;
  }
  if (!rows->status().ok()) return rows->status();
  return read;
}

}  // namespace

absl::StatusOr<Outcome> ScanPage(const RangeScope& scope, absl::string_view start,
                                 absl::string_view end, const absl::Cord& request,
                                 const Engine& engine, uint64_t passes_max, EmptySpans* empty) {
  Outcome outcome;
  ParsedScan scan;
  const absl::Status status = ParseScan(request, &scan);
  if (!status.ok()) {
    outcome.code = OutcomeCode::kInvalidArgument;
    outcome.message = std::string(status.message());
    return outcome;
  }
  const Page page = PageOf(scope, start, end, request, scan);
  Rows rows;
  if (page.begin < page.end) {
    absl::StatusOr<Rows> read = ReadRows(page, scan.keys_only, passes_max, engine, empty);
    if (!read.ok()) return read.status();
    rows = *std::move(read);
  }
  if (!rows.resume_key.has_value() && page.range_ends_first) rows.resume_key = std::string(end);
  outcome.scanned_to = rows.resume_key.value_or(std::string(UserKeyOf(page.end)));
  AppendNumberField(2, rows.resume_key.has_value() ? 1 : 0, &rows.encoded);
  AppendBytesField(3, rows.resume_key.value_or(""), &rows.encoded);
  outcome.response = absl::Cord(std::move(rows.encoded));
  return outcome;
}

}  // namespace rasputin::kv
