// See refusal_tally.h.

#include "server/front/services/timeseries/refusal_tally.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <initializer_list>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "api/text/utf8.h"

namespace rasputin::server {
namespace {

constexpr size_t kTalliedNameBytes = 200;
constexpr size_t kTalliedReasonBytes = 500;

}  // namespace

std::string TalliedText(absl::string_view bytes, size_t bytes_max) {
  std::string text(bytes.substr(0, bytes_max));
  char32_t character = 0;
  for (size_t at = 0; at < text.size();) {
    const size_t length = api::FirstCharacter(absl::string_view(text).substr(at), &character);
    if (length == 0) text[at++] = '?';
    at += length;
  }
  if (bytes.size() > bytes_max) text += "...";
  return text;
}

std::string NameSender(const api::LabelViews& labels) {
  const auto first_of = [labels](std::initializer_list<absl::string_view> names) {
    for (const absl::string_view name : names) {
      for (const auto& label : labels) {
        if (label.first == name && !label.second.empty())
          return label.second.substr(0, kTalliedNameBytes);
      }
    }
    return absl::string_view();
  };
  const absl::string_view service = first_of({"service.name", "job"});
  const absl::string_view instance =
      first_of({"k8s.pod.name", "service.instance.id", "instance", "host.name"});
  if (service.empty() || instance.empty()) return absl::StrCat(service, instance);
  return absl::StrCat(service, " (", instance, ")");
}

void RefusalTally::Add(Instant now, absl::string_view collection, absl::string_view address,
                       const RefusedPoints& refused, bool blames_collection) {
  std::string kind = refused.reason.substr(0, kTalliedReasonBytes);
  kind.erase(std::remove_if(kind.begin(), kind.end(), absl::ascii_isdigit), kind.end());
  const auto [place, is_new] = entries_.try_emplace(
      {TalliedText(collection, kTalliedNameBytes), TalliedText(address, kTalliedNameBytes),
       TalliedText(refused.sender, kTalliedNameBytes), std::move(kind)});
  Entry& entry = place->second;
  inspection::v1::RefusedMetrics& shown = entry.shown;
  if (is_new || entry.last + kShownFor <= now) {
    shown.Clear();
    shown.set_collection(std::get<0>(place->first));
    shown.set_address(std::get<1>(place->first));
    shown.set_sender(std::get<2>(place->first));
    shown.set_reason(TalliedText(refused.reason, kTalliedReasonBytes));
  }
  entry.last = now;
  entry.blames_collection = blames_collection;
  shown.set_points(shown.points() + refused.points);
  std::string metric = TalliedText(refused.metric, kTalliedNameBytes);
  const auto& metrics = shown.metrics();
  if (!metric.empty() && std::find(metrics.begin(), metrics.end(), metric) == metrics.end()) {
    if (metrics.size() < kMetricsMax) {
      shown.add_metrics(std::move(metric));
    } else {
      shown.set_has_more_metrics(true);
    }
  }
  if (entries_.size() <= kEntriesMax) return;
  auto oldest = entries_.end();
  for (auto one = entries_.begin(); one != entries_.end(); ++one) {
    if (one != place && (oldest == entries_.end() || one->second.last < oldest->second.last))
      oldest = one;
  }
  entries_.erase(oldest);
}

void RefusalTally::AddStartless(Instant now, absl::string_view collection,
                                absl::string_view address, const StartlessPoint& point) {
  Starts& starts = starts_[point.identity % starts_.size()];
  if (starts.count == 0 || starts.last + kShownFor <= now) starts = {point.identity, 0, now, 0};
  if (starts.identity != point.identity || point.time_ms <= starts.time_ms) return;
  starts = {point.identity, point.time_ms, now, starts.count + 1};
  if (starts.count < 3) return;
  Add(now, collection, address,
      {point.sender, point.metric,
       "each cumulative point begins at its own time, so its growth cannot be counted: keep "
       "start_time_unix_nano the same, or leave it out"});
}

std::vector<inspection::v1::RefusedMetrics> RefusalTally::List(
    Instant now, absl::FunctionRef<bool(absl::string_view collection)> takes_data) const {
  std::vector<inspection::v1::RefusedMetrics> list;
  for (const auto& [key, entry] : entries_) {
    if (entry.last + kShownFor <= now) continue;
    if (entry.blames_collection && takes_data(entry.shown.collection())) continue;
    list.push_back(entry.shown);
    list.back().set_age_seconds(
        std::chrono::duration_cast<std::chrono::seconds>(now - entry.last).count());
  }
  return list;
}

}  // namespace rasputin::server
