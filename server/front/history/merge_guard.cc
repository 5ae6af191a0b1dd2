// See merge_guard.h.

#include "server/front/history/merge_guard.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "range/types/formats.h"
#include "server/front/history/range_closer.h"
#include "server/front/history/version_time.h"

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

// Returns true if a holder of `range` has no hold in `other`. The horizon of `other` may then pass
// his version between the check and the merge, for example because a retention moves on.
bool MayLoseHistory(const CloseResult& range, const CloseResult& other) {
  const auto& holds = range.window().holds();
  const auto& others = other.window().holds();
  return !IsGuarded(other) && std::any_of(holds.begin(), holds.end(), [&](const Hold& hold) {
    const auto same = [&hold](const Hold& one) { return one.holder() == hold.holder(); };
    return hold.holder() != kHolder && hold.until() > range.floor() &&
           std::none_of(others.begin(), others.end(), same);
  });
}

}  // namespace

struct MergeGuard::Pair {
  std::array<range::RangeDescriptor, 2> ranges;
  std::array<CloseResult, 2> windows;
  int unanswered = 2;
  RangeAnswer answer;
  Instant deadline;
  Dispatcher::Done done;
};

MergeGuard::MergeGuard(const FrontOptions* options, const ClusterVersion* cluster_version,
                       Dispatcher* dispatcher)
    : options_(options->history), cluster_version_(cluster_version), dispatcher_(dispatcher) {}

void MergeGuard::Check(const ClockReading& now, const range::RangeDescriptor& left,
                       const range::RangeDescriptor& right, Instant deadline,
                       Dispatcher::Done done) {
  if (cluster_version_->in_force() < range::kTransactionsClusterVersion || left.dropped() ||
      right.dropped()) {
    return done(now, RangeAnswer());
  }
  const auto pair = std::make_shared<Pair>();
  pair->ranges = {left, right};
  pair->deadline = deadline;
  pair->done = std::move(done);
  for (const size_t side : {0, 1}) {
    dispatcher_->Send(now, CloseCall({}, pair->ranges[side].start_key(), deadline),
                      [this, pair, side](const ClockReading& when, RangeAnswer answer) {
                        pair->windows[side] = ReadCloseResult(&answer);
                        if (answer.response.outcome != Outcome::kOk) {
                          pair->answer = std::move(answer);
                        }
                        if (--pair->unanswered == 0) Judge(when, *pair);
                      });
  }
}

void MergeGuard::Judge(const ClockReading& now, const Pair& pair) {
  RangeAnswer answer = pair.answer;
  if (answer.response.outcome != Outcome::kOk) return pair.done(now, std::move(answer));
  // A subscription that keeps up has moved past a version after this time.
  const Duration passing = options_.subscription_hold + 3 * options_.renewal_period;
  for (const size_t side : {0, 1}) {
    const CloseResult& own = pair.windows[side];
    const bool needed = WouldLoseHistory(pair.windows[1 - side], own);
    const bool unsure = !needed && MayLoseHistory(pair.windows[1 - side], own);
    if (!needed && !unsure && !IsGuarded(own)) continue;
    // A hold that has done its work only has to outlast the merge.
    storage::v1::CloseCommand command;
    command.mutable_hold()->set_holder(kHolder);
    command.mutable_hold()->set_sequence(own.floor());
    command.mutable_hold()->set_from(needed ? own.horizon() : pair.windows[1 - side].horizon());
    command.mutable_hold()->set_duration_ms(
        WholeMs(needed ? 2 * passing : 2 * options_.renewal_period));
    RangeCall call = CloseCall(command, pair.ranges[side].start_key(), pair.deadline);
    if (unsure) {
      auto check_again = [this, pair](const ClockReading& when, const RangeAnswer&) {
        Check(when, pair.ranges[0], pair.ranges[1], pair.deadline, pair.done);
      };
      return dispatcher_->Send(now, std::move(call), std::move(check_again));
    }
    dispatcher_->Send(now, std::move(call), [](const ClockReading&, const RangeAnswer&) {});
    if (!needed) continue;
    answer.response.outcome = Outcome::kFailedPrecondition;
    answer.response.retry_after = options_.renewal_period;
    answer.response.message =
        absl::StrCat("a snapshot or a subscription needs history of range ",
                     pair.ranges[1 - side].range_id(), " from before that of range ",
                     pair.ranges[side].range_id(), " begins: try again when it has ended, or in ",
                     std::chrono::ceil<std::chrono::seconds>(passing).count(), " s");
  }
  pair.done(now, std::move(answer));
}

}  // namespace rasputin::server
