// Keeps the store's marker of security in step with the secrets that the node trusts.
//
// Start is for the thread that opens the store. Later checks run on the scheduler.

#ifndef RASPUTIN_SERVER_NODE_MEMBERSHIP_SECURITY_RECORD_H_
#define RASPUTIN_SERVER_NODE_MEMBERSHIP_SECURITY_RECORD_H_

#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "server/os/background/work_scheduler.h"

namespace rasputin::server {

class SecurityRecord {
 public:
  using Fingerprints = std::vector<std::string>;

  // The scheduler must outlive this object. `trusted` returns none for a node with --certs-dir.
  SecurityRecord(std::string storage_dir, WorkScheduler* scheduler,
                 std::function<Fingerprints()> trusted)
      : storage_dir_(std::move(storage_dir)), scheduler_(scheduler), trusted_(std::move(trusted)) {}

  // Writes the marker now, and again whenever the secrets change. A full disk only delays that.
  void Start();

 private:
  void Update();

  const std::string storage_dir_;
  WorkScheduler* const scheduler_;
  const std::function<Fingerprints()> trusted_;
  Fingerprints marked_;
  bool has_warned_ = false;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_MEMBERSHIP_SECURITY_RECORD_H_
