// See sent_values.h.

#include "tests/sim/collections/sent_values.h"

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"

namespace rasputin::sim::collections {

std::vector<double> SentValues::ValuesOf(Set set) {
  std::vector<double> values;
  for (; set != 0; set &= set - 1) values.push_back(static_cast<double>(set & -set));
  return values;
}

SentValues::Set SentValues::Add(int host, uint64_t moment) {
  values_.push_back({host, moment});
  return Set{1} << (values_.size() - 1);
}

void SentValues::Acknowledge(Set set, uint64_t moment) {
  for (size_t i = 0; i < values_.size(); ++i) {
    if ((set >> i & 1) != 0) values_[i].acknowledged = std::min(values_[i].acknowledged, moment);
  }
}

size_t SentValues::BeginDeletion(int host, uint64_t moment) {
  deletions_.push_back({host, moment});
  return deletions_.size() - 1;
}

std::string SentValues::CheckSet(Set found, uint64_t asked) const {
  if (found >> values_.size() != 0) return "the sum is more than all that was sent";
  for (size_t i = 0; i < values_.size(); ++i) {
    const Value& value = values_[i];
    bool may_be_gone = false;
    bool must_be_gone = false;
    for (const Deletion& deletion : deletions_) {
      if (deletion.host != value.host) continue;
      may_be_gone |= deletion.ended > value.made;
      must_be_gone |= value.acknowledged < deletion.begun && deletion.ended < asked;
    }
    const bool counts = (found >> i & 1) != 0;
    if (counts && must_be_gone) return absl::StrCat("the value 2^", i, " was deleted, but counts");
    if (!counts && value.acknowledged < asked && !may_be_gone)
      return absl::StrCat("the value 2^", i, " was acknowledged, but is missing or counts twice");
  }
  return "";
}

std::string SentValues::CheckPoint(const timeseries::v1::Point& point, bool is_counter,
                                   uint64_t asked) const {
  const auto found = static_cast<Set>(point.histogram().sum());
  if (std::string problem = CheckSet(found, asked); !problem.empty() || is_counter) return problem;
  const std::vector<double> values = ValuesOf(found);
  if (point.histogram().count() != values.size()) return "a value counts more than once";
  if (values.empty()) return "";
  const double median = values[(values.size() - 1) / 2];
  if (median < point.quantile_lows(0) || median > point.quantile_highs(0) ||
      std::fabs(point.quantiles(0) - median) > point.error() * median * (1 + 1e-12)) {
    return absl::StrCat("the median ", median, " is beyond the stated error");
  }
  return "";
}

SentValues::Set SentValues::TotalOf(Set found) const {
  std::map<int, Set> last;
  for (size_t i = 0; i < values_.size(); ++i) {
    if ((found >> i & 1) != 0) last[values_[i].host] = Set{1} << i;
  }
  Set total = 0;
  for (const auto& [host, value] : last) total += value;
  return total;
}

}  // namespace rasputin::sim::collections
