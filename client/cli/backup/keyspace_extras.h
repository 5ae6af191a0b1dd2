// Saves what a keyspace has beside its keys: its leases, and its own users and roles.
//
// The cluster keeps no history of these, so they are compared with what has been saved, and are
// right to within the time between two comparisons. After an error, the next call makes up for it.
// The class is not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_BACKUP_KEYSPACE_EXTRAS_H_
#define RASPUTIN_CLIENT_CLI_BACKUP_KEYSPACE_EXTRAS_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "absl/status/status.h"
#include "client/cli/backup/keyspace_client.h"
#include "client/cli/backup/keyspace_records.h"

namespace rasputin::client::backup {

class KeyspaceExtras {
 public:
  // Appends a record with these arguments of MakeKeyspaceRecord.
  using Add =
      std::function<absl::Status(const char* position, const std::string& payload, int64_t kind)>;

  KeyspaceExtras(const KeyspaceClient* keyspace, const std::string& name)
      : keyspace_(keyspace), name_(name) {}

  // Makes the next Save end all leases of earlier records, and list the present ones.
  void ForgetSavedLeases() { ends_leases_ = true; }
  // Saves what has changed. `state` is the keyspace's present one. Many leases are not listed at
  // each call, but take at most a tenth of the time.
  absl::Status Save(const keyspace::v1::DescribeResponse& state, const Add& add);
  // Saves a lease that a key names, unless that is known or has ended.
  absl::Status SaveLease(int64_t id, const Add& add);
  // See ItemCopier::TakeNote.
  std::string TakeNote();

 private:
  struct SavedLease {
    size_t hash = 0;  // It is 0 for a lease that had ended before it could be saved.
    bool listed = false;
  };

  absl::Status SaveLeases(const Add& add);
  absl::Status SavePage(const keyspace::v1::DumpResponse& page, const Add& add);
  absl::Status SaveUsers(const keyspace::v1::DescribeResponse& state, const Add& add);

  const KeyspaceClient* const keyspace_;
  const std::string name_;
  absl::flat_hash_map<int64_t, SavedLease> leases_;
  std::chrono::steady_clock::time_point next_listing_;
  // This object has saved the users of this revision, with authentication enabled or not.
  std::pair<uint64_t, bool> saved_users_;
  // It is set if they were denied instead, and says when to ask again.
  std::optional<std::chrono::steady_clock::time_point> users_retry_at_;
  bool ends_leases_ = false;
  std::string note_;
};

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_BACKUP_KEYSPACE_EXTRAS_H_
