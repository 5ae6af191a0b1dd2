// See group_lag_text.h.

#include "server/status/health/group_lag_text.h"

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
} kGroupLagGauge = {"rasputin_group_lag_records",
                    "Unread records of a consumer group in the partitions that this store leads."};

std::string LabelsOfLag(const inspection::v1::LogGroupLag& lag, bool shows_names) {
  if (lag.collection_id() == 0) return "";
  const std::string group =
      shows_names
          ? absl::StrReplaceAll(lag.group(), {{"\\", "\\\\"}, {"\"", "\\\""}, {"\n", "\\n"}})
          : absl::StrCat(api::Crc32(lag.group()));
  return absl::StrCat("{collection=\"", lag.collection_id(), "\",group=\"", group, "\"}");
}

}  // namespace

std::string RenderGroupLags(const inspection::v1::StoreHealth& health, bool shows_names) {
  if (health.log_lags().empty()) return "";
  std::map<std::string, uint64_t> series;  // Two names may have one checksum.
  for (const auto& lag : health.log_lags()) series[LabelsOfLag(lag, shows_names)] += lag.records();
  const auto& [name, help] = kGroupLagGauge;
  std::string text = absl::StrCat("# HELP ", name, " ", help, "\n# TYPE ", name, " gauge\n");
  for (const auto& [labels, records] : series)
    absl::StrAppend(&text, name, labels, " ", records, "\n");
  return text;
}

}  // namespace rasputin::server
