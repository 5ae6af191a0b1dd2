// See clock_problems.h.

#include "server/status/inspection/clock_problems.h"

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <set>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"

namespace rasputin::server {
namespace {

// Ranges that are less far ahead are not rewound.
constexpr uint64_t kWaitedOutMs = 60'000;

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
                   jump_ms > 0 ? "so expiry and retention are delayed by as much."
                               : "and refuses writes of clients whose clocks are far behind it."));
}

admin::v1::Problem RangesInFuture(const std::set<uint64_t>& ranges, uint64_t ahead_ms) {
  const bool one = ranges.size() == 1;
  admin::v1::Problem problem = MakeProblem(
      ahead_ms <= kWaitedOutMs ? "range-in-the-future/near" : "range-in-the-future", 0,
      absl::StrCat(
          "The versions of ", NameIds("range", ranges), " lie ", one ? "" : "up to ",
          SpanText(ahead_ms), " in the future. Transactions and snapshots are refused there",
          ahead_ms > kWaitedOutMs ? ", perhaps also writes," : ",", " and nothing expires."));
  ListRangeIds(ranges, &problem);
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
