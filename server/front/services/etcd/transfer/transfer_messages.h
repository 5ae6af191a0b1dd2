// Translates between the messages of KeyspaceService and those of a keyspace's range.
//
// A keyspace.v1.Key is encoded like an mvccpb.KeyValue. The functions are pure.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_TRANSFER_TRANSFER_MESSAGES_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_TRANSFER_TRANSFER_MESSAGES_H_

#include <deque>
#include <string>

#include "absl/status/statusor.h"
#include "rasputin/keyspace/v1/keyspace.pb.h"
#include "rasputin/storage/v1/keyspace.pb.h"

namespace rasputin::server {

// Returns whether the request loads or removes users, which only an admin may do.
inline bool LoadsUsers(const keyspace::v1::LoadRequest& request) {
  return request.has_users() || request.clear_users();
}

// Returns the commands of a request in their order, or INVALID_ARGUMENT. `secret` is used if the
// request enables authentication.
absl::StatusOr<std::deque<storage::v1::KeyspaceLoad>> LoadStepsOf(
    const keyspace::v1::LoadRequest& request, const std::string& secret = "");

// These return false if the answer is malformed.
bool FillDumpedKeys(const storage::v1::KeyspaceAnswer& answer, keyspace::v1::DumpResponse* page);
bool FillListedChanges(const storage::v1::KeyspaceAnswer& answer,
                       keyspace::v1::ListChangesResponse* page);
// The `resume_key` becomes the next id, as an unsigned decimal number.
void FillDumpedLeases(const storage::v1::KeyspaceAnswer& answer, keyspace::v1::DumpResponse* page);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_TRANSFER_TRANSFER_MESSAGES_H_
