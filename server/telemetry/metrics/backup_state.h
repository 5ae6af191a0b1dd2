// Judges the backups that have reported to the cluster, and shows them as Prometheus text.
//
// The meta range bounds their number. The functions are pure. `now_ms` counts from 1970.

#ifndef RASPUTIN_SERVER_TELEMETRY_METRICS_BACKUP_STATE_H_
#define RASPUTIN_SERVER_TELEMETRY_METRICS_BACKUP_STATE_H_

#include <cstdint>
#include <string>
#include <vector>

#include "rasputin/backup/v1/backup.pb.h"

namespace rasputin::server {

// `age_ms` must be set.
bool IsBackupOverdue(const backup::v1::Backup& backup);
// The problem of a backup that nobody expects again does not count once its command was killed.
bool IsBackupFailing(const backup::v1::Backup& backup, uint64_t now_ms);

// Without `shows_names`, the label of a backup is the CRC-32 of its name.
std::string RenderBackups(const std::vector<backup::v1::Backup>& backups, uint64_t now_ms,
                          bool shows_names);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_TELEMETRY_METRICS_BACKUP_STATE_H_
