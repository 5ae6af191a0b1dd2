// The records of a keyspace in a backup that are no keys. README.md has their format.
//
// The value of every record is a keyspace.v1.Key, so that programs of format 3 can pass over those
// that they do not know. The functions are pure.

#ifndef RASPUTIN_CLIENT_CLI_BACKUP_KEYSPACE_RECORDS_H_
#define RASPUTIN_CLIENT_CLI_BACKUP_KEYSPACE_RECORDS_H_

#include <cstdint>
#include <string>

#include "client/cli/archive/record.h"
#include "rasputin/keyspace/v1/keyspace.pb.h"

namespace rasputin::client::backup {

inline constexpr char kClosedPosition[] = "closed";
inline constexpr char kReachedPosition[] = "reached";
inline constexpr char kLeasePosition[] = "lease";
inline constexpr char kNoLeasesPosition[] = "no-leases";
inline constexpr char kKeyspaceUsersPosition[] = "users";

// The `version` of the Key in a record of users is one of these.
enum class UsersPart : int64_t {
  kFirst = 1,  // It replaces all users and roles before it.
  kFurther = 2,
  kForbidden = 3,  // The backup was not allowed to read them, and has only `enabled`.
};

// `revision` is the first one that is not saved completely, or that of a dump. What the record says
// has come true at some time from `version` to `known_at`, if that is not 0.
inline Record MakeKeyspaceRecord(const char* position, uint64_t version, uint64_t revision,
                                 const std::string& payload = "", int64_t kind = 0,
                                 uint64_t known_at = 0) {
  keyspace::v1::Key key;
  key.set_mod_revision(static_cast<int64_t>(revision));
  key.set_version(kind);
  key.set_create_revision(static_cast<int64_t>(known_at));
  key.set_value(payload);
  Record record;
  record.set_position(position);
  record.set_version(version);
  record.set_value(key.SerializeAsString());
  return record;
}

// Returns false if the record is malformed.
inline bool ParseLeaseRecord(const Record& record, keyspace::v1::Lease* lease) {
  keyspace::v1::Key key;
  return key.ParseFromString(record.value()) && lease->ParseFromString(key.value());
}

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_BACKUP_KEYSPACE_RECORDS_H_
