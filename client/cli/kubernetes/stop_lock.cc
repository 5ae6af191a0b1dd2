// See stop_lock.h. The annotation reads like "rasputin-2 2027-01-04T03:17:00Z".

#include "client/cli/kubernetes/stop_lock.h"

#include <nlohmann/json.hpp>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"

namespace rasputin::client::kubernetes {
namespace {

constexpr char kStopLockAnnotation[] = "rasputin-stopping";
constexpr absl::Duration kStopLockTime = absl::Minutes(1);

nlohmann::json PatchOfStopLock(nlohmann::json value) {
  nlohmann::json patch;
  patch["metadata"]["annotations"][kStopLockAnnotation] = std::move(value);
  return patch;
}

}  // namespace

absl::StatusOr<std::string> StopLock::FindOtherHolder(absl::Time now) {
  if (absl::Status read = record_.Read(); !read.ok()) return read;
  const auto [holder, time] = LastTaken();
  absl::Time taken;
  // A wrong clock must not make the lock last.
  const bool is_held = absl::ParseTime(absl::RFC3339_sec, time, &taken, nullptr) &&
                       absl::AbsDuration(now - taken) < kStopLockTime;
  return is_held && holder != pod_name_ ? holder : "";
}

absl::Status StopLock::Take(absl::Time now) {
  return record_.Patch(PatchOfStopLock(absl::StrCat(
      pod_name_, " ", absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", now, absl::UTCTimeZone()))));
}

absl::Status StopLock::Release() {
  if (absl::Status read = record_.Read(); !read.ok()) return read;
  if (LastTaken().first != pod_name_) return absl::OkStatus();
  return record_.Patch(PatchOfStopLock(nullptr));
}

std::pair<std::string, std::string> StopLock::LastTaken() const {
  const std::string path = absl::StrCat("/metadata/annotations/", kStopLockAnnotation);
  return absl::StrSplit(record_.TextAt(path).value_or(""), ' ');
}

}  // namespace rasputin::client::kubernetes
