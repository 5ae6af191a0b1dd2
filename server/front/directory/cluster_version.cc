// See cluster_version.h.

#include "server/front/directory/cluster_version.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/strings/str_cat.h"
#include "range/types/formats.h"

namespace rasputin::server {

using range::Outcome;
using range::VersionOrFirst;

namespace {

// A manifest is much smaller, but the file system also needs room for its own records.
constexpr uint64_t kManifestRoomBytes = 1 << 20;

}  // namespace

ClusterVersion::ClusterVersion(const FrontOptions* options, const FrontPorts& ports,
                               MetaClient* meta)
    : options_(options), ports_(ports), meta_(meta), in_force_(Recorded().in_force) {}

RecordedVersions ClusterVersion::Recorded() const {
  if (ports_.versions != nullptr) return ports_.versions->recorded();
  const storage::v1::StoreManifest& manifest = ports_.store->manifest();
  return {VersionOrFirst(manifest.format()), VersionOrFirst(manifest.cluster_version()), ""};
}

void ClusterVersion::Require(const ClockReading& now, uint32_t version, Instant deadline,
                             Dispatcher::Done done) {
  if (version <= in_force_) return done(now, RangeAnswer());
  Read(now, deadline,
       [version, done = std::move(done)](const ClockReading& when, RangeAnswer answer,
                                         uint32_t found) {
         if (answer.response.outcome == Outcome::kOk && found < version) {
           answer.response.outcome = Outcome::kFailedPrecondition;
           answer.response.message = absl::StrCat(
               "this needs cluster version ", version, ", and the cluster has version ", found,
               ": upgrade all nodes, then run `rasputin cluster upgrade --finish`");
         }
         done(when, std::move(answer));
       });
}

void ClusterVersion::Read(const ClockReading& now, Instant deadline, ReadDone done) {
  storage::v1::MetaQuery query;
  query.set_stores(true);
  query.set_limit(1);
  meta_->Query(now, query, deadline,
               [this, done = std::move(done)](const ClockReading& when, RangeAnswer answer,
                                              const storage::v1::MetaQueryResult& result) {
                 const uint32_t version = VersionOrFirst(result.cluster_version());
                 if (answer.response.outcome == Outcome::kOk) Record(version, version);
                 done(when, std::move(answer), version);
               });
}

void ClusterVersion::Record(uint32_t prepared, uint32_t in_force) {
  if (prepared > options_->upgrade.known_version || in_force > prepared) return;
  in_force_ = std::max(in_force_, in_force);
  const RecordedVersions recorded = Recorded();
  if (prepared <= recorded.prepared && in_force <= recorded.in_force) return;
  if (ports_.versions != nullptr) ports_.versions->Record(prepared, in_force);
}

void ClusterVersion::Save(const admin::v1::StoreVersion& wanted) {
  if (wanted.prepared() == 0) {
    told_of_hold_ = true;
    return Hold(wanted.held_at());
  }
  // An automatic attempt may have asked this store before it was told of the hold.
  const bool by_itself = wanted.prepared() > wanted.in_force() && wanted.held_at() == 0;
  if (by_itself && Holds()) return Record(wanted.in_force(), wanted.in_force());
  Record(wanted.prepared(), wanted.in_force());
}

bool ClusterVersion::MayHaveMissedHold() const {
  const RecordedVersions recorded = Recorded();
  return !told_of_hold_ && recorded.held_at < recorded.prepared;
}

void ClusterVersion::AdoptHold(uint32_t version) {
  if (version >= Recorded().prepared && version != 0 && MayHaveMissedHold()) Hold(version);
}

bool ClusterVersion::Holds() const {
  const RecordedVersions recorded = Recorded();
  return std::max(recorded.held_at, hold_begun_at_) >= std::max(recorded.prepared, in_force_);
}

void ClusterVersion::Hold(uint32_t version) {
  // A late request must not replace the hold of a later version by a void one.
  if (ports_.versions == nullptr || (version != 0 && version < Recorded().prepared)) return;
  const bool unchanged = version == hold_begun_at_ && version == Recorded().held_at;
  hold_begun_at_ = version;
  if (!unchanged) ports_.versions->Hold(version);
}

admin::v1::StoreVersion ClusterVersion::Describe(const ClockReading& now) const {
  const RecordedVersions recorded = Recorded();
  admin::v1::StoreVersion version;
  version.set_known(options_->upgrade.known_version);
  version.set_prepared(recorded.prepared);
  version.set_in_force(recorded.in_force);
  version.set_write_error(recorded.write_error);
  if (recorded.held_at >= recorded.prepared) version.set_held_at(recorded.held_at);
  if (const Duration wait = options_->upgrade.finish_after; wait > Duration::zero()) {
    const Duration left =
        std::max(wait - (now.boot - started_.value_or(now.boot)), Duration::zero());
    version.set_agrees_in_seconds(std::chrono::ceil<std::chrono::seconds>(left).count());
  }
  if (recorded.prepared < version.known() && options_->disk_space) {
    const DiskSpace disk = options_->disk_space();
    version.set_disk_full(disk.capacity_bytes > 0 && disk.available_bytes < kManifestRoomBytes);
  }
  return version;
}

}  // namespace rasputin::server
