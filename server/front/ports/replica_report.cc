// See replica_report.h. An expired lease is reported as zero, never as a negative duration.

#include "server/front/ports/replica_report.h"

#include <algorithm>

namespace rasputin::server {

admin::v1::DescribeRangeResponse ReportReplica(StoreId store, const ReplicaSummary& replica) {
  constexpr int64_t kNanosPerSecond = 1'000'000'000;
  admin::v1::DescribeRangeResponse report;
  *report.mutable_range() = replica.descriptor;
  report.set_store_id(store.value());
  report.set_leader_store_id(replica.leader_store.value());
  report.set_serving(replica.serving);
  report.set_term(replica.term);
  report.set_committed_index(replica.committed_index);
  report.set_applied_index(replica.applied_index);
  report.set_last_index(replica.last_index);
  const int64_t left = std::max<int64_t>(replica.lease_left.count(), 0);
  report.mutable_lease_left()->set_seconds(left / kNanosPerSecond);
  report.mutable_lease_left()->set_nanos(static_cast<int32_t>(left % kNanosPerSecond));
  report.set_approximate_bytes(replica.approximate_bytes);
  report.set_floor_version(replica.versions.floor);
  report.set_locks(replica.versions.locks);
  report.set_oldest_lock_version(replica.versions.oldest_lock_version);
  report.set_waiting_requests(replica.versions.waiting_requests);
  report.set_keeps_history(replica.versions.window_open);
  report.set_oldest_version(replica.versions.horizon);
  report.set_history_retention_ms(replica.versions.retention_ms);
  report.set_history_holds(replica.versions.holds);
  for (const MemberSummary& member : replica.members) {
    admin::v1::MemberStatus* status = report.add_members();
    status->set_replica_id(member.replica_id);
    status->set_store_id(member.store.value());
    status->set_match_index(member.match_index);
    status->set_bound(member.bound);
    status->set_supported(member.supported);
    status->set_needs_snapshot(member.needs_snapshot);
  }
  return report;
}

}  // namespace rasputin::server
