// Knows the cluster version at this store, and has it written into the manifest.
//
// The version never falls, so what this class knows is a lower bound. The class also keeps the
// store's copy of an operator's pause, which is void once the store has prepared a higher version.
// It is not responsible for finishing a rolling upgrade (upgrader.h), and is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_DIRECTORY_CLUSTER_VERSION_H_
#define RASPUTIN_SERVER_FRONT_DIRECTORY_CLUSTER_VERSION_H_

#include <cstdint>
#include <optional>

#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/routing/front_options.h"
#include "server/front/routing/front_part.h"
#include "server/front/routing/range_call.h"

namespace rasputin::server {

class MetaClient;

class ClusterVersion : public FrontPart {
 public:
  // `versions` may be null.
  ClusterVersion(PartList* parts, const FrontOptions* options, StorePort* store, MetaClient* meta,
                 VersionPort* versions);

  // Returns the highest version that this store has seen in force; see range/types/formats.h.
  uint32_t in_force() const { return in_force_; }
  // Returns whether the store comes from an older directory, and has not yet seen the raise.
  bool AwaitsRaise() const;
  // Answers with kOk if `version` is in force, and at once if that is known here. Otherwise the
  // outcome is kFailedPrecondition with advice for the user, or that of a failed read.
  Task<RangeAnswer> Require(uint32_t version, Instant deadline);
  // Reads the version from the meta range, whatever program leads it. A version below
  // range::kOldestClusterVersion is raised first. After a failure, nothing else has happened.
  Task<AnswerOr<uint32_t>> Read(Instant deadline);

  // Begins to write both versions into the manifest, unless this program does not know them.
  void Record(uint32_t prepared, uint32_t in_force);
  // Begins to save what another store asks for. Describe shows whether that has happened.
  // - If `wanted.prepared` is 0, it places a pause at `wanted.held_at`, or ends it if that is 0.
  // - Otherwise it records both versions. A holding store prepares only if `wanted.held_at` is set,
  //   which means that an operator overrides the pause.
  void Save(const admin::v1::StoreVersion& wanted);
  // Returns whether the store neither has nor has been told about a pause since its start.
  bool MayHaveMissedHold() const;
  // In that case, this begins to save a pause that another store has.
  void AdoptHold(uint32_t version);
  // UpgradeOptions::finish_after counts from this call.
  void Start(const ClockReading& now) { started_ = now.boot; }
  admin::v1::StoreVersion Describe(const ClockReading& now) const;

 private:
  RecordedVersions Recorded() const;
  // Raises the meta range's version without asking any store.
  Task<RangeAnswer> RaiseUnasked(uint32_t version, Instant deadline);
  bool Holds() const;
  void Hold(uint32_t version);

  const FrontOptions* const options_;
  StorePort* const store_;
  MetaClient* const meta_;
  VersionPort* const versions_;
  uint32_t in_force_;
  std::optional<Instant> started_;
  bool told_of_hold_ = false;
  uint32_t hold_begun_at_ = 0;  // The version of the last hold, which may not be durable yet.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_DIRECTORY_CLUSTER_VERSION_H_
