// See catch_ups.h.

#include "range/changes/catch_ups.h"

#include <algorithm>
#include <chrono>
#include <iterator>

namespace rasputin::range {
namespace {

// A reader may pause this long without causing another search.
constexpr consensus::Duration kKeptFor = std::chrono::seconds(30);
// A finished catch-up is kept for this long, for readers that follow the first one.
constexpr consensus::Duration kKeptFinishedFor = std::chrono::seconds(1);

}  // namespace

absl::StatusOr<kv::ChangePosition> CatchUps::Read(consensus::Instant now,
                                                  const kv::RangeScope& scope,
                                                  const std::string& start, const std::string& end,
                                                  const kv::ChangePosition& from, uint64_t mark,
                                                  kv::ChangePage* page, int64_t* steps) {
  const Entries::key_type key(scope.range_id, start, end);
  auto [at, last] = entries_.equal_range(key);
  while (at != last && !at->second.catch_up.Covers(from)) ++at;
  if (at == last) {
    at = entries_.emplace(key, Entry{{scope, start, end, from, mark}, now});
  }
  kv::CatchUp& catch_up = at->second.catch_up;
  bytes_ -= catch_up.bytes();
  absl::StatusOr<kv::ChangePosition> next = catch_up.Read(*engine_, from, page, steps);
  bytes_ += catch_up.bytes();
  at->second.kept_until = now + (next.ok() && catch_up.Covers(*next) ? kKeptFor : kKeptFinishedFor);
  ShrinkLargest();
  return next;
}

void CatchUps::ShrinkLargest() {
  const auto smaller = [](const auto& a, const auto& b) {
    return a.second.catch_up.bytes() < b.second.catch_up.bytes();
  };
  while (bytes_ > bytes_max_) {
    kv::CatchUp& largest =
        std::max_element(entries_.begin(), entries_.end(), smaller)->second.catch_up;
    const uint64_t before = largest.bytes();
    largest.Shrink(std::min(bytes_ - bytes_max_, before / 2));
    if (largest.bytes() == before) return;
    bytes_ -= before - largest.bytes();
  }
}

CatchUps::Entries::iterator CatchUps::Erase(Entries::iterator at) {
  bytes_ -= at->second.catch_up.bytes();
  return entries_.erase(at);
}

void CatchUps::ForgetRange(uint64_t range_id) {
  auto at = entries_.lower_bound({range_id, "", ""});
  while (at != entries_.end() && std::get<0>(at->first) == range_id) at = Erase(at);
}

void CatchUps::ForgetUnused(consensus::Instant now) {
  for (auto at = entries_.begin(); at != entries_.end();) {
    at = now >= at->second.kept_until ? Erase(at) : std::next(at);
  }
}

}  // namespace rasputin::range
