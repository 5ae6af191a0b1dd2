// See leaderless_ranges.h.

#include "server/front/routing/leaderless_ranges.h"

#include <algorithm>

namespace rasputin::server {
namespace {

// A call that waits fails more often than this, even if the range's stores are silent.
constexpr Duration kOutageMemory = std::chrono::seconds(3);

}  // namespace

bool LeaderlessRanges::OnFailure(Instant now, RangeId range) {
  if (now >= next_sweep_) {
    next_sweep_ = now + kDownAfter;
    std::erase_if(ranges_, [now](const auto& one) {
      return now - std::max(one.second.last_failure, one.second.next_poll) > kOutageMemory;
    });
  }
  Outage& outage = ranges_.try_emplace(range, Outage{now, now}).first->second;
  outage.last_failure = now;
  return now - outage.began >= kDownAfter;
}

Instant LeaderlessRanges::NextPoll(Instant now, RangeId range, Instant wanted, Instant deadline) {
  Instant& next = ranges_.at(range).next_poll;
  const Instant at = std::max(wanted, next);
  if (at >= deadline) return deadline;
  next = std::max(next, now) + kPollInterval;
  return at;
}

bool LeaderlessRanges::Forget(RangeId range) {
  const auto outage = ranges_.extract(range);
  return !outage.empty() && outage.mapped().next_poll != Instant::min();
}

}  // namespace rasputin::server
