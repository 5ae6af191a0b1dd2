// Serves the services Lock and Election of etcd's API, from transactions and watches.
//
// All state that matters lies in the keys (lock_requests.h), so clients that contend by themselves
// take part too. A waiter that fails or goes away loses its key. The service is deterministic and
// not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_LOCKS_LOCK_SERVICE_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_LOCKS_LOCK_SERVICE_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "etcd/election.pb.h"
#include "etcd/lock.pb.h"
#include "etcd/rpc.pb.h"
#include "server/front/calls/call_status.h"
#include "server/front/services/etcd/keys/key_service.h"
#include "server/front/services/etcd/link/etcd_service.h"
#include "server/front/services/etcd/link/keyspaces.h"
#include "server/front/services/etcd/locks/event_wait.h"
#include "server/front/services/etcd/watch/watch_service.h"

namespace rasputin::server {

class LockService : public EtcdService {
 public:
  LockService(PartList* parts, CallTable* calls, Keyspaces* keyspaces, KeyService* keys,
              WatchService* watches)
      : EtcdService(parts, calls, keyspaces), keys_(keys), watches_(watches) {}

  Task<CallResult> Lock(KeyspaceCall call, v3lockpb::LockRequest request);
  Task<CallResult> Unlock(KeyspaceCall call, v3lockpb::UnlockRequest request);
  Task<CallResult> Campaign(KeyspaceCall call, v3electionpb::CampaignRequest request);
  Task<CallResult> Proclaim(KeyspaceCall call, v3electionpb::ProclaimRequest request);
  Task<CallResult> Resign(KeyspaceCall call, v3electionpb::ResignRequest request);
  Task<CallResult> Leader(KeyspaceCall call, v3electionpb::LeaderRequest request);
  Task<CallResult> Observe(KeyspaceCall call, v3electionpb::LeaderRequest request);

 private:
  struct Contender;
  using TxnReply = KeyspaceReply<etcdserverpb::TxnResponse>;

  // Cancels the work of a call at the client's deadline, and words its errors as etcd does.
  Task<CallResult> Conclude(Instant deadline, Task<CallResult> work);

  // Lock and Campaign are this one protocol with different answers.
  Task<CallResult> Contend(const KeyspaceCall* call, std::string name, int64_t lease,
                           std::string value);
  // Creates the contender's key, or adopts the one that its lease has already. Returns the header
  // of the transaction that has found out which.
  Task<RefusalOr<etcdserverpb::ResponseHeader>> Enter(std::shared_ptr<Contender> contender,
                                                      std::string value);
  Task<TxnReply> CreateKey(std::shared_ptr<Contender> contender, std::string value,
                           Duration patience);
  // Waits until the contender's key is the oldest. Returns the header of the last transaction.
  Task<RefusalOr<etcdserverpb::ResponseHeader>> AwaitTurn(Contender* contender);
  void DeleteAbandoned(const Contender& contender);
  Task<> WritePatiently(uint64_t keyspace, absl::Cord command);

  Task<CallResult> PutValue(const KeyspaceCall* call, v3electionpb::ProclaimRequest request);
  // Executes the one transaction of Unlock, Proclaim or Resign.
  Task<CallResult> Change(const KeyspaceCall* call, etcdserverpb::TxnRequest request);
  // The response has no key if nobody leads.
  Task<RefusalOr<v3electionpb::LeaderResponse>> ReadLeader(const KeyspaceCall* call,
                                                           std::string name);
  Task<CallResult> FindLeader(const KeyspaceCall* call, std::string name);
  Task<CallResult> FollowLeaders(const KeyspaceCall* call, std::string name);

  // Grants the lease for a request that has none, if its caller may write `key`.
  Task<std::optional<CallResult>> GrantLease(const KeyspaceCall* call, int64_t lease,
                                             std::string key);
  // Judges the caller again if the keyspace's users have changed [E-31].
  Task<TxnReply> Transact(const KeyspaceCall* call, etcdserverpb::TxnRequest request,
                          Duration patience = kEtcdCallDuration);
  // Fails if the caller loses the permission to read the contenders of `name`, or to write
  // `own_key` unless that is empty.
  Task<EventWait::Reply> AwaitEvents(const KeyspaceCall* call, std::string name,
                                     std::string own_key,
                                     std::vector<etcdserverpb::WatchCreateRequest> watches);

  KeyService* const keys_;
  WatchService* const watches_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_LOCKS_LOCK_SERVICE_H_
