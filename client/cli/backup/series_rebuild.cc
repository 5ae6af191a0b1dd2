// Rebuilds a collection of time series; see rebuild.h.
//
// No range ends within a series, so its cells come from one side [C-14]. Samples wait in the
// journal, which lies in another range and may share neither fate. They are a set, so those of both
// sides are added after the cells.

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "api/timeseries/cell_reader.h"
#include "api/timeseries/histogram.h"
#include "api/timeseries/series.h"
#include "client/cli/backup/item_copier.h"
#include "client/cli/backup/rebuild.h"
#include "client/cli/backup/sample_adder.h"
#include "client/cli/backup/sample_journal.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"

namespace rasputin::client::backup {
namespace {

// All keys of the journal begin with this byte.
constexpr char kJournalPrefix[] = "\xfe";

class SeriesRebuild final : public Rebuild {
 public:
  explicit SeriesRebuild(RebuildPass pass)
      : pass_(std::move(pass)), adder_(pass_.cluster, pass_.target) {
    if (!pass_.spans->HasAny(kJournalPrefix)) return;
    findings_.notes.push_back(
        absl::StrCat("the journal of ", pass_.name,
                     " is lost, so surviving series too may lack the last hour of Prometheus's "
                     "samples, as far as these came after the restore point"));
  }

  absl::Status AddSaved(Record* record, const TakeRecord& take) override {
    if (IsJournalRecord(*record)) return pass_.copies() ? waiting_.Add(*record) : take(record);
    const std::string metric = PrefixOfItem(record->key());
    if (!pass_.spans->HasAny(metric)) return absl::OkStatus();
    if (pass_.spans->HasAll(metric)) return take(record);
    timeseries::v1::Cell cell;
    if (!ParseCell(*record, &cell)) return MalformedRecordError();
    const absl::StatusOr<std::string> series = api::SeriesKey(cell);
    if (!series.ok()) return MalformedRecordError();
    return pass_.spans->Has(*series) ? take(record) : absl::OkStatus();
  }

  // Roll-ups and handovers rest, so the pages fit together.
  absl::Status AddSurvivors(const TakeRecord& take) override {
    if (!pass_.copies()) return absl::OkStatus();
    if (absl::Status status = FindOwedSeries(); !status.ok()) return status;
    timeseries::v1::ScanRequest request;
    request.set_collection(pass_.source);
    do {
      const auto page = pass_.cluster->timeseries.Scan(request);
      if (!page.ok()) return page.status();
      for (const timeseries::v1::Cell& cell : page->cells()) {
        if (absl::Status status = AddLiveCell(cell, take); !status.ok()) return status;
      }
      request.set_page_token(page->next_page_token());
    } while (!request.page_token().empty());
    return absl::OkStatus();
  }

  absl::Status Complete() override {
    const absl::Status status =
        waiting_.Drain([this](absl::string_view series, absl::Span<const api::Sample> samples) {
          const auto owed = owed_.find(series);
          if (owed == owed_.end() && !pass_.spans->Has(series)) return absl::OkStatus();
          while (owed != owed_.end() && !samples.empty() && !owed->second.MayLack(samples[0]))
            samples.remove_prefix(1);
          return adder_.Add(series, samples);
        });
    return status.ok() ? adder_.Flush() : status;
  }

 private:
  // These are the times of the surviving samples of a series.
  struct SampleTimes {
    // A new series' first sample never waits [C-52], so an earlier one may have been deleted. One
    // that is much older than the newest was handed over, and may have been replaced since.
    bool MayLack(api::Sample sample) const {
      return sample.time_ms > first_ms && sample.time_ms + kRunsEndedMs > last_ms;
    }

    uint64_t first_ms = UINT64_MAX;
    uint64_t last_ms = 0;
  };

  absl::Status FindOwedSeries() {
    if (!pass_.spans->HasAny(kJournalPrefix)) return absl::OkStatus();
    return WaitingSamples(waiting_).Drain([this](absl::string_view series, const auto&) {
      if (!pass_.spans->Has(series)) owed_.try_emplace(series);
      return absl::OkStatus();
    });
  }

  absl::Status AddLiveCell(const timeseries::v1::Cell& cell, const TakeRecord& take) {
    const absl::StatusOr<std::string> series = api::SeriesKey(cell);
    if (!series.ok()) return series.status();
    const bool is_lost = pass_.spans->Has(*series);
    const auto owed = owed_.find(*series);
    api::Histogram histogram;
    if ((is_lost || owed != owed_.end()) &&
        !histogram.AddEncoded(api::SplitExact(cell.histogram().exact()).stored)) {
      return absl::FailedPreconditionError(
          "a surviving cell has a format that this program does not know; use a newer one");
    }
    // A lost series shows only what waits in the journal, which must not replace its saved cell.
    if (is_lost) return adder_.Add(*series, histogram.samples());
    for (const api::Sample& sample : histogram.samples()) {
      owed->second.first_ms = std::min(owed->second.first_ms, sample.time_ms);
      owed->second.last_ms = std::max(owed->second.last_ms, sample.time_ms);
    }
    Record record = MakeRecord(cell.metric(), 0, cell);
    return take(&record);
  }

  const RebuildPass pass_;
  SampleAdder adder_;
  WaitingSamples waiting_;  // These waited at the restore point.
  // These surviving series had samples in a journal that is lost.
  absl::flat_hash_map<std::string, SampleTimes> owed_;
};

}  // namespace

std::unique_ptr<Rebuild> NewSeriesRebuild(const RebuildPass& pass) {
  return std::make_unique<SeriesRebuild>(pass);
}

}  // namespace rasputin::client::backup
