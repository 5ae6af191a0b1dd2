// See roll_up_job.h.

#include "server/front/calls/timeseries/roll_up_job.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/cord.h"
#include "kv/timeseries/levels.h"
#include "rasputin/storage/v1/timeseries.pb.h"
#include "server/front/calls/timeseries/series_requests.h"

namespace rasputin::server {
namespace {

using storage::v1::RollUpCommand;
using storage::v1::TimeseriesRead;

// After a pass, even a range that keeps changing is left alone for so long for each series. Reading
// heads then takes less than a hundredth of a core.
constexpr Duration kPausePerSeries = std::chrono::milliseconds(1);
// This bounds the effect of a clock that is set meanwhile.
constexpr uint64_t kRestMaxMs = 3600 * 1000;
constexpr Duration kCallDuration = std::chrono::seconds(10);
constexpr int kSeriesPerCommand = 64;

// Lists the ranges that are left alone, by id and generation.
using Paused = std::set<std::pair<uint64_t, uint64_t>>;

Paused::value_type IdOf(const UpkeepRange& range) {
  return {range.descriptor.range_id(), range.descriptor.generation()};
}

// Any failure ends the pass, and so does a change of the range. Its callbacks own it.
class Pass : public std::enable_shared_from_this<Pass> {
 public:
  Pass(Items* items, TimeseriesCounters* counters, std::shared_ptr<Paused> paused,
       const UpkeepRange& range, Upkeep::Done done)
      : items_(items),
        counters_(counters),
        paused_(std::move(paused)),
        range_(range),
        done_(std::move(done)) {}

  void Read(const ClockReading& now, const std::string& start) {
    TimeseriesRead read;
    read.set_kind(TimeseriesRead::KIND_DUE_SERIES);
    read.set_start(start);
    read.set_end(range_.end);
    read.set_steps_max(items_->options().timeseries.page_steps);
    read.set_now_ms(items_->ClockVersion(now) >> 16);
    *read.mutable_levels() = LevelsOf(range_.collection);
    Send(now,
         ItemRead(kv::Operation::kTimeseriesRead, range_.collection.id(), start,
                  absl::Cord(read.SerializeAsString()), now.boot + kCallDuration),
         &page_, &Pass::OnPage);
  }

 private:
  using Step = void (Pass::*)(const ClockReading& now);

  void Send(const ClockReading& now, RangeCall call, google::protobuf::MessageLite* response,
            Step next) {
    call.pinned = range_.descriptor;
    items_->Send(now, std::move(call),
                 [self = shared_from_this(), response, next](const ClockReading& then,
                                                             const RangeAnswer& answer) {
                   if (answer.response.outcome == range::Outcome::kOk &&
                       response->ParseFromString(std::string(answer.response.body))) {
                     return (*self.*next)(then);
                   }
                   self->done_(then, self->items_->options().upkeep_period);
                 });
  }

  void OnPage(const ClockReading& now) {
    series_ += page_.series();
    due_ms_ = std::min(due_ms_, page_.due_ms());
    miscounted_ = page_.resume_key().empty() && page_.series_count() != series_;
    next_row_ = 0;
    Continue(now);
  }

  void Continue(const ClockReading& now) {
    if (next_row_ >= page_.rows_size() && !miscounted_) {
      return page_.resume_key().empty() ? Finish(now) : Read(now, page_.resume_key());
    }
    RollUpCommand command;
    *command.mutable_levels() = LevelsOf(range_.collection);
    command.set_rows_max(items_->options().timeseries.roll_up_rows);
    command.set_sets_count(std::exchange(miscounted_, false));
    command.set_series_count(series_);
    for (int i = next_row_; i < std::min(page_.rows_size(), next_row_ + kSeriesPerCommand); ++i)
      command.add_series(page_.rows(i).key());
    const std::string& key = command.series().empty() ? range_.start : command.series(0);
    Send(now,
         ItemWrite(kv::Operation::kRollUp, range_.collection.id(), key,
                   absl::Cord(command.SerializeAsString()), std::nullopt, now.boot + kCallDuration),
         &result_, &Pass::OnResult);
  }

  void OnResult(const ClockReading& now) {
    next_row_ += static_cast<int>(result_.series_done());
    series_ -= result_.series_removed();
    counters_->cells_rolled_up += result_.cells_moved();
    counters_->cells_expired += result_.cells_expired();
    Continue(now);
  }

  void Finish(const ClockReading& now) {
    const Duration pause = kPausePerSeries * static_cast<int64_t>(series_);
    if (pause > items_->options().upkeep_period && paused_->insert(IdOf(range_)).second) {
      items_->dispatcher().After(
          now, pause,
          [paused = paused_, id = IdOf(range_)](const ClockReading&) { paused->erase(id); });
    }
    if (due_ms_ == kv::kNeverMs) return done_(now, Duration::max());
    const uint64_t now_ms = items_->ClockVersion(now) >> 16;
    done_(now,
          std::chrono::milliseconds(std::clamp(due_ms_, now_ms + 1, now_ms + kRestMaxMs) - now_ms));
  }

  Items* const items_;
  TimeseriesCounters* const counters_;
  const std::shared_ptr<Paused> paused_;
  const UpkeepRange range_;
  const Upkeep::Done done_;
  storage::v1::TimeseriesPage page_;
  int next_row_ = 0;
  storage::v1::RollUpResult result_;
  uint64_t series_ = 0;
  bool miscounted_ = false;
  uint64_t due_ms_ = kv::kNeverMs;
};

}  // namespace

Upkeep::Job NewRollUpJob(Items* items, TimeseriesCounters* counters) {
  return [items, counters, paused = std::make_shared<Paused>()](
             const ClockReading& now, const UpkeepRange& range, Upkeep::Done done) {
    if (paused->count(IdOf(range)) != 0) return done(now, items->options().upkeep_period);
    std::make_shared<Pass>(items, counters, paused, range, std::move(done))->Read(now, range.start);
  };
}

}  // namespace rasputin::server
