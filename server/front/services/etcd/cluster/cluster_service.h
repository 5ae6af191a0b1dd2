// Serves MemberList, Status, Alarm, Defragment and MoveLeader of etcd's API.
//
// Only the last changes anything. Unless a request asks for more, a node with a replica answers
// without the leader. The service also counts the changes of each keyspace's leader. It is
// deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_CLUSTER_CLUSTER_SERVICE_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_CLUSTER_CLUSTER_SERVICE_H_

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "etcd/rpc.pb.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/calls/call_status.h"
#include "server/front/calls/inner_calls.h"
#include "server/front/services/etcd/cluster/member_service.h"

namespace rasputin::server {

class ClusterService : public MemberService {
 public:
  ClusterService(PartList* parts, StorePort* store, api::Router* router, Dispatcher* dispatcher,
                 MetaClient* meta, CallTable* calls, Keyspaces* keyspaces, InnerCalls* inner_calls)
      : MemberService(parts, store, router, dispatcher, calls, keyspaces),
        meta_(meta),
        inner_calls_(inner_calls) {}

  Task<CallResult> MemberList(KeyspaceCall call, etcdserverpb::MemberListRequest request);
  Task<CallResult> Status(KeyspaceCall call, etcdserverpb::StatusRequest request);
  Task<CallResult> Alarm(KeyspaceCall call, etcdserverpb::AlarmRequest request);
  Task<CallResult> Defragment(KeyspaceCall call, etcdserverpb::DefragmentRequest request);
  Task<CallResult> MoveLeader(KeyspaceCall call, etcdserverpb::MoveLeaderRequest request);

  void OnLeader(RangeId range, StoreId leader) override;
  void OnRemoved(RangeId range) override { leaders_.erase(range); }

 private:
  struct Seen {
    uint64_t keyspace = 0;
    storage::v1::KeyspaceState state;
    range::RangeDescriptor range;
    std::optional<NodeReplica> local;
  };

  // Reads the state and finds the range.
  Task<RefusalOr<Seen>> Look(uint64_t keyspace, bool linearizable, Instant deadline);
  // Returns the leader and the indexes of the log, as far as they can be found.
  Task<admin::v1::DescribeRangeResponse> DescribeLog(const Seen* seen, Instant deadline);
  Task<CallResult> Disarm(const Collection* keyspace, Instant deadline);
  bool IsFull(uint64_t keyspace) const;
  std::vector<etcdserverpb::AlarmType> ListAlarms(const Seen& seen) const;
  CallResult AnswerAlarm(const Seen& seen, const std::vector<etcdserverpb::AlarmType>& types) const;
  template <typename Response>
  CallResult Answer(const Seen& seen, Response response) const;

  MetaClient* const meta_;
  InnerCalls* const inner_calls_;
  std::map<RangeId, StoreId> leaders_;  // The local replicas of keyspaces have reported these last.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_CLUSTER_CLUSTER_SERVICE_H_
