// See rules.h.

#include "server/access/rules.h"

#include <cstddef>
#include <cstdlib>
#include <iterator>

namespace rasputin::server {

// An RPC without a case is an error, whatever flags the compiler has, and even beside a `default`.
#pragma GCC diagnostic error "-Wswitch"
#pragma GCC diagnostic error "-Wswitch-enum"

Rule RuleOf(Rpc rpc) {
  // clang-format off
  switch (rpc) {
    case Rpc::kKvGet: return {Demand::kGet, Effect::kNone};
    case Rpc::kKvScan: return {Demand::kScan, Effect::kNone};
    case Rpc::kKvSet: return {Demand::kSet, Effect::kData};
    case Rpc::kKvCas: return {Demand::kCas, Effect::kData};
    case Rpc::kKvDelete: return {Demand::kDelete, Effect::kData};
    case Rpc::kKvBatch: return {Demand::kBatch, Effect::kData};
    case Rpc::kKvPipeline: return {Demand::kPipeline, Effect::kData};
    case Rpc::kTxnCommit: return {Demand::kCommit, Effect::kData};
    case Rpc::kTxnSnapshot: return {Demand::kSnapshot, Effect::kNone};
    case Rpc::kChangeSubscribe: return {Demand::kSubscribe, Effect::kNone};
    case Rpc::kChangeWatch: return {Demand::kWatch, Effect::kNone};
    // The front end keeps a caller without `operate` to his own leases.
    case Rpc::kLeaseGrant:
    case Rpc::kLeaseKeepAlive:
    case Rpc::kLeaseRevoke: return {Demand::kClientLeases, Effect::kData};
    case Rpc::kLeaseGet: return {Demand::kClientLeases, Effect::kNone};
    case Rpc::kCollectionCreateCollection: return {Demand::kCreateCollection, Effect::kCluster};
    case Rpc::kCollectionUpdateCollection: return {Demand::kUpdateCollection, Effect::kCluster};
    case Rpc::kCollectionDropCollection: return {Demand::kDropCollection, Effect::kCluster};
    case Rpc::kCollectionGetCollection: return {Demand::kGetCollection, Effect::kNone};
    case Rpc::kDirectoryLookupRange: return {Demand::kLookupRange, Effect::kNone};
    case Rpc::kDirectoryFollowRanges: return {Demand::kAnyKeys, Effect::kNone};
    case Rpc::kDirectoryListRanges:
    case Rpc::kClusterGetStatus:
    case Rpc::kClusterListStores:
    case Rpc::kClusterDescribeRange:
    case Rpc::kClusterListLoads:
    case Rpc::kClusterGetPlan:
    case Rpc::kClusterListAudit:
      return {Demand::kInspect, Effect::kNone};
    case Rpc::kClusterInit:
    case Rpc::kClusterFinishUpgrade:
    case Rpc::kClusterSplitRange:
    case Rpc::kClusterMergeRanges:
    case Rpc::kClusterTransferLease:
    case Rpc::kClusterChangeReplicas:
    case Rpc::kClusterDrainStore:
    case Rpc::kClusterDecommissionStore:
    case Rpc::kClusterSetPlacement:
    case Rpc::kClusterWithdrawPromises:
      return {Demand::kOperate, Effect::kCluster};
    case Rpc::kAuthPutRole:
    case Rpc::kAuthDeleteRole:
    case Rpc::kAuthPutUser:
    case Rpc::kAuthDeleteUser:
    case Rpc::kAuthRefuseCertificate:
      return {Demand::kAdmin, Effect::kRights};
    case Rpc::kAuthListRoles:
    case Rpc::kAuthListUsers:
    case Rpc::kAuthListRefusedCertificates:
      return {Demand::kAdmin, Effect::kNone};
    // The front end keeps a caller without `admin` to his own tokens.
    case Rpc::kAuthCreateToken:
    case Rpc::kAuthDeleteToken:
      return {Demand::kUser, Effect::kRights};
    case Rpc::kAuthListTokens: return {Demand::kUser, Effect::kNone};
    case Rpc::kAuthWhoAmI:
    case Rpc::kCollectionListCollections:
    case Rpc::kHealthCheck:
    case Rpc::kHealthWatch:
    case Rpc::kServerReflectionInfo:
    case Rpc::kServerReflectionInfoV1alpha:
      return {Demand::kNothing, Effect::kNone};
  }
  // clang-format on
  std::abort();
}

std::optional<Rpc> FindRpc(absl::string_view path) {
  for (size_t i = 0; i < std::size(kRpcPaths); ++i) {
    if (path == kRpcPaths[i]) return static_cast<Rpc>(i);
  }
  return std::nullopt;
}

}  // namespace rasputin::server
