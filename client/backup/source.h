// The cluster that is being saved: lists its collections, and copies their rows at one version.
//
// The class writes no manifest, and is not thread-safe.

#ifndef RASPUTIN_CLIENT_BACKUP_SOURCE_H_
#define RASPUTIN_CLIENT_BACKUP_SOURCE_H_

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "client/admin.h"
#include "client/backup/backup_options.h"
#include "client/backup/item_copier.h"
#include "client/backup/manifest.h"
#include "client/backup/snapshot_keeper.h"
#include "client/client.h"

namespace rasputin::client::backup {

class Source {
 public:
  using Collections = std::map<uint64_t, type::v1::Collection>;  // The key is the id.
  struct Copy {
    std::vector<SavedCollection> collections;
    std::shared_ptr<SnapshotKeeper> snapshot;
  };

  // The options must outlive the source.
  Source(const ClientOptions& cluster, const BackupOptions* options);

  // Returns 0 if the user lacks the right `inspect`, and the cluster is below version 5.
  absl::StatusOr<uint64_t> ClusterId();
  // Lists those of the named collections that hold users' data at present. No name means all.
  absl::StatusOr<Collections> List(const std::vector<std::string>& names);
  // Returns a version above all acknowledged writes, and lets the marks of all streams reach it.
  absl::StatusOr<uint64_t> Present(const Collections& collections);
  // Writes the rows of all listed collections that `manifest` lacks. There may be none.
  absl::StatusOr<Copy> CopyMissing(const Manifest& manifest);

  Client* client() { return &client_; }

 private:
  absl::StatusOr<Collections> ListMissing(const Manifest& manifest);
  absl::Status CopyRows(SavedCollection* saved);
  // Works like ItemCopier::Save for keys and values. It goes on behind `*last_key`.
  absl::Status SavePairs(const SavedCollection& saved, std::string* last_key, const AddRecord& add);
  // Waits until the limit allows so many bytes more. Returns false if the backup should stop.
  bool Pace(uint64_t bytes);

  const BackupOptions* const options_;
  Client client_;
  Admin admin_;
  std::chrono::steady_clock::time_point paced_until_;
};

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_BACKUP_SOURCE_H_
