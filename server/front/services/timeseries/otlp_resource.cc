// See otlp_resource.h.

#include "server/front/services/timeseries/otlp_resource.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <map>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "otlp/otlp.pb.h"
#include "server/front/services/timeseries/refusal_tally.h"

namespace rasputin::server {
namespace {

namespace otlp = ::opentelemetry::proto::collector::metrics::v1;

constexpr absl::string_view kTargetInfoMetric = "target_info";
constexpr absl::string_view kProcessAttributes[] = {"process.pid",   "service.instance.id",
                                                    "container.id",  "k8s.pod.uid",
                                                    "faas.instance", "host.id"};

bool NamesProcess(absl::string_view name) {
  return std::find(std::begin(kProcessAttributes), std::end(kProcessAttributes), name) !=
         std::end(kProcessAttributes);
}

// Collectors find these out, and those of a gateway may give their own.
constexpr absl::string_view kSurroundings[] = {"cloud.", "container.", "gateway",  "host.",
                                               "k8s.",   "os.",        "process.", "telemetry."};

bool DescribesSurroundings(absl::string_view name) {
  return absl::StrContains(name, "collector") || absl::StrContains(name, "otelcol") ||
         std::any_of(std::begin(kSurroundings), std::end(kSurroundings),
                     [name](absl::string_view prefix) { return absl::StartsWith(name, prefix); });
}

// The lineage has the pid.
bool NamesSender(absl::string_view name) {
  return (NamesProcess(name) && name != "process.pid" && name != "host.id") ||
         name == "container.name" ||
         (absl::StartsWith(name, "k8s.") && absl::EndsWith(name, ".name"));
}

// The order of the attributes does not matter.
class Signature {
 public:
  void Add(absl::string_view name, absl::string_view value) {
    names_ += static_cast<uint32_t>(MixIntoHash(0, name));
    values_ += static_cast<uint32_t>(MixIntoHash(MixIntoHash(0, name), value));
  }
  uint64_t bits() const { return uint64_t{names_} << 32 | values_; }

 private:
  uint32_t names_ = 0;
  uint32_t values_ = 0;
};

// The start time of an SDK nearly names its process. That of a receiver is the same for all things
// that it scrapes, such as tables, or is the second in which a host has booted.
void Sign(const ResourceChoice& choice, OtlpResource* resource) {
  Signature sender;
  Signature traits;
  api::LabelViews::value_type host;
  for (const auto& [name, value] : resource->attributes.labels()) {
    if (value.empty() || name == kCountFirstTotals) continue;
    if (name == "host.name" || (name == "host.id" && host.first.empty())) host = {name, value};
    const bool names_sender = NamesSender(name);
    if ((!names_sender && DescribesSurroundings(name)) || choice.Has(name)) continue;
    (names_sender || !resource->is_sdk ? sender : traits).Add(name, value);
  }
  if (!resource->is_sdk && !host.first.empty() && !choice.Has(host.first))
    sender.Add(host.first, host.second);
  resource->sender_signature = sender.bits();
  resource->traits_signature = traits.bits();
}

size_t BytesOfLabel(const api::LabelViews::value_type& label) {
  return label.first.size() + label.second.size();
}

}  // namespace

void OtlpResource::Read(absl::string_view resource, const ResourceChoice& choice) {
  status = attributes.Read(resource, otlp::Resource::kAttributesFieldNumber);
  sender = NameSender(attributes.labels());
  labels.clear();
  is_sdk = counts_first_totals = has_instance_label = false;
  pid_hash = process_hash = 0;
  for (const auto& [name, value] : attributes.labels()) {
    is_sdk |= name == "telemetry.sdk.name";
    counts_first_totals |= name == kCountFirstTotals && value == "true";
    if (value.empty()) continue;
    if (name == "process.pid") pid_hash = MixIntoHash(0, value);
    if (labels.size() <= api::kLabelsMax && choice.Has(name)) {
      labels.emplace_back(name, value);
      has_instance_label |= name == "service.instance.id";
    } else if (NamesProcess(name)) {
      process_hash += MixIntoHash(MixIntoHash(0, name), value);
    }
  }
  SortByName(&labels);
  Sign(choice, this);
}

std::string TargetInfoSeries(absl::string_view resource, const ResourceChoice& choice) {
  OtlpAttributes attributes(OtlpAttributes::Texts::kJson);
  if (!attributes.Read(resource, otlp::Resource::kAttributesFieldNumber).ok()) return "";
  std::map<absl::string_view, absl::string_view> values;
  for (const auto& [name, value] : attributes.labels()) {
    if (!name.empty() && !value.empty()) values[name] = value;
  }
  // It must have the same `job` and `instance` as the other series of the resource.
  const auto take = [&](absl::string_view name) {
    const auto found = values.extract(name);
    return found.empty() || !choice.Has(name) ? absl::string_view() : found.mapped();
  };
  const absl::string_view space = take("service.namespace");
  const absl::string_view service = take("service.name");
  const absl::string_view instance = take("service.instance.id");
  const std::string job = absl::StrCat(space, space.empty() ? "" : "/", service);
  api::LabelViews labels;
  if (!service.empty()) labels.emplace_back("job", job);
  if (!instance.empty()) labels.emplace_back("instance", instance);
  const size_t identifying = labels.size();
  size_t bytes = kTargetInfoMetric.size();
  for (const auto& label : labels) {
    values.erase(label.first);
    bytes += BytesOfLabel(label);
  }
  api::LabelViews others(values.begin(), values.end());
  std::stable_sort(others.begin(), others.end(),
                   [](const auto& a, const auto& b) { return BytesOfLabel(a) < BytesOfLabel(b); });
  for (const auto& label : others) {
    bytes += BytesOfLabel(label);
    if (bytes > api::kSeriesBytesMax || labels.size() == api::kLabelsMax) break;
    labels.push_back(label);
  }
  if (identifying == 0 || labels.size() == identifying) return "";
  return api::SeriesKey(kTargetInfoMetric, &labels).value_or("");
}

}  // namespace rasputin::server
