// See metric_text.h.

#include "server/telemetry/metrics/metric_text.h"

#include "absl/strings/str_cat.h"

namespace rasputin::server {

std::string* MetricText::FamilyOf(const char* type, const char* name, const char* help) {
  std::string& text = families_[name];
  if (text.empty())
    text = absl::StrCat("# HELP ", name, " ", help, "\n# TYPE ", name, " ", type, "\n");
  return &text;
}

void MetricText::AddNumber(const char* type, const char* name, const char* help, uint64_t value,
                           absl::string_view labels) {
  absl::StrAppend(FamilyOf(type, name, help), name, labels.empty() ? "" : "{", labels,
                  labels.empty() ? " " : "} ", value, "\n");
}

std::string MetricText::Join() const {
  std::string all;
  for (const auto& [name, text] : families_) all += text;
  return all;
}

}  // namespace rasputin::server
