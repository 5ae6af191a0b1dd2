// One group of the calls that concern keyspaces, as the front end drives it.
//
// A service is deterministic and not thread-safe. Its timers are those of the dispatcher.

#ifndef RASPUTIN_SERVER_FRONT_ETCD_LINK_ETCD_SERVICE_H_
#define RASPUTIN_SERVER_FRONT_ETCD_LINK_ETCD_SERVICE_H_

#include "rasputin/type/v1/collection.pb.h"
#include "server/front/ports/ports.h"

namespace rasputin::server {

class EtcdService {
 public:
  virtual ~EtcdService() = default;

  // Takes a call whose keyspace is resolved, and whose caller has some grant on it. The service
  // judges all further rights. `call.deadline` is the client's own, less the time for the answer.
  virtual void Start(const ClockReading& now, CallId id, ClientCall call,
                     const type::v1::Collection& keyspace) = 0;
  // These two come for the calls of all services; see FrontEnd::Resume and FrontEnd::Cancel.
  virtual void Resume(const ClockReading& /*now*/, CallId /*id*/) {}
  virtual void Cancel(CallId /*id*/) {}
  // Reports the leader that the local replica of any range has heard of. It may be called within
  // the store's turn, so it must only take notes.
  virtual void OnLeader(RangeId /*range*/, StoreId /*leader*/) {}
  // Does the work that has gathered. Returns true if there was any.
  virtual bool Run(const ClockReading& /*now*/) { return false; }
  virtual bool HasWork() const { return false; }
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ETCD_LINK_ETCD_SERVICE_H_
