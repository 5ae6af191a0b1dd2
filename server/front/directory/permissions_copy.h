// A node's copy of the permissions, to which the updates of permissions_follower.h are applied.
//
// It is a deterministic value and is not thread-safe. The server keeps it outside the event loop,
// because ToBook takes time in proportion to all permissions.

#ifndef RASPUTIN_SERVER_FRONT_DIRECTORY_PERMISSIONS_COPY_H_
#define RASPUTIN_SERVER_FRONT_DIRECTORY_PERMISSIONS_COPY_H_

#include <cstdint>
#include <map>
#include <string>

#include "rasputin/storage/v1/access.pb.h"
#include "server/front/ports/ports.h"

namespace rasputin::server {

class PermissionsCopy {
 public:
  PermissionsCopy() = default;
  explicit PermissionsCopy(const storage::v1::AccessFile& saved);

  void Apply(PermissionsUpdate update);
  const storage::v1::AccessPosition& position() const { return position_; }
  // Each list of the book is ordered by name or id.
  storage::v1::AccessBook ToBook(uint64_t cluster_id) const;

 private:
  storage::v1::AccessPosition position_;
  std::map<std::string, storage::v1::AccessEntry> entries_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_DIRECTORY_PERMISSIONS_COPY_H_
