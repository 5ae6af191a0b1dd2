// Asks all stores where they stand in an upgrade, or tells them what to save.
//
// An object serves one task, and keeps what each store has said last. It is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_DIRECTORY_STORE_POLL_H_
#define RASPUTIN_SERVER_FRONT_DIRECTORY_STORE_POLL_H_

#include <chrono>
#include <cstdint>
#include <vector>

#include "absl/strings/cord.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/directory/upgrade_plan.h"
#include "server/front/routing/dispatcher.h"

namespace rasputin::server {

// Stores have this long to write a file, and are asked about it at this interval.
inline constexpr Duration kSaveDuration = std::chrono::seconds(5);
inline constexpr Duration kSavePause = std::chrono::milliseconds(100);

class StorePoll {
 public:
  StorePoll(const FrontOptions* options, Scheduler* scheduler, Dispatcher* dispatcher,
            const std::vector<type::v1::StoreDescriptor>& stores);

  // Notes who answers within FrontOptions::status_wait and before `deadline`, and with which
  // versions and flags.
  Task<> Survey(Instant deadline);
  // Does the same with the request `wanted`; see ClusterVersion::Save. Only those stores are asked
  // that have just answered. The others stay as they are.
  Task<> Tell(admin::v1::StoreVersion wanted, Instant deadline);

  const StoreStatuses& stores() const { return stores_; }

 private:
  Task<> Ask(admin::v1::StoreStatus* store, ForwardKind kind, absl::Cord body, Instant deadline);

  const FrontOptions* const options_;
  Scheduler* const scheduler_;
  Dispatcher* const dispatcher_;
  StoreStatuses stores_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_DIRECTORY_STORE_POLL_H_
