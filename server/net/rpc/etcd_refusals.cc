// See etcd_refusals.h.

#include "server/net/rpc/etcd_refusals.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "server/front/access/request_check.h"
#include "server/front/services/etcd/link/etcd_errors.h"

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
    case Rpc::kEtcdDowngrade:
      return "use `rasputin cluster upgrade` to see or hold the version of the cluster";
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

bool ProvesNoUser(const CallResult& result) {
  if (result.code == absl::StatusCode::kUnauthenticated) return true;
  return IsEtcdRefusal(result, EtcdError::kAuthFailed) ||
         IsEtcdRefusal(result, EtcdError::kUserEmpty);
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
