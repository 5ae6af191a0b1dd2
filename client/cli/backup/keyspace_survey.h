// Finds the leases and users that a keyspace had at a restore point, from the records up to it.
//
// Memory holds a few dozen bytes for each lease and each key with a lease that exist at one time.
// The class is not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_BACKUP_KEYSPACE_SURVEY_H_
#define RASPUTIN_CLIENT_CLI_BACKUP_KEYSPACE_SURVEY_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "client/cli/backup/keyspace_records.h"

namespace rasputin::client::backup {

class KeyspaceSurvey {
 public:
  // Takes the next record. Returns false if it is malformed.
  bool Add(const Record& record);

  // The lease has not ended, or still has keys.
  bool HasLease(int64_t id) const { return leases_.contains(id); }
  std::vector<int64_t> LeaseIds() const;
  // Its `ttl_ms` is 0 if the backup has only keys that name it.
  keyspace::v1::Lease LeaseOf(int64_t id) const;

  // Call this after the last record. If the last users may be of a time after `checkpoint`, it goes
  // back to those before them, unless only the last ones can protect the keys. If the two differ,
  // it returns the version by which they had changed, and otherwise 0.
  uint64_t ChooseUsers(uint64_t checkpoint);
  // There are none if the keyspace has never had users. Only the last part can have `enabled`.
  const std::vector<keyspace::v1::Users>& users() const { return users_.parts; }
  bool authenticates() const { return users_.authenticates(); }
  // The backup was not allowed to read the users, so `users` has none.
  bool lacks_users() const { return users_.are_forbidden; }

 private:
  struct Lease {
    uint64_t ttl_ms = 0;
    std::string user;
    uint64_t keys = 0;
    bool lives = false;  // Its last record is not its end. That may come before its keys go.
  };

  struct SavedUsers {
    bool authenticates() const { return !parts.empty() && parts.back().enabled(); }

    std::vector<keyspace::v1::Users> parts;
    bool are_forbidden = false;
    uint64_t known_at = 0;
  };

  void AddKey(const Record& record);
  bool AddUsers(const Record& record);
  void DropIfGone(int64_t id);

  absl::flat_hash_map<int64_t, Lease> leases_;
  absl::flat_hash_map<size_t, int64_t> lease_of_key_;  // A key is known by its hash of 64 bits.
  SavedUsers users_;
  SavedUsers earlier_users_;  // They are of an earlier piece.
};

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_BACKUP_KEYSPACE_SURVEY_H_
