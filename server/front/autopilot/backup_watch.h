// Keeps a copy of the list of backups while this store leads the meta range.
//
// Metrics and inspection read the copy, and judge it themselves. A backup cannot know of a
// collection that its user does not see, so the watch adds that problem [T-106]. It is not
// thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_AUTOPILOT_BACKUP_WATCH_H_
#define RASPUTIN_SERVER_FRONT_AUTOPILOT_BACKUP_WATCH_H_

#include <string>
#include <vector>

#include "rasputin/backup/v1/backup.pb.h"
#include "server/front/autopilot/meta_leader_part.h"
#include "server/front/directory/meta_client.h"

namespace rasputin::server {

class BackupWatch : public MetaLeaderPart {
 public:
  BackupWatch(PartList* parts, const FrontOptions* options, StoreId self, MetaClient* meta)
      : MetaLeaderPart(parts, self), options_(options), meta_(meta) {}

  // Returns the backups with their ages, but without their collections. There are none unless this
  // store leads the meta range.
  std::vector<backup::v1::Backup> List(const ClockReading& now) const;

 private:
  Task<> Lead() override;
  // After a failure, the copy stays as it is.
  Task<> Refresh();
  // Lists the open collections of users, unless that was done recently.
  Task<> RefreshCollections(Instant deadline);

  const FrontOptions* const options_;
  MetaClient* const meta_;
  std::vector<std::string> collections_;
  Instant next_collections_;
  std::vector<backup::v1::Backup> backups_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_AUTOPILOT_BACKUP_WATCH_H_
