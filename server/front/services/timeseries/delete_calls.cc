// See delete_calls.h.

#include "server/front/services/timeseries/delete_calls.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "api/route/full_key.h"
#include "api/timeseries/series.h"
#include "kv/format/item_key.h"
#include "kv/format/key.h"
#include "kv/timeseries/series_filter.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"
#include "server/front/calls/admin_message.h"
#include "server/front/calls/call_status.h"
#include "server/front/services/timeseries/erasure.h"
#include "server/front/services/timeseries/journal_access.h"
#include "server/front/services/timeseries/series_pages.h"
#include "server/front/services/timeseries/series_requests.h"
#include "server/front/tasks/waits.h"

namespace rasputin::server {
namespace {

constexpr Duration kDeletionWork = std::chrono::seconds(1);
constexpr int kDeletedPerCommand = 256;

}  // namespace

// One call.
class DeleteCalls::Deletion {
 public:
  Deletion(DeleteCalls* owner, Instant deadline) : owner_(owner), deadline_(deadline) {}

  absl::Status Parse(const absl::Cord& bytes) {
    if (absl::Status status = ParseSeriesRead(bytes, &request_); !status.ok()) return status;
    timeseries::v1::QueryRequest query;
    query.set_metric(request_.metric());
    *query.mutable_conditions() = request_.conditions();
    read_.set_kind(storage::v1::TimeseriesRead::KIND_SERIES);
    read_.set_query(query.SerializeAsString());
    read_.set_end(kv::ItemEnd(request_.metric()));
    read_.set_steps_max(owner_->options_->timeseries.page_steps);
    // Permissions were judged by the metric alone. No key is longer, even if it is
    // escaped.
    const std::string& token = request_.page_token();
    next_ = token.empty() ? kv::ItemKey(request_.metric()) : token;
    if (!absl::StartsWith(next_, kv::ItemKey(request_.metric())) ||
        token.size() > 4 * api::kSeriesBytesMax) {
      return absl::InvalidArgumentError(
          "the page_token does not belong to this metric: pass it on unchanged");
    }
    if (const std::string prefix = WaitingPrefix();
        next_.size() >= prefix.size() + sizeof(uint64_t) && absl::StartsWith(next_, prefix)) {
      sealed_run_ = kv::ReadFixed64(absl::string_view(next_).substr(prefix.size()));
      next_ = kv::ItemKey(request_.metric()) + next_.substr(prefix.size() + sizeof(uint64_t));
    }
    if (absl::Status status = CheckQuery(query); !status.ok()) return status;
    return ListDoubtfulLabels();
  }

  Task<CallResult> Run() {
    const auto collection = co_await owner_->items_->Resolve(
        request_.collection(), type::v1::COLLECTION_TYPE_TIMESERIES, AddsData::kNo, deadline_);
    if (!collection.ok()) co_return collection.refusal;
    collection_ = collection->id();
    pages_.emplace(owner_->options_, owner_->scheduler_, owner_->dispatcher_, collection_);
    *read_.mutable_levels() = LevelsOf(*collection);
    ends_ = owner_->now().boot + std::min(kDeletionWork, (deadline_ - owner_->now().boot) / 2);
    for (; !doubtful_.empty(); doubtful_.pop_back()) {
      const std::optional<CallResult> refusal = co_await FindLabel(doubtful_.back());
      if (refusal.has_value()) co_return *refusal;
    }
    const AnswerOr<bool> is_drained = co_await Drain(*collection);
    if (!is_drained.ok()) co_return Fail(is_drained);
    if (*is_drained) {
      const RangeAnswer answer = co_await DeletePages();
      if (!answer.ok()) co_return Fail(answer);
      if (next_.empty() && read_.end() != kv::ItemEnd(request_.metric())) next_ = read_.end();
    }
    if (!*is_drained || (is_early_ && !next_.empty())) {
      std::string token = WaitingPrefix();
      kv::AppendFixed64(sealed_run_, &token);
      next_ = token + next_.substr(kv::ItemKey(request_.metric()).size());
    }
    response_.set_next_page_token(next_);
    co_return OkResult(response_);
  }

 private:
  // A token that begins so names the last run that matters, and then the rest of the next key.
  std::string WaitingPrefix() const { return kv::ItemKey(request_.metric()) + "\xff\xff"; }

  // [C-55] Returns whether the journal is rid of the samples that the first call found there.
  Task<AnswerOr<bool>> Drain(Items::Collection collection) {
    if (request_.dry_run()) co_return true;
    JournalAccess journal = owner_->sender_->JournalOf(collection_);
    read_.set_start(next_);
    if (request_.page_token().empty()) {
      const AnswerOr<uint64_t> sealed = co_await journal.SealFor(read_, deadline_);
      if (!sealed.ok()) co_return static_cast<const RangeAnswer&>(sealed);
      sealed_run_ = *sealed;
    }
    const bool erases = sealed_run_ != 0 || request_.page_token().empty();
    Erasure erasure(owner_->sender_, std::move(collection), read_, deadline_);
    auto draining = erases ? erasure.Run(&sealed_run_, ends_)
                           : journal.AwaitHandover(sealed_run_, ends_, deadline_);
    const auto drained = co_await std::move(draining);
    has_erased_ = erasure.has_begun();
    is_early_ = erases && sealed_run_ != 0;
    read_.set_end(erasure.end());
    if (!drained.ok()) co_return static_cast<const RangeAnswer&>(drained);
    if (!drained->has_value()) co_return false;
    drained_ = (*drained)->runs;
    // A snapshot that has the deletion must not find the samples in the journal.
    timeseries::v1::QueryRequest later;
    later.set_at_least_version((*drained)->version);
    read_.mutable_query()->append(later.SerializeAsString());
    co_return true;
  }

  // A condition that series without its label meet would select them all if it were misspelt.
  absl::Status ListDoubtfulLabels() {
    const std::string without_labels = kv::ItemKey(request_.metric()) + kv::ItemKey("");
    for (int place = 0; place < request_.conditions_size(); ++place) {
      const timeseries::v1::Condition& given = request_.conditions(place);
      if (given.negated() && given.values().empty() && given.pattern().empty()) {
        return absl::InvalidArgumentError(
            "a negated condition without a value or a pattern spares no series: give one, or leave "
            "the condition out");
      }
      kv::SeriesFilter::Conditions one;
      *one.Add() = given;
      absl::StatusOr<kv::SeriesFilter> filter = kv::SeriesFilter::Make(one);
      if (!filter.ok()) return filter.status();
      std::string unused;
      if (request_.page_token().empty() && filter->Admits(without_labels, &unused))
        doubtful_.push_back(place);
    }
    return absl::OkStatus();
  }

  // Looks for a series that has the label of a condition. Refuses if there are only others.
  Task<std::optional<CallResult>> FindLabel(int place) {
    timeseries::v1::QueryRequest query;
    timeseries::v1::Condition* const has_label = query.add_conditions();
    has_label->set_label(request_.conditions(place).label());
    has_label->add_values("");
    has_label->set_negated(true);
    storage::v1::TimeseriesRead read = read_;
    read.set_query(query.SerializeAsString());
    for (std::string start = next_; !start.empty();) {
      const auto page = co_await Read(read, start);
      if (!page.ok()) co_return Fail(page);
      has_series_ |= page->has_series();
      if (page->rows_size() > 0) co_return std::nullopt;
      start = page->resume_key();
    }
    if (!has_series_) co_return std::nullopt;
    co_return RefuseInvalid(absl::InvalidArgumentError(absl::StrCat(
        "no series of the metric has the label of condition ", place + 1,
        ", which would thus select them all: check its spelling with `rasputin metrics series`, "
        "or leave it out")));
  }

  Task<AnswerOr<storage::v1::TimeseriesPage>> Read(storage::v1::TimeseriesRead read,
                                                   const std::string& start) {
    read.set_start(start);
    return pages_->Read(std::move(read), deadline_);
  }

  Task<RangeAnswer> DeletePages() {
    while (true) {
      const auto page = co_await Read(read_, next_);
      if (!page.ok()) co_return page;
      if (request_.dry_run() || page->rows().empty()) {
        response_.set_series(response_.series() + page->rows_size());
        next_ = page->resume_key();
      } else {
        const RangeAnswer answer = co_await DeleteRows(&*page);
        if (answer.must_split) continue;
        // The caller learns how far it has got, and its next call waits.
        if (answer.outcome() == range::Outcome::kOverloaded && has_deleted_) break;
        if (!answer.ok()) co_return answer;
      }
      if (next_.empty() || owner_->now().boot >= ends_) break;
    }
    co_return RangeAnswer();
  }

  // Sends one command at least, and more while there is time.
  Task<RangeAnswer> DeleteRows(const storage::v1::TimeseriesPage* page) {
    int row = 0;
    next_ = page->rows(row).key();
    do {
      const auto result = co_await Shield(&owner_->tasks_, owner_->Send(CommandFor(*page, row)));
      if (!result.ok()) co_return result;
      response_.set_series(response_.series() + result->series_removed());
      response_.set_cells(response_.cells() + result->cells_removed());
      has_deleted_ = true;
      row += static_cast<int>(result->series_done());
      next_ = row < page->rows_size() ? page->rows(row).key() : page->resume_key();
    } while (row < page->rows_size() && owner_->now().boot < ends_);
    co_return RangeAnswer();
  }

  RangeCall CommandFor(const storage::v1::TimeseriesPage& page, int first_row) const {
    storage::v1::DeleteSeriesCommand command;
    command.set_rows_max(owner_->options_->timeseries.roll_up_rows);
    command.mutable_drained()->Add(drained_.begin(), drained_.end());
    command.set_is_early(true);
    const int end = std::min(page.rows_size(), first_row + kDeletedPerCommand);
    for (int i = first_row; i < end; ++i) command.add_series(page.rows(i).key());
    RangeCall call = ItemWrite(kv::Operation::kDeleteSeries, collection_, command.series(0),
                               absl::Cord(command.SerializeAsString()), std::nullopt, deadline_);
    call.last_key = api::FullKey(collection_, page.rows(end - 1).key());
    return call;
  }

  CallResult Fail(RangeAnswer answer) const {
    range::Response& response = answer.response;
    if (has_deleted_ || has_erased_ || response.outcome == range::Outcome::kOutcomeUnknown) {
      response.outcome = range::Outcome::kOutcomeUnknown;
      response.message = absl::StrCat(
          "some series may have been deleted: repeat the request, because more of "
          "their samples may still go; a range said: ",
          response.message);
    }
    return ToCallResult(answer, *owner_->router_);
  }

  DeleteCalls* const owner_;
  const Instant deadline_;
  timeseries::v1::DeleteSeriesRequest request_;
  std::vector<int> doubtful_;  // The places of the conditions whose labels are still to be found.
  bool has_series_ = false;
  uint64_t collection_ = 0;
  Instant ends_;  // From then on, the call begins no further step.
  storage::v1::TimeseriesRead read_;
  std::optional<SeriesPages> pages_;
  uint64_t sealed_run_ = 0;
  bool is_early_ = false;  // It does not wait for the handover of the runs up to that one.
  std::vector<storage::v1::LaneRun> drained_;
  std::string next_;  // The call goes on at this key. It is empty behind the last series.
  bool has_deleted_ = false;
  bool has_erased_ = false;
  timeseries::v1::DeleteSeriesResponse response_;
};

Task<CallResult> DeleteCalls::DeleteSeries(OpenCall call) {
  Deletion deletion(this, call.deadline);
  const absl::Status parsed = deletion.Parse(std::exchange(call.request, {}));
  if (!parsed.ok()) co_return RefuseInvalid(parsed);
  co_return co_await deletion.Run();
}

Task<AnswerOr<storage::v1::DeleteSeriesResult>> DeleteCalls::Send(RangeCall command) {
  const auto result =
      co_await dispatcher_->Ask<storage::v1::DeleteSeriesResult>(std::move(command));
  counters_->timeseries.series_deleted += result->series_removed();
  co_return result;
}

}  // namespace rasputin::server
