// See subscriber_lag_text.h.

#include "server/status/health/subscriber_lag_text.h"

#include <algorithm>
#include <cstdint>
#include <map>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "api/checksum/crc32.h"

namespace rasputin::server {
namespace {

constexpr struct {
  const char* name;
  const char* help;
} kSubscriberLagGauge = {"rasputin_subscriber_lag_seconds",
                         "Age of the position that a named subscriber has acknowledged."};

}  // namespace

std::string RenderSubscriberLags(const std::vector<inspection::v1::SubscriberLag>& lags,
                                 bool shows_names) {
  if (lags.empty()) return "";
  const auto label = [shows_names](const std::string& name) {
    return shows_names ? absl::StrReplaceAll(name, {{"\\", "\\\\"}, {"\"", "\\\""}, {"\n", "\\n"}})
                       : absl::StrCat(api::Crc32(name));
  };
  std::map<std::string, uint64_t> series;  // Two names with one checksum show the larger lag.
  for (const inspection::v1::SubscriberLag& lag : lags) {
    uint64_t& seconds =
        series[absl::StrCat("{collection=\"", label(lag.collection()), "\",user=\"",
                            label(lag.user()), "\",subscriber=\"", label(lag.name()), "\"}")];
    seconds = std::max(seconds, lag.lag_ms() / 1000);
  }
  const auto& [name, help] = kSubscriberLagGauge;
  std::string text = absl::StrCat("# HELP ", name, " ", help, "\n# TYPE ", name, " gauge\n");
  for (const auto& [labels, seconds] : series)
    absl::StrAppend(&text, name, labels, " ", seconds, "\n");
  return text;
}

}  // namespace rasputin::server
