// Tells the node which keyspaces of etcd exist, so that it can listen for them.
//
// It only looks at the router, which DirectoryFollower and the calls keep up to date. The router
// begins with the keyspaces that the node has saved. Their slots may have changed since, so they
// count only if the meta range does not answer. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_DIRECTORY_SLOT_WATCH_H_
#define RASPUTIN_SERVER_FRONT_DIRECTORY_SLOT_WATCH_H_

#include <cstdint>
#include <optional>
#include <vector>

#include "api/route/router.h"
#include "server/front/directory/directory_follower.h"
#include "server/front/ports/keyspace_port.h"
#include "server/front/routing/front_options.h"

namespace rasputin::server {

class SlotWatch {
 public:
  // All pointers must outlive the object.
  SlotWatch(const FrontOptions* options, const DirectoryFollower* follower,
            const api::Router* router)
      : options_(options), follower_(follower), router_(router) {}

  // Calls FrontOptions::on_keyspaces if there is news, and returns whether it did.
  bool Run();

 private:
  const FrontOptions* const options_;
  const DirectoryFollower* const follower_;
  const api::Router* const router_;
  uint64_t changes_seen_ = 0;
  std::optional<std::vector<KeyspaceSlot>> reported_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_DIRECTORY_SLOT_WATCH_H_
