// Copies time series; see item_copier.h.
//
// Each record holds a timeseries.v1.Cell, or names the position of a deleted one, or is an entry of
// the journal (sample_journal.h).

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "api/timeseries/cell_reader.h"
#include "api/timeseries/histogram.h"
#include "api/timeseries/series.h"
#include "client/cli/backup/item_copier.h"
#include "client/cli/backup/sample_adder.h"
#include "client/cli/backup/sample_journal.h"
#include "client/timeseries.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"

namespace rasputin::client::backup {
namespace {

using timeseries::v1::Cell;
// The key is the metric, the labels, the time and the level.
using Cells =
    std::map<std::tuple<std::string, std::map<std::string, std::string>, uint64_t, uint32_t>, Cell>;

bool HasPoints(const Cell& cell) {
  const absl::string_view stored = api::SplitExact(cell.histogram().exact()).stored;
  return !stored.empty() && api::HasPoints(stored);
}

// A stored cell may keep its samples and points until it is deleted, so a record may matter
// although a later one has the same place. A deletion always does.
bool Supersedes(const Cell& cell, const Cell& earlier) {
  return earlier.has_histogram() && (!HasPackedSamples(cell) || CoversSamples(cell, earlier)) &&
         (!HasPoints(cell) || HasPoints(earlier));
}

class TimeseriesCopier final : public ItemCopier {
 public:
  TimeseriesCopier(Cluster* cluster, std::string name)
      : cluster_(cluster), timeseries_(cluster->timeseries), name_(std::move(name)) {}

  absl::Status Save(uint64_t at, const AddRecord& add) override {
    do {
      const auto page = Scan(at, page_token_, /*without_journal=*/true);
      if (!page.ok()) return page.status();
      for (const Cell& cell : page->cells()) {
        if (absl::Status status = add(MakeRecord(cell.metric(), at, cell)); !status.ok())
          return status;
      }
      page_token_ = page->next_page_token();
    } while (!page_token_.empty());
    return absl::OkStatus();
  }

  void KeepSamples() override { keeps_samples_ = true; }
  void Rename(const std::string& name) override { name_ = name; }

  absl::StatusOr<bool> IsEmpty() override {
    for (std::string token;;) {
      const auto page = Scan(0, token);
      if (!page.ok()) return page.status();
      token = page->next_page_token();
      if (!page->cells().empty() || token.empty()) return page->cells().empty();
    }
  }

  absl::Status Load(const NextRecord& next) override {
    Cells cells;
    uint64_t bytes = 0;
    while (const std::optional<Record> record = next()) {
      if (IsJournalRecord(*record)) {
        // All these records have one key, so one thread gets them.
        if (absl::Status status = waiting_.Add(*record); !status.ok()) return status;
        continue;
      }
      Cell cell;
      if (!ParseCell(*record, &cell)) return MalformedRecordError();
      bytes += cell.ByteSizeLong();
      const std::map<std::string, std::string> labels(cell.labels().begin(), cell.labels().end());
      Cells::key_type place(cell.metric(), labels, cell.time_ms(), cell.level());
      const auto earlier = cells.find(place);
      if (earlier != cells.end() && !Supersedes(cell, earlier->second)) {
        if (absl::Status status = Replace(std::exchange(cells, {})); !status.ok()) return status;
      }
      cells[std::move(place)].Swap(&cell);
      if (cells.size() < api::kRecordCellsMax && bytes < kCellRequestBytes) continue;
      if (absl::Status status = Replace(std::exchange(cells, {})); !status.ok()) return status;
      bytes = 0;
    }
    return cells.empty() ? absl::OkStatus() : Replace(std::move(cells));
  }

  absl::Status LoadRest() override {
    SampleAdder adder(cluster_, name_);
    const absl::Status status = waiting_.Drain(std::bind_front(&SampleAdder::Add, &adder));
    return status.ok() ? adder.Flush() : status;
  }

 private:
  absl::StatusOr<timeseries::v1::ScanResponse> Scan(uint64_t at, const std::string& token,
                                                    bool without_journal = false) {
    timeseries::v1::ScanRequest request;
    request.set_collection(name_);
    request.set_at(at);
    request.set_page_token(token);
    request.set_without_journal(without_journal);
    return timeseries_.Scan(request);
  }

  absl::Status Replace(Cells cells) {
    timeseries::v1::RecordRequest request;
    request.set_replace(true);
    for (auto& [place, cell] : cells) {
      if (keeps_samples_ && HasPackedSamples(cell)) request.set_keep_samples(true);
      *request.add_cells() = std::move(cell);
    }
    return RecordAllCells(&timeseries_, name_, std::move(request));
  }

  Cluster* const cluster_;
  Timeseries& timeseries_;
  std::string name_;
  std::string page_token_;
  WaitingSamples waiting_;
  bool keeps_samples_ = false;
};

}  // namespace

bool HasPackedSamples(const Cell& cell) {
  api::EncodedCell parts;
  return api::SplitCell(api::SplitExact(cell.histogram().exact()).stored, &parts) &&
         parts.format == api::CellFormat::kPacked;
}

// A cell without `exact` cannot be read here, and covers nothing.
bool CoversSamples(const Cell& cell, const Cell& earlier) {
  api::Histogram both;
  if (!both.AddEncoded(api::SplitExact(cell.histogram().exact()).stored)) return false;
  const size_t own = both.samples().size();
  return both.AddEncoded(api::SplitExact(earlier.histogram().exact()).stored) &&
         both.samples().size() == own;
}

std::string CellText(const Cell& cell) {
  const std::map<std::string, std::string> labels(cell.labels().begin(), cell.labels().end());
  const auto format = [](std::string* text, const auto& label) {
    absl::StrAppend(text, absl::CEscape(label.first), "=\"", absl::CEscape(label.second), "\"");
  };
  return absl::StrCat(absl::CEscape(cell.metric()), "{", absl::StrJoin(labels, ",", format),
                      "} at ", cell.time_ms(), " ms since 1970");
}

bool ParseCell(const Record& record, Cell* cell) {
  if (IsJournalRecord(record)) return false;
  if (!record.deleted()) return cell->ParseFromString(record.value());
  cell->set_metric(record.key());
  return api::ParseCellPosition(record.position(), cell);
}

std::unique_ptr<ItemCopier> NewTimeseriesCopier(Cluster* cluster, const std::string& name) {
  return std::make_unique<TimeseriesCopier>(cluster, name);
}

}  // namespace rasputin::client::backup
