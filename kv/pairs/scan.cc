// Implements ScanPage of state_machine.h, which reads one page from one snapshot of the engine.
//
// The caller decides which range serves the page.

#include <algorithm>
#include <optional>
#include <utility>

#include "kv/format/key.h"
#include "kv/format/waiter_key.h"
#include "kv/history/reverse_reader.h"
#include "kv/history/row_reader.h"
#include "kv/pairs/request_parser.h"
#include "kv/pairs/scan_page.h"
#include "kv/pairs/state_machine.h"

namespace rasputin::kv {
namespace {

// The key bounds and size limits of a page.
struct Page {
  std::string begin;  // Both bounds are user keys. An empty `end` is the end of the collection.
  std::string end;
  std::optional<std::string> next_range;  // The scan goes on in another range at this bound.
  uint64_t rows_max = 0;
  uint64_t bytes_max = 0;
};

Page PageOf(absl::string_view start, absl::string_view end, const absl::Cord& request,
            const ParsedScan& scan) {
  const CordBytes bytes(request);
  std::string start_scratch;
  std::string end_scratch;
  const absl::string_view first = bytes.View(scan.start, &start_scratch);
  const absl::string_view stop = bytes.View(scan.end, &end_scratch);
  Page page;
  page.begin = std::string(std::max(first, start));
  const bool range_ends_first = !end.empty() && (stop.empty() || end < stop);
  page.end = std::string(range_ends_first ? end : stop);
  if (scan.reverse ? first < start : range_ends_first)
    page.next_range = std::string(scan.reverse ? start : end);
  page.rows_max = PageRowsMax(scan.page_rows_max);
  if (scan.limit != 0) page.rows_max = std::min(page.rows_max, scan.limit);
  page.bytes_max = PageBytesMax(scan.page_bytes_max);
  return page;
}

constexpr uint64_t kReservedBytesMax = 64 << 10;

absl::StatusOr<RowScanEnd> ListRowsOfPage(const RangeScope& scope, const ParsedScan& scan,
                                          const Page& page, const RowScan& keys,
                                          const Engine& engine, std::string* encoded) {
  uint64_t rows = 0;
  uint64_t waiters = 0;
  return (scan.reverse ? ScanRowsInReverse : ScanRowsAt)(
      scope, keys, engine, [&](absl::string_view key, const RowView& row) {
        if (rows == page.rows_max) return false;
        if (scan.without_waiters && IsWaiterRow(key, row.lease_id))
          return waiters++ <= keys.passes_max;
        if (!AddScanRow(key, row, scan.keys_only, page.bytes_max, encoded)) return false;
        if (++rows == 1 && encoded->size() < kReservedBytesMax) {
          // The other rows are probably like the first, and growing the page would copy it.
          encoded->reserve(std::min((page.rows_max + 1) * encoded->size(), kReservedBytesMax));
        }
        return true;
      });
}

// [T-126] The answer has the same size for any number of rows, so only the work bounds a slice.
absl::StatusOr<RowScanEnd> CountRowsOfPage(const RangeScope& scope, const ParsedScan& scan,
                                           RowScan keys, const Engine& engine,
                                           std::string* encoded) {
  if (scan.large_slice) keys.passes_max *= kLargeSliceFactor;
  keys.rows_max = kCountedRowsPerPass * keys.passes_max;
  keys.heads_only = true;
  uint64_t count = 0;
  absl::StatusOr<RowScanEnd> stop =
      ScanRowsAt(scope, keys, engine, [&](absl::string_view key, const RowView& row) {
        if (!scan.without_waiters || !IsWaiterRow(key, row.lease_id)) ++count;
        return true;
      });
  AddScanCount(count, encoded);
  return stop;
}

}  // namespace

absl::StatusOr<Outcome> ScanPage(const RangeScope& scope, absl::string_view start,
                                 absl::string_view end, const absl::Cord& request,
                                 const Engine& engine, uint64_t passes_max, EmptySpans* empty) {
  Outcome outcome;
  ParsedScan scan;
  absl::Status status = ParseScan(request, &scan);
  if (status.ok() && scan.snapshot) {
    status = absl::InvalidArgumentError("a range cannot choose a snapshot's version: give `at`");
  }
  if (!status.ok()) {
    outcome.code = OutcomeCode::kInvalidArgument;
    outcome.message = std::string(status.message());
    return outcome;
  }
  const Page page = PageOf(start, end, request, scan);
  RangeScope read_scope = scope;
  if (scan.staleness_max_ms != 0) read_scope.clock = 0;
  const RowScan keys{page.begin, page.end, scan.at, passes_max, empty, scan.keys_only};
  std::string encoded;
  absl::StatusOr<RowScanEnd> stop =
      scan.count_only ? CountRowsOfPage(read_scope, scan, keys, engine, &encoded)
                      : ListRowsOfPage(read_scope, scan, page, keys, engine, &encoded);
  if (!stop.ok()) return stop.status();
  if (stop->refusal.has_value()) return *std::move(stop->refusal);
  std::optional<std::string>& resume_key = stop->resume_key;
  if (!resume_key.has_value()) resume_key = page.next_range;
  outcome.scanned_to = scan.reverse ? page.end : resume_key.value_or(page.end);
  EndScanPage(resume_key, scan.at == 0 ? scope.floor : scan.at, &encoded);
  outcome.response = absl::Cord(std::move(encoded));
  return outcome;
}

}  // namespace rasputin::kv
