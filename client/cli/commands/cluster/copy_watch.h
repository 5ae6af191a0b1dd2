// Tells a command whether the copy of a range that it waits for is getting further.
//
// It asks all stores each time, so it is meant for the end of a long wait. The class is not
// thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_CLUSTER_COPY_WATCH_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_CLUSTER_COPY_WATCH_H_

#include <cstdint>
#include <optional>

#include "client/admin.h"

namespace rasputin::client {

class CopyWatch {
 public:
  // `admin` must outlive the watch.
  CopyWatch(Admin* admin, uint64_t range_id) : admin_(admin), range_id_(range_id) {}

  // Returns true if a copy advances now, and is further than at the last call.
  bool HasAdvanced() {
    const auto listed = admin_->ListStores();
    if (!listed.ok()) return false;
    std::optional<uint64_t> copied_bytes;
    for (const admin::v1::StoreStatus& status : listed->statuses()) {
      for (const type::v1::CopyProgress& copy : status.load().copies()) {
        if (copy.range_id() != range_id_) continue;
        copied_bytes = copied_bytes.value_or(0) + copy.copied_bytes();
      }
    }
    if (copied_bytes <= copied_bytes_) return false;
    copied_bytes_ = copied_bytes;
    return true;
  }

 private:
  Admin* const admin_;
  const uint64_t range_id_;
  std::optional<uint64_t> copied_bytes_;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_CLUSTER_COPY_WATCH_H_
