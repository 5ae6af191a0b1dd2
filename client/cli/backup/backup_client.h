// Makes the calls of BackupService.
//
// Errors are those of the client. The class is thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_BACKUP_BACKUP_CLIENT_H_
#define RASPUTIN_CLIENT_CLI_BACKUP_BACKUP_CLIENT_H_

#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/client_options.h"
#include "rasputin/backup/v1/backup.pb.h"

namespace rasputin::client {
class Caller;
}  // namespace rasputin::client

namespace rasputin::client::backup {

namespace service = ::rasputin::backup::v1;

class BackupClient {
 public:
  explicit BackupClient(const ClientOptions& cluster);
  ~BackupClient();

  // Gives FAILED_PRECONDITION below cluster version 15. It only reads, and needs no permission.
  absl::Status CheckClusterVersion() const;

  absl::StatusOr<service::ReadChangesResponse> ReadChanges(
      service::ReadChangesRequest request) const;
  absl::StatusOr<service::ReadJournalResponse> ReadJournal(
      const service::ReadJournalRequest& request) const;
  absl::Status Report(const service::Backup& backup) const;
  // Returns the backups of all pages.
  absl::StatusOr<std::vector<service::Backup>> List() const;
  // Returns whether the cluster knew the backup.
  absl::StatusOr<bool> Forget(const std::string& name) const;

  // These are the calls of a restore [T-92].
  absl::StatusOr<service::SealCollectionResponse> Seal(
      const type::v1::Collection& collection) const;
  // Chooses the token itself.
  absl::StatusOr<type::v1::Collection> CreateClosed(
      service::CreateClosedCollectionRequest request) const;
  absl::Status Open(const std::vector<type::v1::Collection>& collections) const;
  absl::StatusOr<service::AcceptLossResponse> AcceptLoss(const type::v1::Collection& collection,
                                                         bool dry_run) const;
  absl::StatusOr<service::SwapCollectionsResponse> Swap(
      const service::SwapCollectionsRequest& request) const;
  absl::StatusOr<service::AppendBatchesResponse> AppendBatches(
      const service::AppendBatchesRequest& request) const;

 private:
  const std::unique_ptr<Caller> caller_;
};

// Returns a random number other than 0, which tells one restore or import from another.
uint64_t NewToken();

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_BACKUP_BACKUP_CLIENT_H_
