// The rules of a greeting; see the header.

#include "server/loop/turn/greeting.h"

#include <glog/logging.h>

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "range/types/formats.h"

namespace rasputin::server {
namespace {

using consensus::wire::Hello;
using consensus::wire::kFormat;

constexpr consensus::Duration kKnockMemory = std::chrono::seconds(10);

// Empty: nothing is.
std::string WhatIsWrong(const storage::v1::StoreManifest& manifest, bool known, const Hello& hello,
                        uint32_t cluster_version) {
  if (hello.cluster.value() != manifest.cluster_id()) {
    return absl::StrCat("this is a store of cluster ", manifest.cluster_id(), ", not of ",
                        hello.cluster.value());
  }
  if (hello.to_store.value() != manifest.store_id()) {
    return absl::StrCat("this is store ", manifest.store_id(), ", not ", hello.to_store.value());
  }
  if (hello.format > kFormat) {
    return absl::StrCat("frames of format ", kFormat, " and lower are understood here, not ",
                        hello.format);
  }
  if (!known) {
    return absl::StrCat("store ", hello.store.value(), " is no other store of cluster ",
                        manifest.cluster_id(), " as store ", manifest.store_id(), " knows it now");
  }
  // A store from an older directory is on its way to the newest version.
  const uint32_t needed = cluster_version < range::kOldestClusterVersion
                              ? range::kNewestClusterVersion
                              : cluster_version;
  if (const uint32_t theirs = range::VersionOrFirst(hello.known_version); theirs < needed) {
    return absl::StrCat("store ", hello.store.value(), " knows only cluster version ", theirs,
                        ", and the cluster has version ", needed, ": start a newer program there");
  }
  return "";
}

}  // namespace

absl::Status GreetingCheck::Check(const storage::v1::StoreManifest& manifest, bool known,
                                  const Hello& hello, consensus::Instant now,
                                  const VersionPort* versions) {
  const auto& lost = manifest.forgotten_store_ids();
  if (hello.cluster.value() == manifest.cluster_id() &&
      std::count(lost.begin(), lost.end(), hello.store.value()) > 0) {
    lost_callers_[hello.store.value()] = {now, hello.peer_address};
  }
  const uint32_t version =
      versions == nullptr ? manifest.cluster_version() : versions->recorded().in_force;
  const std::string wrong = WhatIsWrong(manifest, known, hello, version);
  if (wrong.empty()) return absl::OkStatus();
  if (now >= next_log_) {
    next_log_ = now + kLogInterval;
    ++logged_;
    LOG(WARNING) << "This node refused a stream of store " << hello.store << " of cluster "
                 << hello.cluster << ": " << wrong << ". event=store-refused";
  }
  return absl::FailedPreconditionError(wrong);
}

std::map<uint64_t, std::string> GreetingCheck::ListLostCallers(consensus::Instant now) const {
  std::map<uint64_t, std::string> callers;
  for (const auto& [store, knock] : lost_callers_) {
    if (now < knock.first + kKnockMemory) callers[store] = knock.second;
  }
  return callers;
}

}  // namespace rasputin::server
