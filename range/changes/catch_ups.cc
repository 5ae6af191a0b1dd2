// See catch_ups.h.

#include "range/changes/catch_ups.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>

namespace rasputin::range {
namespace {

// A reader may pause this long without causing another search.
constexpr consensus::Duration kKeptFor = std::chrono::seconds(30);
// A finished catch-up is kept for this long, for readers that follow the first one.
constexpr consensus::Duration kKeptFinishedFor = std::chrono::seconds(1);

}  // namespace

std::optional<CatchUps::Loan> CatchUps::Lend(const kv::RangeScope& scope, const std::string& start,
                                             const std::string& end, const kv::ChangePosition& from,
                                             uint64_t checkpoint) {
  Key key(scope.range_id, start, end);
  if (!lent_.emplace(key, true).second) return std::nullopt;
  auto [at, last] = entries_.equal_range(key);
  while (at != last && !at->second.catch_up.Covers(from)) ++at;
  if (at == last) return Loan{std::move(key), {scope, start, end, from, checkpoint}, 0};
  const uint64_t bytes = at->second.catch_up.bytes();
  Loan loan{std::move(key), std::move(at->second.catch_up), bytes};
  entries_.erase(at);
  return loan;
}

void CatchUps::TakeBack(consensus::Instant now, Loan loan,
                        const absl::StatusOr<kv::ChangePosition>& next) {
  bytes_ -= loan.bytes;
  const bool is_wanted = lent_.extract(loan.key).mapped();
  if (!is_wanted || !next.ok()) return;
  bytes_ += loan.catch_up.bytes();
  const consensus::Instant until =
      now + (loan.catch_up.Covers(*next) ? kKeptFor : kKeptFinishedFor);
  entries_.emplace(std::move(loan.key), Entry{std::move(loan.catch_up), until});
  ShrinkLargest();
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
  for (auto& [key, is_wanted] : lent_) is_wanted &= std::get<0>(key) != range_id;
}

void CatchUps::ForgetUnused(consensus::Instant now) {
  for (auto at = entries_.begin(); at != entries_.end();) {
    at = now >= at->second.kept_until ? Erase(at) : std::next(at);
  }
}

}  // namespace rasputin::range
