// Follows the rights in the meta range, and passes each complete state to RightsPort.
//
// It reads the changes at the start, every FrontOptions::rights_period, and when a store tells of a
// change. Its reads are linearizable and follow one another, so the state goes back only if the
// meta range does. It keeps no copy (rights_copy.h) and is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_DIRECTORY_RIGHTS_FOLLOWER_H_
#define RASPUTIN_SERVER_FRONT_DIRECTORY_RIGHTS_FOLLOWER_H_

#include <map>
#include <string>

#include "rasputin/storage/v1/access.pb.h"
#include "server/front/directory/meta_client.h"
#include "server/front/ports/ports.h"

namespace rasputin::server {

class RightsFollower {
 public:
  // If `port` is null, nothing is read or confirmed.
  RightsFollower(Duration period, RightsPort* port, MetaClient* meta);

  // Has the rights read at once if they lack `change`. Returns RightsPort::Confirmed.
  storage::v1::AccessPosition OnChange(const storage::v1::AccessPosition& change);

  // Starts a read if one is due, and returns whether it did.
  bool Run(const ClockReading& now);
  Instant NextDeadline() const;

 private:
  void OnPage(const ClockReading& asked_at, storage::v1::AccessPage page);

  const Duration period_;
  RightsPort* const port_;
  MetaClient* const meta_;
  Instant due_ = Instant::min();
  bool busy_ = false;
  storage::v1::AccessChangesQuery next_;
  // These two gather the pages that the port has not got yet.
  bool from_start_ = false;
  std::map<std::string, storage::v1::AccessEntry> entries_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_DIRECTORY_RIGHTS_FOLLOWER_H_
