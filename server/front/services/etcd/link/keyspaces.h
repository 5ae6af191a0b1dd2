// What the services of etcd's API share: the way to a keyspace, and their callers' permissions.
//
// A user of the cluster is judged by its grants alone, and an etcd user by the keyspace's own
// users. An anonymous caller at Rasputin's own port may do everything, and the caller of a call
// that has gone may do nothing. The class is deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_LINK_KEYSPACES_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_LINK_KEYSPACES_H_

#include <cstdint>
#include <optional>

#include "etcd/rpc.pb.h"
#include "rasputin/storage/v1/keyspace.pb.h"
#include "server/front/calls/items.h"
#include "server/front/ports/ports.h"
#include "server/front/services/etcd/link/etcd_errors.h"
#include "server/front/services/etcd/link/etcd_user_judge.h"
#include "server/front/services/etcd/link/keyspace_link.h"
#include "server/front/services/etcd/link/leader_checks.h"

namespace rasputin::server {

// What a user of the cluster needs for a call for which etcd demands the role root.
enum class ClusterPermission : uint8_t { kAnyGrant, kReadAll, kWriteAll, kOperate, kAdmin };

class Keyspaces : public KeyspaceLink {
 public:
  Keyspaces(PartList* parts, const FrontOptions* options, StorePort* store, api::Router* router,
            Dispatcher* dispatcher, MetaClient* meta, CallTable* calls, Items* items)
      : KeyspaceLink(parts, options, store, router, dispatcher, meta, items),
        calls_(calls),
        etcd_users_(parts, store, calls, this),
        leader_checks_(parts, dispatcher) {}

  // After false from these, end the call with EtcdError::kPermissionDenied. An etcd user then gets
  // etcd's error for his case, unless a newer state of the users lets him in [E-31].
  bool MayRead(CallId id, const Collection& collection,
               const storage::v1::KeyspaceInterval& keys) const;
  bool MayWrite(CallId id, const Collection& collection,
                const storage::v1::KeyspaceInterval& keys) const;
  // With true, the two above need not be asked.
  bool HasAllPermissions(CallId id) const;
  // [E-31] Returns false if the caller needs the leader's word before a replica shows him keys.
  bool MayReadStale(Instant now, CallId id, uint64_t keyspace) const;
  // Returns the error for a denial that does not end the call.
  EtcdError DenialOf(CallId id) const;
  // Returns the error unless the caller may administer the keyspace. An etcd user needs the role
  // root while authentication is enabled, and a user of the cluster the permission `needed`.
  std::optional<EtcdError> CheckAdministrator(CallId id, const Collection& collection,
                                              ClusterPermission needed) const;

  // Every command and lease read of a client must carry this. With it the keyspace refuses, as
  // EtcdError::kOldAuthRevision, what an old state of its users has allowed.
  storage::v1::KeyspaceCaller CallerOf(CallId id, const Collection& collection) const;
  // This form leaves out what only a put with a lease needs.
  storage::v1::KeyspaceCaller CallerOf(CallId id, const Collection& collection,
                                       const etcdserverpb::TxnRequest& txn) const;
  // Does the same for a read. One that continues an accepted read or write stays as it is.
  void NameEtcdUser(CallId id, storage::v1::KeyspaceRead* read) const;

  // Returns the caller if he is a user of the cluster, or else null.
  const Caller* ClusterUserOf(CallId id) const;
  EtcdUserJudge& etcd_users() { return etcd_users_; }
  const EtcdUserJudge& etcd_users() const { return etcd_users_; }
  LeaderChecks& leader_checks() { return leader_checks_; }

 private:
  storage::v1::KeyspaceCaller DescribeCaller(CallId id, const Collection& collection,
                                             const etcdserverpb::TxnRequest* txn) const;

  CallTable* const calls_;
  EtcdUserJudge etcd_users_;
  LeaderChecks leader_checks_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_LINK_KEYSPACES_H_
