// See rules.h.

#include "server/front/access/rules.h"

#include <array>
#include <cstddef>
#include <iterator>
#include <utility>

namespace rasputin::server {
namespace {

constexpr std::pair<Rpc, Rule> kRules[] = {
    {Rpc::kKvGet, {Demand::kGet, Effect::kNone}},
    {Rpc::kKvScan, {Demand::kScan, Effect::kNone}},
    {Rpc::kKvSet, {Demand::kSet, Effect::kData}},
    {Rpc::kKvCas, {Demand::kCas, Effect::kData}},
    {Rpc::kKvDelete, {Demand::kDelete, Effect::kData}},
    {Rpc::kKvBatch, {Demand::kBatch, Effect::kData}},
    {Rpc::kKvPipeline, {Demand::kPipeline, Effect::kData}},
    {Rpc::kTxnCommit, {Demand::kCommit, Effect::kData}},
    {Rpc::kTxnSnapshot, {Demand::kSnapshot, Effect::kNone}},
    {Rpc::kTxnAwaitTurn, {Demand::kAwaitTurn, Effect::kNone}},
    {Rpc::kChangeSubscribe, {Demand::kSubscribe, Effect::kNone}},
    {Rpc::kChangeWatch, {Demand::kWatch, Effect::kNone}},
    // The front end keeps a caller without `operate` to his own leases.
    {Rpc::kLeaseGrant, {Demand::kClientLeases, Effect::kData}},
    {Rpc::kLeaseKeepAlive, {Demand::kClientLeases, Effect::kData}},
    {Rpc::kLeaseRevoke, {Demand::kClientLeases, Effect::kData}},
    {Rpc::kLeaseGet, {Demand::kClientLeases, Effect::kNone}},
    {Rpc::kLeaseList, {Demand::kClientLeases, Effect::kNone}},
    {Rpc::kLockAcquire, {Demand::kLock, Effect::kData}},
    {Rpc::kLockRelease, {Demand::kLock, Effect::kData}},
    {Rpc::kLogProduce, {Demand::kFillItem, Effect::kData}},
    {Rpc::kLogPoll, {Demand::kReadAndWriteItem, Effect::kData}},
    {Rpc::kLogAppend, {Demand::kFillItem, Effect::kData}},
    {Rpc::kLogRead, {Demand::kReadItem, Effect::kNone}},
    {Rpc::kLogTrim, {Demand::kWriteItem, Effect::kData}},
    {Rpc::kLogDescribe, {Demand::kReadItem, Effect::kNone}},
    {Rpc::kLogList, {Demand::kListItems, Effect::kNone}},
    {Rpc::kLogSetPosition, {Demand::kReadAndWriteItem, Effect::kData}},
    {Rpc::kLogJoin, {Demand::kReadAndWriteItem, Effect::kData}},
    {Rpc::kLogClaim, {Demand::kReadAndWriteItem, Effect::kData}},
    {Rpc::kLogRelease, {Demand::kReadAndWriteItem, Effect::kData}},
    {Rpc::kObjectPut, {Demand::kFillItem, Effect::kData}},
    {Rpc::kObjectGet, {Demand::kReadItem, Effect::kNone}},
    {Rpc::kObjectStat, {Demand::kReadItem, Effect::kNone}},
    {Rpc::kObjectDelete, {Demand::kWriteItem, Effect::kData}},
    {Rpc::kObjectList, {Demand::kListItems, Effect::kNone}},
    {Rpc::kObjectBeginUpload, {Demand::kWriteItem, Effect::kData}},
    {Rpc::kObjectPutPiece, {Demand::kFillItem, Effect::kData}},
    {Rpc::kObjectProlongUpload, {Demand::kWriteItem, Effect::kData}},
    {Rpc::kObjectPublish, {Demand::kWriteItem, Effect::kData}},
    {Rpc::kObjectAbortUpload, {Demand::kWriteItem, Effect::kData}},
    {Rpc::kTimeseriesRecord, {Demand::kRecord, Effect::kData}},
    {Rpc::kTimeseriesQuery, {Demand::kReadItem, Effect::kNone}},
    {Rpc::kTimeseriesScan, {Demand::kListItems, Effect::kNone}},
    {Rpc::kTimeseriesListMetrics, {Demand::kListItems, Effect::kNone}},
    {Rpc::kTimeseriesDeleteSeries, {Demand::kReadAndWriteItem, Effect::kData}},
    {Rpc::kMetricsExport, {Demand::kExport, Effect::kData}},
    {Rpc::kRemoteStorageWritePrometheus, {Demand::kExport, Effect::kData}},
    {Rpc::kRemoteStorageReadPrometheus, {Demand::kReadMetrics, Effect::kNone}},
    {Rpc::kCollectionCreateCollection, {Demand::kCreateCollection, Effect::kCluster}},
    {Rpc::kCollectionUpdateCollection, {Demand::kUpdateCollection, Effect::kCluster}},
    {Rpc::kCollectionDropCollection, {Demand::kDropCollection, Effect::kCluster}},
    {Rpc::kCollectionGetCollection, {Demand::kGetCollection, Effect::kNone}},
    {Rpc::kDirectoryLookupRange, {Demand::kLookupRange, Effect::kNone}},
    {Rpc::kDirectoryFollowRanges, {Demand::kAnyKeys, Effect::kNone}},
    {Rpc::kDirectoryListRanges, {Demand::kInspect, Effect::kNone}},
    {Rpc::kCollectionListHolds, {Demand::kInspect, Effect::kNone}},
    {Rpc::kCollectionEndHolds, {Demand::kOperate, Effect::kCluster}},
    {Rpc::kClusterGetStatus, {Demand::kInspect, Effect::kNone}},
    {Rpc::kClusterListStores, {Demand::kInspect, Effect::kNone}},
    {Rpc::kClusterDescribeRange, {Demand::kInspect, Effect::kNone}},
    {Rpc::kClusterListLoads, {Demand::kInspect, Effect::kNone}},
    {Rpc::kClusterGetPlan, {Demand::kInspect, Effect::kNone}},
    {Rpc::kClusterListAudit, {Demand::kInspect, Effect::kNone}},
    {Rpc::kClusterListProblems, {Demand::kInspect, Effect::kNone}},
    {Rpc::kClusterGetOverview, {Demand::kInspect, Effect::kNone}},
    {Rpc::kClusterGetHeatMap, {Demand::kInspect, Effect::kNone}},
    {Rpc::kClusterHoldUpgrade, {Demand::kOperate, Effect::kCluster}},
    {Rpc::kClusterInit, {Demand::kOperate, Effect::kCluster}},
    {Rpc::kClusterFinishUpgrade, {Demand::kOperate, Effect::kCluster}},
    {Rpc::kClusterSplitRange, {Demand::kOperate, Effect::kCluster}},
    {Rpc::kClusterMergeRanges, {Demand::kOperate, Effect::kCluster}},
    {Rpc::kClusterVerifyRange, {Demand::kOperate, Effect::kCluster}},
    {Rpc::kClusterTransferLease, {Demand::kOperate, Effect::kCluster}},
    {Rpc::kClusterChangeReplicas, {Demand::kOperate, Effect::kCluster}},
    {Rpc::kClusterDrainStore, {Demand::kOperate, Effect::kCluster}},
    {Rpc::kClusterDecommissionStore, {Demand::kOperate, Effect::kCluster}},
    {Rpc::kClusterSetPlacement, {Demand::kOperate, Effect::kCluster}},
    {Rpc::kClusterWithdrawPromises, {Demand::kOperate, Effect::kCluster}},
    {Rpc::kAuthPutRole, {Demand::kAdmin, Effect::kRights}},
    {Rpc::kAuthDeleteRole, {Demand::kAdmin, Effect::kRights}},
    {Rpc::kAuthPutUser, {Demand::kAdmin, Effect::kRights}},
    {Rpc::kAuthDeleteUser, {Demand::kAdmin, Effect::kRights}},
    {Rpc::kAuthRefuseCertificate, {Demand::kAdmin, Effect::kRights}},
    {Rpc::kAuthListRoles, {Demand::kAdmin, Effect::kNone}},
    {Rpc::kAuthListUsers, {Demand::kAdmin, Effect::kNone}},
    {Rpc::kAuthListRefusedCertificates, {Demand::kAdmin, Effect::kNone}},
    // The front end keeps a caller without `admin` to his own tokens.
    {Rpc::kAuthCreateToken, {Demand::kUser, Effect::kRights}},
    {Rpc::kAuthDeleteToken, {Demand::kUser, Effect::kRights}},
    {Rpc::kAuthListTokens, {Demand::kUser, Effect::kNone}},
    {Rpc::kAuthWhoAmI, {Demand::kNothing, Effect::kNone}},
    {Rpc::kCollectionListCollections, {Demand::kNothing, Effect::kNone}},
    {Rpc::kHealthCheck, {Demand::kNothing, Effect::kNone}},
    {Rpc::kHealthList, {Demand::kNothing, Effect::kNone}},
    {Rpc::kHealthWatch, {Demand::kNothing, Effect::kNone}},
    {Rpc::kServerReflectionInfo, {Demand::kNothing, Effect::kNone}},
    {Rpc::kServerReflectionInfoV1alpha, {Demand::kNothing, Effect::kNone}},
    {Rpc::kKeyspaceDescribe, {Demand::kSeeKeyspace, Effect::kNone}},
    {Rpc::kKeyspaceDump, {Demand::kReadKeyspace, Effect::kNone}},
    {Rpc::kKeyspaceListChanges, {Demand::kReadKeyspace, Effect::kNone}},
    {Rpc::kKeyspaceLoad, {Demand::kWriteKeyspace, Effect::kData}},
    {Rpc::kKeyspaceDeletePrefix, {Demand::kWriteKeyspace, Effect::kData}},
    {Rpc::kEtcdRange, {Demand::kEtcdCall, Effect::kNone}},
    {Rpc::kEtcdRangeStream, {Demand::kEtcdCall, Effect::kNone}},
    {Rpc::kEtcdLeaseTimeToLive, {Demand::kEtcdCall, Effect::kNone}},
    {Rpc::kEtcdLeaseLeases, {Demand::kEtcdCall, Effect::kNone}},
    {Rpc::kEtcdMemberList, {Demand::kEtcdCall, Effect::kNone}},
    {Rpc::kEtcdStatus, {Demand::kEtcdCall, Effect::kNone}},
    {Rpc::kEtcdAlarm, {Demand::kEtcdCall, Effect::kNone}},
    {Rpc::kEtcdDefragment, {Demand::kEtcdCall, Effect::kNone}},
    {Rpc::kEtcdLeader, {Demand::kEtcdCall, Effect::kNone}},
    {Rpc::kEtcdObserve, {Demand::kEtcdCall, Effect::kNone}},
    {Rpc::kEtcdPut, {Demand::kEtcdCall, Effect::kData}},
    {Rpc::kEtcdDeleteRange, {Demand::kEtcdCall, Effect::kData}},
    {Rpc::kEtcdTxn, {Demand::kEtcdCall, Effect::kData}},
    {Rpc::kEtcdCompact, {Demand::kEtcdCall, Effect::kData}},
    {Rpc::kEtcdLeaseGrant, {Demand::kEtcdCall, Effect::kData}},
    {Rpc::kEtcdLeaseRevoke, {Demand::kEtcdCall, Effect::kData}},
    {Rpc::kEtcdLock, {Demand::kEtcdCall, Effect::kData}},
    {Rpc::kEtcdUnlock, {Demand::kEtcdCall, Effect::kData}},
    {Rpc::kEtcdCampaign, {Demand::kEtcdCall, Effect::kData}},
    {Rpc::kEtcdProclaim, {Demand::kEtcdCall, Effect::kData}},
    {Rpc::kEtcdResign, {Demand::kEtcdCall, Effect::kData}},
    {Rpc::kEtcdWatch, {Demand::kEtcdStream, Effect::kNone}},
    {Rpc::kEtcdLeaseKeepAlive, {Demand::kEtcdStream, Effect::kData}},
    // The port answers these two to anybody; see server/net/rpc/etcd_login.h.
    {Rpc::kEtcdAuthenticate, {Demand::kNothing, Effect::kNone}},
    {Rpc::kEtcdAuthStatus, {Demand::kNothing, Effect::kNone}},
    // The port refuses these to everybody; see server/net/rpc/etcd_refusals.h.
    {Rpc::kEtcdMemberAdd, {Demand::kAdmin, Effect::kNone}},
    {Rpc::kEtcdMemberRemove, {Demand::kAdmin, Effect::kNone}},
    {Rpc::kEtcdMemberUpdate, {Demand::kAdmin, Effect::kNone}},
    {Rpc::kEtcdMemberPromote, {Demand::kAdmin, Effect::kNone}},
    {Rpc::kEtcdHash, {Demand::kAdmin, Effect::kNone}},
    {Rpc::kEtcdHashKV, {Demand::kAdmin, Effect::kNone}},
    {Rpc::kEtcdSnapshot, {Demand::kAdmin, Effect::kNone}},
    {Rpc::kEtcdMoveLeader, {Demand::kAdmin, Effect::kNone}},
    {Rpc::kEtcdDowngrade, {Demand::kAdmin, Effect::kNone}},
    {Rpc::kEtcdAuthEnable, {Demand::kAdmin, Effect::kNone}},
    {Rpc::kEtcdAuthDisable, {Demand::kAdmin, Effect::kNone}},
    {Rpc::kEtcdUserAdd, {Demand::kAdmin, Effect::kNone}},
    {Rpc::kEtcdUserGet, {Demand::kAdmin, Effect::kNone}},
    {Rpc::kEtcdUserList, {Demand::kAdmin, Effect::kNone}},
    {Rpc::kEtcdUserDelete, {Demand::kAdmin, Effect::kNone}},
    {Rpc::kEtcdUserChangePassword, {Demand::kAdmin, Effect::kNone}},
    {Rpc::kEtcdUserGrantRole, {Demand::kAdmin, Effect::kNone}},
    {Rpc::kEtcdUserRevokeRole, {Demand::kAdmin, Effect::kNone}},
    {Rpc::kEtcdRoleAdd, {Demand::kAdmin, Effect::kNone}},
    {Rpc::kEtcdRoleGet, {Demand::kAdmin, Effect::kNone}},
    {Rpc::kEtcdRoleList, {Demand::kAdmin, Effect::kNone}},
    {Rpc::kEtcdRoleDelete, {Demand::kAdmin, Effect::kNone}},
    {Rpc::kEtcdRoleGrantPermission, {Demand::kAdmin, Effect::kNone}},
    {Rpc::kEtcdRoleRevokePermission, {Demand::kAdmin, Effect::kNone}},
};

constexpr auto kRuleByRpc = [] {
  std::array<const Rule*, std::size(kRpcPaths)> rules{};
  for (const auto& line : kRules) rules[static_cast<size_t>(line.first)] = &line.second;
  return rules;
}();

constexpr bool EachRpcHasOneRule() {
  std::array<int, std::size(kRpcPaths)> counts{};
  for (const auto& line : kRules) ++counts[static_cast<size_t>(line.first)];
  for (const int count : counts) {
    if (count != 1) return false;
  }
  return true;
}
static_assert(EachRpcHasOneRule(), "give each RPC of the protos one line in kRules");

}  // namespace

Rule RuleOf(Rpc rpc) { return *kRuleByRpc[static_cast<size_t>(rpc)]; }

std::optional<Rpc> FindRpc(absl::string_view path) {
  for (size_t i = 0; i < std::size(kRpcPaths); ++i) {
    if (path == kRpcPaths[i]) return static_cast<Rpc>(i);
  }
  return std::nullopt;
}

}  // namespace rasputin::server
