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
    {Rpc::kChangeSubscribe, {Demand::kSubscribe, Effect::kNone}},
    {Rpc::kChangeWatch, {Demand::kWatch, Effect::kNone}},
    // The front end keeps a caller without `operate` to his own leases.
    {Rpc::kLeaseGrant, {Demand::kClientLeases, Effect::kData}},
    {Rpc::kLeaseKeepAlive, {Demand::kClientLeases, Effect::kData}},
    {Rpc::kLeaseRevoke, {Demand::kClientLeases, Effect::kData}},
    {Rpc::kLeaseGet, {Demand::kClientLeases, Effect::kNone}},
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
    {Rpc::kMetricsExport, {Demand::kExport, Effect::kData}},
    {Rpc::kCollectionCreateCollection, {Demand::kCreateCollection, Effect::kCluster}},
    {Rpc::kCollectionUpdateCollection, {Demand::kUpdateCollection, Effect::kCluster}},
    {Rpc::kCollectionDropCollection, {Demand::kDropCollection, Effect::kCluster}},
    {Rpc::kCollectionGetCollection, {Demand::kGetCollection, Effect::kNone}},
    {Rpc::kDirectoryLookupRange, {Demand::kLookupRange, Effect::kNone}},
    {Rpc::kDirectoryFollowRanges, {Demand::kAnyKeys, Effect::kNone}},
    {Rpc::kDirectoryListRanges, {Demand::kInspect, Effect::kNone}},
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
