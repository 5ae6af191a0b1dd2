// See series_requests.h.

#include "server/front/services/timeseries/series_requests.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "api/text/reason.h"
#include "api/timeseries/histogram.h"
#include "api/timeseries/series.h"
#include "google/protobuf/arena.h"
#include "kv/format/wire.h"
#include "kv/timeseries/point_chain.h"
#include "server/front/calls/items.h"
#include "server/front/calls/strict_request.h"

namespace rasputin::server {
namespace {

using timeseries::v1::RecordRequest;

constexpr size_t kReadBytesMax = 64 << 10;
constexpr int kQueryListMax = 64;

absl::Status AtCell(size_t place, absl::string_view problem) {
  return absl::InvalidArgumentError(absl::StrCat("cell ", place, ": ", problem));
}

// The cells are counted before they are parsed, because an empty one takes a hundred times its
// size.
absl::Status CheckSize(const absl::Cord& request) {
  size_t cells = 0;
  for (kv::WireReader reader(request); request.size() <= api::kRecordBytesMax && reader.Next();) {
    if (reader.field() == RecordRequest::kCellsFieldNumber) ++cells;
  }
  if (request.size() > api::kRecordBytesMax) {
    return absl::InvalidArgumentError(absl::StrCat("the request has ", request.size(),
                                                   " bytes; at most ", api::kRecordBytesMax,
                                                   " are allowed: send several requests"));
  }
  if (cells >= 1 && cells <= api::kRecordCellsMax) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(
      "the request has ", cells, " cells; send from 1 to ", api::kRecordCellsMax, " at a time"));
}

absl::Status Count(const RecordRequest& request, const timeseries::v1::Cell& cell,
                   api::Histogram* histogram, AddedSamples* added) {
  absl::string_view stored;
  if (absl::Status status = histogram->Assign(cell.histogram(), &stored); !status.ok())
    return status;
  const bool replace = request.replace();
  if (replace && !stored.empty()) {
    histogram->Clear();
    if (!kv::HasSoundPoints(stored) || !histogram->AddEncoded(stored))
      return absl::InvalidArgumentError("`exact` is damaged: pass it on as it was read");
  }
  if (!replace && request.keep_samples() && histogram->is_packed()) {
    const std::vector<api::Sample> samples = histogram->TakeSamples();
    if (!histogram->empty() || !cell.values().empty() || cell.time_ms() != samples.back().time_ms ||
        samples.front().time_ms == 0 || samples.back().time_ms > kv::kCellTimeMaxMs) {
      return absl::InvalidArgumentError(
          "to add samples, give the cell nothing else, and the time of the last one");
    }
    histogram->AddPacked(samples);
    *added = {samples.size(), samples.back().time_ms - samples.front().time_ms};
    return absl::OkStatus();
  }
  if (!replace) {
    histogram->KeepOnlyValues();
    histogram->set_last_time_ms(cell.time_ms());
  }
  for (const double value : cell.values()) {
    if (!api::IsRecordable(value)) {
      return absl::InvalidArgumentError(
          "a value is NaN, infinite or further than 2^64 from 0: leave it out");
    }
    histogram->Add(value, cell.time_ms());
  }
  if (replace) return absl::OkStatus();
  if (histogram->empty()) return absl::InvalidArgumentError("it has no values: leave it out");
  if (cell.level() == 0 && histogram->summary().buckets_joined == 1) return absl::OkStatus();
  return absl::InvalidArgumentError("`level` and `buckets_joined` need `replace`");
}

}  // namespace

absl::StatusOr<ParsedRecord> ParseRecord(absl::Cord request) {
  if (absl::Status status = CheckSize(request); !status.ok()) return status;
  google::protobuf::Arena arena;
  RecordRequest& given = *RecordRequest::default_instance().New(&arena);
  if (absl::Status status = ParseRequest(request.Flatten(), &given); !status.ok()) return status;
  if (!type::v1::Durability_IsValid(given.durability())) {
    return absl::InvalidArgumentError(absl::StrCat("this server does not know the durability: ",
                                                   api::PhraseOf(api::Reason::kUnknownField)));
  }
  ParsedRecord record;
  record.collection = given.collection();
  if (given.has_request_id()) record.request_id = given.request_id();
  record.wants_quorum = given.durability() == type::v1::DURABILITY_QUORUM;
  record.replace = given.replace();
  record.keeps_samples = given.replace() && given.keep_samples();
  record.keeps_recorded = given.keep_recorded();
  if (record.keeps_recorded && !record.replace)
    return absl::InvalidArgumentError("`keep_recorded` needs `replace`");
  record.cells.reserve(given.cells_size());
  api::Histogram histogram;
  for (const timeseries::v1::Cell& cell : given.cells()) {
    const size_t place = record.cells.size();
    absl::StatusOr<std::string> series = api::SeriesKey(cell);
    const absl::Status status = series.ok()
                                    ? Count(given, cell, &histogram, &record.added.emplace_back())
                                    : series.status();
    if (!status.ok()) return AtCell(place, status.message());
    storage::v1::RecordedCell& recorded = record.cells.emplace_back();
    recorded.set_series(*std::move(series));
    recorded.set_time_ms(cell.time_ms());
    recorded.set_level(cell.level());
    recorded.set_histogram(histogram.Encode());
    record.has_packed |= histogram.is_packed();
    record.has_points |= !histogram.points().empty();
    if (record.replace) ListLeasedPoints(cell.metric(), histogram, place, &record.leased);
    record.buckets_joined.push_back(histogram.summary().buckets_joined);
  }
  return record;
}

absl::Status CheckReplacements(const ParsedRecord& record, const kv::CellLevels& levels) {
  for (size_t i = 0; record.replace && i < record.cells.size(); ++i) {
    if (levels.Fits(record.cells[i].level(), record.cells[i].time_ms(), record.buckets_joined[i]))
      continue;
    return AtCell(i,
                  "its level, time or buckets do not fit the collection: use one with the levels "
                  "that the cell was read from");
  }
  return absl::OkStatus();
}

absl::Status ParseSeriesRead(const absl::Cord& bytes, google::protobuf::Message* request) {
  if (bytes.size() <= kReadBytesMax) return ParseRequest(std::string(bytes), request);
  return absl::InvalidArgumentError(absl::StrCat("the request has ", bytes.size(),
                                                 " bytes; at most ", kReadBytesMax,
                                                 " are allowed: ask for less at a time"));
}

absl::Status CheckQuery(const timeseries::v1::QueryRequest& query) {
  if (absl::Status status = CheckItemName("metric", query.metric()); !status.ok()) return status;
  const int longest =
      std::max({query.conditions_size(), query.quantiles_size(), query.group_by_size()});
  if (longest > kQueryListMax) {
    return absl::InvalidArgumentError(
        absl::StrCat("the query has ", longest,
                     " conditions, quantiles or labels to group by; use at most ", kQueryListMax));
  }
  const std::set<std::string> labels(query.group_by().begin(), query.group_by().end());
  if (labels.size() < static_cast<size_t>(query.group_by_size())) {
    return absl::InvalidArgumentError("name each label to group by only once");
  }
  for (const double quantile : query.quantiles()) {
    if (quantile >= 0 && quantile <= 1) continue;
    return absl::InvalidArgumentError(
        "give quantiles from 0 to 1, such as 0.99 for the 99th percentile");
  }
  if (std::max(query.from_ms(), query.step_ms()) > kv::kCellTimeMaxMs) {
    return absl::InvalidArgumentError(
        "`from_ms` or `step_ms` exceeds 2^48: give them in milliseconds");
  }
  if (query.to_ms() != 0 && query.to_ms() <= query.from_ms()) {
    return absl::InvalidArgumentError(
        "the span of the query is empty: let it end after its beginning");
  }
  if (query.at() != 0 && query.at_least_version() != 0) {
    return absl::InvalidArgumentError("give only one of `at` and `at_least_version`");
  }
  return absl::OkStatus();
}

void RoundQuery(const kv::CellLevels& levels, uint64_t now_ms,
                timeseries::v1::QueryRequest* query) {
  const int level = std::min(levels.LevelFor(query->from_ms(), now_ms), levels.last());
  query->set_from_ms(levels.StartOf(level, query->from_ms()));
  query->set_step_ms(levels.StartOf(level, query->step_ms() + levels.IntervalMs(level) - 1));
}

kv::CellLevels::List LevelsOf(const type::v1::Collection& collection) {
  kv::CellLevels::List levels;
  for (const type::v1::Level& given : collection.options().levels()) {
    storage::v1::CellLevel* const level = levels.Add();
    level->set_interval_ms(given.interval_ms());
    level->set_keep_ms(given.keep_ms());
    level->set_buckets_joined(given.buckets_joined());
  }
  return levels;
}

}  // namespace rasputin::server
