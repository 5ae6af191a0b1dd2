// See plain_scan.h.

#include "server/loop/direct/plain_scan.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "kv/engine/engine.h"
#include "kv/engine/no_wait.h"
#include "kv/engine/value_watch.h"
#include "kv/format/key.h"
#include "kv/format/waiter_key.h"
#include "kv/pairs/request_parser.h"
#include "kv/pairs/scan_page.h"
#include "kv/pairs/state_machine.h"

namespace rasputin::server {
namespace {

// The last move may pass as many entries again.
static_assert(2 * kPlainScanPassesMax < kv::kPagePassesMax);

struct ScannedRows {
  uint64_t count = 0;
  uint64_t expires = 0;
  std::optional<std::string> resume_key;  // The limit was reached before this row.
};

// Appends the rows that live at `floor` to `page`. Returns nullopt unless they end with the
// iterator or with the scan's limit.
std::optional<ScannedRows> EncodeScannedRows(const PlainScan& scan, uint64_t floor,
                                             kv::EngineIterator* rows, std::string* page) {
  ScannedRows found;
  uint64_t bytes = 0;
  for (uint64_t expired = 0; rows->Valid(); rows->Next()) {
    const absl::string_view key = kv::UserKeyOf(rows->key());
    bytes += key.size() + rows->value_size();
    if (bytes > kPlainScanBytesMax || expired + rows->passed() > kPlainScanPassesMax) {
      return std::nullopt;
    }
    kv::RowView row;
    // The event loop meets an error again, and stops the store [H-18].
    if (!kv::DecodeRow(rows->value(), &row).ok()) return std::nullopt;
    if (row.ExpiredAt(floor)) {
      ++expired;
      continue;
    }
    if (row.expires != 0 && (found.expires == 0 || row.expires < found.expires)) {
      found.expires = row.expires;
    }
    if (scan.limit != 0 && found.count == scan.limit) {
      found.resume_key = std::string(key);
      return found;
    }
    // Only the front end knows whether the waiters of locks are to be shown [T-29].
    if (++found.count > scan.page_rows_max || kv::IsWaiterRow(key, row.lease_id) ||
        !kv::AddScanRow(key, row, scan.keys_only, scan.page_bytes_max, page)) {
      return std::nullopt;
    }
  }
  if (!rows->status().ok()) return std::nullopt;
  return found;
}

}  // namespace

std::optional<PlainScan> ParsePlainScan(absl::Cord* request) {
  const absl::string_view bytes = request->Flatten();
  kv::ParsedScan parsed;
  if (!kv::ParseScan(*request, &parsed).ok()) return std::nullopt;
  const bool names_version = parsed.at != 0 || parsed.staleness_max_ms != 0 || parsed.snapshot ||
                             parsed.at_least_version != 0;
  if (names_version || parsed.reverse || parsed.read_index || parsed.count_only ||
      parsed.without_waiters || parsed.large_slice) {
    return std::nullopt;
  }
  PlainScan scan;
  scan.collection = bytes.substr(parsed.collection.offset, parsed.collection.size);
  scan.start = bytes.substr(parsed.start.offset, parsed.start.size);
  scan.end = bytes.substr(parsed.end.offset, parsed.end.size);
  if (!scan.end.empty() && scan.start >= scan.end) return std::nullopt;
  scan.limit = parsed.limit;
  scan.page_rows_max = kv::PageRowsMax(parsed.page_rows_max);
  scan.page_bytes_max = kv::PageBytesMax(parsed.page_bytes_max);
  scan.keys_only = parsed.keys_only;
  return scan;
}

PlainPage ReadPlainScan(const range::ReadPermit& permit, const PlainScan& scan,
                        std::string* scratch) {
  PlainPage page;
  const absl::string_view range_end = permit.end;
  const bool leaves_range = !range_end.empty() && (scan.end.empty() || range_end < scan.end);
  if (leaves_range && scan.limit == 0) return page;
  const uint64_t floor = permit.floor.load();
  if (floor != permit.ceiling.load()) return page;  // The range has locks, or is being written.

  const kv::NoWait no_wait;
  const kv::ValueWatch watch(kv::ValueWatch::Files::kNever);
  const absl::string_view end = leaves_range ? range_end : scan.end;
  const std::string first = kv::DataKey(permit.collection_id, scan.start);
  const std::unique_ptr<kv::EngineIterator> rows = permit.engine->NewPausingIterator(
      first,
      end.empty() ? kv::DataEnd(permit.collection_id) : kv::DataKey(permit.collection_id, end),
      kPlainScanPassesMax);
  // Suppose that a transaction has locked x meanwhile and was answered, and that its client
  // has then set y. The snapshot would have the new y beside the old x.
  if (floor != permit.ceiling.load()) return page;

  page.state = PlainPage::State::kGivenUp;
  scratch->clear();
  rows->Seek(first);
  std::optional<ScannedRows> found = EncodeScannedRows(scan, floor, rows.get(), scratch);
  if (!found.has_value() || no_wait.refused() || !watch.failure().ok()) return page;
  if (leaves_range && !found->resume_key.has_value()) {
    if (found->count < scan.limit) return page;
    found->resume_key = permit.end;
  }
  kv::EndScanPage(found->resume_key, floor, scratch);
  page.state = PlainPage::State::kWhole;
  page.response = absl::Cord(std::string(*scratch));
  page.covered_end = std::move(found->resume_key).value_or(std::string(scan.end));
  page.expires = found->expires;
  kv::SetCovered(scan.start, page.covered_end, &page.response);
  return page;
}

}  // namespace rasputin::server
