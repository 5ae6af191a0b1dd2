// See cluster_version.h.

#include "server/front/directory/cluster_version.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "absl/strings/str_cat.h"
#include "range/types/formats.h"
#include "server/front/directory/meta_client.h"

namespace rasputin::server {

using range::Outcome;
using range::VersionOrFirst;

namespace {

// A manifest is much smaller, but the file system also needs room for its own records.
constexpr uint64_t kManifestRoomBytes = 1 << 20;

}  // namespace

ClusterVersion::ClusterVersion(PartList* parts, const FrontOptions* options, StorePort* store,
                               MetaClient* meta, VersionPort* versions)
    : FrontPart(parts),
      options_(options),
      store_(store),
      meta_(meta),
      versions_(versions),
      in_force_(Recorded().in_force) {}

RecordedVersions ClusterVersion::Recorded() const {
  if (versions_ != nullptr) return versions_->recorded();
  const storage::v1::StoreManifest& manifest = store_->manifest();
  return {VersionOrFirst(manifest.format()), VersionOrFirst(manifest.cluster_version()), ""};
}

Task<RangeAnswer> ClusterVersion::Require(uint32_t version, Instant deadline) {
  if (version <= in_force_) co_return RangeAnswer();
  const AnswerOr<uint32_t> found = co_await Read(deadline);
  if (!found.ok() || *found >= version) co_return found;
  co_return RefusedAnswer(
      Outcome::kFailedPrecondition,
      absl::StrCat("this needs cluster version ", version, ", and the cluster has version ", *found,
                   ": upgrade all nodes, then run `rasputin cluster upgrade --finish`"));
}

Task<AnswerOr<uint32_t>> ClusterVersion::Read(Instant deadline) {
  storage::v1::MetaQuery query;
  query.set_stores(true);
  query.set_limit(1);
  const auto result = co_await meta_->Query(std::move(query), deadline);
  if (!result.ok()) co_return result;
  uint32_t version = VersionOrFirst(result->cluster_version());
  if (version < range::kOldestClusterVersion) {
    // Either the store comes from an older directory, or a recovered meta range has lost a raise.
    version = AwaitsRaise() ? options_->upgrade.known_version : in_force_;
    const RangeAnswer raised = co_await RaiseUnasked(version, deadline);
    // The caller's own command was not sent, so its outcome must not look unknown.
    if (!raised.ok()) {
      co_return RefusedAnswer(Outcome::kNotLeader,
                              absl::StrCat("the cluster version is not raised yet (",
                                           raised.response.message, "); not executed, try again"));
    }
  }
  Record(version, version);
  co_return version;
}

bool ClusterVersion::AwaitsRaise() const { return in_force_ < range::kOldestClusterVersion; }

Task<RangeAnswer> ClusterVersion::RaiseUnasked(uint32_t version, Instant deadline) {
  const auto listed = co_await meta_->ReadStores(deadline);
  if (!listed.ok()) co_return listed;
  storage::v1::MetaCommand command;
  storage::v1::RaiseVersion* raise = command.mutable_raise_version();
  raise->set_version(version);
  for (const auto& store : *listed) raise->add_prepared_store_ids(store.store_id());
  co_return co_await meta_->Command(std::move(command), /*repeatable=*/true, deadline);
}

void ClusterVersion::Record(uint32_t prepared, uint32_t in_force) {
  if (prepared > options_->upgrade.known_version || in_force > prepared) return;
  in_force_ = std::max(in_force_, in_force);
  const RecordedVersions recorded = Recorded();
  if (prepared <= recorded.prepared && in_force <= recorded.in_force) return;
  if (versions_ != nullptr) versions_->Record(prepared, in_force);
}

void ClusterVersion::Save(const admin::v1::StoreVersion& wanted) {
  if (wanted.prepared() == 0) {
    told_of_hold_ = true;
    return Hold(wanted.held_at());
  }
  // An automatic attempt may have asked this store before it was told of the pause.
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
  // A late request must not replace the pause of a later version by a void one.
  if (versions_ == nullptr || (version != 0 && version < Recorded().prepared)) return;
  const bool unchanged = version == hold_begun_at_ && version == Recorded().held_at;
  hold_begun_at_ = version;
  if (!unchanged) versions_->Hold(version);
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
