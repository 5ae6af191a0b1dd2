// See etcd_refusals.h.

#include "server/net/rpc/etcd_refusals.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "server/front/access/request_check.h"
#include "server/front/etcd/link/etcd_errors.h"

namespace rasputin::server {
namespace {

// Returns null for a call that is served.
const char* SubstituteFor(Rpc rpc) {
  switch (rpc) {
    case Rpc::kEtcdMemberAdd:
    case Rpc::kEtcdMemberPromote:
      return "start the new node with --seed-peers, and the cluster places the replicas by itself";
    case Rpc::kEtcdMemberRemove:
      return "use `rasputin store decommission`";
    case Rpc::kEtcdMemberUpdate:
      return "restart the node with another --advertise-host or --peer-port";
    case Rpc::kEtcdHash:
    case Rpc::kEtcdHashKV:
      return "nodes verify their files by themselves, and `rasputin doctor` reports damage";
    case Rpc::kEtcdSnapshot:
      return "use `rasputin backup`, or `rasputin etcd export` for a file that etcd can restore";
    case Rpc::kEtcdMoveLeader:
      return "use `rasputin lease transfer`";
    case Rpc::kEtcdDowngrade:
      return "use `rasputin cluster upgrade` to see or hold the version of the cluster";
    case Rpc::kEtcdAuthEnable:
    case Rpc::kEtcdAuthDisable:
      return "start the nodes with --certs-dir to have authentication, and without it to have none";
    case Rpc::kEtcdUserChangePassword:
      return "a password is a token, so use `rasputin token create` and `rasputin token revoke`";
    case Rpc::kEtcdUserAdd:
    case Rpc::kEtcdUserGet:
    case Rpc::kEtcdUserList:
    case Rpc::kEtcdUserDelete:
    case Rpc::kEtcdUserGrantRole:
    case Rpc::kEtcdUserRevokeRole:
      return "use `rasputin user`";
    case Rpc::kEtcdRoleAdd:
    case Rpc::kEtcdRoleGet:
    case Rpc::kEtcdRoleList:
    case Rpc::kEtcdRoleDelete:
    case Rpc::kEtcdRoleGrantPermission:
    case Rpc::kEtcdRoleRevokePermission:
      return "use `rasputin role`";
    default:
      return nullptr;
  }
}

}  // namespace

// UNAVAILABLE keeps its text. etcd's Go client resumes its watches after that code, unless the text
// is "no leader".
CallResult WordAccessForEtcd(const absl::Status& refusal, const CallCredentials& credentials) {
  if (absl::IsPermissionDenied(refusal)) return EtcdRefusal(EtcdError::kPermissionDenied);
  // No new token cures plaintext or a bad certificate, so these keep their advice too.
  if (!absl::IsUnauthenticated(refusal) || !credentials.encrypted) return ToRefusal(refusal);
  if (credentials.authorization.has_value()) return EtcdRefusal(EtcdError::kInvalidAuthToken);
  if (credentials.certificate == nullptr) return EtcdRefusal(EtcdError::kUserEmpty);
  return ToRefusal(refusal);
}

CallResult WordIntakeForEtcd(CallResult result) {
  // The node has left its cluster, so the client must go on at another one.
  if (result.code == absl::StatusCode::kFailedPrecondition) return EtcdRefusal(EtcdError::kStopped);
  if (result.code != absl::StatusCode::kUnavailable) return ToEtcdResult(std::move(result));
  // Without details, the call was cut off and may have been executed.
  return result.details.empty() ? EtcdRefusal(EtcdError::kTimeout) : result;
}

absl::Status RefuseIfUnserved(Rpc rpc) {
  const char* substitute = SubstituteFor(rpc);
  if (substitute == nullptr) return absl::OkStatus();
  return absl::UnimplementedError(
      absl::StrCat("Rasputin does not serve ", PathOf(rpc) + 1, ": ", substitute));
}

}  // namespace rasputin::server
