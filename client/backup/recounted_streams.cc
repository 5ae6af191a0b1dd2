// See recounted_streams.h. kv/timeseries/README.md gives the bytes of marks and chains.

#include "client/backup/recounted_streams.h"

#include <cstdint>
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

struct Trace {
  uint64_t stream;
  uint64_t time_ns = 0;
  bool is_whole = false;  // The cell's values may include the stream's whole total.
};

// A Collector can change the id of a stream, so each mark is also listed under its lineage. Native
// histograms never count from zero.
std::vector<Trace> StreamsOf(const Cell& cell) {
  std::vector<Trace> traces;
  api::EncodedCell parts;
  if (!api::SplitCell(api::SplitExact(cell.histogram().exact()).stored, &parts)) return traces;
  api::ForEachMark(parts.marks, [&](uint64_t stream, uint64_t time_ns, absl::string_view state) {
    RunningTotal total;
    if (!total.ParseFromString(std::string(state)) || !total.native().empty()) return;
    const bool is_whole = total.shape() == RunningTotal::SHAPE_UNSPECIFIED
                              ? total.sum() > 0 && parts.counted.sum >= total.sum() * kRoundedShare
                              : total.count() > 0 && parts.counted.count >= total.count();
    traces.push_back({stream, time_ns, is_whole});
    if (total.lineage() != 0)
      traces.push_back({uint64_t{total.lineage()} << 32, time_ns, is_whole});
  });
  for (api::CellCursor chains(parts.points); !chains.AtEnd(); chains.SizedBytes()) {
    traces.push_back({chains.Fixed64()});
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
          if (!trace.is_whole) continue;
          const std::string series = api::SeriesKey(cell).value_or("");
          if (is_lost(series)) counted_.emplace(series, trace.stream, trace.time_ns);
        }
      }
    } while (!request.page_token().empty());
  }
  return absl::OkStatus();
}

void RecountedStreams::Compare(const Record& record) {
  Cell cell;
  if (!metrics_.contains(record.key()) || !ParseCell(record, &cell)) return;
  for (const Trace& trace : StreamsOf(cell)) {
    if (trace.is_whole)
      counted_.erase({api::SeriesKey(cell).value_or(""), trace.stream, trace.time_ns});
  }
}

bool RecountedStreams::LeavesOut(const Record& record) {
  Cell cell;
  if (empty() || !ParseCell(record, &cell)) return false;
  const std::string series = api::SeriesKey(cell).value_or("");
  for (const Trace& trace : StreamsOf(cell)) {
    const auto found = counted_.lower_bound({series, trace.stream, 0});
    if (found == counted_.end() || std::get<0>(*found) != series ||
        std::get<1>(*found) != trace.stream)
      continue;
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
