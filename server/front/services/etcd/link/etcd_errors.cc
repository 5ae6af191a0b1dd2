// See etcd_errors.h.

#include "server/front/services/etcd/link/etcd_errors.h"

#include <glog/logging.h>

#include <cstddef>
#include <iterator>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "api/text/reason.h"
#include "api/text/utf8.h"
#include "api/wire/flat_fields.h"
#include "etcd/rpc.pb.h"
#include "google/rpc/status.pb.h"
#include "rasputin/v1/error.pb.h"
#include "server/front/calls/call_status.h"

namespace rasputin::server {
namespace {

using Code = absl::StatusCode;
namespace reasons = ::rasputin::v1;

constexpr char kEtcdPrefix[] = "etcdserver: ";

struct Wording {
  EtcdError error;
  Code code;
  const char* text;
  reasons::ErrorReason reason = reasons::ERROR_REASON_INVALID_ARGUMENT;
};

constexpr Wording kWordings[] = {
    {EtcdError::kEmptyKey, Code::kInvalidArgument, "etcdserver: key is not provided"},
    {EtcdError::kKeyNotFound, Code::kInvalidArgument, "etcdserver: key not found"},
    {EtcdError::kValueProvided, Code::kInvalidArgument, "etcdserver: value is provided"},
    {EtcdError::kLeaseProvided, Code::kInvalidArgument, "etcdserver: lease is provided"},
    {EtcdError::kTooManyOperations, Code::kInvalidArgument,
     "etcdserver: too many operations in txn request"},
    {EtcdError::kDuplicateKey, Code::kInvalidArgument,
     "etcdserver: duplicate key given in txn request"},
    {EtcdError::kInvalidSortOption, Code::kInvalidArgument, "etcdserver: invalid sort option"},
    {EtcdError::kCompacted, Code::kOutOfRange,
     "etcdserver: mvcc: required revision has been compacted", reasons::ERROR_REASON_HISTORY_GONE},
    {EtcdError::kFutureRevision, Code::kOutOfRange,
     "etcdserver: mvcc: required revision is a future revision"},
    {EtcdError::kNoSpace, Code::kResourceExhausted, "etcdserver: mvcc: database space exceeded",
     reasons::ERROR_REASON_QUOTA_EXCEEDED},
    {EtcdError::kLeaseNotFound, Code::kNotFound, "etcdserver: requested lease not found",
     reasons::ERROR_REASON_NOT_FOUND},
    {EtcdError::kLeaseExists, Code::kFailedPrecondition, "etcdserver: lease already exists",
     reasons::ERROR_REASON_ALREADY_EXISTS},
    {EtcdError::kLeaseTtlTooLarge, Code::kOutOfRange, "etcdserver: too large lease TTL"},
    {EtcdError::kRequestTooLarge, Code::kInvalidArgument, "etcdserver: request is too large"},
    {EtcdError::kTooManyRequests, Code::kResourceExhausted, "etcdserver: too many requests",
     reasons::ERROR_REASON_OVERLOADED},
    {EtcdError::kTooManyLeases, Code::kResourceExhausted, "etcdserver: too many requests",
     reasons::ERROR_REASON_QUOTA_EXCEEDED},
    {EtcdError::kUserEmpty, Code::kInvalidArgument, "etcdserver: user name is empty",
     reasons::ERROR_REASON_UNAUTHENTICATED},
    {EtcdError::kAuthFailed, Code::kInvalidArgument,
     "etcdserver: authentication failed, invalid user ID or password",
     reasons::ERROR_REASON_UNAUTHENTICATED},
    {EtcdError::kAuthNotEnabled, Code::kFailedPrecondition,
     "etcdserver: authentication is not enabled", reasons::ERROR_REASON_FAILED_PRECONDITION},
    {EtcdError::kPermissionDenied, Code::kPermissionDenied, "etcdserver: permission denied",
     reasons::ERROR_REASON_PERMISSION_DENIED},
    {EtcdError::kInvalidAuthToken, Code::kUnauthenticated, "etcdserver: invalid auth token",
     reasons::ERROR_REASON_UNAUTHENTICATED},
    {EtcdError::kNoLeader, Code::kUnavailable, "etcdserver: no leader",
     reasons::ERROR_REASON_NOT_LEADER},
    {EtcdError::kTimeout, Code::kUnavailable, "etcdserver: request timed out",
     reasons::ERROR_REASON_OUTCOME_UNKNOWN},
    {EtcdError::kStopped, Code::kUnavailable, "etcdserver: server stopped",
     reasons::ERROR_REASON_OUTCOME_UNKNOWN},
    {EtcdError::kStreamIsSorted, Code::kUnimplemented,
     "RangeStream does not support custom sort orders"},
    {EtcdError::kStreamIsFiltered, Code::kUnimplemented,
     "RangeStream does not support revision filters"},
    {EtcdError::kOldAuthRevision, Code::kInvalidArgument,
     "etcdserver: revision of auth store is old", reasons::ERROR_REASON_FAILED_PRECONDITION},
    {EtcdError::kPermissionsChanged, Code::kUnavailable,
     "etcdserver: the user's rights have changed; open the stream again",
     reasons::ERROR_REASON_PERMISSION_DENIED},
    {EtcdError::kUserExists, Code::kFailedPrecondition, "etcdserver: user name already exists",
     reasons::ERROR_REASON_ALREADY_EXISTS},
    {EtcdError::kUserNotFound, Code::kFailedPrecondition, "etcdserver: user name not found",
     reasons::ERROR_REASON_NOT_FOUND},
    {EtcdError::kRoleEmpty, Code::kInvalidArgument, "etcdserver: role name is empty"},
    {EtcdError::kRoleExists, Code::kFailedPrecondition, "etcdserver: role name already exists",
     reasons::ERROR_REASON_ALREADY_EXISTS},
    {EtcdError::kRoleNotFound, Code::kFailedPrecondition, "etcdserver: role name not found",
     reasons::ERROR_REASON_NOT_FOUND},
    {EtcdError::kRoleNotGranted, Code::kFailedPrecondition,
     "etcdserver: role is not granted to the user", reasons::ERROR_REASON_NOT_FOUND},
    {EtcdError::kPermissionNotGiven, Code::kInvalidArgument, "etcdserver: permission not given"},
    {EtcdError::kPermissionNotGranted, Code::kFailedPrecondition,
     "etcdserver: permission is not granted to the role", reasons::ERROR_REASON_NOT_FOUND},
    {EtcdError::kNoRootUser, Code::kFailedPrecondition, "etcdserver: root user does not exist",
     reasons::ERROR_REASON_FAILED_PRECONDITION},
    {EtcdError::kNoRootRole, Code::kFailedPrecondition,
     "etcdserver: root user does not have root role", reasons::ERROR_REASON_FAILED_PRECONDITION},
    {EtcdError::kInvalidAuthManagement, Code::kInvalidArgument,
     "etcdserver: invalid auth management"},
    {EtcdError::kNoPasswordUser, Code::kUnknown,
     "auth: authentication failed, password was given for no password user",
     reasons::ERROR_REASON_UNAUTHENTICATED},
    {EtcdError::kPasswordTooLong, Code::kUnknown, "bcrypt: password length exceeds 72 bytes"},
    {EtcdError::kNotLeader, Code::kFailedPrecondition, "etcdserver: not leader",
     reasons::ERROR_REASON_FAILED_PRECONDITION},
    {EtcdError::kBadLeaderTransferee, Code::kFailedPrecondition,
     "etcdserver: bad leader transferee", reasons::ERROR_REASON_FAILED_PRECONDITION},
    {EtcdError::kLeaderTransferTimeout, Code::kUnknown,
     "etcdserver: request timed out, leader transfer took too long",
     reasons::ERROR_REASON_OUTCOME_UNKNOWN},
    {EtcdError::kCorrupt, Code::kDataLoss, "etcdserver: corrupt cluster",
     reasons::ERROR_REASON_DATA_LOSS},
};

const Wording& WordingOf(EtcdError error) {
  const auto index = static_cast<size_t>(error);
  CHECK(index < std::size(kWordings) && kWordings[index].error == error);
  return kWordings[index];
}

bool LacksRoom(const CallResult& result, const google::rpc::Status& status) {
  reasons::ErrorDetail detail;
  return api::GivesReason(result.message, api::Reason::kDiskShort) ||
         (!status.details().empty() && status.details(0).UnpackTo(&detail) &&
          detail.reason() == reasons::ERROR_REASON_QUOTA_EXCEEDED);
}

CallResult WithCause(CallResult result, absl::string_view cause) {
  google::rpc::Status status;
  reasons::ErrorDetail detail;
  if (status.ParseFromString(result.details) && !status.details().empty() &&
      status.details(0).UnpackTo(&detail) && api::IsUtf8(cause)) {
    detail.set_cause(std::string(cause));
    CHECK(status.mutable_details(0)->PackFrom(detail));
    result.details = status.SerializeAsString();
  }
  return result;
}

}  // namespace

CallResult EtcdRefusal(EtcdError error) {
  const Wording& wording = WordingOf(error);
  CallResult result = RefuseCall(wording.code, wording.reason, wording.text);
  if (error != EtcdError::kNoSpace) return result;
  return WithCause(std::move(result),
                   "delete keys and compact the keyspace, or raise its --quota-bytes");
}

CallResult EtcdRefusal(EtcdError error, absl::string_view cause) {
  return WithCause(EtcdRefusal(error), cause);
}

CallResult EtcdRefusal(storage::v1::KeyspaceRefusal refusal) {
  CHECK(refusal != storage::v1::KEYSPACE_REFUSAL_UNSPECIFIED);
  switch (refusal) {
    case storage::v1::KEYSPACE_REFUSAL_COMPACTED:
      return EtcdRefusal(EtcdError::kCompacted);
    case storage::v1::KEYSPACE_REFUSAL_FUTURE_REVISION:
      return EtcdRefusal(EtcdError::kFutureRevision);
    case storage::v1::KEYSPACE_REFUSAL_KEY_NOT_FOUND:
      return EtcdRefusal(EtcdError::kKeyNotFound);
    case storage::v1::KEYSPACE_REFUSAL_LEASE_NOT_FOUND:
      return EtcdRefusal(EtcdError::kLeaseNotFound);
    case storage::v1::KEYSPACE_REFUSAL_LEASE_EXISTS:
      return EtcdRefusal(EtcdError::kLeaseExists);
    case storage::v1::KEYSPACE_REFUSAL_FOREIGN_LEASE:
      return EtcdRefusal(EtcdError::kPermissionDenied);
    case storage::v1::KEYSPACE_REFUSAL_TOO_LARGE:
      return EtcdRefusal(EtcdError::kRequestTooLarge,
                         "the request would examine too many keys: work in smaller intervals");
    case storage::v1::KEYSPACE_REFUSAL_USERS_CHANGED:
      return EtcdRefusal(EtcdError::kOldAuthRevision);
    case storage::v1::KEYSPACE_REFUSAL_USER_EXISTS:
      return EtcdRefusal(EtcdError::kUserExists);
    case storage::v1::KEYSPACE_REFUSAL_USER_NOT_FOUND:
      return EtcdRefusal(EtcdError::kUserNotFound);
    case storage::v1::KEYSPACE_REFUSAL_ROLE_EXISTS:
      return EtcdRefusal(EtcdError::kRoleExists);
    case storage::v1::KEYSPACE_REFUSAL_ROLE_NOT_FOUND:
      return EtcdRefusal(EtcdError::kRoleNotFound);
    case storage::v1::KEYSPACE_REFUSAL_ROLE_NOT_GRANTED:
      return EtcdRefusal(EtcdError::kRoleNotGranted);
    case storage::v1::KEYSPACE_REFUSAL_PERMISSION_NOT_GRANTED:
      return EtcdRefusal(EtcdError::kPermissionNotGranted);
    case storage::v1::KEYSPACE_REFUSAL_NO_ROOT_USER:
      return EtcdRefusal(EtcdError::kNoRootUser);
    case storage::v1::KEYSPACE_REFUSAL_NO_ROOT_ROLE:
      return EtcdRefusal(EtcdError::kNoRootRole);
    case storage::v1::KEYSPACE_REFUSAL_ROOT_IS_NEEDED:
      return EtcdRefusal(EtcdError::kInvalidAuthManagement);
    case storage::v1::KEYSPACE_REFUSAL_NO_PASSWORD:
      return EtcdRefusal(EtcdError::kNoPasswordUser);
    case storage::v1::KEYSPACE_REFUSAL_USERS_TOO_LARGE:
      return EtcdRefusal(EtcdError::kRequestTooLarge,
                         "a name may have 512 bytes, a user or a role 1 MiB, and all of them "
                         "16 MiB: delete some, or grant prefixes instead of keys");
    default:
      return EtcdRefusal(
          EtcdError::kNoLeader,
          "a restore or an import of the keyspace has not ended, or the replica is behind");
  }
}

bool IsEtcdRefusal(const CallResult& result, EtcdError error) {
  const Wording& wording = WordingOf(error);
  return result.code == wording.code && result.message == wording.text;
}

std::string EtcdCancelReason(EtcdError error) {
  const Wording& wording = WordingOf(error);
  const char* const code = wording.code == Code::kInvalidArgument   ? "InvalidArgument"
                           : wording.code == Code::kUnauthenticated ? "Unauthenticated"
                                                                    : "PermissionDenied";
  return absl::StrCat("rpc error: code = ", code, " desc = ", wording.text);
}

CallResult EtcdMalformed(absl::string_view why) {
  return RefuseCall(Code::kInvalidArgument, reasons::ERROR_REASON_INVALID_ARGUMENT,
                    absl::StrCat(kEtcdPrefix, "malformed request: ", why));
}

CallResult ToEtcdResult(CallResult result) {
  if (result.code == Code::kOk || absl::StartsWith(result.message, kEtcdPrefix)) return result;
  google::rpc::Status status;
  if (!status.ParseFromString(result.details)) status.Clear();
  EtcdError error = EtcdError::kTimeout;
  switch (result.code) {
    case Code::kUnknown:
    case Code::kDeadlineExceeded:
      break;
    case Code::kUnavailable:
      error = EtcdError::kNoLeader;
      break;
    case Code::kResourceExhausted:
      error = LacksRoom(result, status) ? EtcdError::kNoSpace : EtcdError::kTooManyRequests;
      break;
    case Code::kPermissionDenied:
      error = EtcdError::kPermissionDenied;
      break;
    case Code::kUnauthenticated:
      error = EtcdError::kInvalidAuthToken;
      break;
    default:
      return result;
  }
  CallResult translated = EtcdRefusal(error);
  if (status.details().empty()) return translated;
  // Go's gRPC takes the code and the text from the details, so they must be etcd's there too.
  status.set_code(static_cast<int>(translated.code));
  status.set_message(translated.message);
  translated.details = status.SerializeAsString();
  const bool is_callers =
      error == EtcdError::kPermissionDenied || error == EtcdError::kInvalidAuthToken;
  return is_callers ? translated : WithCause(std::move(translated), result.message);
}

CallResult ToRetriedEtcdResult(CallResult result) {
  if (!IsEtcdRefusal(result, EtcdError::kTooManyRequests)) return result;
  google::rpc::Status status;
  if (!status.ParseFromString(result.details) || LacksRoom(result, status)) return result;
  // The client knows etcd's own texts, and would put their usual code in the place of this one.
  result.code = Code::kUnavailable;
  result.message += " for now; try again";
  if (result.details.empty()) return result;
  status.set_code(static_cast<int>(result.code));
  status.set_message(result.message);
  result.details = status.SerializeAsString();
  return result;
}

bool IsDeniedEtcdWatch(const absl::Cord& response) {
  // The reason is the last field. A value can end alike, so only the fields tell for sure.
  const absl::string_view text = WordingOf(EtcdError::kPermissionDenied).text;
  return response.EndsWith(text) &&
         absl::EndsWith(api::FindBytes(std::string(response),
                                       etcdserverpb::WatchResponse::kCancelReasonFieldNumber),
                        text);
}

}  // namespace rasputin::server
