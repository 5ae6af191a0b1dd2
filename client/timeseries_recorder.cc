// See timeseries_recorder.h.

#include "client/timeseries_recorder.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "api/timeseries/cell_parts.h"
#include "api/timeseries/series.h"
#include "api/timeseries/value_counter.h"
#include "client/cancellation.h"
#include "client/internal/exit_flush.h"
#include "client/internal/fork_guard.h"
#include "client/internal/quiet_thread.h"
#include "client/internal/repeat_status.h"
#include "client/internal/request_stamp.h"
#include "client/status.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"

namespace rasputin::client {
namespace {

using timeseries::v1::Cell;

// Holds the cells that wait to be sent, and counts losses.
class Backlog {
 public:
  explicit Backlog(uint64_t bytes_max) : bytes_max_(bytes_max) {}

  void Push(const Cell& cell) {
    std::string bytes = cell.SerializeAsString();
    std::unique_lock<std::mutex> lock(mutex_);
    if (bytes_ + bytes.size() > bytes_max_) {
      lock.unlock();
      return Lose(cell.histogram().count(),
                  absl::ResourceExhaustedError("too many cells wait for the cluster: check that it "
                                               "serves, or raise backlog_bytes_max"));
    }
    bytes_ += bytes.size();
    cells_.push_back(std::move(bytes));
    waiting_ += cell.histogram().count();
  }

  size_t size() const {
    const std::lock_guard<std::mutex> lock(mutex_);
    return cells_.size();
  }

  // There must be a cell.
  std::string Pop() {
    const std::lock_guard<std::mutex> lock(mutex_);
    std::string bytes = std::move(cells_.front());
    cells_.pop_front();
    bytes_ -= bytes.size();
    return bytes;
  }

  void Lose(uint64_t values, const absl::Status& cause) {
    const std::lock_guard<std::mutex> lock(mutex_);
    lost_ += values;
    unreported_ += values;
    cause_.Update(cause);
  }

  // Notes that a cell from Pop is stored or lost.
  void Settle(const Cell& cell) { waiting_ -= cell.histogram().count(); }

  uint64_t lost() const { return lost_; }
  // Counts the values that wait, and the lost ones that TakeCause has not reported.
  uint64_t unconfirmed() const { return waiting_ + unreported_; }
  absl::Status TakeCause() {
    const std::lock_guard<std::mutex> lock(mutex_);
    unreported_ = 0;
    return std::exchange(cause_, absl::OkStatus());
  }

 private:
  const uint64_t bytes_max_;
  mutable std::mutex mutex_;
  std::deque<std::string> cells_;
  uint64_t bytes_ = 0;
  std::atomic<uint64_t> waiting_{0};
  std::atomic<uint64_t> lost_{0};
  std::atomic<uint64_t> unreported_{0};
  absl::Status cause_;
};

// Stands between a recorder and the child of a fork, which lacks its thread.
class RecorderGuard : public ThreadGuard {
 public:
  explicit RecorderGuard(const ClientLogger& logger) : logger_(logger) {}

  // Adding cannot fail, so the first lost value gives a warning.
  void WarnOnce() {
    if (warned_.exchange(true)) return;
    logger_.Write(ClientLogger::Severity::kWarning,
                  absl::StrCat("a recorder loses its values: ", Check().message()));
  }

 private:
  const ClientLogger logger_;
  std::atomic<bool> warned_{false};
};

class CountingSeries final : public TimeseriesRecorder::Series {
 public:
  CountingSeries(Cell named, uint64_t interval_ms, Backlog* backlog, RecorderGuard* guard)
      : named_(std::move(named)), interval_ms_(interval_ms), backlog_(backlog), guard_(guard) {}

  void Add(double value) override {
    if (guard_->IsInherited()) return guard_->WarnOnce();
    if (!api::IsRecordable(value)) {
      return backlog_->Lose(
          1, InvalidRequestError(
                 "a value is NaN, infinite or further than 2^64 from 0: leave it out"));
    }
    const std::lock_guard<std::mutex> lock(mutex_);
    const uint64_t now_ms = NowMs();
    if (HasEnded(now_ms)) Close(now_ms);
    values_.Add(value, now_ms);
    held_.store(held() + 1, std::memory_order_relaxed);
  }

  // Counts the values that the backlog does not have yet.
  uint64_t held() const { return held_.load(std::memory_order_relaxed); }

  void HandOver(bool unfinished_too) {
    const std::lock_guard<std::mutex> lock(mutex_);
    const uint64_t now_ms = NowMs();
    if (unfinished_too || HasEnded(now_ms)) Close(now_ms);
  }

 private:
  // This also holds if the clock was set back.
  bool HasEnded(uint64_t now_ms) const { return now_ms - start_ms_ >= interval_ms_; }

  void Close(uint64_t now_ms) {
    start_ms_ = now_ms - now_ms % interval_ms_;
    if (values_.empty()) return;
    Cell cell = named_;
    values_.MoveTo(cell.mutable_histogram());
    cell.set_time_ms(cell.histogram().last_time_ms());
    backlog_->Push(cell);
    held_ = 0;
  }

  const Cell named_;
  const uint64_t interval_ms_;
  Backlog* const backlog_;
  RecorderGuard* const guard_;
  std::mutex mutex_;
  uint64_t start_ms_ = 0;
  api::ValueCounter values_;
  std::atomic<uint64_t> held_{0};
};

}  // namespace

class TimeseriesRecorder::Impl {
 public:
  Impl(Timeseries* client, const RecorderOptions& options)
      : client_(client->With({})),
        interval_(std::max(options.interval, std::chrono::milliseconds(1))),
        series_max_(options.series_max),
        backlog_(options.backlog_bytes_max) {
    request_.set_collection(options.collection);
    sender_ = StartQuietThread("recorder", [this] {
      // The rounds are not aligned with the intervals, so that programs do not all send at once.
      while (!stopped_.Await(std::chrono::steady_clock::now() + interval_))
        Send(/*unfinished_too=*/false).IgnoreError();
      if (exiting_) Send(/*unfinished_too=*/true).IgnoreError();
      sender_ended_ = true;
    });
    const auto is_sending = [this] {
      exiting_ = true;
      stopped_.Cancel();
      return !sender_ended_;
    };
    exit_flush_.emplace(client_.options().logger, "values of a recorder", is_sending,
                        [this] { return Unconfirmed(); });
  }

  ~Impl() {
    exit_flush_.reset();
    stopped_.Cancel();
    sender_.join();
    absl::Status status = Send(/*unfinished_too=*/true);
    const uint64_t count = backlog_.unconfirmed();
    status.Update(backlog_.TakeCause());
    if (!status.ok()) {
      client_.options().logger.Write(
          ClientLogger::Severity::kWarning,
          absl::StrCat("a recorder has given up ", count,
                       " values; flush it to handle that: ", status.message()));
    }
  }

  absl::Status Flush() {
    if (guard_.IsInherited()) return guard_.Check();
    const absl::Status waiting = Send(/*unfinished_too=*/true);
    return waiting.ok() ? backlog_.TakeCause() : waiting;
  }

  absl::StatusOr<Series*> GetSeries(Cell named) {
    if (guard_.IsInherited()) return guard_.Check();
    const absl::StatusOr<std::string> key = api::SeriesKey(named);
    if (!key.ok()) return InvalidRequestError(std::string(key.status().message()));
    const std::lock_guard<std::mutex> lock(series_mutex_);
    if (series_.size() >= series_max_ && series_.count(*key) == 0) {
      return InvalidRequestError(
          absl::StrCat("the recorder has ", series_max_,
                       " series: use labels with fewer values, or raise series_max"));
    }
    return &series_.try_emplace(*key, std::move(named), interval_.count(), &backlog_, &guard_)
                .first->second;
  }

  // Returns why cells still wait.
  absl::Status Send(bool unfinished_too) {
    const std::lock_guard<std::mutex> lock(send_mutex_);
    for (CountingSeries* series : ListSeries()) series->HandOver(unfinished_too);
    absl::Status status = request_.cells().empty() ? absl::OkStatus() : SendRequest();
    for (size_t left = backlog_.size(); status.ok() && left > 0; status = SendRequest()) {
      for (size_t cells = 0, bytes = 0;
           left > 0 && cells < api::kRecordCellsMax && bytes < api::kRecordBytesMax / 2;
           ++cells, --left) {
        const std::string cell = backlog_.Pop();
        (void)request_.add_cells()->ParseFromString(cell);
        bytes += cell.size();
      }
    }
    return status;
  }

  Backlog& backlog() { return backlog_; }
  const ThreadGuard& guard() const { return guard_; }

 private:
  uint64_t Unconfirmed() {
    uint64_t count = backlog_.unconfirmed();
    const std::unique_lock<std::mutex> lock(series_mutex_, std::try_to_lock);
    if (!lock.owns_lock()) return count;
    for (const auto& entry : series_) count += entry.second.held();
    return count;
  }

  std::vector<CountingSeries*> ListSeries() {
    const std::lock_guard<std::mutex> lock(series_mutex_);
    std::vector<CountingSeries*> all;
    for (auto& entry : series_) all.push_back(&entry.second);
    return all;
  }

  // After an error the request stays as it is, because a part of it may count already.
  absl::Status SendRequest() {
    const absl::StatusOr<timeseries::v1::RecordResponse> response = client_.Record(request_, &id_);
    if (response.ok()) {
      for (const timeseries::v1::Refusal& refusal : response->refusals()) {
        for (const int place : refusal.cells()) {
          if (place < 0 || place >= request_.cells_size()) continue;
          backlog_.Lose(request_.cells(place).histogram().count(),
                        UnmetConditionError(refusal.message()));
        }
      }
    } else if (id_.client_id() != 0 ||
               (!OutcomeIsUnknown(response.status()) && MayPass(response.status()))) {
      return response.status();
    } else {
      for (const Cell& cell : request_.cells())
        backlog_.Lose(cell.histogram().count(), response.status());
    }
    for (const Cell& cell : request_.cells()) backlog_.Settle(cell);
    request_.clear_cells();
    return absl::OkStatus();
  }

  Timeseries client_;
  RecorderGuard guard_{client_.options().logger};
  const std::chrono::milliseconds interval_;
  const uint64_t series_max_;
  Backlog backlog_;
  std::mutex series_mutex_;
  std::map<std::string, CountingSeries> series_;
  std::mutex send_mutex_;  // It guards the request and its id.
  timeseries::v1::RecordRequest request_;
  type::v1::RequestId id_;
  Cancellation stopped_;
  std::atomic<bool> exiting_{false};
  std::atomic<bool> sender_ended_{false};
  std::thread sender_;
  std::optional<ExitFlush> exit_flush_;
};

TimeseriesRecorder::TimeseriesRecorder(Timeseries* client, const RecorderOptions& options)
    : impl_(std::make_unique<Impl>(client, options)) {}

TimeseriesRecorder::~TimeseriesRecorder() {
  if (impl_->guard().IsInherited()) Abandon(&impl_);
}

absl::StatusOr<TimeseriesRecorder::Series*> TimeseriesRecorder::GetSeries(
    const std::string& metric, const std::map<std::string, std::string>& labels) {
  Cell named;
  named.set_metric(metric);
  named.mutable_labels()->insert(labels.begin(), labels.end());
  return impl_->GetSeries(std::move(named));
}

absl::Status TimeseriesRecorder::Flush() { return impl_->Flush(); }

uint64_t TimeseriesRecorder::lost() const { return impl_->backlog().lost(); }

}  // namespace rasputin::client
