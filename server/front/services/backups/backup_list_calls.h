// Serves the calls of BackupService that keep the list of backups.
//
// The class checks a report, and adds its user and its time. The meta range judges owners and
// limits (range/meta/meta_backups.h). The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_BACKUPS_BACKUP_LIST_CALLS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_BACKUPS_BACKUP_LIST_CALLS_H_

#include "rasputin/backup/v1/backup.pb.h"
#include "rasputin/storage/v1/storage.pb.h"
#include "server/front/calls/call_table.h"
#include "server/front/directory/meta_client.h"
#include "server/front/routing/front_part.h"

namespace rasputin::server {

// Sets `age_ms` of a backup that the meta range has listed.
void SetBackupAge(const ClockReading& now, backup::v1::Backup* listed);

class BackupListCalls : public FrontPart {
 public:
  BackupListCalls(PartList* parts, api::Router* router, MetaClient* meta, CallTable* calls)
      : FrontPart(parts), router_(router), meta_(meta), calls_(calls) {}

  Task<CallResult> Report(OpenCall call, backup::v1::ReportBackupRequest request);
  Task<CallResult> List(OpenCall call, backup::v1::ListBackupsRequest request);
  Task<CallResult> Forget(OpenCall call, backup::v1::ForgetBackupRequest request);

 private:
  // A success has an empty body.
  Task<CallResult> Change(storage::v1::MetaCommand command, Instant deadline);

  api::Router* const router_;
  MetaClient* const meta_;
  CallTable* const calls_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_BACKUPS_BACKUP_LIST_CALLS_H_
