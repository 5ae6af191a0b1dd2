// See remote_reads.h.

#include "server/front/services/prometheus/remote_reads.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "api/timeseries/histogram.h"
#include "api/timeseries/series.h"
#include "kv/format/item_key.h"
#include "kv/timeseries/levels.h"
#include "kv/timeseries/series_rows.h"
#include "prometheus/remote.pb.h"
#include "rasputin/storage/v1/timeseries.pb.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"
#include "server/front/calls/call_status.h"
#include "server/front/ports/otlp_envelope.h"
#include "server/front/services/prometheus/query_result.h"
#include "server/front/services/prometheus/read_answer.h"
#include "server/front/services/prometheus/reader_labels.h"
#include "server/front/services/prometheus/sample_times.h"
#include "server/front/services/prometheus/selector.h"
#include "server/front/services/prometheus/step_filter.h"
#include "server/front/services/timeseries/series_pages.h"
#include "server/front/services/timeseries/series_requests.h"

namespace rasputin::server {
namespace {

using storage::v1::TimeseriesRead;

// A dashboard's variable can put thousands of values into one matcher.
constexpr size_t kReadRequestBytesMax = 1 << 20;
constexpr int kReadQueriesMax = 64;
// These are 60,000,000 samples, for which Prometheus needs about four times as much memory.
constexpr uint64_t kSamplesResponseBytesMax = 1 << 30;
// A smaller response is not worth packing while it is held.
constexpr uint64_t kPlainAnswerBytes = 8 << 20;
constexpr size_t kSampleMetricBytes = 128;
// Prometheus evaluates a group's rules one after another, and each may wait for a read. So a read
// outlasts an election, but the following ones do not wait for a leader again.
constexpr Duration kElectionWait = std::chrono::seconds(5);
constexpr Duration kOutageWait = std::chrono::milliseconds(250);
constexpr Duration kOutageRemembered = std::chrono::seconds(30);
constexpr size_t kOutagesMax = 1000;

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
  return absl::OkStatus();
}

absl::StatusOr<std::unique_ptr<ReadAnswer>> ChooseAnswer(const prometheus::ReadRequest& request) {
  const bool in_parts = request.options().in_parts();
  const uint64_t plain_bytes = in_parts ? kPlainAnswerBytes : UINT64_MAX;
  for (const int type : request.accepted_response_types()) {
    if (type == prometheus::ReadRequest::SAMPLES)
      return std::make_unique<SamplesAnswer>(plain_bytes);
    if (type == prometheus::ReadRequest::STREAMED_XOR_CHUNKS && in_parts)
      return std::make_unique<ChunksAnswer>();
  }
  if (request.accepted_response_types().empty())
    return std::make_unique<SamplesAnswer>(plain_bytes);
  return absl::InvalidArgumentError(
      "accept the response type SAMPLES, or over HTTP also STREAMED_XOR_CHUNKS");
}

absl::StatusOr<QueryResult::Question> MakeQuestion(prometheus::Query query,
                                                   const prometheus::ReadOptions& options) {
  absl::StatusOr<ReaderLabels> reader = ReaderLabels::Make(options, &query);
  if (!reader.ok()) return reader.status();
  absl::StatusOr<Selector> selector = Selector::Make(query, options.has_old_names());
  if (!selector.ok()) return selector.status();
  QueryResult::Question question{*std::move(selector), *std::move(reader)};
  if (options.steps_only()) question.steps = StepFilter::For(query.hints());
  return question;
}

CallResult RefuseMalformedPage() {
  return RefuseCall(absl::StatusCode::kDataLoss, rasputin::v1::ERROR_REASON_DATA_LOSS,
                    "a range sent a malformed page: check that all nodes run the same version");
}

}  // namespace

// One call. Its functions that return an optional result return a refusal.
class RemoteReads::Reading {
 public:
  Reading(RemoteReads* owner, const Items::Collection& collection, const OpenCall& call,
          Duration leader_wait, std::unique_ptr<ReadAnswer> answer)
      : owner_(owner),
        call_(call.id),
        pages_(owner->options_, owner->scheduler_, owner->dispatcher_, collection.id(),
               call.deadline),
        leader_wait_(leader_wait),
        now_ms_(owner_->store_->ClockVersion(owner_->now()) >> 16),
        deadline_(call.deadline),
        answer_(std::move(answer)) {
    *read_.mutable_levels() = LevelsOf(collection);
    read_.set_steps_max(owner_->options_->timeseries.page_steps);
    read_.set_prometheus_names(true);
  }
  ~Reading() { owner_->bytes_ -= bytes_; }

  Task<CallResult> Run(prometheus::ReadRequest request) {
    for (int answered = 0; answered < request.queries_size();) {
      auto question = MakeQuestion(request.queries(answered), request.options());
      if (!question.ok()) co_return RefuseInvalid(question.status());
      result_.emplace(*std::move(question), now_ms_, BytesMax(), answer_.get());
      const RefusalOr<bool> is_complete = co_await ReadCells();
      if (!is_complete.ok()) co_return is_complete.refusal;
      if (!*is_complete) continue;
      const std::optional<CallResult> refusal = co_await GiveSeries();
      if (refusal.has_value()) co_return *refusal;
      if (++answered < request.queries_size()) co_await owner_->Sleep(Duration(1));
    }
    CallResult result;
    while (!request.options().in_parts() && !answer_->IsEmpty())
      result.body.Append(answer_->Take());
    // Even an empty answer has a part, which tells its type.
    for (bool has_more = request.options().in_parts(); has_more;) {
      const bool is_ready = SendPart();
      has_more = !answer_->IsEmpty();
      if (!has_more) break;
      const std::optional<CallResult> refusal = co_await AwaitClient(is_ready);
      if (refusal.has_value()) co_return *refusal;
    }
    co_return std::move(result);
  }

 private:
  // All pages come through here.
  Task<AnswerOr<storage::v1::TimeseriesPage>> AskForPage(TimeseriesRead read) {
    return pages_.Read(std::move(read), std::min(deadline_, owner_->now().boot + leader_wait_));
  }

  // Reads the metrics of one prefix, then the cells of those that may match, and so on. Returns
  // false if the query must begin anew.
  Task<RefusalOr<bool>> ReadCells() {
    prefixes_begun_ = 0;
    metrics_.clear();
    sample_metrics_.clear();
    while (Advance()) {
      RefusalOr<bool> is_complete = co_await ReadPages(/*may_begin_anew=*/true);
      if (!is_complete.ok() || !*is_complete) co_return std::move(is_complete);
    }
    co_return true;
  }

  // Reads the span of `read_`. Returns false if the query must begin anew.
  Task<RefusalOr<bool>> ReadPages(bool may_begin_anew) {
    for (;;) {
      const auto page = co_await AskForPage(read_);
      if (!page.ok()) co_return ToCallResult(page, *owner_->router_);
      if (page->is_torn()) {
        if (!may_begin_anew || ++torn_reads_ == kTornReadsMax) co_return RefuseTornRead();
        co_return false;
      }
      for (const storage::v1::TimeseriesRow& row : page->rows()) {
        owner_->counters_->timeseries.cells_queried += row.cells_size();
        if (may_begin_anew && RaisesLevel(row)) co_return false;
        if (!Take(row)) co_return RefuseMalformedPage();
      }
      if (const auto refusal = Account(); refusal.has_value()) co_return *refusal;
      if (page->resume_key().empty()) co_return true;
      read_.set_start(page->resume_key());
    }
  }

  // Each turn encodes a part of the result, so that other calls do not wait long.
  Task<std::optional<CallResult>> GiveSeries() {
    using Progress = QueryResult::Progress;
    for (;;) {
      const Progress progress = result_->Continue();
      if (progress == Progress::kDamaged) co_return RefuseMalformedPage();
      if (auto refusal = Account(); refusal.has_value()) co_return refusal;
      if (progress == Progress::kDone) break;
      while (answer_->HasFullPart()) {
        std::optional<CallResult> refusal = co_await AwaitClient(SendPart());
        if (refusal.has_value()) co_return refusal;
      }
      if (progress == Progress::kGoesOn) {
        co_await owner_->Sleep(Duration(1));
        continue;
      }
      absl::string_view first = result_->wanted().first;
      SelectCells(api::Unescaped(api::TakeEscaped(&first)));
      read_.set_start(result_->wanted().first);
      read_.set_end(kv::SeriesEnd(result_->wanted().second));
      const RefusalOr<bool> read = co_await ReadPages(/*may_begin_anew=*/false);
      if (!read.ok()) co_return read.refusal;
    }
    answer_->EndQuery();
    result_.reset();
    co_return std::nullopt;
  }

  // Returns whether the client takes the next part at once.
  bool SendPart() {
    prometheus::ReadPart part;
    if (const auto bytes = answer_->ResponseBytes()) part.set_response_bytes(*bytes);
    part.set_data(answer_->Take());
    return owner_->calls_->Page(call_, absl::Cord(part.SerializeAsString()));
  }

  // A client that takes nothing must not keep the memory for ever. Prometheus lets the answer of
  // one selector wait while it evaluates another, and gives a query two minutes.
  Task<std::optional<CallResult>> AwaitClient(bool is_ready) {
    if (auto refusal = Account(); refusal.has_value()) co_return refusal;
    if (is_ready) {
      co_await owner_->Sleep(Duration(1));
      co_return std::nullopt;
    }
    const Instant until =
        std::min(deadline_, owner_->now().boot + 2 * owner_->options_->call_duration_max);
    if (co_await owner_->calls_->AwaitResume(call_, until)) co_return std::nullopt;
    co_return RefuseCall(
        absl::StatusCode::kDeadlineExceeded, rasputin::v1::ERROR_REASON_DEADLINE_EXCEEDED,
        "the answer to a remote read was not taken in time: read it faster, or narrow the query");
  }

  // Sets `read_` to the next span of the present query. Returns false if there is none.
  bool Advance() {
    const std::vector<std::string>& prefixes = result_->selector().prefixes();
    if (!metrics_.empty()) {
      SelectCells(metrics_.front());
      metrics_.pop_front();
      return true;
    }
    if (prefixes_begun_ == prefixes.size()) return false;
    read_.set_kind(TimeseriesRead::KIND_METRICS);
    read_.set_start(prefixes[prefixes_begun_++]);
    read_.set_end(read_.start() + '\xff');
    timeseries::v1::QueryRequest query;
    SetSpan(0, &query);
    read_.set_query(query.SerializeAsString());
    return true;
  }

  void SelectCells(const std::string& metric) {
    read_.set_kind(TimeseriesRead::KIND_SERIES_CELLS);
    read_.set_start(kv::ItemKey(metric));
    read_.set_end(kv::ItemEnd(metric));
    timeseries::v1::QueryRequest query;
    *query.mutable_conditions() = result_->selector().ConditionsFor(metric);
    SetSpan(sample_metrics_.contains(metric) ? 0 : kSeriesPauseMs, &query);
    read_.set_query(query.SerializeAsString());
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
    // Samples lie in the last level at any age, and need no cell before theirs.
    const auto cell = api::Histogram::Inspect(row.cells(0).histogram());
    if (cell.has_value() && cell->has_samples) return false;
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
    if (!result_->selector().MayHave(name, cell.kind, cell.unit)) return true;
    if (cell.kind == api::MetricKind::kSample) sample_metrics_.insert(name);
    metrics_.push_back(std::move(name));
    return true;
  }

  uint64_t BytesMax() const { return owner_->options_->timeseries.memory_bytes / 2; }

  // Brings the call's share of memory up to date, and refuses if that is too much.
  std::optional<CallResult> Account() {
    const uint64_t result_bytes = result_.has_value() ? result_->Bytes() : 0;
    const uint64_t bytes = answer_->MemoryBytes() + result_bytes +
                           metrics_.size() * api::kSeriesBytesMax +
                           sample_metrics_.size() * kSampleMetricBytes;
    owner_->bytes_ += bytes - std::exchange(bytes_, bytes);
    // Cells that can be read again get a quarter of what all else leaves, so that many calls fit.
    const uint64_t memory_bytes = owner_->options_->timeseries.memory_bytes;
    const uint64_t left = memory_bytes - std::min(memory_bytes, owner_->bytes_ - result_bytes);
    if (result_.has_value()) result_->set_room(left / 4);
    const std::optional<uint64_t> response_bytes = answer_->ResponseBytes();
    if (bytes > BytesMax() || response_bytes.value_or(0) > kSamplesResponseBytesMax) {
      return RefuseInvalid(absl::InvalidArgumentError(
          absl::StrCat("a remote read takes more than ",
                       bytes > BytesMax() ? BytesMax() : kSamplesResponseBytesMax,
                       " bytes: select fewer series or a shorter span, ",
                       response_bytes.has_value() ? "use Prometheus 2.55 or later, " : "",
                       "or add steps_only=true to the URL")));
    }
    if (owner_->bytes_ <= owner_->options_->timeseries.memory_bytes) return std::nullopt;
    return RefuseCall(absl::StatusCode::kResourceExhausted, rasputin::v1::ERROR_REASON_OVERLOADED,
                      "the remote reads of this node hold all the memory that they may: retry "
                      "later, or ask another node");
  }

  RemoteReads* const owner_;
  const CallId call_;
  SeriesPages pages_;
  const Duration leader_wait_;
  const uint64_t now_ms_;
  const Instant deadline_;
  const std::unique_ptr<ReadAnswer> answer_;
  int level_min_ = 0;  // Spans are rounded to this level at least.
  int torn_reads_ = 0;
  uint64_t bytes_ = 0;  // This is its share of the owner's.

  // These belong to the present query.
  std::optional<QueryResult> result_;
  size_t prefixes_begun_ = 0;
  std::deque<std::string> metrics_;       // Their cells have not been read yet.
  std::set<std::string> sample_metrics_;  // Their cells need no margin.
  TimeseriesRead read_;
  int span_level_ = 0;  // The span of `read_` is rounded to this level.
};

Task<CallResult> RemoteReads::ReadPrometheus(OpenCall call) {
  prometheus::ReadRequest request;
  const absl::Status parsed = ParseRemoteRead(OtlpMessage(call.request), &request);
  if (!parsed.ok()) co_return RefuseInvalid(parsed);
  absl::StatusOr<std::unique_ptr<ReadAnswer>> answer = ChooseAnswer(request);
  if (!answer.ok()) co_return RefuseInvalid(answer.status());
  const std::string name = OtlpCollection(std::exchange(call.request, {}));
  std::erase_if(outages_, [this](const auto& outage) { return outage.second <= now().boot; });
  const Duration leader_wait = outages_.contains(name) ? kOutageWait : kElectionWait;
  const Instant opened_by = std::min(call.deadline, now().boot + leader_wait);
  CallResult result;
  const auto collection = co_await items_->Resolve(name, type::v1::COLLECTION_TYPE_TIMESERIES,
                                                   AddsData::kNo, opened_by);
  if (collection.ok()) {
    Reading reading(this, *collection, call, leader_wait, *std::move(answer));
    result = co_await reading.Run(std::move(request));
  } else {
    result = collection.refusal;
  }
  const bool has_waited_in_vain = result.code == absl::StatusCode::kUnavailable ||
                                  result.code == absl::StatusCode::kDeadlineExceeded;
  if (has_waited_in_vain) result.message += "; `rasputin doctor` says what the cluster lacks";
  if (has_waited_in_vain && outages_.size() < kOutagesMax)
    outages_.try_emplace(name, now().boot + kOutageRemembered);
  co_return std::move(result);
}

}  // namespace rasputin::server
