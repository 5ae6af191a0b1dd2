// See rpc_table.h.

#include "server/front/rpc_table.h"

#include <array>
#include <cstddef>
#include <iterator>

#include "server/front/calls/handler.h"
#include "server/front/services/admin/cluster_lease_calls.h"
#include "server/front/services/admin/cluster_load_calls.h"
#include "server/front/services/admin/cluster_placement_calls.h"
#include "server/front/services/admin/cluster_range_calls.h"
#include "server/front/services/admin/cluster_replica_calls.h"
#include "server/front/services/admin/cluster_setting_calls.h"
#include "server/front/services/admin/cluster_status_calls.h"
#include "server/front/services/admin/cluster_upgrade_calls.h"
#include "server/front/services/admin/cluster_verify_calls.h"
#include "server/front/services/admin/collection_calls.h"
#include "server/front/services/admin/peer_calls.h"
#include "server/front/services/admin/protected_timestamp_calls.h"
#include "server/front/services/backups/backup_calls.h"
#include "server/front/services/backups/backup_list_calls.h"
#include "server/front/services/backups/seal_calls.h"
#include "server/front/services/backups/swap_calls.h"
#include "server/front/services/changes/change_calls.h"
#include "server/front/services/changes/named_subscribers.h"
#include "server/front/services/directory/directory_calls.h"
#include "server/front/services/directory/directory_follow_calls.h"
#include "server/front/services/etcd/cluster/cluster_service.h"
#include "server/front/services/etcd/cluster/hash_service.h"
#include "server/front/services/etcd/keys/key_service.h"
#include "server/front/services/etcd/leases/lease_service.h"
#include "server/front/services/etcd/link/etcd_handler.h"
#include "server/front/services/etcd/locks/lock_service.h"
#include "server/front/services/etcd/snapshots/snapshot_service.h"
#include "server/front/services/etcd/transfer/transfer_service.h"
#include "server/front/services/etcd/users/user_service.h"
#include "server/front/services/etcd/watch/watch_service.h"
#include "server/front/services/keys/interval_deletions.h"
#include "server/front/services/keys/kv_calls.h"
#include "server/front/services/keys/kv_pipeline_calls.h"
#include "server/front/services/leases/client_lease_calls.h"
#include "server/front/services/locks/lock_calls.h"
#include "server/front/services/logs/log_appends.h"
#include "server/front/services/logs/log_calls.h"
#include "server/front/services/logs/log_groups.h"
#include "server/front/services/logs/log_poll.h"
#include "server/front/services/logs/log_readers.h"
#include "server/front/services/objects/object_calls.h"
#include "server/front/services/prometheus/remote_reads.h"
#include "server/front/services/prometheus/remote_writes.h"
#include "server/front/services/timeseries/delete_calls.h"
#include "server/front/services/timeseries/query_calls.h"
#include "server/front/services/timeseries/record_calls.h"
#include "server/front/services/transactions/snapshot_calls.h"
#include "server/front/services/transactions/ticket_calls.h"
#include "server/front/services/transactions/txn_calls.h"
#include "server/front/services/users/auth_calls.h"

namespace rasputin::server {
namespace {

using enum RpcRow::Trait;
using Target = RpcRow::Target;

template <typename Part, typename Function>
Part* PartWith(Function Part::*, FrontPart* part) {
  return dynamic_cast<Part*>(part);
}

template <auto kHandler>
bool HasHandler(FrontPart* part) {
  return PartWith(kHandler, part) != nullptr;
}

// The front end serves the call with this method of one of its parts; see calls/handler.h.
template <auto kHandler>
constexpr RpcRow Serve(Rpc rpc, Rule rule, int traits = 0) {
  return {rpc, rule, traits, Target::kFront, HasHandler<kHandler>, StartCall<kHandler>};
}

// These two find the call's keyspace first; see etcd/link/etcd_handler.h.
template <auto kHandler>
constexpr RpcRow ServeEtcd(Rpc rpc, Rule rule, int traits = 0) {
  traits |= kOwnDeadline;
  return {rpc, rule, traits, Target::kFront, HasHandler<kHandler>, StartEtcdCall<kHandler>};
}

template <auto kHandler>
constexpr RpcRow ServeKeyspace(Rpc rpc, Rule rule, int traits = 0) {
  traits |= kOwnDeadline;
  return {rpc, rule, traits, Target::kFront, HasHandler<kHandler>, StartKeyspaceCall<kHandler>};
}

// The call never reaches the front end.
template <Target kTarget>
constexpr RpcRow Pass(Rpc rpc, Rule rule, int traits = 0) {
  return {rpc, rule, traits, kTarget};
}

constexpr RpcRow kRows[] = {
    Serve<&KvCalls::Start>(Rpc::kKvGet, {Demand::kGet, Effect::kNone}, kCarriesValues),
    Serve<&KvCalls::Start>(Rpc::kKvScan, {Demand::kScan, Effect::kNone}, kOwnDeadline),
    Serve<&KvCalls::Start>(Rpc::kKvSet, {Demand::kSet, Effect::kData}, kCarriesValues | kGathers),
    Serve<&KvCalls::Start>(Rpc::kKvCas, {Demand::kCas, Effect::kData}, kCarriesValues | kGathers),
    Serve<&KvCalls::Start>(Rpc::kKvDelete, {Demand::kDelete, Effect::kData},
                           kCarriesValues | kGathers),
    Serve<&KvCalls::Start>(Rpc::kKvBatch, {Demand::kBatch, Effect::kData}, kCarriesValues),
    Serve<&IntervalDeletions::Delete>(Rpc::kKvDeleteInterval,
                                      {Demand::kDeleteInterval, Effect::kData}),
    Serve<&KvPipelineCalls::Pipeline>(Rpc::kKvPipeline, {Demand::kPipeline, Effect::kData},
                                      kOwnDeadline),
    Serve<&TxnCalls::Commit>(Rpc::kTxnCommit, {Demand::kCommit, Effect::kData}, kCarriesValues),
    Serve<&SnapshotCalls::Snapshot>(Rpc::kTxnSnapshot, {Demand::kSnapshot, Effect::kNone}),
    Serve<&TicketCalls::AwaitTurn>(Rpc::kTxnAwaitTurn, {Demand::kAwaitTurn, Effect::kNone}, kWaits),
    Serve<&ChangeCalls::Subscribe>(Rpc::kChangeSubscribe, {Demand::kSubscribe, Effect::kNone},
                                   kEndless | kOwnDeadline),
    Serve<&ChangeCalls::Watch>(Rpc::kChangeWatch, {Demand::kWatch, Effect::kNone}, kEndless),
    Serve<&NamedSubscribers::Create>(Rpc::kChangeCreateSubscriber,
                                     {Demand::kCreateSubscriber, Effect::kData}),
    Serve<&NamedSubscribers::Acknowledge>(Rpc::kChangeAcknowledge,
                                          {Demand::kAcknowledge, Effect::kData}),
    Serve<&NamedSubscribers::List>(Rpc::kChangeListSubscribers,
                                   {Demand::kListSubscribers, Effect::kNone}),
    Serve<&NamedSubscribers::Remove>(Rpc::kChangeRemoveSubscriber,
                                     {Demand::kRemoveSubscriber, Effect::kData}),
    Serve<&BackupCalls::ReadChanges>(Rpc::kBackupReadChanges,
                                     {Demand::kReadChanges, Effect::kNone}),
    Serve<&BackupCalls::ReadJournal>(Rpc::kBackupReadJournal,
                                     {Demand::kReadJournal, Effect::kNone}),
    Serve<&BackupListCalls::List>(Rpc::kBackupListBackups, {Demand::kAnyKeys, Effect::kNone}),
    // The meta range keeps a caller without `operate` to his own backups.
    Serve<&BackupListCalls::Report>(Rpc::kBackupReportBackup,
                                    {Demand::kReportBackup, Effect::kData}),
    Serve<&BackupListCalls::Forget>(Rpc::kBackupForgetBackup,
                                    {Demand::kForgetBackup, Effect::kCluster}),
    Serve<&SealCalls::Seal>(Rpc::kBackupSealCollection, {Demand::kRestore, Effect::kCluster}),
    Serve<&CollectionCalls::CreateClosed>(Rpc::kBackupCreateClosedCollection,
                                          {Demand::kRestore, Effect::kCluster}),
    Serve<&SealCalls::Open>(Rpc::kBackupOpenCollections, {Demand::kRestore, Effect::kCluster}),
    Serve<&SealCalls::AcceptLoss>(Rpc::kBackupAcceptLoss, {Demand::kRestore, Effect::kCluster}),
    Serve<&SwapCalls::Swap>(Rpc::kBackupSwapCollections, {Demand::kRestore, Effect::kCluster}),
    Serve<&SavedBatches::Append>(Rpc::kBackupAppendBatches, {Demand::kFillItem, Effect::kData}),
    // The front end keeps a caller without `operate` to his own leases.
    Serve<&ClientLeaseCalls::Grant>(Rpc::kLeaseGrant, {Demand::kClientLeases, Effect::kData}),
    Serve<&ClientLeaseCalls::KeepAlive>(Rpc::kLeaseKeepAlive,
                                        {Demand::kClientLeases, Effect::kData}),
    Serve<&ClientLeaseCalls::Revoke>(Rpc::kLeaseRevoke, {Demand::kClientLeases, Effect::kData}),
    Serve<&ClientLeaseCalls::Get>(Rpc::kLeaseGet, {Demand::kClientLeases, Effect::kNone}),
    Serve<&ClientLeaseCalls::List>(Rpc::kLeaseList, {Demand::kClientLeases, Effect::kNone}),
    Serve<&LockCalls::Acquire>(Rpc::kLockAcquire, {Demand::kLock, Effect::kData}, kEndless),
    Serve<&LockCalls::Release>(Rpc::kLockRelease, {Demand::kLock, Effect::kData}),
    Serve<&LogAppends::Start>(Rpc::kLogProduce, {Demand::kFillItem, Effect::kData}, kCarriesValues),
    Serve<&LogPolls::Poll>(Rpc::kLogPoll, {Demand::kReadAndWriteItem, Effect::kData}, kWaits),
    Serve<&LogAppends::Start>(Rpc::kLogAppend, {Demand::kFillItem, Effect::kData}, kCarriesValues),
    Serve<&LogReaders::Read>(Rpc::kLogRead, {Demand::kReadItem, Effect::kNone},
                             kEndless | kOwnDeadline),
    Serve<&LogCalls::Trim>(Rpc::kLogTrim, {Demand::kWriteItem, Effect::kData}),
    Serve<&LogCalls::Describe>(Rpc::kLogDescribe, {Demand::kReadItem, Effect::kNone}),
    Serve<&LogCalls::List>(Rpc::kLogList, {Demand::kListItems, Effect::kNone}),
    Serve<&LogGroups::SetPosition>(Rpc::kLogSetPosition,
                                   {Demand::kReadAndWriteItem, Effect::kData}),
    Serve<&LogGroups::Join>(Rpc::kLogJoin, {Demand::kReadAndWriteItem, Effect::kData}),
    Serve<&LogGroups::Claim>(Rpc::kLogClaim, {Demand::kReadAndWriteItem, Effect::kData}),
    Serve<&LogGroups::Release>(Rpc::kLogRelease, {Demand::kReadAndWriteItem, Effect::kData}),
    Serve<&ObjectCalls::Put>(Rpc::kObjectPut, {Demand::kFillItem, Effect::kData},
                             kGathers | kOwnDeadline),
    Serve<&ObjectCalls::Get>(Rpc::kObjectGet, {Demand::kReadItem, Effect::kNone}, kOwnDeadline),
    Serve<&ObjectCalls::Stat>(Rpc::kObjectStat, {Demand::kReadItem, Effect::kNone}),
    Serve<&ObjectCalls::Delete>(Rpc::kObjectDelete, {Demand::kWriteItem, Effect::kData}),
    Serve<&ObjectCalls::List>(Rpc::kObjectList, {Demand::kListItems, Effect::kNone}),
    Serve<&ObjectCalls::BeginUpload>(Rpc::kObjectBeginUpload, {Demand::kWriteItem, Effect::kData}),
    Serve<&ObjectCalls::PutPiece>(Rpc::kObjectPutPiece, {Demand::kFillItem, Effect::kData},
                                  kCarriesValues),
    Serve<&ObjectCalls::ProlongUpload>(Rpc::kObjectProlongUpload,
                                       {Demand::kWriteItem, Effect::kData}),
    Serve<&ObjectCalls::Publish>(Rpc::kObjectPublish, {Demand::kWriteItem, Effect::kData}),
    Serve<&ObjectCalls::AbortUpload>(Rpc::kObjectAbortUpload, {Demand::kWriteItem, Effect::kData}),
    Serve<&RecordCalls::Record>(Rpc::kTimeseriesRecord, {Demand::kRecord, Effect::kData},
                                kCarriesValues),
    Serve<&QueryCalls::Read>(Rpc::kTimeseriesQuery, {Demand::kReadItem, Effect::kNone}),
    Serve<&QueryCalls::Read>(Rpc::kTimeseriesScan, {Demand::kListItems, Effect::kNone}),
    Serve<&QueryCalls::Read>(Rpc::kTimeseriesListMetrics, {Demand::kListItems, Effect::kNone}),
    Serve<&DeleteCalls::DeleteSeries>(Rpc::kTimeseriesDeleteSeries,
                                      {Demand::kReadAndWriteItem, Effect::kData}),
    Serve<&RecordCalls::Export>(Rpc::kMetricsExport, {Demand::kExport, Effect::kData}),
    Serve<&RemoteWrites::WritePrometheus>(Rpc::kRemoteStorageWritePrometheus,
                                          {Demand::kExport, Effect::kData}),
    Serve<&RemoteReads::ReadPrometheus>(Rpc::kRemoteStorageReadPrometheus,
                                        {Demand::kReadMetrics, Effect::kNone}, kOwnDeadline),
    Serve<&CollectionCalls::CreateCollection>(Rpc::kCollectionCreateCollection,
                                              {Demand::kCreateCollection, Effect::kCluster}),
    Serve<&CollectionCalls::UpdateCollection>(Rpc::kCollectionUpdateCollection,
                                              {Demand::kUpdateCollection, Effect::kCluster}),
    Serve<&CollectionCalls::DropCollection>(Rpc::kCollectionDropCollection,
                                            {Demand::kDropCollection, Effect::kCluster}),
    Serve<&CollectionCalls::GetCollection>(Rpc::kCollectionGetCollection,
                                           {Demand::kGetCollection, Effect::kNone}),
    Serve<&DirectoryCalls::LookupRange>(Rpc::kDirectoryLookupRange,
                                        {Demand::kLookupRange, Effect::kNone}),
    Serve<&DirectoryFollowCalls::FollowRanges>(Rpc::kDirectoryFollowRanges,
                                               {Demand::kAnyKeys, Effect::kNone}, kEndless),
    Serve<&DirectoryCalls::ListRanges>(Rpc::kDirectoryListRanges,
                                       {Demand::kInspect, Effect::kNone}),
    Serve<&ProtectedTimestampCalls::ListHolds>(Rpc::kCollectionListHolds,
                                               {Demand::kInspect, Effect::kNone}),
    Serve<&ProtectedTimestampCalls::EndHolds>(Rpc::kCollectionEndHolds,
                                              {Demand::kOperate, Effect::kCluster}),
    Serve<&ClusterStatusCalls::GetStatus>(Rpc::kClusterGetStatus,
                                          {Demand::kInspect, Effect::kNone}),
    Serve<&ClusterStatusCalls::ListStores>(Rpc::kClusterListStores,
                                           {Demand::kInspect, Effect::kNone}),
    Serve<&ClusterRangeCalls::DescribeRange>(Rpc::kClusterDescribeRange,
                                             {Demand::kInspect, Effect::kNone}),
    Serve<&ClusterLoadCalls::ListLoads>(Rpc::kClusterListLoads, {Demand::kInspect, Effect::kNone}),
    Serve<&ClusterPlacementCalls::GetPlan>(Rpc::kClusterGetPlan, {Demand::kInspect, Effect::kNone}),
    Pass<Target::kSlow>(Rpc::kClusterListAudit, {Demand::kInspect, Effect::kNone}),
    Pass<Target::kSlow>(Rpc::kClusterListProblems, {Demand::kInspect, Effect::kNone}),
    Pass<Target::kSlow>(Rpc::kClusterGetOverview, {Demand::kInspect, Effect::kNone}),
    Pass<Target::kSlow>(Rpc::kClusterGetHeatMap, {Demand::kInspect, Effect::kNone}),
    Pass<Target::kSlow>(Rpc::kClusterCheckStop, {Demand::kInspect, Effect::kNone}),
    Serve<&ClusterSettingCalls::ListSettings>(Rpc::kClusterListSettings,
                                              {Demand::kInspect, Effect::kNone}),
    Serve<&ClusterSettingCalls::ChangeSetting>(Rpc::kClusterChangeSetting,
                                               {Demand::kOperate, Effect::kCluster}),
    Serve<&ClusterUpgradeCalls::HoldUpgrade>(Rpc::kClusterHoldUpgrade,
                                             {Demand::kOperate, Effect::kCluster}),
    Pass<Target::kInit>(Rpc::kClusterInit, {Demand::kOperate, Effect::kCluster}),
    Serve<&ClusterUpgradeCalls::FinishUpgrade>(Rpc::kClusterFinishUpgrade,
                                               {Demand::kOperate, Effect::kCluster}),
    Serve<&ClusterRangeCalls::SplitRange>(Rpc::kClusterSplitRange,
                                          {Demand::kOperate, Effect::kCluster}),
    Serve<&ClusterRangeCalls::MergeRanges>(Rpc::kClusterMergeRanges,
                                           {Demand::kOperate, Effect::kCluster}),
    Serve<&ClusterVerifyCalls::VerifyRange>(Rpc::kClusterVerifyRange,
                                            {Demand::kOperate, Effect::kCluster}),
    Serve<&ClusterLeaseCalls::TransferLease>(Rpc::kClusterTransferLease,
                                             {Demand::kOperate, Effect::kCluster}),
    Serve<&ClusterReplicaCalls::ChangeReplicas>(Rpc::kClusterChangeReplicas,
                                                {Demand::kOperate, Effect::kCluster}),
    Serve<&ClusterPlacementCalls::DrainStore>(Rpc::kClusterDrainStore,
                                              {Demand::kOperate, Effect::kCluster}),
    Serve<&ClusterPlacementCalls::DecommissionStore>(Rpc::kClusterDecommissionStore,
                                                     {Demand::kOperate, Effect::kCluster}),
    Serve<&ClusterPlacementCalls::SetPlacement>(Rpc::kClusterSetPlacement,
                                                {Demand::kOperate, Effect::kCluster}),
    Pass<Target::kSlow>(Rpc::kClusterWithdrawPromises, {Demand::kOperate, Effect::kCluster}),
    Serve<&AuthCalls::PutRole>(Rpc::kAuthPutRole, {Demand::kAdmin, Effect::kPermissions}),
    Serve<&AuthCalls::DeleteRole>(Rpc::kAuthDeleteRole, {Demand::kAdmin, Effect::kPermissions}),
    Serve<&AuthCalls::PutUser>(Rpc::kAuthPutUser, {Demand::kAdmin, Effect::kPermissions}),
    Serve<&AuthCalls::DeleteUser>(Rpc::kAuthDeleteUser, {Demand::kAdmin, Effect::kPermissions}),
    Serve<&AuthCalls::RefuseCertificate>(Rpc::kAuthRefuseCertificate,
                                         {Demand::kAdmin, Effect::kPermissions}),
    Serve<&AuthCalls::ListRoles>(Rpc::kAuthListRoles, {Demand::kAdmin, Effect::kNone}),
    Serve<&AuthCalls::ListUsers>(Rpc::kAuthListUsers, {Demand::kAdmin, Effect::kNone}),
    Serve<&AuthCalls::ListRefusedCertificates>(Rpc::kAuthListRefusedCertificates,
                                               {Demand::kAdmin, Effect::kNone}),
    // The front end keeps a caller without `admin` to his own tokens.
    Serve<&AuthCalls::CreateToken>(Rpc::kAuthCreateToken, {Demand::kUser, Effect::kPermissions}),
    Serve<&AuthCalls::DeleteToken>(Rpc::kAuthDeleteToken, {Demand::kUser, Effect::kPermissions}),
    Serve<&AuthCalls::ListTokens>(Rpc::kAuthListTokens, {Demand::kUser, Effect::kNone}),
    Pass<Target::kWhoAmI>(Rpc::kAuthWhoAmI, {Demand::kNothing, Effect::kNone}),
    Serve<&CollectionCalls::ListCollections>(Rpc::kCollectionListCollections,
                                             {Demand::kNothing, Effect::kNone}),
    Pass<Target::kHealth>(Rpc::kHealthCheck, {Demand::kNothing, Effect::kNone}),
    Pass<Target::kHealth>(Rpc::kHealthList, {Demand::kNothing, Effect::kNone}),
    Pass<Target::kHealth>(Rpc::kHealthWatch, {Demand::kNothing, Effect::kNone}, kEndless),
    Pass<Target::kReflection>(Rpc::kServerReflectionInfo, {Demand::kNothing, Effect::kNone}),
    Pass<Target::kReflection>(Rpc::kServerReflectionInfoV1alpha, {Demand::kNothing, Effect::kNone}),
    ServeKeyspace<&TransferService::Describe>(Rpc::kKeyspaceDescribe,
                                              {Demand::kSeeKeyspace, Effect::kNone}),
    ServeKeyspace<&TransferService::Dump>(Rpc::kKeyspaceDump,
                                          {Demand::kReadKeyspace, Effect::kNone}),
    ServeKeyspace<&TransferService::ListChanges>(Rpc::kKeyspaceListChanges,
                                                 {Demand::kReadKeyspace, Effect::kNone}),
    ServeKeyspace<&TransferService::Load>(Rpc::kKeyspaceLoad,
                                          {Demand::kWriteKeyspace, Effect::kData}),
    ServeKeyspace<&TransferService::DeletePrefix>(Rpc::kKeyspaceDeletePrefix,
                                                  {Demand::kWriteKeyspace, Effect::kData}),
    ServeEtcd<&KeyService::Range>(Rpc::kEtcdRange, {Demand::kEtcdCall, Effect::kNone}),
    ServeEtcd<&KeyService::RangeStream>(Rpc::kEtcdRangeStream, {Demand::kEtcdCall, Effect::kNone}),
    ServeEtcd<&LeaseService::LeaseTimeToLive>(Rpc::kEtcdLeaseTimeToLive,
                                              {Demand::kEtcdCall, Effect::kNone}),
    ServeEtcd<&LeaseService::LeaseLeases>(Rpc::kEtcdLeaseLeases,
                                          {Demand::kEtcdCall, Effect::kNone}),
    ServeEtcd<&ClusterService::MemberList>(Rpc::kEtcdMemberList,
                                           {Demand::kEtcdCall, Effect::kNone}),
    ServeEtcd<&ClusterService::Status>(Rpc::kEtcdStatus, {Demand::kEtcdCall, Effect::kNone}),
    ServeEtcd<&ClusterService::Alarm>(Rpc::kEtcdAlarm, {Demand::kEtcdCall, Effect::kNone}),
    ServeEtcd<&ClusterService::Defragment>(Rpc::kEtcdDefragment,
                                           {Demand::kEtcdCall, Effect::kNone}),
    ServeEtcd<&LockService::Leader>(Rpc::kEtcdLeader, {Demand::kEtcdCall, Effect::kNone}),
    ServeEtcd<&LockService::Observe>(Rpc::kEtcdObserve, {Demand::kEtcdCall, Effect::kNone},
                                     kEndless),
    ServeEtcd<&KeyService::Put>(Rpc::kEtcdPut, {Demand::kEtcdCall, Effect::kData},
                                kCarriesValues | kGathers),
    ServeEtcd<&KeyService::DeleteRange>(Rpc::kEtcdDeleteRange, {Demand::kEtcdCall, Effect::kData},
                                        kCarriesValues | kGathers),
    ServeEtcd<&KeyService::Txn>(Rpc::kEtcdTxn, {Demand::kEtcdCall, Effect::kData},
                                kCarriesValues | kGathers),
    ServeEtcd<&KeyService::Compact>(Rpc::kEtcdCompact, {Demand::kEtcdCall, Effect::kData}),
    ServeEtcd<&LeaseService::LeaseGrant>(Rpc::kEtcdLeaseGrant, {Demand::kEtcdCall, Effect::kData}),
    ServeEtcd<&LeaseService::LeaseRevoke>(Rpc::kEtcdLeaseRevoke,
                                          {Demand::kEtcdCall, Effect::kData}),
    ServeEtcd<&LockService::Lock>(Rpc::kEtcdLock, {Demand::kEtcdCall, Effect::kData}, kEndless),
    ServeEtcd<&LockService::Unlock>(Rpc::kEtcdUnlock, {Demand::kEtcdCall, Effect::kData}),
    ServeEtcd<&LockService::Campaign>(Rpc::kEtcdCampaign, {Demand::kEtcdCall, Effect::kData},
                                      kEndless),
    ServeEtcd<&LockService::Proclaim>(Rpc::kEtcdProclaim, {Demand::kEtcdCall, Effect::kData}),
    ServeEtcd<&LockService::Resign>(Rpc::kEtcdResign, {Demand::kEtcdCall, Effect::kData}),
    ServeEtcd<&WatchService::Watch>(Rpc::kEtcdWatch, {Demand::kEtcdStream, Effect::kNone},
                                    kEndless),
    ServeEtcd<&LeaseService::LeaseKeepAlive>(Rpc::kEtcdLeaseKeepAlive,
                                             {Demand::kEtcdStream, Effect::kData}, kEndless),
    ServeEtcd<&HashService::Hash>(Rpc::kEtcdHash, {Demand::kEtcdCall, Effect::kNone}),
    ServeEtcd<&HashService::HashKv>(Rpc::kEtcdHashKV, {Demand::kEtcdCall, Effect::kNone}),
    ServeEtcd<&ClusterService::MoveLeader>(Rpc::kEtcdMoveLeader,
                                           {Demand::kEtcdCall, Effect::kCluster}),
    ServeEtcd<&SnapshotService::Snapshot>(Rpc::kEtcdSnapshot, {Demand::kEtcdCall, Effect::kNone},
                                          kEndless),
    ServeEtcd<&UserService::Authenticate>(Rpc::kEtcdAuthenticate,
                                          {Demand::kEtcdCall, Effect::kNone}, kWaits),
    ServeEtcd<&UserService::AuthStatus>(Rpc::kEtcdAuthStatus, {Demand::kEtcdCall, Effect::kNone}),
    ServeEtcd<&UserService::UserGet>(Rpc::kEtcdUserGet, {Demand::kEtcdCall, Effect::kNone}),
    ServeEtcd<&UserService::UserList>(Rpc::kEtcdUserList, {Demand::kEtcdCall, Effect::kNone}),
    ServeEtcd<&UserService::RoleGet>(Rpc::kEtcdRoleGet, {Demand::kEtcdCall, Effect::kNone}),
    ServeEtcd<&UserService::RoleList>(Rpc::kEtcdRoleList, {Demand::kEtcdCall, Effect::kNone}),
    ServeEtcd<&UserService::AuthEnable>(Rpc::kEtcdAuthEnable,
                                        {Demand::kEtcdCall, Effect::kPermissions}),
    ServeEtcd<&UserService::AuthDisable>(Rpc::kEtcdAuthDisable,
                                         {Demand::kEtcdCall, Effect::kPermissions}),
    ServeEtcd<&UserService::UserAdd>(Rpc::kEtcdUserAdd, {Demand::kEtcdCall, Effect::kPermissions}),
    ServeEtcd<&UserService::UserDelete>(Rpc::kEtcdUserDelete,
                                        {Demand::kEtcdCall, Effect::kPermissions}),
    ServeEtcd<&UserService::UserChangePassword>(Rpc::kEtcdUserChangePassword,
                                                {Demand::kEtcdCall, Effect::kPermissions}),
    ServeEtcd<&UserService::UserGrantRole>(Rpc::kEtcdUserGrantRole,
                                           {Demand::kEtcdCall, Effect::kPermissions}),
    ServeEtcd<&UserService::UserRevokeRole>(Rpc::kEtcdUserRevokeRole,
                                            {Demand::kEtcdCall, Effect::kPermissions}),
    ServeEtcd<&UserService::RoleAdd>(Rpc::kEtcdRoleAdd, {Demand::kEtcdCall, Effect::kPermissions}),
    ServeEtcd<&UserService::RoleDelete>(Rpc::kEtcdRoleDelete,
                                        {Demand::kEtcdCall, Effect::kPermissions}),
    ServeEtcd<&UserService::RoleGrantPermission>(Rpc::kEtcdRoleGrantPermission,
                                                 {Demand::kEtcdCall, Effect::kPermissions}),
    ServeEtcd<&UserService::RoleRevokePermission>(Rpc::kEtcdRoleRevokePermission,
                                                  {Demand::kEtcdCall, Effect::kPermissions}),
    // The port refuses these to everybody; see server/net/rpc/etcd_refusals.h.
    Pass<Target::kPort>(Rpc::kEtcdMemberAdd, {Demand::kAdmin, Effect::kNone}),
    Pass<Target::kPort>(Rpc::kEtcdMemberRemove, {Demand::kAdmin, Effect::kNone}),
    Pass<Target::kPort>(Rpc::kEtcdMemberUpdate, {Demand::kAdmin, Effect::kNone}),
    Pass<Target::kPort>(Rpc::kEtcdMemberPromote, {Demand::kAdmin, Effect::kNone}),
    Pass<Target::kPort>(Rpc::kEtcdDowngrade, {Demand::kAdmin, Effect::kNone}),
    // The port for nodes has checked the caller.
    Serve<&PeerCalls::Join>(Rpc::kPeerJoin, {Demand::kNothing, Effect::kCluster}),
};

constexpr bool EachRpcHasOneRow() {
  std::array<int, kRpcCount> counts{};
  for (const RpcRow& row : kRows) ++counts[static_cast<size_t>(row.rpc)];
  for (const int count : counts) {
    if (count != 1) return false;
  }
  return true;
}
static_assert(EachRpcHasOneRow(), "give each RPC of the protos one row in kRows");

constexpr auto kRowByRpc = [] {
  std::array<const RpcRow*, kRpcCount> rows{};
  for (const RpcRow& row : kRows) rows[static_cast<size_t>(row.rpc)] = &row;
  return rows;
}();

}  // namespace

const RpcRow& RowOf(Rpc rpc) { return *kRowByRpc[static_cast<size_t>(rpc)]; }

std::optional<Rpc> FindRpc(absl::string_view path) {
  for (size_t i = 0; i < std::size(kRpcPaths); ++i) {
    if (path == kRpcPaths[i]) return static_cast<Rpc>(i);
  }
  return std::nullopt;
}

}  // namespace rasputin::server
