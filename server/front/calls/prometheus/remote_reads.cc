// See remote_reads.h.

#include "server/front/calls/prometheus/remote_reads.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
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
#include "server/front/directory/cluster_version.h"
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

// One call.
class RemoteReads::Reading : public FrontContext {
 public:
  Reading(RemoteReads* owner, const Items::Collection& collection, Instant deadline)
      : FrontContext(*owner),
        owner_(owner),
        collection_(collection.id()),
        now_ms_(store_->ClockVersion(now()) >> 16),
        deadline_(deadline) {
    *read_.mutable_levels() = LevelsOf(collection);
    read_.set_steps_max(options_->timeseries.page_steps);
    read_.set_prometheus_names(true);
  }
  ~Reading() { owner_->bytes_ -= bytes_; }

  Task<CallResult> Run(prometheus::ReadRequest request) {
    for (int answered = 0; answered < request.queries_size();) {
      absl::StatusOr<Selector> selector = Selector::Make(request.queries(answered));
      if (!selector.ok()) co_return RefuseInvalid(selector.status());
      result_.emplace(*std::move(selector), now_ms_, BytesMax());
      const RefusalOr<bool> is_complete = co_await ReadCells();
      if (!is_complete.ok()) co_return is_complete.refusal;
      if (!*is_complete) continue;
      // Each turn encodes a part of the result, so that other calls do not wait long.
      while (!result_->Continue()) {
        if (const auto refusal = Account(); refusal.has_value()) co_return *refusal;
        co_await Sleep(Duration(1));
      }
      EndQuery();
      if (const auto refusal = Account(); refusal.has_value()) co_return *refusal;
      if (++answered < request.queries_size()) co_await Sleep(Duration(1));
    }
    CallResult result;
    result.body = std::move(response_);
    co_return std::move(result);
  }

 private:
  struct Metric {
    std::string name;
    bool has_samples = false;
  };

  // Reads the metrics of one prefix, then the cells of those that may match, and so on. Returns
  // false if the query must begin anew.
  Task<RefusalOr<bool>> ReadCells() {
    prefixes_begun_ = 0;
    metrics_.clear();
    for (bool has_page = false; has_page || Advance();) {
      RangeCall call = ItemRead(kv::Operation::kTimeseriesRead, collection_, read_.start(),
                                absl::Cord(read_.SerializeAsString()), deadline_);
      const auto page = co_await dispatcher_->Ask<storage::v1::TimeseriesPage>(std::move(call));
      if (!page.ok()) co_return ToCallResult(page, *router_);
      for (const storage::v1::TimeseriesRow& row : page->rows()) {
        counters_->timeseries.cells_queried += row.cells_size();
        if (RaisesLevel(row)) co_return false;
        if (Take(row)) continue;
        co_return RefuseCall(
            absl::StatusCode::kDataLoss, rasputin::v1::ERROR_REASON_DATA_LOSS,
            "a range sent a malformed page: check that all nodes run the same version");
      }
      if (const auto refusal = Account(); refusal.has_value()) co_return *refusal;
      has_page = !page->resume_key().empty();
      read_.set_start(page->resume_key());
    }
    co_return true;
  }

  // Sets `read_` to the next span of the present query. Returns false if there is none.
  bool Advance() {
    Selector& selector = result_->selector();
    timeseries::v1::QueryRequest query;
    if (!metrics_.empty()) {
      const Metric metric = std::move(metrics_.front());
      metrics_.pop_front();
      read_.set_kind(TimeseriesRead::KIND_SERIES_CELLS);
      read_.set_start(kv::ItemKey(metric.name));
      read_.set_end(kv::ItemEnd(metric.name));
      *query.mutable_conditions() = selector.ConditionsFor(metric.name);
      SetSpan(metric.has_samples ? 0 : kSeriesPauseMs, &query);
    } else if (prefixes_begun_ < selector.prefixes().size()) {
      read_.set_kind(TimeseriesRead::KIND_METRICS);
      read_.set_start(selector.prefixes()[prefixes_begun_++]);
      read_.set_end(read_.start() + '\xff');
      SetSpan(0, &query);
    } else {
      return false;
    }
    read_.set_query(query.SerializeAsString());
    return true;
  }

  // The margin counts from the beginning of the cell in which the window begins.
  void SetSpan(uint64_t margin_ms, timeseries::v1::QueryRequest* query) {
    const SampleWindow& window = result_->selector().window();
    const kv::CellLevels levels(read_.levels());
    const auto cell_of = [&](uint64_t time_ms) {
      span_level_ = std::max(levels.LevelFor(time_ms, now_ms_), level_min_);
      return levels.StartOf(std::min(span_level_, levels.last()), time_ms);
    };
    const uint64_t first_ms = cell_of(window.first_ms);
    query->set_from_ms(cell_of(first_ms - std::min(first_ms, margin_ms)));
    query->set_to_ms(std::min(window.last_ms + margin_ms + 1, kv::kCellTimeMaxMs));
  }

  // A cell can be longer than its age lets this node expect, if the times to keep have changed. The
  // query then begins anew, or it would lack the cell before that one.
  bool RaisesLevel(const storage::v1::TimeseriesRow& row) {
    if (row.cells().empty() || row.cells(0).level() >= kv::kCellLevelsMax) return false;
    const auto level = static_cast<int>(row.cells(0).level());
    if (level <= span_level_) return false;
    level_min_ = level;
    return true;
  }

  // Returns false if the row is malformed.
  bool Take(const storage::v1::TimeseriesRow& row) {
    if (read_.kind() == TimeseriesRead::KIND_SERIES_CELLS)
      return result_->Add(row, kv::CellLevels(read_.levels()));
    std::string name = api::Unescaped(row.key());
    const api::Histogram::Outline cell =
        api::Histogram::Inspect(row.histogram()).value_or(api::Histogram::Outline());
    if (result_->selector().MayHave(name, cell.kind, cell.unit))
      metrics_.push_back({std::move(name), cell.kind == api::MetricKind::kSample});
    return true;
  }

  void EndQuery() {
    std::string head;
    kv::AppendBytesHeader(prometheus::ReadResponse::kResultsFieldNumber, result_->encoded().size(),
                          &head);
    response_.Append(head);
    response_.Append(result_->encoded());
    result_.reset();
  }

  uint64_t BytesMax() const { return options_->timeseries.memory_bytes / 2; }

  // Brings the call's share of memory up to date. Returns a refusal if that is too much.
  std::optional<CallResult> Account() {
    const uint64_t bytes = response_.size() + (result_.has_value() ? result_->Bytes() : 0) +
                           metrics_.size() * api::kSeriesBytesMax;
    owner_->bytes_ += bytes - std::exchange(bytes_, bytes);
    if (bytes > BytesMax()) {
      return RefuseInvalid(absl::InvalidArgumentError(
          absl::StrCat("the samples of a remote read take more than ", BytesMax(),
                       " bytes, at 18 each: select fewer series or a shorter span")));
    }
    if (owner_->bytes_ <= options_->timeseries.memory_bytes) return std::nullopt;
    return RefuseCall(absl::StatusCode::kResourceExhausted, rasputin::v1::ERROR_REASON_OVERLOADED,
                      "the remote reads of this node hold all the memory that they may: retry "
                      "later, or ask another node");
  }

  RemoteReads* const owner_;
  const uint64_t collection_;
  const uint64_t now_ms_;
  const Instant deadline_;
  int level_min_ = 0;  // Spans are rounded to this level at least.
  absl::Cord response_;
  uint64_t bytes_ = 0;  // This is its share of the owner's.

  // These belong to the present query.
  std::optional<QueryResult> result_;
  size_t prefixes_begun_ = 0;
  std::deque<Metric> metrics_;
  TimeseriesRead read_;
  int span_level_ = 0;  // The span of `read_` is rounded to this level.
};

Task<CallResult> RemoteReads::ReadPrometheus(OpenCall call) {
  prometheus::ReadRequest request;
  const absl::Status parsed = ParseRemoteRead(OtlpMessage(call.request), &request);
  if (!parsed.ok()) co_return RefuseInvalid(parsed);
  const std::string name = OtlpCollection(std::exchange(call.request, {}));
  const auto collection = co_await items_->Resolve(name, type::v1::COLLECTION_TYPE_TIMESERIES,
                                                   AddsData::kNo, call.deadline);
  if (!collection.ok()) co_return collection.refusal;
  Reading reading(this, *collection, call.deadline);
  const RangeAnswer in_force =
      co_await version_->Require(range::kSeriesClusterVersion, call.deadline);
  if (!in_force.ok()) co_return ToCallResult(in_force, *router_);
  co_return co_await reading.Run(std::move(request));
}

}  // namespace rasputin::server
