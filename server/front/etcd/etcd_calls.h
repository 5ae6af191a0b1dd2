// Takes the calls that concern keyspaces of etcd, and hands each to its service.
//
// It resolves the keyspace first, and refuses a caller without any grant on it. It also refuses a
// call with `hasleader` while no leader is known. The class is deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_ETCD_ETCD_CALLS_H_
#define RASPUTIN_SERVER_FRONT_ETCD_ETCD_CALLS_H_

#include <memory>
#include <vector>

#include "server/front/calls/items.h"
#include "server/front/calls/upkeep.h"
#include "server/front/ports/keyspace_report.h"
#include "server/front/ports/ports.h"

namespace rasputin::server {

class EtcdCalls {
 public:
  // All pointers must outlive the object.
  EtcdCalls(StorePort* store, Items* items, Upkeep* upkeep);
  ~EtcdCalls();

  static bool Serves(Method method) { return method >= Method::kEtcdRange; }

  // `call.deadline` is Instant::max() if the client has set none.
  void Start(const ClockReading& now, CallId id, ClientCall call);
  // See EtcdService.
  void Resume(const ClockReading& now, CallId id);
  void Cancel(CallId id);
  void OnLeader(RangeId range, StoreId leader);
  bool Run(const ClockReading& now);
  bool HasWork() const;

  std::vector<KeyspaceReport> ListReports() const;

 private:
  class Impl;
  const std::unique_ptr<Impl> impl_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ETCD_ETCD_CALLS_H_
