// See sample_adder.h.

#include "client/cli/backup/sample_adder.h"

#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "api/timeseries/histogram.h"
#include "api/timeseries/series.h"
#include "client/cli/backup/item_copier.h"
#include "client/cli/backup/sample_journal.h"

namespace rasputin::client::backup {

absl::Status RecordAllCells(Timeseries* timeseries, const std::string& collection,
                            timeseries::v1::RecordRequest request) {
  request.set_collection(collection);
  request.set_durability(type::v1::DURABILITY_QUORUM);
  const auto answer = timeseries->Record(request);
  if (!answer.ok() || answer->refusals().empty()) return answer.status();
  return absl::FailedPreconditionError(answer->refusals(0).message());
}

absl::Status SampleAdder::Add(absl::string_view series, absl::Span<const api::Sample> samples) {
  if (!options_.has_value()) {
    const auto found = cluster_->admin.GetCollection(collection_);
    if (!found.ok()) return found.status();
    options_ = found->collection().options();
  }
  while (!samples.empty()) {
    // Each part goes into one stored cell, or a small request could write millions of rows.
    const auto part = FirstBlock(samples, *options_);
    samples.remove_prefix(part.size());
    timeseries::v1::Cell& cell = *request_.add_cells();
    if (!ParseSeries(series, &cell)) return MalformedRecordError();
    cell.set_time_ms(part.back().time_ms);
    api::Histogram histogram(api::CellFormat::kPacked);
    histogram.AddPacked(part);
    histogram.ToExactMessage(cell.mutable_histogram());
    bytes_ += cell.ByteSizeLong();
    if (request_.cells_size() < int{api::kRecordCellsMax} && bytes_ < kCellRequestBytes) continue;
    if (absl::Status sent = Flush(); !sent.ok()) return sent;
  }
  return absl::OkStatus();
}

absl::Status SampleAdder::Flush() {
  if (request_.cells().empty()) return absl::OkStatus();
  bytes_ = 0;
  request_.set_keep_samples(true);
  return RecordAllCells(&cluster_->timeseries, collection_, std::exchange(request_, {}));
}

}  // namespace rasputin::client::backup
