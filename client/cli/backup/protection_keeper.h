// Renews the protected timestamps of many collections from a thread of its own, for as long as the
// object lives.
//
// Failures are not reported, because whoever reads the history meets their consequence. The class
// is thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_BACKUP_PROTECTION_KEEPER_H_
#define RASPUTIN_CLIENT_CLI_BACKUP_PROTECTION_KEEPER_H_

#include <chrono>
#include <mutex>

#include "client/cli/archive/threads.h"
#include "client/cli/backup/source.h"

namespace rasputin::client::backup {

class ProtectionKeeper {
 public:
  // See Source::Poll for `hold`. The source must outlive the keeper.
  ProtectionKeeper(Source* source, std::chrono::milliseconds hold);

  // Replaces the cursors by ones that the caller has just protected.
  void Keep(Cursors cursors);

 private:
  void RenewIfDue();

  Source* const source_;
  const std::chrono::milliseconds hold_;
  std::mutex mutex_;  // It guards the next two.
  Cursors cursors_;
  std::chrono::steady_clock::time_point renewed_at_;
  Periodic renewal_;
};

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_BACKUP_PROTECTION_KEEPER_H_
