// See otlp_resource.h.

#include "server/front/services/timeseries/otlp_resource.h"

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <map>
#include <string>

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

bool DeclaresSender(absl::string_view name) {
  return name == "service.namespace" || name == "service.name" || name == "service.instance.id" ||
         name == "process.pid";
}

size_t BytesOfLabel(const api::LabelViews::value_type& label) {
  return label.first.size() + label.second.size();
}

}  // namespace

void OtlpResource::Read(absl::string_view resource, const ResourceChoice& choice) {
  status = attributes.Read(resource, otlp::Resource::kAttributesFieldNumber);
  sender = NameSender(attributes.labels());
  labels.clear();
  is_sdk = counts_first_totals = has_instance_label = has_instance_id = false;
  pid_hash = process_hash = declared_hash = labels_hash = 0;
  for (const auto& [name, value] : attributes.labels()) {
    is_sdk |= name == "telemetry.sdk.name";
    counts_first_totals |= name == kCountFirstTotals && value == "true";
    if (value.empty()) continue;
    if (name == "process.pid") pid_hash = MixIntoHash(0, value);
    has_instance_id |= name == "service.instance.id";
    if (DeclaresSender(name)) declared_hash += MixIntoHash(MixIntoHash(0, name), value);
    if (labels.size() <= api::kLabelsMax && choice.Has(name)) {
      labels.emplace_back(name, value);
      labels_hash += MixIntoHash(MixIntoHash(0, name), value);
      has_instance_label |= name == "service.instance.id";
    } else if (NamesProcess(name)) {
      process_hash += MixIntoHash(MixIntoHash(0, name), value);
    }
  }
  SortByName(&labels);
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
