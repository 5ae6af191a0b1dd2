// Tells the cluster how a backup fares, so that the cluster notices when it stops.
//
// A report that fails does not stop the backup. The class is thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_BACKUP_REPORTER_H_
#define RASPUTIN_CLIENT_CLI_BACKUP_REPORTER_H_

#include <atomic>
#include <functional>
#include <mutex>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/cli/archive/manifest.h"
#include "client/cli/archive/threads.h"
#include "client/cli/backup/backup_client.h"

namespace rasputin::client::backup {

// Returns what the cluster knows of the backup of this name.
absl::StatusOr<std::optional<service::Backup>> FindListed(const ClientOptions& cluster,
                                                          const std::string& name);
// Reports a command that has failed before it could begin. A listed backup of the name only gets
// the problem, since another command may be running it, which then takes the problem back.
void ReportFailedStart(const ClientOptions& cluster, const service::Backup& backup,
                       const absl::Status& failure);

class Reporter {
 public:
  // Reports at once, and then regularly. `on_note` gets the reason if the cluster refuses.
  Reporter(const ClientOptions& cluster, service::Backup backup,
           std::function<void(const std::string&)> on_note);

  void SetCheckpoints(const Manifest& manifest);
  // The two kinds of problems are kept apart. OK says that one has passed.
  void SetProblem(const absl::Status& problem);
  void SetOutage(const absl::Status& outage);
  // Makes the last report, whose problem stays until the next run. Unless `stays_due`, the cluster
  // expects no further checkpoints.
  void End(const absl::Status& problem, bool stays_due);

 private:
  // [T-102] The list must go on showing how far a damaged collection was saved under this name.
  // So this lists the last run from before a loss under a name of its own.
  absl::Status SpareEarlier(const Manifest& manifest) const;
  void Send();

  const ClientOptions cluster_;
  const BackupClient client_;
  const std::function<void(const std::string&)> on_note_;
  const std::string name_;
  std::atomic<bool> noted_ = false;
  std::atomic<bool> has_checkpoints_ = false;
  std::mutex mutex_;  // It guards the next three.
  service::Backup backup_;
  absl::Status problem_;
  absl::Status outage_;
  std::optional<Periodic> sender_;
};

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_BACKUP_REPORTER_H_
