// The base class of the parts that serve calls which concern a keyspace.
//
// It finds the keyspace of a call. At etcd's ports it refuses a user of the cluster without any
// grant on it, an etcd user who must prove who he is and does not, a call with `hasleader` while no
// leader is known, and the calls of administrators to anybody else. The handler (etcd_handler.h)
// judges all further permissions. The class is deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_LINK_ETCD_SERVICE_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_LINK_ETCD_SERVICE_H_

#include <optional>

#include "rasputin/type/v1/collection.pb.h"
#include "server/front/calls/call_table.h"
#include "server/front/routing/front_part.h"
#include "server/front/services/etcd/link/keyspaces.h"

namespace rasputin::server {

// A call whose keyspace was found. OpenCall::keyspace is the id of the collection.
struct KeyspaceCall : OpenCall {
  type::v1::Collection collection;
};

class EtcdService : public FrontPart {
 public:
  using Collection = type::v1::Collection;
  // Hands an admitted call to its handler.
  using Begin = void (*)(EtcdService* service, CallTable* calls, const ClockReading& now,
                         OpenCall call, const Collection& collection);

  EtcdService(PartList* parts, CallTable* calls, Keyspaces* keyspaces)
      : FrontPart(parts), calls_(calls), keyspaces_(keyspaces) {}

  // Takes a call of etcd's API. `begin` may run at once, and once more after each refusal [E-31].
  void Admit(const ClockReading& now, OpenCall call, Begin begin);
  // Takes a call of KeyspaceService, whose permissions were judged at Rasputin's own port.
  void AdmitByName(OpenCall call, Begin begin);

 protected:
  CallTable* const calls_;
  Keyspaces* const keyspaces_;

 private:
  Task<> ResolveAndAdmit(OpenCall call, Begin begin);
  Task<> CheckLeaderAndAdmit(OpenCall call, Begin begin);
  Task<> ResolveName(OpenCall call, Begin begin);
  std::optional<CallResult> CheckAdministration(const OpenCall& call,
                                                const Collection& keyspace) const;
  // Returns nothing if a check must come first.
  std::optional<bool> HasLeader(const ClockReading& now, const OpenCall& call) const;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_LINK_ETCD_SERVICE_H_
