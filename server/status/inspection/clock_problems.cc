// See clock_problems.h.

#include "server/status/inspection/clock_problems.h"

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"

namespace rasputin::server {
namespace {

// Ranges that are less far ahead are not rewound.
constexpr uint64_t kWaitedOutMs = 60'000;
constexpr int kAheadRangesListed = 10;

std::string SpanText(uint64_t ms) {
  const double seconds = static_cast<double>(ms) / 1000;
  if (seconds < 120) return absl::StrFormat("%.0f s", seconds);
  if (seconds < 7200) return absl::StrFormat("%.0f minutes", seconds / 60);
  if (seconds < 172'800) return absl::StrFormat("%.0f hours", seconds / 3600);
  return absl::StrFormat("%.0f days", seconds / 86'400);
}

admin::v1::Problem UnconfirmedJump(uint64_t store, int64_t jump_ms) {
  return MakeProblem(
      "clock-unconfirmed", store,
      absl::StrCat("The clock of store ", store, " has jumped ", SpanText(std::abs(jump_ms)),
                   jump_ms > 0 ? " ahead" : " back",
                   ", and nobody has confirmed that. The store goes on with its former time, ",
                   jump_ms > 0 ? "so expiry and retention are held back by as much."
                               : "and refuses writes of clients whose clocks are far behind it."),
      "If the clock is wrong, set it and restart the node. If it is right, start the other nodes, "
      "or restart this one with --confirm-date=YYYY-MM-DD and today's date. All data whose time "
      "has then come is deleted. This command shows a machine's clock:",
      "timedatectl");
}

admin::v1::Problem RangesInFuture(const std::set<uint64_t>& ranges, uint64_t ahead_ms) {
  const bool one = ranges.size() == 1;
  admin::v1::Problem problem = MakeProblem(
      "range-in-the-future", 0,
      absl::StrCat(
          "The versions of ", NameIds("range", ranges), " lie ", one ? "" : "up to ",
          SpanText(ahead_ms), " in the future. Transactions and snapshots are refused there",
          ahead_ms > kWaitedOutMs ? ", perhaps also writes," : ",", " and nothing expires."),
      ahead_ms <= kWaitedOutMs
          ? "A clock was ahead, or is behind now. Set it, and the problem ends when that time has "
            "passed. This command shows a machine's clock:"
          : "A clock was ahead, or is behind now. Set all clocks. If the problem stays, restart "
            "each node with --rewind-versions --confirm-date=YYYY-MM-DD and today's date, as "
            "docs/operate/disasters.md describes. This command shows a machine's clock:",
      "timedatectl");
  for (const uint64_t range : ranges) {
    if (problem.range_ids_size() < kAheadRangesListed) problem.add_range_ids(range);
  }
  return problem;
}

}  // namespace

void FindClockProblems(const Survey& survey, Problems* problems) {
  std::set<uint64_t> ranges;
  uint64_t ahead_ms = 0;
  for (const SurveyedStore& store : survey.stores) {
    const inspection::v1::StoreHealth& health = store.answer.health().store();
    if (health.unconfirmed_jump_ms() != 0)
      problems->push_back(UnconfirmedJump(store.id(), health.unconfirmed_jump_ms()));
    ranges.insert(health.ahead_range_ids().begin(), health.ahead_range_ids().end());
    ahead_ms = std::max(ahead_ms, health.ahead_ms());
  }
  if (!ranges.empty()) problems->push_back(RangesInFuture(ranges, ahead_ms));
}

}  // namespace rasputin::server
