// Follows the permissions in the meta range, and passes each complete state to PermissionsPort.
//
// It reads the changes at the start, every FrontOptions::rights_period, and when a store tells of a
// change. Its reads are linearizable and follow one another, so the state goes back only if the
// meta range does. It keeps no copy (permissions_copy.h) and is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_DIRECTORY_PERMISSIONS_FOLLOWER_H_
#define RASPUTIN_SERVER_FRONT_DIRECTORY_PERMISSIONS_FOLLOWER_H_

#include <map>
#include <string>

#include "rasputin/storage/v1/access.pb.h"
#include "server/front/directory/meta_client.h"
#include "server/front/ports/ports.h"
#include "server/front/routing/front_part.h"
#include "server/front/tasks/condition.h"

namespace rasputin::server {

class PermissionsFollower : public FrontPart {
 public:
  // If `port` is null, nothing is read or confirmed.
  PermissionsFollower(PartList* parts, const FrontOptions* options, MetaClient* meta,
                      PermissionsPort* port);

  // Has the permissions read at once if they lack `change`. Returns PermissionsPort::Confirmed.
  storage::v1::AccessPosition OnChange(const storage::v1::AccessPosition& change);

 private:
  Task<> Follow();
  // Returns false if the read has failed.
  Task<bool> ReadPage();
  void TakePage(const ClockReading& asked_at, storage::v1::AccessPage page);

  const FrontOptions* const options_;
  MetaClient* const meta_;
  PermissionsPort* const port_;
  Wakeup due_{scheduler_};
  storage::v1::AccessChangesQuery next_;
  // These two gather the pages that the port has not got yet.
  bool from_start_ = false;
  std::map<std::string, storage::v1::AccessEntry> entries_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_DIRECTORY_PERMISSIONS_FOLLOWER_H_
