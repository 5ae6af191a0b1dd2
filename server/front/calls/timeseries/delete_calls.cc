// See delete_calls.h.

#include "server/front/calls/timeseries/delete_calls.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "api/timeseries/series.h"
#include "client/route/full_key.h"
#include "kv/format/item_key.h"
#include "kv/timeseries/series_filter.h"
#include "range/types/formats.h"
#include "rasputin/storage/v1/timeseries.pb.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"
#include "server/front/calls/admin_message.h"
#include "server/front/calls/call_status.h"
#include "server/front/calls/timeseries/series_requests.h"

namespace rasputin::server {
namespace {

constexpr Duration kDeletionWork = std::chrono::seconds(1);
constexpr int kDeletedPerCommand = 256;

// One call. Its callbacks own it.
class Deletion : public std::enable_shared_from_this<Deletion> {
 public:
  Deletion(Items* items, TimeseriesCounters* counters, CallId id, Instant deadline)
      : items_(items), counters_(counters), id_(id), deadline_(deadline) {}

  absl::Status Parse(const absl::Cord& bytes) {
    if (absl::Status status = ParseSeriesRead(bytes, &request_); !status.ok()) return status;
    timeseries::v1::QueryRequest query;
    query.set_metric(request_.metric());
    *query.mutable_conditions() = request_.conditions();
    read_.set_kind(storage::v1::TimeseriesRead::KIND_SERIES);
    read_.set_query(query.SerializeAsString());
    read_.set_end(kv::ItemEnd(request_.metric()));
    read_.set_steps_max(items_->options().timeseries.page_steps);
    // The caller's rights were judged by the metric alone. No key is longer, even if it is escaped.
    const std::string& token = request_.page_token();
    page_.set_resume_key(token.empty() ? kv::ItemKey(request_.metric()) : token);
    if (!absl::StartsWith(page_.resume_key(), kv::ItemKey(request_.metric())) ||
        token.size() > 4 * api::kSeriesBytesMax) {
      return absl::InvalidArgumentError(
          "the page_token does not belong to this metric: pass it on unchanged");
    }
    if (absl::Status status = CheckQuery(query); !status.ok()) return status;
    return ListDoubtfulLabels();
  }

  const std::string& collection() const { return request_.collection(); }

  void Start(const ClockReading& now, const Items::Collection& collection) {
    collection_ = collection.id();
    *read_.mutable_levels() = LevelsOf(collection);
    ends_ = now.boot + std::min(kDeletionWork, (deadline_ - now.boot) / 2);
    FindLabel(now, page_.resume_key());
  }

 private:
  using Step = void (Deletion::*)(const ClockReading& now, RangeAnswer answer);

  // A condition that series without its label meet would select them all if it were misspelt.
  absl::Status ListDoubtfulLabels() {
    const std::string without_labels = kv::ItemKey(request_.metric()) + kv::ItemKey("");
    for (int place = 0; place < request_.conditions_size(); ++place) {
      kv::SeriesFilter::Conditions one;
      *one.Add() = request_.conditions(place);
      absl::StatusOr<kv::SeriesFilter> filter = kv::SeriesFilter::Make(one);
      if (!filter.ok()) return filter.status();
      std::string unused;
      if (request_.page_token().empty() && filter->Admits(without_labels, &unused))
        doubtful_.push_back(place);
    }
    return absl::OkStatus();
  }

  // Looks for a series that has the label of the last doubtful condition.
  void FindLabel(const ClockReading& now, const std::string& start) {
    if (doubtful_.empty()) return Read(now, page_.resume_key());
    timeseries::v1::QueryRequest query;
    timeseries::v1::Condition* const has_label = query.add_conditions();
    has_label->set_label(request_.conditions(doubtful_.back()).label());
    has_label->add_values("");
    has_label->set_negated(true);
    storage::v1::TimeseriesRead read = read_;
    read.set_query(query.SerializeAsString());
    Ask(now, std::move(read), start, &Deletion::OnLabelPage);
  }

  void OnLabelPage(const ClockReading& now, RangeAnswer answer) {
    const auto page = DecodeRangeAnswer<storage::v1::TimeseriesPage>(&answer);
    if (answer.response.outcome != range::Outcome::kOk) return Fail(std::move(answer));
    if (!items_->calls().Contains(id_)) return;
    has_series_ |= page.has_series();
    if (page.rows_size() == 0 && !page.resume_key().empty())
      return FindLabel(now, page.resume_key());
    if (page.rows_size() == 0 && has_series_) {
      return items_->calls().Finish(
          id_, RefuseInvalid(absl::InvalidArgumentError(absl::StrCat(
                   "no series of the metric has the label of condition ", doubtful_.back() + 1,
                   ", which would thus select them all: check its spelling with `rasputin metrics "
                   "series`, or leave it out"))));
    }
    doubtful_.pop_back();
    FindLabel(now, page_.resume_key());
  }

  void Ask(const ClockReading& now, storage::v1::TimeseriesRead read, const std::string& start,
           Step next) {
    read.set_start(start);
    items_->Send(now,
                 ItemRead(kv::Operation::kTimeseriesRead, collection_, start,
                          absl::Cord(read.SerializeAsString()), deadline_),
                 [self = shared_from_this(), next](const ClockReading& then, RangeAnswer answer) {
                   (*self.*next)(then, std::move(answer));
                 });
  }

  void Read(const ClockReading& now, const std::string& start) {
    Ask(now, read_, start, &Deletion::OnPage);
  }

  void OnPage(const ClockReading& now, RangeAnswer answer) {
    page_ = DecodeRangeAnswer<storage::v1::TimeseriesPage>(&answer);
    if (answer.response.outcome != range::Outcome::kOk) return Fail(std::move(answer));
    next_row_ = 0;
    if (!request_.dry_run() && page_.rows_size() > 0) return Delete(now);
    response_.set_series(response_.series() + page_.rows_size());
    page_.clear_rows();
    Continue(now);
  }

  void Continue(const ClockReading& now) {
    if (!items_->calls().Contains(id_)) return;
    const bool has_rows = next_row_ < page_.rows_size();
    const std::string& next = has_rows ? page_.rows(next_row_).key() : page_.resume_key();
    if (!next.empty() && now.boot < ends_) return has_rows ? Delete(now) : Read(now, next);
    response_.set_next_page_token(next);
    items_->calls().Finish(id_, OkResult(response_));
  }

  void Delete(const ClockReading& now) {
    if (!items_->calls().Contains(id_)) return;
    storage::v1::DeleteSeriesCommand command;
    command.set_rows_max(items_->options().timeseries.roll_up_rows);
    const int end = std::min(page_.rows_size(), next_row_ + kDeletedPerCommand);
    for (int i = next_row_; i < end; ++i) command.add_series(page_.rows(i).key());
    RangeCall call = ItemWrite(kv::Operation::kDeleteSeries, collection_, command.series(0),
                               absl::Cord(command.SerializeAsString()), std::nullopt, deadline_);
    call.last_key = client::FullKey(collection_, page_.rows(end - 1).key());
    items_->Send(now, std::move(call),
                 [self = shared_from_this()](const ClockReading& then, RangeAnswer answer) {
                   self->OnDeleted(then, std::move(answer));
                 });
  }

  void OnDeleted(const ClockReading& now, RangeAnswer answer) {
    const auto result = DecodeRangeAnswer<storage::v1::DeleteSeriesResult>(&answer);
    if (answer.must_split) return Read(now, page_.rows(next_row_).key());
    if (answer.response.outcome == range::Outcome::kOverloaded && has_deleted_) {
      ends_ = now.boot;  // The caller learns how far it has got, and its next call waits.
      return Continue(now);
    }
    if (answer.response.outcome != range::Outcome::kOk) return Fail(std::move(answer));
    next_row_ += static_cast<int>(result.series_done());
    response_.set_series(response_.series() + result.series_removed());
    response_.set_cells(response_.cells() + result.cells_removed());
    counters_->series_deleted += result.series_removed();
    has_deleted_ = true;
    Continue(now);
  }

  void Fail(RangeAnswer answer) {
    range::Response& response = answer.response;
    if (has_deleted_ || response.outcome == range::Outcome::kOutcomeUnknown) {
      response.outcome = range::Outcome::kOutcomeUnknown;
      response.message =
          absl::StrCat("some series may have been deleted: repeat the request; a range said: ",
                       response.message);
    }
    items_->Finish(id_, answer);
  }

  Items* const items_;
  TimeseriesCounters* const counters_;
  const CallId id_;
  const Instant deadline_;
  timeseries::v1::DeleteSeriesRequest request_;
  std::vector<int> doubtful_;  // The places of the conditions whose labels are still to be found.
  bool has_series_ = false;
  uint64_t collection_ = 0;
  Instant ends_;  // From then on, the call begins no further step.
  storage::v1::TimeseriesRead read_;
  storage::v1::TimeseriesPage page_;
  int next_row_ = 0;
  bool has_deleted_ = false;
  timeseries::v1::DeleteSeriesResponse response_;
};

}  // namespace

void DeleteCalls::Start(const ClockReading& now, CallId id, const absl::Cord& request,
                        Instant deadline) {
  const auto deletion = std::make_shared<Deletion>(items_, counters_, id, deadline);
  if (const absl::Status parsed = deletion->Parse(request); !parsed.ok())
    return items_->calls().Finish(id, RefuseInvalid(parsed));
  const auto resolve = [this, id, deletion, deadline](const ClockReading& then,
                                                      const RangeAnswer& answer) {
    if (answer.response.outcome != range::Outcome::kOk) return items_->Finish(id, answer);
    items_->Resolve(then, id, deletion->collection(), type::v1::COLLECTION_TYPE_TIMESERIES,
                    AddsData::kNo, deadline,
                    [deletion](const ClockReading& when, const Items::Collection& collection) {
                      deletion->Start(when, collection);
                    });
  };
  version_->Require(now, range::kSeriesClusterVersion, deadline, resolve);
}

}  // namespace rasputin::server
