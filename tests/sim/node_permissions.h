// One simulated machine's copy of the permissions, with its file ACCESS.
//
// It plays the threads of server/node/permissions/permissions_keeper.h around the real copy, table
// and authenticator. It reports a copy that differs from the truth, goes back within a process, or
// lies below what the store has confirmed. It is not thread-safe.

#ifndef RASPUTIN_TESTS_SIM_NODE_PERMISSIONS_H_
#define RASPUTIN_TESTS_SIM_NODE_PERMISSIONS_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>

#include "rasputin/storage/v1/access.pb.h"
#include "server/front/access/authenticator.h"
#include "server/front/access/permissions_holder.h"
#include "server/front/directory/permissions_copy.h"
#include "server/front/ports/ports.h"
#include "tests/sim/cluster.h"
#include "tests/sim/permissions_truth.h"
#include "tests/sim/random.h"

namespace rasputin::sim {

class NodePermissions final : private server::PermissionsPort {
 public:
  // The node must not have started yet.
  NodePermissions(Cluster* cluster, int node, const PermissionsTruth* truth, const Random& random);

  // Notes that a caller was told that this store has confirmed the revision.
  void OnConfirmed(uint64_t revision);
  // These two are valid while the process lives. The first is nullopt without a copy.
  std::optional<uint64_t> enforced() const { return process_->enforced; }
  server::Authenticator& authenticator() { return process_->authenticator; }
  // Returns when the process last began a read of the permissions that it has put in force, or 0.
  int64_t read_at_seconds() const { return process_->holder.confirmed_at_seconds(); }
  uint64_t saved() const { return Confirmed().revision(); }

 private:
  struct Process {
    server::PermissionsCopy copy;
    server::PermissionsHolder holder;
    server::Authenticator authenticator{{}, &holder};
    std::optional<uint64_t> enforced;
  };

  void OnPermissions(server::PermissionsUpdate update) override;
  storage::v1::AccessPosition Confirmed() const override;

  void StartProcess(server::FrontOptions* options);
  // Runs `work` after a while, if the present process still lives.
  void Later(RealTime mean, std::function<void()> work);
  void Enforce();
  void Save(const storage::v1::AccessFile& file);
  void CheckNotBelow(uint64_t revision, uint64_t floor);

  Cluster* const cluster_;
  Node* const node_;
  const PermissionsTruth* const truth_;
  Random random_;
  std::shared_ptr<Process> process_;
  std::optional<storage::v1::AccessFile> file_;
  uint64_t confirmed_ = 0;
};

}  // namespace rasputin::sim

#endif  // RASPUTIN_TESTS_SIM_NODE_PERMISSIONS_H_
