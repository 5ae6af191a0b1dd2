// Knows the cluster version at this store, and has it written into the manifest.
//
// The version never falls, so what this class knows is a lower bound. It is not responsible for
// raising the version (upgrader.h), and is not thread-safe.

#ifndef RASPUTIN_SERVER_DIRECTORY_CLUSTER_VERSION_H_
#define RASPUTIN_SERVER_DIRECTORY_CLUSTER_VERSION_H_

#include <cstdint>
#include <functional>
#include <optional>

#include "rasputin/admin/v1/admin.pb.h"
#include "server/directory/meta_client.h"
#include "server/ports/ports.h"
#include "server/routing/dispatcher.h"
#include "server/routing/front_options.h"

namespace rasputin::server {

class ClusterVersion {
 public:
  // `version` is valid if the outcome is kOk.
  using ReadDone =
      std::function<void(const ClockReading& now, RangeAnswer answer, uint32_t version)>;

  // All pointers must outlive the object.
  ClusterVersion(const FrontOptions* options, const FrontPorts& ports, MetaClient* meta);

  // Returns the highest version that this store has seen in force; see range/types/formats.h.
  uint32_t in_force() const { return in_force_; }
  // Answers with kOk if `version` is in force, and at once if that is known here. Otherwise the
  // outcome is kFailedPrecondition with advice for the user, or that of a failed read.
  void Require(const ClockReading& now, uint32_t version, Instant deadline, Dispatcher::Done done);
  // Reads the version from the meta range, whatever program leads it.
  void Read(const ClockReading& now, Instant deadline, ReadDone done);

  // Begins to write both versions into the manifest, unless this program does not know them.
  void Record(uint32_t prepared, uint32_t in_force);
  // UpgradeOptions::finish_after counts from this call.
  void Start(const ClockReading& now) { started_ = now.boot; }
  admin::v1::StoreVersion Describe(const ClockReading& now) const;

 private:
  RecordedVersions Recorded() const;

  const FrontOptions* const options_;
  const FrontPorts ports_;
  MetaClient* const meta_;
  uint32_t in_force_;
  std::optional<Instant> started_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_DIRECTORY_CLUSTER_VERSION_H_
