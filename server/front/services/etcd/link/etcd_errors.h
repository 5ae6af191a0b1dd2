// Words the errors of etcd's API. Clients compare the whole text, so all texts stand in one table.
//
// Each result also carries an ErrorDetail with Rasputin's own reason. The functions are pure.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_LINK_ETCD_ERRORS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_LINK_ETCD_ERRORS_H_

#include <cstdint>
#include <string>

#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "rasputin/storage/v1/keyspace.pb.h"
#include "server/front/ports/ports.h"

namespace rasputin::server {

enum class EtcdError : uint8_t {
  kEmptyKey,
  kKeyNotFound,
  kValueProvided,
  kLeaseProvided,
  kTooManyOperations,
  kDuplicateKey,
  kInvalidSortOption,
  kCompacted,
  kFutureRevision,
  kNoSpace,
  kLeaseNotFound,
  kLeaseExists,
  kLeaseTtlTooLarge,
  kRequestTooLarge,
  kTooManyRequests,
  kTooManyLeases,  // It has the text of kTooManyRequests, but does not pass by itself.
  kUserEmpty,
  kAuthFailed,
  kAuthNotEnabled,
  kPermissionDenied,
  kInvalidAuthToken,
  kNoLeader,
  kTimeout,
  kStopped,
  kStreamIsSorted,
  kStreamIsFiltered,
  kOldAuthRevision,     // Nothing was executed, because the etcd user must be judged again [E-31].
  kPermissionsChanged,  // It ends a stream, so that its client logs in again and resumes it.
  kUserExists,
  kUserNotFound,
  kRoleEmpty,
  kRoleExists,
  kRoleNotFound,
  kRoleNotGranted,
  kPermissionNotGiven,
  kPermissionNotGranted,
  kNoRootUser,
  kNoRootRole,
  kInvalidAuthManagement,
  kNoPasswordUser,
  kPasswordTooLong,
  kNotLeader,
  kBadLeaderTransferee,
  kLeaderTransferTimeout,
  kCorrupt,
};

CallResult EtcdRefusal(EtcdError error);
// `cause` names the limit of the cluster that etcd's text hides, for the detail and for `doctor`.
CallResult EtcdRefusal(EtcdError error, absl::string_view cause);
CallResult EtcdRefusal(storage::v1::KeyspaceRefusal refusal);
bool IsEtcdRefusal(const CallResult& result, EtcdError error);
// Returns the text of the error as a watch gives it for its cancellation.
std::string EtcdCancelReason(EtcdError error);
// Refuses a request that cannot be parsed. `why` holds no keys or values.
CallResult EtcdMalformed(absl::string_view why);
// Translates a refusal of Rasputin's own by its code and its ErrorDetail. A success and an error of
// this file stay as they are.
CallResult ToEtcdResult(CallResult result);
// [C-64] Turns kTooManyRequests into UNAVAILABLE, for a call that etcd's client then makes again.
// Any other result stays as it is.
CallResult ToRetriedEtcdResult(CallResult result);
// Returns whether an encoded WatchResponse refuses a watch for a missing permission.
bool IsDeniedEtcdWatch(const absl::Cord& response);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_LINK_ETCD_ERRORS_H_
