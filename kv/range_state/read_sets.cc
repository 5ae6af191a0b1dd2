// See read_sets.h.

#include "kv/range_state/read_sets.h"

#include <algorithm>
#include <iterator>
#include <string_view>
#include <utility>

#include "api/base/random/splitmix64.h"

namespace rasputin::kv {
namespace {

constexpr uint64_t kBytesOfReadSet = 256;
constexpr uint64_t kBytesOfReadKey = 20;
constexpr uint64_t kBytesOfReadInterval = 128;
// One set may have this fraction of the memory, so that it cannot push all others out.
constexpr uint64_t kReadSetShareDivisor = 16;

uint64_t HashOfReadKey(absl::string_view key) {
  return std::hash<std::string_view>()({key.data(), key.size()});
}

}  // namespace

uint64_t ReadSets::Begin() {
  if (memory_ == nullptr) return 0;
  if (sets_.size() == kSetsMax) End(0);
  const uint64_t id = api::NextSplitMix64(&memory_->seed) | 1;
  sets_.push_back(memory_->by_use.emplace(memory_->by_use.end()));
  sets_.back()->owner = this;
  sets_.back()->id = id;
  Use(sets_.size() - 1, kBytesOfReadSet);
  return id;
}

void ReadSets::AddKey(uint64_t id, absl::string_view key) {
  const size_t position = Find(id);
  if (position == sets_.size()) return;
  const bool is_new = sets_[position]->key_hashes.insert(HashOfReadKey(key)).second;
  Use(position, is_new ? kBytesOfReadKey : 0);
}

void ReadSets::AddInterval(uint64_t id, std::string start, std::string end) {
  const size_t position = Find(id);
  if (position == sets_.size()) return;
  const uint64_t bytes = kBytesOfReadInterval + start.size() + end.size();
  const auto reaches = [](const std::string& bound, const std::string& key) {
    return bound.empty() || key <= bound;
  };
  auto& intervals = sets_[position]->intervals;
  auto next = intervals.upper_bound(start);
  if (next != intervals.begin() && reaches(std::prev(next)->second, start)) --next;
  for (; next != intervals.end() && reaches(end, next->first); next = intervals.erase(next)) {
    start = std::min(start, next->first);
    if (!end.empty() && reaches(next->second, end)) end = next->second;
  }
  intervals.emplace_hint(next, std::move(start), std::move(end));
  Use(position, bytes);
}

void ReadSets::Clear() {
  while (!sets_.empty()) End(sets_.size() - 1);
}

size_t ReadSets::Find(uint64_t id) const {
  for (size_t i = sets_.size(); i-- > 0;) {
    if (sets_[i]->id == id) return i;
  }
  return sets_.size();
}

void ReadSets::Use(size_t position, uint64_t bytes) {
  const auto set = sets_[position];
  set->idle_writes = 0;
  set->bytes += bytes;
  memory_->bytes += bytes;
  if (set->bytes > memory_->bytes_max / kReadSetShareDivisor) return End(position);
  const auto place = sets_.begin() + static_cast<ptrdiff_t>(position);
  std::rotate(place, place + 1, sets_.end());
  memory_->by_use.splice(memory_->by_use.end(), memory_->by_use, set);
  // The oldest set of the store is also the oldest of its range.
  while (memory_->bytes > memory_->bytes_max) memory_->by_use.front().owner->End(0);
}

void ReadSets::End(size_t position) {
  memory_->bytes -= sets_[position]->bytes;
  memory_->by_use.erase(sets_[position]);
  sets_.erase(sets_.begin() + static_cast<ptrdiff_t>(position));
}

void ReadSets::EndThoseWith(absl::string_view key) {
  const uint64_t hash = HashOfReadKey(key);
  for (size_t i = sets_.size(); i-- > 0;) {
    Set& set = *sets_[i];
    bool is_met = set.key_hashes.contains(hash);
    if (const auto next = set.intervals.upper_bound(key); next != set.intervals.begin()) {
      const std::string& end = std::prev(next)->second;
      is_met |= end.empty() || key < end;
    }
    if (is_met || ++set.idle_writes > kIdleWritesMax) End(i);
  }
}

}  // namespace rasputin::kv
