// Declares the functions of all commands, which program.cc calls by their names.
//
// Each has written its result or its error when it returns its exit code. The groups below are the
// folders that define them. client/cli/syntax has their flags and their help.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_COMMANDS_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_COMMANDS_H_

#include "client/cli/context/context.h"

namespace rasputin::client {

// backup/
int Backup(const Context& context);
int VerifyBackup(const Context& context);
int Restore(const Context& context);
int CollectionOpen(const Context& context);
int BackupsLs(const Context& context);
int BackupsForget(const Context& context);

// bench/
int Bench(const Context& context);

// cluster/
int RangeLs(const Context& context);
int RangeDescribe(const Context& context);
int RangeSplit(const Context& context);
int RangeMerge(const Context& context);
int LeaseTransfer(const Context& context);
int ClusterInit(const Context& context);
int ClusterStatus(const Context& context);
int ClusterUpgrade(const Context& context);
int KubernetesStart(const Context& context);
int KubernetesStop(const Context& context);
int RangeReplicas(const Context& context);
int StoreLs(const Context& context);
int StoreReplace(const Context& context);
int StoreForget(const Context& context);
int StoreDrain(const Context& context);
int StoreUndrain(const Context& context);
int StoreDecommission(const Context& context);
int ShowPlan(const Context& context);
int ClusterSettings(const Context& context);
int StoreOkToStop(const Context& context);
int RangeVerify(const Context& context);
int StoreWithdraw(const Context& context);
int StoreAudit(const Context& context);

// collections/
int CollectionCreate(const Context& context);
int CollectionLs(const Context& context);
int CollectionDescribe(const Context& context);
int CollectionUpdate(const Context& context);
int CollectionDrop(const Context& context);
int CollectionSwap(const Context& context);
int CollectionHolds(const Context& context);
int CollectionEndHolds(const Context& context);
int LogAppend(const Context& context);
int LogRead(const Context& context);
int LogTrim(const Context& context);
int LogDescribe(const Context& context);
int LogList(const Context& context);
int LogSetPosition(const Context& context);
int ObjectPut(const Context& context);
int ObjectGet(const Context& context);
int ObjectStat(const Context& context);
int ObjectRm(const Context& context);
int ObjectLs(const Context& context);
int MetricsDelete(const Context& context);
int MetricsRecord(const Context& context);
int MetricsQuery(const Context& context);
int MetricsSeries(const Context& context);

// etcd/
int EtcdImport(const Context& context);
int EtcdExport(const Context& context);
int EtcdDelete(const Context& context);

// keys/
int KvCopy(const Context& context);
int KvExport(const Context& context);
int KvImport(const Context& context);
int KvDelPrefix(const Context& context);  // This is `kv del --prefix`.
int Watch(const Context& context);
int Subscribe(const Context& context);
int SubscriberCreate(const Context& context);
int SubscriberLs(const Context& context);
int SubscriberRemove(const Context& context);
int ClientLeaseGrant(const Context& context);
int ClientLeaseKeepAlive(const Context& context);
int ClientLeaseRevoke(const Context& context);
int ClientLeaseGet(const Context& context);
int ClientLeaseLs(const Context& context);
int KvGet(const Context& context);
int KvSet(const Context& context);
int KvCas(const Context& context);
int KvAdd(const Context& context);
int KvDel(const Context& context);
int KvScan(const Context& context);
int KvCount(const Context& context);
int HoldLock(const Context& context);
int Elect(const Context& context);
int Txn(const Context& context);
int TakeSnapshot(const Context& context);

// monitoring/
int ServeConsole(const Context& context);
int Doctor(const Context& context);
int TopHeatMap(const Context& context);  // This is `top --heatmap`.
int Explain(const Context& context);
int Top(const Context& context);

// security/
int CertsCreate(const Context& context);
int CertsNode(const Context& context);
int CertsUser(const Context& context);
int CertsRotate(const Context& context);
int CertsShow(const Context& context);
int TokenCreate(const Context& context);
int TokenRevoke(const Context& context);
int TokenLs(const Context& context);
int CertsRefuse(const Context& context);
int WhoAmI(const Context& context);
int CredentialCreate(const Context& context);
int SecretCreate(const Context& context);
int SecretRotate(const Context& context);
int SecretCa(const Context& context);
int RoleCreate(const Context& context);
int RoleUpdate(const Context& context);
int RoleDelete(const Context& context);
int RoleLs(const Context& context);
int UserCreate(const Context& context);
int UserUpdate(const Context& context);
int UserLimit(const Context& context);
int UserDelete(const Context& context);
int UserLs(const Context& context);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_COMMANDS_H_
