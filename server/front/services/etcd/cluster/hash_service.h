// Serves Hash and HashKV of etcd's API from this node's own replica.
//
// The hash is a CRC-32C of the keys at the compacted revision, of all later changes up to the
// wanted revision, and of the list of keys at that one. So it covers each stored value once, and
// does not depend on how far a sweep has come. The replica is read page by page, for one call at a
// time. The service is deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_CLUSTER_HASH_SERVICE_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_CLUSTER_HASH_SERVICE_H_

#include <cstdint>
#include <optional>

#include "etcd/rpc.pb.h"
#include "server/front/calls/call_status.h"
#include "server/front/services/etcd/cluster/member_service.h"
#include "server/front/tasks/semaphore.h"

namespace rasputin::server {

class HashService : public MemberService {
 public:
  using MemberService::MemberService;

  // It also covers the leases, which have no revisions. As in etcd, replicas agree only at rest.
  Task<CallResult> Hash(KeyspaceCall call, etcdserverpb::HashRequest request);
  Task<CallResult> HashKv(KeyspaceCall call, etcdserverpb::HashKVRequest request);

 private:
  // One pass over a replica.
  struct Pass {
    uint64_t keyspace = 0;
    Instant deadline;
    storage::v1::KeyspaceState state;  // The replica had this state at the beginning.
    int64_t revision = 0;
    uint32_t hash = 1;  // JSON would leave out a 0, which would be the hash of an empty keyspace.
  };
  using Failure = std::optional<CallResult>;

  // With the revision 0, it hashes the current one.
  Task<RefusalOr<Pass>> Run(const KeyspaceCall* call, int64_t revision, bool with_leases);
  // These add to the hash.
  Task<Failure> AddRevisions(Pass* pass);
  Task<Failure> AddKeys(Pass* pass, uint64_t revision, bool keys_only);
  Task<Failure> AddChanges(Pass* pass, uint64_t from);
  Task<Failure> AddLeases(Pass* pass);
  Task<RefusalOr<storage::v1::KeyspaceAnswer>> ReadOwn(const Pass* pass,
                                                       storage::v1::KeyspaceRead read);
  // Returns the refusal unless this node has a replica that serves.
  Task<Failure> CheckOwnReplica(const Pass* pass);

  Semaphore passes_{scheduler_, 1};
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_CLUSTER_HASH_SERVICE_H_
