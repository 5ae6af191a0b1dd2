// See remote_reads.h.

#include "server/front/calls/prometheus/remote_reads.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "api/timeseries/histogram.h"
#include "api/timeseries/series.h"
#include "kv/format/item_key.h"
#include "kv/format/wire.h"
#include "kv/timeseries/levels.h"
#include "prometheus/remote.pb.h"
#include "range/types/formats.h"
#include "rasputin/storage/v1/timeseries.pb.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"
#include "server/front/calls/call_status.h"
#include "server/front/calls/prometheus/query_result.h"
#include "server/front/calls/prometheus/sample_times.h"
#include "server/front/calls/prometheus/selector.h"
#include "server/front/calls/timeseries/series_requests.h"
#include "server/front/ports/otlp_envelope.h"

namespace rasputin::server {
namespace {

using storage::v1::TimeseriesRead;

// A dashboard's variable can put thousands of values into one matcher.
constexpr size_t kReadRequestBytesMax = 1 << 20;
constexpr int kReadQueriesMax = 64;

absl::Status ParseRemoteRead(const absl::Cord& message, prometheus::ReadRequest* request) {
  if (message.size() > kReadRequestBytesMax) {
    return absl::InvalidArgumentError(absl::StrCat("a remote read has ", message.size(),
                                                   " bytes; at most ", kReadRequestBytesMax,
                                                   " are allowed: use shorter matchers"));
  }
  if (!request->ParseFromString(std::string(message)))
    return absl::InvalidArgumentError("the message is no prometheus.ReadRequest: send one");
  if (request->queries_size() > kReadQueriesMax) {
    return absl::InvalidArgumentError(absl::StrCat("a remote read has ", request->queries_size(),
                                                   " queries: send at most ", kReadQueriesMax));
  }
  const auto& types = request->accepted_response_types();
  if (!types.empty() &&
      std::find(types.begin(), types.end(), prometheus::ReadRequest::SAMPLES) == types.end()) {
    return absl::InvalidArgumentError("chunks are not served: accept the response type SAMPLES");
  }
  return absl::OkStatus();
}

}  // namespace

// It reads the metrics of one prefix, then the cells of those that may match, and so on.
struct RemoteReads::Reading {
  struct Metric {
    std::string name;
    bool has_samples = false;
  };

  // Sets `read` to the next span of the present query. Returns false if there is none.
  bool Advance() {
    Selector& selector = result->selector();
    timeseries::v1::QueryRequest query;
    if (!metrics.empty()) {
      const Metric metric = std::move(metrics.front());
      metrics.pop_front();
      read.set_kind(TimeseriesRead::KIND_SERIES_CELLS);
      read.set_start(kv::ItemKey(metric.name));
      read.set_end(kv::ItemEnd(metric.name));
      *query.mutable_conditions() = selector.ConditionsFor(metric.name);
      SetSpan(metric.has_samples ? 0 : kSeriesPauseMs, &query);
    } else if (prefixes_begun < selector.prefixes().size()) {
      read.set_kind(TimeseriesRead::KIND_METRICS);
      read.set_start(selector.prefixes()[prefixes_begun++]);
      read.set_end(read.start() + '\xff');
      SetSpan(0, &query);
    } else {
      return false;
    }
    read.set_query(query.SerializeAsString());
    return true;
  }

  // The margin counts from the beginning of the cell in which the window begins.
  void SetSpan(uint64_t margin_ms, timeseries::v1::QueryRequest* query) {
    const SampleWindow& window = result->selector().window();
    const kv::CellLevels levels(read.levels());
    const auto cell_of = [&](uint64_t time_ms) {
      span_level = std::max(levels.LevelFor(time_ms, now_ms), level_min);
      return levels.StartOf(std::min(span_level, levels.last()), time_ms);
    };
    const uint64_t first_ms = cell_of(window.first_ms);
    query->set_from_ms(cell_of(first_ms - std::min(first_ms, margin_ms)));
    query->set_to_ms(std::min(window.last_ms + margin_ms + 1, kv::kCellTimeMaxMs));
  }

  // A cell can be longer than its age lets this node expect, if the times to keep have changed. The
  // query then begins anew, or it would lack the cell before that one.
  bool BeginsAnew(const storage::v1::TimeseriesRow& row) {
    if (row.cells().empty() || row.cells(0).level() >= kv::kCellLevelsMax) return false;
    const auto level = static_cast<int>(row.cells(0).level());
    if (level <= span_level) return false;
    level_min = level;
    --queries_begun;
    result.reset();
    prefixes_begun = 0;
    metrics.clear();
    has_page = false;
    return true;
  }

  // Returns false if the row is malformed.
  bool Take(const storage::v1::TimeseriesRow& row) {
    if (read.kind() == TimeseriesRead::KIND_SERIES_CELLS)
      return result->Add(row, kv::CellLevels(read.levels()));
    std::string name = api::Unescaped(row.key());
    const api::Histogram::Outline cell =
        api::Histogram::Inspect(row.histogram()).value_or(api::Histogram::Outline());
    if (result->selector().MayHave(name, cell.kind, cell.unit))
      metrics.push_back({std::move(name), cell.kind == api::MetricKind::kSample});
    return true;
  }

  void EndQuery() {
    std::string head;
    kv::AppendBytesHeader(prometheus::ReadResponse::kResultsFieldNumber, result->encoded().size(),
                          &head);
    response.Append(head);
    response.Append(result->encoded());
    result.reset();
    prefixes_begun = 0;
  }

  uint64_t Bytes() const {
    return response.size() + (result.has_value() ? result->Bytes() : 0) +
           metrics.size() * api::kSeriesBytesMax;
  }

  prometheus::ReadRequest request;
  uint64_t collection = 0;
  uint64_t now_ms = 0;
  Instant deadline;
  int queries_begun = 0;
  int level_min = 0;  // Spans are rounded to this level at least.
  absl::Cord response;
  uint64_t bytes = 0;  // This is its share of `bytes_`.

  // These belong to the present query.
  std::optional<QueryResult> result;
  size_t prefixes_begun = 0;
  std::deque<Metric> metrics;
  TimeseriesRead read;
  int span_level = 0;     // The span of `read` is rounded to this level.
  bool has_page = false;  // `read` asks for a page that has not come yet.
};

void RemoteReads::Start(const ClockReading& now, CallId id, const absl::Cord& request,
                        Instant deadline) {
  const auto reading = std::make_shared<Reading>();
  const absl::Status parsed = ParseRemoteRead(OtlpMessage(request), &reading->request);
  if (!parsed.ok()) return Finish(id, RefuseInvalid(parsed));
  reading->deadline = deadline;
  const auto begin = [this, id, reading](const ClockReading& then,
                                         const Items::Collection& collection) {
    reading->collection = collection.id();
    reading->now_ms = items_->ClockVersion(then) >> 16;
    *reading->read.mutable_levels() = LevelsOf(collection);
    reading->read.set_steps_max(items_->options().timeseries.page_steps);
    reading->read.set_prometheus_names(true);
    readings_[id] = reading;
    version_->Require(then, range::kSeriesClusterVersion, reading->deadline,
                      [this, id](const ClockReading& later, const RangeAnswer& answer) {
                        if (answer.response.outcome == range::Outcome::kOk)
                          return Continue(later, id);
                        Finish(id, ToCallResult(answer, items_->router()));
                      });
  };
  items_->Resolve(now, id, OtlpCollection(request), type::v1::COLLECTION_TYPE_TIMESERIES,
                  AddsData::kNo, deadline, begin);
}

RemoteReads::Reading* RemoteReads::Find(CallId id) const {
  const auto found = readings_.find(id);
  return found == readings_.end() ? nullptr : found->second.get();
}

void RemoteReads::Continue(const ClockReading& now, CallId id) {
  Reading* const reading = Find(id);
  if (reading == nullptr) return;
  if (!reading->result.has_value() && reading->queries_begun < reading->request.queries_size()) {
    absl::StatusOr<Selector> selector =
        Selector::Make(reading->request.queries(reading->queries_begun++));
    if (!selector.ok()) return Finish(id, RefuseInvalid(selector.status()));
    reading->result.emplace(*std::move(selector), reading->now_ms, ReadBytesMax());
  }
  if (reading->result.has_value()) {
    if (reading->has_page || reading->Advance()) {
      RangeCall call =
          ItemRead(kv::Operation::kTimeseriesRead, reading->collection, reading->read.start(),
                   absl::Cord(reading->read.SerializeAsString()), reading->deadline);
      return items_->Send(now, std::move(call),
                          [this, id](const ClockReading& then, RangeAnswer answer) {
                            OnPage(then, id, std::move(answer));
                          });
    }
    if (reading->result->Continue()) reading->EndQuery();
    if (!Account(id, reading)) return;
  }
  if (!reading->result.has_value() && reading->queries_begun == reading->request.queries_size())
    return Finish(id, {absl::StatusCode::kOk, {}, std::move(reading->response), {}});
  items_->dispatcher().After(now, Duration(1),
                             [this, id](const ClockReading& then) { Continue(then, id); });
}

void RemoteReads::OnPage(const ClockReading& now, CallId id, RangeAnswer answer) {
  Reading* const reading = Find(id);
  if (reading == nullptr) return;
  const auto page = DecodeRangeAnswer<storage::v1::TimeseriesPage>(&answer);
  if (answer.response.outcome != range::Outcome::kOk)
    return Finish(id, ToCallResult(answer, items_->router()));
  for (const storage::v1::TimeseriesRow& row : page.rows()) {
    counters_->cells_queried += row.cells_size();
    if (reading->BeginsAnew(row)) return Continue(now, id);
    if (reading->Take(row)) continue;
    return Finish(
        id, RefuseCall(absl::StatusCode::kDataLoss, rasputin::v1::ERROR_REASON_DATA_LOSS,
                       "a range sent a malformed page: check that all nodes run the same version"));
  }
  reading->has_page = !page.resume_key().empty();
  reading->read.set_start(page.resume_key());
  if (Account(id, reading)) Continue(now, id);
}

bool RemoteReads::Account(CallId id, Reading* reading) {
  bytes_ -= std::exchange(reading->bytes, reading->Bytes());
  bytes_ += reading->bytes;
  if (reading->bytes > ReadBytesMax()) {
    Finish(id, RefuseInvalid(absl::InvalidArgumentError(
                   absl::StrCat("the samples of a remote read take more than ", ReadBytesMax(),
                                " bytes, at 18 each: select fewer series or a shorter span"))));
    return false;
  }
  if (bytes_ > items_->options().timeseries.memory_bytes) {
    Finish(id,
           RefuseCall(absl::StatusCode::kResourceExhausted, rasputin::v1::ERROR_REASON_OVERLOADED,
                      "the remote reads of this node hold all the memory that they may: retry "
                      "later, or ask another node"));
    return false;
  }
  return true;
}

void RemoteReads::Cancel(CallId id) {
  if (const Reading* reading = Find(id); reading != nullptr) bytes_ -= reading->bytes;
  readings_.erase(id);
}

void RemoteReads::Finish(CallId id, CallResult result) {
  items_->calls().Finish(id, std::move(result));
  Cancel(id);
}

}  // namespace rasputin::server
