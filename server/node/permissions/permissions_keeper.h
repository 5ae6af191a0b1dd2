// Puts the permissions that the front end reads in force, and saves them in the file ACCESS.
//
// One thread builds the table for PermissionsHolder, and another writes the file. So the event loop
// waits for neither, and a full or stalled disk delays only the confirmation. Both skip to the
// newest state if changes come faster than they work. The class is thread-safe, except for loading.

#ifndef RASPUTIN_SERVER_NODE_PERMISSIONS_PERMISSIONS_KEEPER_H_
#define RASPUTIN_SERVER_NODE_PERMISSIONS_PERMISSIONS_KEEPER_H_

#include <condition_variable>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "rasputin/storage/v1/storage.pb.h"
#include "server/front/access/permissions.h"
#include "server/front/access/permissions_holder.h"
#include "server/front/directory/permissions_copy.h"
#include "server/front/ports/ports.h"
#include "server/os/flags/flags.h"
#include "server/telemetry/metrics/metrics.h"

namespace rasputin::server {

class PermissionsKeeper final : public PermissionsPort {
 public:
  // The holder must outlive the keeper, and the registry must not be rendered after it. The
  // constructor touches no file.
  PermissionsKeeper(const Flags& flags, PermissionsHolder* holder, MetricsRegistry* registry);
  ~PermissionsKeeper() override;

  // Puts the saved copy in force if this store wrote it. Of an outdated copy, or that of a replaced
  // store, only the refused keys count. It must be called before the first OnPermissions, and again
  // whenever the node has become another store by then.
  void Load(const storage::v1::StoreManifest& manifest);
  // Replaces Load for a store that has run before. A missing file then counts as a damaged one, so
  // that root need not wait for the meta range, which it may have come to repair.
  void LoadAtRestart(const storage::v1::StoreManifest& manifest);

  void OnPermissions(PermissionsUpdate update) override;
  storage::v1::AccessPosition Confirmed() const override;
  // Returns a sentence while users are refused for lack of a copy, and an empty string otherwise.
  std::string Trouble() const;

 private:
  struct State {
    storage::v1::AccessPosition position;
    int64_t read_at_us = 0;
  };

  void EnforceUntilStopped();
  void Enforce(std::vector<PermissionsUpdate> updates);
  void SaveUntilStopped();
  bool Save(const State& state, const Permissions& permissions);
  bool MustSave() const;  // It needs the mutex.

  const std::string folder_;
  const bool is_secured_;
  // The file is written again when its time lies this far behind.
  const int64_t refresh_us_;
  PermissionsHolder* const holder_;
  Counter* const save_failures_;
  uint64_t cluster_id_ = 0;
  uint64_t store_id_ = 0;
  PermissionsCopy copy_;  // After Load, only `enforcer_` uses it.
  bool failing_ = false;  // The last write failed. Only `saver_` uses it.

  mutable std::mutex mutex_;  // Guards the members below. Nobody holds it during the work.
  std::condition_variable wake_enforcer_;
  std::condition_variable wake_saver_;
  std::vector<PermissionsUpdate> updates_;
  std::shared_ptr<const Permissions> permissions_;  // It is null until a whole copy is in force.
  State enforced_;
  State saved_;
  bool needs_file_ = false;  // Even unchanged permissions must be saved.
  bool stopping_ = false;

  std::thread enforcer_;
  std::thread saver_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_PERMISSIONS_PERMISSIONS_KEEPER_H_
