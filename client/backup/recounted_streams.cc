// See recounted_streams.h. kv/timeseries/README.md gives the bytes of marks and chains.

#include "client/backup/recounted_streams.h"

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "api/timeseries/cell_reader.h"
#include "api/timeseries/series.h"
#include "client/backup/item_copier.h"
#include "rasputin/storage/v1/timeseries.pb.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"

namespace rasputin::client::backup {
namespace {

using ::rasputin::storage::v1::RunningTotal;
using timeseries::v1::Cell;

// A sum of differences may fall short of the total by its rounding.
constexpr double kRoundedShare = 1 - 1e-9;
// No older stream counts from zero, unless its totals say so.
constexpr uint64_t kYoungMs = 60 * 60 * 1000;
constexpr uint64_t kNsPerMs = 1'000'000;

struct Trace {
  uint64_t stream;
  uint64_t time_ns;
  // A mark has the sum of a counter or the count of a histogram. A chain has none.
  std::optional<double> total;
  bool is_whole = false;  // The cell's values may include that total.
  bool counts_at_any_age = false;
};

// A Collector can change the id of a stream, so each mark is also listed under its lineage. Native
// histograms never count from zero.
std::vector<Trace> StreamsOf(const Cell& cell) {
  std::vector<Trace> traces;
  api::EncodedCell parts;
  if (!api::SplitCell(api::SplitExact(cell.histogram().exact()).stored, &parts)) return traces;
  api::ForEachMark(parts.marks, [&](uint64_t stream, uint64_t time_ns, absl::string_view state) {
    RunningTotal mark;
    if (!mark.ParseFromString(std::string(state)) || !mark.native().empty()) return;
    const bool is_counter = mark.shape() == RunningTotal::SHAPE_UNSPECIFIED;
    const double total = is_counter ? mark.sum() : static_cast<double>(mark.count());
    if (total <= 0) return;
    const double values = is_counter ? parts.counted.sum : static_cast<double>(parts.counted.count);
    const bool is_whole = values >= total * kRoundedShare;
    Trace trace{stream, time_ns, total, is_whole, mark.counts_first_total()};
    traces.push_back(trace);
    trace.stream = uint64_t{mark.lineage()} << 32;
    if (trace.stream != 0) traces.push_back(trace);
  });
  const uint64_t last_ms = std::max(cell.time_ms(), cell.histogram().last_time_ms());
  for (api::CellCursor chains(parts.points); !chains.AtEnd(); chains.SizedBytes()) {
    traces.push_back({chains.Fixed64(), last_ms * kNsPerMs, std::nullopt});
    chains.Varint();
    chains.Varint();
  }
  return traces;
}

}  // namespace

void RecountedStreams::Survey(const Record& record) {
  Cell cell;
  if (!metrics_.contains(record.key()) && ParseCell(record, &cell) && !StreamsOf(cell).empty())
    metrics_.insert(record.key());
}

absl::Status RecountedStreams::Scan(Timeseries* timeseries, const std::string& collection,
                                    const ItemCopier::KeyTest& is_lost) {
  counted_.clear();
  for (const std::string& metric : metrics_) {
    timeseries::v1::ScanRequest request;
    request.set_collection(collection);
    request.set_prefix(metric);
    do {
      const auto page = timeseries->Scan(request);
      if (!page.ok()) return page.status();
      request.set_page_token(page->next_page_token());
      for (const Cell& cell : page->cells()) {
        if (cell.metric() != metric) {  // Longer names come behind it.
          request.clear_page_token();
          break;
        }
        for (const Trace& trace : StreamsOf(cell)) {
          if (!trace.total.has_value()) continue;
          const std::string series = api::SeriesKey(cell).value_or("");
          if (!is_lost(series)) break;
          has_counted_totals_ = true;
          if (!trace.is_whole) continue;
          const uint64_t young_ms = cell.time_ms() - std::min(cell.time_ms(), kYoungMs);
          counted_.insert({{series, trace.stream},
                           {trace.time_ns, *trace.total, trace.counts_at_any_age ? 0 : young_ms}});
        }
      }
    } while (!request.page_token().empty());
  }
  return absl::OkStatus();
}

void RecountedStreams::Compare(const Record& record) {
  Cell cell;
  if (!metrics_.contains(record.key()) || !ParseCell(record, &cell)) return;
  const std::string series = api::SeriesKey(cell).value_or("");
  for (const Trace& saved : StreamsOf(cell)) {
    for (auto [one, end] = counted_.equal_range({series, saved.stream}); one != end;) {
      const Count& live = one->second;
      const bool is_filled = saved.is_whole && saved.time_ns == live.time_ns;
      const bool is_reset = saved.time_ns < live.time_ns && saved.total > live.total;
      const bool is_old = saved.time_ns / kNsPerMs < live.since_ms;
      one = is_filled || is_reset || is_old ? counted_.erase(one) : std::next(one);
    }
  }
}

bool RecountedStreams::LeavesOut(const Record& record) {
  Cell cell;
  if (empty() || !ParseCell(record, &cell)) return false;
  const std::string series = api::SeriesKey(cell).value_or("");
  for (const Trace& trace : StreamsOf(cell)) {
    if (!counted_.contains({series, trace.stream})) continue;
    if (left_out_++ == 0) example_ = CellText(cell);
    return true;
  }
  return false;
}

std::string RecountedStreams::Note(const std::string& collection) const {
  if (left_out_ == 0) return "";
  return absl::StrCat(left_out_, " saved states of cells of ", collection,
                      " are left out, such as ", example_,
                      ", because a sender's total may have been counted from zero since the loss, "
                      "and would count twice; to get them, restore a copy with --collection and "
                      "--into");
}

}  // namespace rasputin::client::backup
