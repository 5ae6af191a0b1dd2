// See gauge_shares.h.

#include "kv/timeseries/gauge_shares.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "api/timeseries/bucket_scales.h"
#include "api/timeseries/cell_parts.h"
#include "kv/format/key.h"

namespace rasputin::kv {
namespace {

constexpr size_t kShareBytes = 40;
// OpenTelemetry exports this often by default.
constexpr uint64_t kShareUsualGapMs = 60'000;
// A flush makes a gap that is shorter than the sender's interval.
constexpr uint64_t kShareGapMinMs = 15'000;
// A report may be overdue by this much.
constexpr uint64_t kShareJitterMs = 1000;
// A report that others have overtaken by no more than this still tells the present sum.
constexpr uint64_t kShareOvertakenMaxMs = 60'000;
// A silent share is kept this long, to learn the interval of a slow sender.
constexpr uint64_t kShareKeptMs = 15 * 60 * 1000;

}  // namespace

uint64_t GaugeShares::Share::IntervalMs() const {
  return gap_ms == 0 ? kShareUsualGapMs : std::max(gap_ms, kShareGapMinMs);
}

bool GaugeShares::Share::CountsAt(uint64_t at_ms) const {
  return bits != api::kStaleSampleBits && first_ms <= at_ms &&
         at_ms <= time_ms + 2 * IntervalMs() + kShareJitterMs;
}

bool GaugeShares::Share::IsLongSilentAt(uint64_t at_ms) const {
  return time_ms + kShareKeptMs < at_ms && !CountsAt(at_ms);
}

GaugeShares::GaugeShares(absl::string_view encoded) {
  for (; encoded.size() >= kShareBytes; encoded.remove_prefix(kShareBytes)) {
    const auto field = [encoded](size_t place) { return ReadFixed64(encoded.substr(8 * place)); };
    // A restored last point may have any bytes.
    if (field(4) == api::kStaleSampleBits || api::IsRecordable(api::DoubleOfBits(field(4))))
      shares_.push_back({field(0), field(1), field(2), field(3), field(4)});
  }
}

std::optional<GaugeShares::Sum> GaugeShares::Take(const Report& report) {
  const uint64_t bits =
      report.value.has_value() ? api::BitsOfDouble(*report.value) : api::kStaleSampleBits;
  const auto found = std::find_if(shares_.begin(), shares_.end(), [&report](const Share& share) {
    return share.process == report.process;
  });
  if (found != shares_.end() && found->time_ms == report.time_ms && found->bits == bits)
    return std::nullopt;
  Share& own = found == shares_.end() ? Begin(report) : *found;
  Sum sum{report.time_ms, report.value};
  if (report.time_ms >= own.time_ms) {
    own.gap_ms = std::max(report.time_ms - own.time_ms, own.gap_ms / 2);
    own.time_ms = report.time_ms;
    own.bits = bits;
    // At its own time, the sum would not be the series' last value.
    const uint64_t newest_ms = NewestMs();
    if (newest_ms - report.time_ms <= kShareOvertakenMaxMs) sum.time_ms = newest_ms;
  }
  for (const Share& other : shares_) {
    sum.is_guessed |= &other != &own && other.time_ms > sum.time_ms;
    if (&other == &own || !other.CountsAt(sum.time_ms)) continue;
    sum.value = std::clamp(sum.value.value_or(0) + api::DoubleOfBits(other.bits), -api::kValueMax,
                           api::kValueMax);
  }
  ForgetSilent();
  return sum;
}

// A process that was last heard before this one began, and is overdue, has been replaced by it.
GaugeShares::Share& GaugeShares::Begin(const Report& report) {
  for (Share& other : shares_) {
    if (other.time_ms <= report.start_ms &&
        other.time_ms + other.IntervalMs() + kShareJitterMs < report.time_ms) {
      other.bits = api::kStaleSampleBits;
    }
  }
  return shares_.emplace_back(Share{report.process, report.time_ms, report.time_ms});
}

void GaugeShares::ForgetAfterOutage(const Report& report) {
  std::erase_if(shares_, [&report](const Share& share) {
    return share.process == report.process && share.gap_ms != 0 &&
           share.IsLongSilentAt(report.time_ms);
  });
}

void GaugeShares::ForgetSilent() {
  const uint64_t newest_ms = NewestMs();
  std::erase_if(shares_, [&](const Share& share) { return share.IsLongSilentAt(newest_ms); });
  if (shares_.size() <= kSharesMax) return;
  shares_.erase(
      std::min_element(shares_.begin(), shares_.end(),
                       [](const Share& a, const Share& b) { return a.time_ms < b.time_ms; }));
}

uint64_t GaugeShares::NewestMs() const {
  uint64_t newest_ms = 0;
  for (const Share& share : shares_) newest_ms = std::max(newest_ms, share.time_ms);
  return newest_ms;
}

std::string GaugeShares::Encode() const {
  std::string encoded;
  encoded.reserve(shares_.size() * kShareBytes);
  for (const Share& one : shares_) {
    for (const uint64_t field : {one.process, one.first_ms, one.time_ms, one.gap_ms, one.bits})
      AppendFixed64(field, &encoded);
  }
  return encoded;
}

}  // namespace rasputin::kv
