// See damaged_values.h.

#include "range/replica/damaged_values.h"

#include <algorithm>
#include <cstddef>

#include "absl/status/status.h"
#include "kv/format/key.h"

namespace rasputin::range {
namespace {

// This is twice what the engine lists, so its values do not displace each other.
constexpr size_t kValuesMax = 2048;

}  // namespace

DamagedValues::Damage* DamagedValues::Add(const std::string& key, const kv::ValueHead& name) {
  const auto known = values_.find(key);
  if (known != values_.end() && known->second.name == name) return &known->second;
  if (values_.size() >= kValuesMax) {
    values_.erase(std::min_element(values_.begin(), values_.end(), [](auto& a, auto& b) {
      return std::pair(a.second.wanted, a.second.asked_at) <
             std::pair(b.second.wanted, b.second.asked_at);
    }));
  }
  has_news_ = true;
  Damage& damage = values_[key] = Damage();
  damage.name = name;
  return &damage;
}

const DamagedValues::Damage* DamagedValues::Meet(const kv::ValueWatch& watch) {
  if (!absl::IsDataLoss(watch.failure())) return nullptr;
  Damage* damage = Add(watch.key(), watch.name());
  if (!std::exchange(damage->wanted, true)) has_news_ = true;
  return damage;
}

void DamagedValues::Block(RangeId range, const kv::ValueWatch& watch) {
  Meet(watch);
  blocked_[range] = {watch.key(), consensus::Instant::min()};
  has_news_ = true;
}

bool DamagedValues::IsLost(const std::string& key) const {
  const auto found = values_.find(key);
  return found != values_.end() && found->second.lost;
}

bool DamagedValues::HasRowOf(const RangeDescriptor& range) const {
  const auto first = values_.lower_bound(kv::kDataSpace + range.start_key());
  return first != values_.end() && first->first[0] == kv::kDataSpace &&
         (range.end_key().empty() || first->first < kv::kDataSpace + range.end_key());
}

}  // namespace rasputin::range
