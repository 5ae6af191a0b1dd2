// See cluster.h.

#include "client/cli/backup/cluster.h"

#include <algorithm>
#include <cstdint>

#include "api/text/reason.h"

namespace rasputin::client::backup {
namespace {

// Programs that know this cluster version take `each_page` and `allow_deletion`.
constexpr uint32_t kKnownVersionForRestore = 16;

bool IsTooOldForRestore(const admin::v1::StoreStatus& store) {
  return store.has_version() && store.version().known() < kKnownVersionForRestore;
}

}  // namespace

absl::Status Cluster::CheckNodesForRestore() {
  const auto state = admin.GetStatus();
  bool has_old = state.ok() && std::ranges::any_of(state->stores(), IsTooOldForRestore);
  if (absl::IsPermissionDenied(state.status())) {
    // Without the permission `inspect`, only a refusal shows an old node. It refuses an unknown
    // field before it checks anything else.
    kv::v1::ScanRequest scan;
    scan.set_limit(1);
    scan.set_each_page(true);
    has_old = api::IsBecause(client.Count(scan).status(), api::Reason::kNodeTooOld);
  }
  if (!has_old) return backups.CheckClusterVersion();
  return absl::FailedPreconditionError(
      "nothing was done, because a node is older than 0.6.0; upgrade all nodes first, or use the "
      "`rasputin` of their release");
}

}  // namespace rasputin::client::backup
