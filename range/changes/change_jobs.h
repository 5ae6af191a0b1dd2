// The jobs in which the change server reads the engine.
//
// Each owns what it needs, and calls `done` in the turn's thread when it is finished.

#ifndef RASPUTIN_RANGE_CHANGES_CHANGE_JOBS_H_
#define RASPUTIN_RANGE_CHANGES_CHANGE_JOBS_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "kv/changes/change.h"
#include "kv/changes/watched_interval.h"
#include "kv/engine/engine.h"
#include "kv/engine/value_watch.h"
#include "kv/range_state/range_scope.h"
#include "range/changes/catch_ups.h"
#include "range/types/readers.h"
#include "range/types/unread_value.h"

namespace rasputin::range {

// The result of one read of a catch-up.
struct CaughtUp {
  kv::ChangePage page;
  absl::StatusOr<kv::ChangePosition> next;
  std::optional<UnreadValue> unread;
  uint64_t steps = 0;
};

// Reads a view, because the horizon may pass `from` while the job runs.
class CatchUpJob final : public Job {
 public:
  using Done = std::function<void(consensus::Instant now, CatchUps::Loan loan, CaughtUp result)>;

  CatchUpJob(const kv::Engine& engine, CatchUps::Loan loan, kv::ChangePosition from,
             kv::ChangePage page, int64_t steps, Done done)
      : view_(engine.NewView()),
        loan_(std::move(loan)),
        from_(std::move(from)),
        steps_(steps),
        result_{std::move(page), from_, {}, 0},
        done_(std::move(done)) {}

  void Run() override {
    const kv::ValueWatch watch;
    int64_t left = steps_;
    result_.next = loan_.catch_up.Read(*view_, from_, &result_.page, &left);
    result_.unread = UnreadValue::SeenBy(watch);
    result_.steps = static_cast<uint64_t>(steps_ - left);
  }

  absl::Status Finish(const consensus::ClockReading& now) override {
    if (!result_.next.ok() && !result_.unread.has_value()) return result_.next.status();
    done_(now.boot, std::move(loan_), std::move(result_));
    return absl::OkStatus();
  }

 private:
  const std::shared_ptr<const kv::Engine> view_;
  CatchUps::Loan loan_;
  const kv::ChangePosition from_;
  const int64_t steps_;
  CaughtUp result_;
  const Done done_;
};

// Loads the rows that the next update of a watched interval will read. That update stays in the
// turn, because it must be ordered with the changes that are applied.
class WatchLoadJob final : public Job {
 public:
  WatchLoadJob(const kv::Engine* engine, const kv::RangeScope& scope, kv::WatchedInterval watched,
               int64_t steps, std::function<void()> done)
      : engine_(engine), watched_(std::move(watched)), steps_(steps), done_(std::move(done)) {
    scope_.floor = scope.floor;
    scope_.item_type = scope.item_type;
  }

  // The update in the turn will meet an error again.
  void Run() override { watched_.Update(scope_, *engine_, &steps_).IgnoreError(); }

  absl::Status Finish(const consensus::ClockReading& /*now*/) override {
    done_();
    return absl::OkStatus();
  }

 private:
  const kv::Engine* const engine_;
  kv::RangeScope scope_;
  kv::WatchedInterval watched_;
  int64_t steps_;
  const std::function<void()> done_;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_CHANGES_CHANGE_JOBS_H_
