// See figures.h.

#include "range/load/figures.h"

#include <algorithm>
#include <cmath>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "api/text/amounts.h"

namespace rasputin::range {

std::string FormatCount(double count) {
  return api::CountText(static_cast<uint64_t>(std::nearbyint(std::max(0.0, count))));
}

std::string FormatCores(double cores) { return absl::StrFormat("%.2f", cores); }

std::string FormatTime(consensus::Duration time) {
  const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(time).count();
  return seconds < 120 ? absl::StrCat(seconds, " s") : absl::StrCat(seconds / 60, " min");
}

std::string FormatShare(double share) { return absl::StrFormat("%.0f%%", share * 100); }

}  // namespace rasputin::range
