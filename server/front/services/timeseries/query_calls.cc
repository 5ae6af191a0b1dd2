// See query_calls.h.

#include "server/front/services/timeseries/query_calls.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "api/route/full_key.h"
#include "api/timeseries/series.h"
#include "kv/format/item_key.h"
#include "kv/timeseries/point_total.h"
#include "kv/timeseries/series_filter.h"
#include "rasputin/storage/v1/timeseries.pb.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"
#include "server/front/calls/call_status.h"
#include "server/front/services/timeseries/query_answer.h"
#include "server/front/services/timeseries/series_answers.h"
#include "server/front/services/timeseries/series_pages.h"
#include "server/front/services/timeseries/series_requests.h"

namespace rasputin::server {
namespace {

using storage::v1::TimeseriesRead;

// No key of a series is longer, even if all its bytes are escaped.
constexpr size_t kTokenBytesMax = 3 * api::kSeriesBytesMax;

// No text in UTF-8 has the byte ff.
absl::Status SelectPrefix(const std::string& prefix, TimeseriesRead* read) {
  const std::string escaped = kv::ItemKey(prefix);
  read->set_start(escaped.substr(0, escaped.size() - 2));
  read->set_end(read->start() + '\xff');
  return prefix.empty() ? absl::OkStatus() : CheckItemName("metric", prefix);
}

// A first step that is shorter than the window of a total may lack series that report seldom.
uint64_t LookBackMs(const timeseries::v1::QueryRequest& query, const kv::CellLevels& levels,
                    uint64_t now_ms) {
  uint64_t end_ms = query.to_ms() == 0 ? now_ms : std::min(now_ms, query.to_ms());
  if (query.step_ms() != 0) end_ms = std::min(end_ms, query.from_ms() + query.step_ms());
  const uint64_t window_ms = kv::TotalWindowMs(levels);
  return end_ms < query.from_ms() + window_ms ? window_ms : 0;
}

}  // namespace

// One call.
class QueryCalls::Reading {
 public:
  Reading(QueryCalls* owner, Instant deadline) : owner_(owner), deadline_(deadline) {}
  ~Reading() { Hold(0); }

  absl::Status Parse(Rpc rpc, const absl::Cord& bytes) {
    if (rpc == Rpc::kTimeseriesQuery) return ParseQuery(bytes);
    return rpc == Rpc::kTimeseriesScan ? ParseScan(bytes) : ParseList(bytes);
  }

  Task<CallResult> Run(CallId id) {
    const auto found = co_await owner_->items_->Resolve(name_, type::v1::COLLECTION_TYPE_TIMESERIES,
                                                        AddsData::kNo, deadline_);
    if (!found.ok()) co_return found.refusal;
    Prepare(*found);
    const Stretch whole{read_.start(), read_.end()};
    int attempts = 0;
    do {
      if (attempts++ == kTornReadsMax) co_return RefuseTornRead();
      Begin(whole);
      for (size_t stretch = 0; stretch < stretches_.size() && GoesOn(); ++stretch) {
        running_.Spawn(ReadStretch(stretch));
        co_await running_.AwaitAtMost(owner_->options_->timeseries.query_ranges_max - 1);
      }
      co_await running_.Join();
    } while (is_torn_ && !refusal_.has_value());
    if (refusal_.has_value()) co_return *refusal_;
    if (read_.kind() == TimeseriesRead::KIND_POINTS) co_return co_await StreamPoints(id);
    CallResult result;
    result.body = answer_->Next();
    co_return std::move(result);
  }

 private:
  struct Stretch {
    std::string start;  // The next page begins here.
    std::string end;
    storage::v1::OpenSeries open_series{};
  };

  bool GoesOn() const { return !refusal_.has_value() && !is_torn_; }

  absl::Status ParseQuery(const absl::Cord& bytes) {
    if (absl::Status status = ParseSeriesRead(bytes, &query_); !status.ok()) return status;
    name_ = query_.collection();
    read_.set_kind(TimeseriesRead::KIND_POINTS);
    read_.set_start(kv::ItemKey(query_.metric()));
    read_.set_end(kv::ItemEnd(query_.metric()));
    read_.set_at(query_.at());
    read_.set_with_totals(true);
    if (absl::Status status = CheckQuery(query_); !status.ok()) return status;
    return kv::SeriesFilter::Make(query_.conditions()).status();
  }

  absl::Status ParseScan(const absl::Cord& bytes) {
    timeseries::v1::ScanRequest scan;
    if (absl::Status status = ParseSeriesRead(bytes, &scan); !status.ok()) return status;
    name_ = scan.collection();
    read_.set_kind(TimeseriesRead::KIND_CELLS);
    read_.set_at(scan.at());
    without_journal_ = scan.without_journal();
    const std::string& token = scan.page_token();
    if (absl::Status status = SelectPrefix(scan.prefix(), &read_); !status.ok() || token.empty())
      return status;
    // The caller's permissions were judged by the prefix alone.
    if (token < read_.start() || token >= read_.end() || token.size() > kTokenBytesMax) {
      return absl::InvalidArgumentError(
          "the page_token does not belong to this prefix: pass it on unchanged");
    }
    read_.set_start(token);
    return absl::OkStatus();
  }

  absl::Status ParseList(const absl::Cord& bytes) {
    timeseries::v1::ListMetricsRequest list;
    if (absl::Status status = ParseSeriesRead(bytes, &list); !status.ok()) return status;
    name_ = list.collection();
    read_.set_kind(TimeseriesRead::KIND_SERIES);
    return SelectPrefix(list.prefix(), &read_);
  }

  void Prepare(const Items::Collection& found) {
    const TimeseriesOptions& options = owner_->options_->timeseries;
    collection_ = found.id();
    *read_.mutable_levels() = LevelsOf(found);
    read_.set_steps_max(options.page_steps);
    if (read_.kind() == TimeseriesRead::KIND_POINTS) {
      const kv::CellLevels levels(read_.levels());
      const uint64_t now_ms =
          (query_.at() == 0 ? owner_->store_->ClockVersion(owner_->now()) : query_.at()) >> 16;
      RoundQuery(levels, now_ms, &query_);
      read_.set_now_ms(now_ms);
      read_.set_look_back_ms(LookBackMs(query_, levels, now_ms));
      read_.set_query(query_.SerializeAsString());
    }
  }

  // Forgets what earlier pages have given.
  void Begin(const Stretch& whole) {
    const TimeseriesOptions& options = owner_->options_->timeseries;
    if (read_.kind() == TimeseriesRead::KIND_POINTS) {
      answer_ = NewQueryAnswer(query_, options);
    } else {
      answer_ =
          read_.kind() == TimeseriesRead::KIND_CELLS ? NewScanAnswer() : NewMetricsAnswer(options);
    }
    is_torn_ = false;
    Hold(0);
    Divide(whole);
  }

  // Any bound that a range has or had lies between two series [C-14], so the cache may be stale.
  void Divide(const Stretch& whole) {
    stretches_ = {whole};
    while (read_.kind() == TimeseriesRead::KIND_POINTS) {
      const range::RangeDescriptor* const range =
          owner_->router_->Locate(api::FullKey(collection_, stretches_.back().start));
      const std::optional<std::string> next =
          range == nullptr ? std::nullopt : KeyAfterRange(*range, whole.end);
      if (!next.has_value()) return;
      stretches_.back().end = *next;
      stretches_.push_back({*next, whole.end});
    }
  }

  const TimeseriesRead& ReadOf(const Stretch& stretch) {
    read_.set_start(stretch.start);
    read_.set_end(stretch.end);
    *read_.mutable_open_series() = stretch.open_series;
    return read_;
  }

  Task<> ReadStretch(size_t stretch) {
    SeriesPages pages(owner_->options_, owner_->scheduler_, owner_->dispatcher_, collection_);
    if (without_journal_) pages.LeaveOutJournal();
    while (true) {
      auto page = co_await pages.Read(ReadOf(stretches_[stretch]), deadline_);
      if (!page.ok()) co_return Refuse(ToCallResult(page, *owner_->router_));
      is_torn_ |= page->is_torn();
      if (is_torn_) co_return;
      const RefusalOr<bool> wants_more = Take(&*page, stretch);
      if (!wants_more.ok()) co_return Refuse(wants_more.refusal);
      if (!*wants_more || page->resume_key().empty()) co_return;
      stretches_[stretch].start = page->resume_key();
      stretches_[stretch].open_series = page->open_series();
    }
  }

  // Returns whether another page is of use.
  RefusalOr<bool> Take(storage::v1::TimeseriesPage* page, size_t stretch) {
    const absl::StatusOr<bool> more = answer_->Take(page, stretch);
    if (absl::IsInvalidArgument(more.status())) return RefuseInvalid(more.status());
    if (!more.ok()) {
      return RefuseCall(absl::StatusCode::kDataLoss, rasputin::v1::ERROR_REASON_DATA_LOSS,
                        "a range sent a malformed page: check that all nodes run the same version");
    }
    owner_->counters_->timeseries.cells_queried += page->cells();
    Hold(answer_->Bytes());
    if (owner_->bytes_ <= owner_->options_->timeseries.memory_bytes) return *more;
    return RefuseCall(absl::StatusCode::kResourceExhausted, rasputin::v1::ERROR_REASON_OVERLOADED,
                      "the queries of this node hold all the memory that they may: retry later, "
                      "or ask another node");
  }

  // Ends all stretches. The share goes at once, so that it causes no refusal of another call.
  void Refuse(CallResult refusal) {
    refusal_ = std::move(refusal);
    Hold(0);
    running_.Cancel();
  }

  void Hold(uint64_t bytes) { owner_->bytes_ += bytes - std::exchange(bytes_, bytes); }

  Task<CallResult> StreamPoints(CallId id) {
    // A client that takes nothing must not keep the memory of the points for ever.
    const Instant until = owner_->now().boot + owner_->options_->call_duration_max;
    while (owner_->now().boot < until) {
      const bool ready = owner_->calls_->Page(id, answer_->Next());
      if (!answer_->HasMore()) co_return CallResult();
      if (ready) {
        co_await owner_->Sleep(Duration(1));  // Each turn encodes one response.
      } else {
        co_await owner_->calls_->AwaitResume(id, until);
      }
    }
    co_return RefuseCall(
        absl::StatusCode::kDeadlineExceeded, rasputin::v1::ERROR_REASON_DEADLINE_EXCEEDED,
        "the points were not taken in time: read them faster, or narrow the query");
  }

  QueryCalls* const owner_;
  const Instant deadline_;
  std::string name_;
  uint64_t collection_ = 0;
  timeseries::v1::QueryRequest query_;
  TimeseriesRead read_;
  bool without_journal_ = false;
  bool is_torn_ = false;  // [C-24] The query must begin again.
  std::vector<Stretch> stretches_;
  std::unique_ptr<SeriesAnswer> answer_;
  uint64_t bytes_ = 0;  // This is its share of the owner's.
  std::optional<CallResult> refusal_;
  TaskGroup running_{owner_->scheduler_};
};

Task<CallResult> QueryCalls::Read(OpenCall call) {
  Reading reading(this, call.deadline);
  const absl::Status parsed = reading.Parse(call.rpc, std::exchange(call.request, {}));
  if (!parsed.ok()) co_return RefuseInvalid(parsed);
  co_return co_await reading.Run(call.id);
}

}  // namespace rasputin::server
