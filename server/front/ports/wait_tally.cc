// See wait_tally.h.

#include "server/front/ports/wait_tally.h"

#include <algorithm>
#include <chrono>
#include <string>

namespace rasputin::server {

void WaitTally::Add(const Entry& entry, uint64_t count) {
  if (count == 0) return;
  Sum& sum =
      sums_[{entry.waiter, entry.waits_for, entry.collection_id, entry.range_id, entry.idle}];
  sum.count += count;
  sum.longest = std::max(sum.longest, entry.waited);
}

void WaitTally::AddUnexamined(admin::v1::Waiter waiter, size_t total) {
  if (total <= kExaminedMax) return;
  Add({waiter, "something that was not examined, because they are so many", 0, 0, {}, true},
      total - kExaminedMax);
}

std::vector<admin::v1::Wait> WaitTally::Worst(size_t max) const {
  std::vector<admin::v1::Wait> waits;
  for (const auto& [key, sum] : sums_) {
    const auto& [waiter, waits_for, collection_id, range_id, idle] = key;
    admin::v1::Wait& wait = waits.emplace_back();
    wait.set_waiter(waiter);
    wait.set_count(sum.count);
    wait.set_waits_for(std::string(waits_for));
    wait.set_collection_id(collection_id);
    wait.set_range_id(range_id);
    wait.set_longest_ms(std::chrono::duration_cast<std::chrono::milliseconds>(sum.longest).count());
    wait.set_idle(idle);
  }
  const auto rank = [](const admin::v1::Wait& wait) {
    return std::make_tuple(!wait.idle(), wait.longest_ms(), wait.count());
  };
  std::stable_sort(waits.begin(), waits.end(),
                   [&](const auto& one, const auto& other) { return rank(one) > rank(other); });
  if (waits.size() > max) waits.resize(max);
  return waits;
}

}  // namespace rasputin::server
