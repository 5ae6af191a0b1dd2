// See merge_guard.h.

#include "server/front/history/merge_guard.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "server/front/history/range_closer.h"
#include "server/front/history/version_time.h"
#include "server/front/tasks/waits.h"

namespace rasputin::server {

using range::Outcome;
using storage::v1::CloseResult;
using storage::v1::Hold;

namespace {

// The guards of all nodes share this holder.
constexpr uint64_t kHolder = 1;

bool IsGuarded(const CloseResult& range) {
  const auto& holds = range.window().holds();
  return std::any_of(holds.begin(), holds.end(),
                     [](const Hold& hold) { return hold.holder() == kHolder; });
}

// Returns true if a client holds history of `range` which `other` lacks, or is about to lose.
bool WouldLoseHistory(const CloseResult& range, const CloseResult& other) {
  const bool open = other.window().retention_ms() != 0 || other.window().holds_size() > 0;
  const auto& holds = range.window().holds();
  return std::any_of(holds.begin(), holds.end(), [&](const Hold& hold) {
    if (hold.holder() == kHolder || hold.until() <= range.floor()) return false;
    return !open || std::max(hold.from(), range.horizon()) < other.horizon();
  });
}

// Returns true if a holder of `range` has no protected timestamp in `other`. The horizon of `other`
// may then pass his version between the check and the merge, as a retention moves on.
bool MayLoseHistory(const CloseResult& range, const CloseResult& other) {
  const auto& holds = range.window().holds();
  const auto& others = other.window().holds();
  return !IsGuarded(other) && std::any_of(holds.begin(), holds.end(), [&](const Hold& hold) {
    const auto same = [&hold](const Hold& one) { return one.holder() == hold.holder(); };
    return hold.holder() != kHolder && hold.until() > range.floor() &&
           std::none_of(others.begin(), others.end(), same);
  });
}

RangeCall GuardCall(const range::RangeDescriptor& range, uint64_t floor, uint64_t from,
                    Duration lasts, Instant deadline, bool indexes) {
  storage::v1::CloseCommand command;
  command.set_indexes(indexes);
  command.mutable_hold()->set_holder(kHolder);
  command.mutable_hold()->set_sequence(floor);
  command.mutable_hold()->set_from(from);
  command.mutable_hold()->set_duration_ms(WholeMs(lasts));
  return CloseCall(command, range.start_key(), deadline);
}

}  // namespace

Task<RangeAnswer> MergeGuard::Check(range::RangeDescriptor left, range::RangeDescriptor right,
                                    Instant deadline) {
  if (left.dropped() || right.dropped()) co_return RangeAnswer();
  const Pair<range::RangeDescriptor> ranges = {std::move(left), std::move(right)};
  while (true) {
    const AnswerOr<Pair<CloseResult>> windows = co_await ReadWindows(ranges, deadline);
    if (!windows.ok()) co_return windows;
    const std::optional<RangeAnswer> verdict = co_await Guard(ranges, *windows, deadline);
    if (verdict.has_value()) co_return *verdict;
  }
}

Task<AnswerOr<MergeGuard::Pair<CloseResult>>> MergeGuard::ReadWindows(
    Pair<range::RangeDescriptor> ranges, Instant deadline) {
  std::vector<Task<RangeAnswer>> reads;
  for (const range::RangeDescriptor& range : ranges) {
    reads.push_back(dispatcher_->Send(CloseCall({}, range.start_key(), deadline)));
  }
  const std::vector<RangeAnswer> answers = co_await WhenAll(scheduler_, std::move(reads));
  Pair<CloseResult> windows;
  for (size_t side = 0; side < 2; ++side) {
    const AnswerOr<CloseResult> window = ReadCloseResult(answers[side]);
    if (!window.ok()) co_return window;
    windows[side] = *window;
  }
  co_return windows;
}

Task<std::optional<RangeAnswer>> MergeGuard::Guard(Pair<range::RangeDescriptor> ranges,
                                                   Pair<CloseResult> windows, Instant deadline) {
  const Duration renewal = options_->history.renewal_period;
  // A subscription that keeps up has moved past a version after this time.
  const Duration passing = options_->history.subscription_hold + 3 * renewal;
  RangeAnswer verdict;
  for (size_t side = 0; side < 2; ++side) {
    const CloseResult& own = windows[side];
    const CloseResult& other = windows[1 - side];
    const bool needed = WouldLoseHistory(other, own);
    const bool unsure = !needed && MayLoseHistory(other, own);
    if (!needed && !unsure && !IsGuarded(own)) continue;
    // A protected timestamp that has done its work only has to outlast the merge.
    RangeCall call = GuardCall(ranges[side], own.floor(), (needed ? own : other).horizon(),
                               2 * (needed ? passing : renewal), deadline, closer_->Indexes());
    if (unsure) {
      co_await dispatcher_->Send(std::move(call));
      co_return std::nullopt;
    }
    // The command leaves before any of the merge, and nobody waits for its answer.
    dispatcher_->Send(now(), std::move(call), Promise<RangeAnswer>(scheduler_));
    if (!needed) continue;
    verdict = RefusedAnswer(
        Outcome::kFailedPrecondition,
        absl::StrCat("a snapshot or a subscription needs history of range ",
                     ranges[1 - side].range_id(), " from before that of range ",
                     ranges[side].range_id(), " begins: try again when it has ended, or in ",
                     std::chrono::ceil<std::chrono::seconds>(passing).count(), " s"));
    verdict.response.retry_after = renewal;
  }
  co_return verdict;
}

}  // namespace rasputin::server
