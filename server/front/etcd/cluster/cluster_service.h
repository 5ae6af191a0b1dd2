// Serves MemberList, Status, Alarm and Defragment of etcd's API.
//
// These calls change nothing. Unless a request asks for more, a node with a replica answers without
// the leader. The service is deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_ETCD_CLUSTER_CLUSTER_SERVICE_H_
#define RASPUTIN_SERVER_FRONT_ETCD_CLUSTER_CLUSTER_SERVICE_H_

#include <cstdint>
#include <optional>

#include "etcd/rpc.pb.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/calls/call_status.h"
#include "server/front/etcd/link/etcd_service.h"

namespace rasputin::server {

class ClusterService : public EtcdService {
 public:
  using EtcdService::EtcdService;

  Task<CallResult> MemberList(KeyspaceCall call, etcdserverpb::MemberListRequest request);
  Task<CallResult> Status(KeyspaceCall call, etcdserverpb::StatusRequest request);
  Task<CallResult> Alarm(KeyspaceCall call, etcdserverpb::AlarmRequest request);
  Task<CallResult> Defragment(KeyspaceCall call, etcdserverpb::DefragmentRequest request);

 private:
  struct Seen {
    uint64_t keyspace = 0;
    storage::v1::KeyspaceState state;
    range::RangeDescriptor range;
    std::optional<ReplicaSummary> local;
  };

  // Reads the state and finds the range.
  Task<RefusalOr<Seen>> Look(uint64_t keyspace, bool linearizable, Instant deadline);
  // Returns the leader, the term and the indexes of the log, as far as they can be found.
  Task<admin::v1::DescribeRangeResponse> DescribeLog(const Seen* seen, Instant deadline);
  Task<CallResult> Disarm(const Collection* keyspace, Instant deadline);
  bool IsFull(uint64_t keyspace) const;
  CallResult AnswerAlarm(const Seen& seen, bool names_alarm) const;
  template <typename Response>
  CallResult Answer(const Seen& seen, Response response) const;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ETCD_CLUSTER_CLUSTER_SERVICE_H_
