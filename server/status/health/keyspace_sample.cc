// See keyspace_sample.h.

#include "server/status/health/keyspace_sample.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "api/route/full_key.h"
#include "api/route/router.h"
#include "kv/etcd/keyspace_type.h"
#include "kv/range_state/range_scope.h"
#include "range/types/descriptor.h"
#include "server/front/routing/node_stores.h"
#include "server/front/services/etcd/cluster/disk_alarm.h"
#include "server/front/services/etcd/cluster/imitation.h"
#include "server/os/clock/clock.h"
#include "server/telemetry/metrics/metric_text.h"

namespace rasputin::server {
namespace {

// etcd writes the ids of members in hexadecimal digits.
std::string MemberLabel(absl::string_view name, StoreId store) {
  return absl::StrCat(name, "=\"", absl::Hex(store.value()), "\"");
}

void ShowEtcdAlarms(const KeyspaceSample& sample, MetricText* text) {
  const std::string own = MemberLabel("server_id", sample.member);
  const auto show_alarm = [&](const char* type, bool is_raised) {
    text->Gauge("etcd_debugging_server_alarms", "1 while this node reports the alarm.", is_raised,
                absl::StrCat("alarm_type=\"", type, "\",", own));
  };
  show_alarm("NOSPACE", sample.lacks_space);
  show_alarm("CORRUPT", sample.replica.has_value() && sample.replica->halted);
}

void ShowEtcdLeader(bool is_known, bool is_here, MetricText* text) {
  text->Gauge("etcd_server_has_leader", "1 while this replica knows a leader.", is_known);
  text->Gauge("etcd_server_is_leader", "1 while this replica leads.", is_here);
}

void ShowEtcdNode(const KeyspaceSample& sample, MetricText* text) {
  text->Gauge("etcd_server_version", "Always 1. The label is the version of etcd's API.", 1,
              absl::StrCat("server_version=\"", kImitatedVersion, "\""));
  text->Gauge("etcd_cluster_version", "Always 1. The label is the version of etcd's API.", 1,
              absl::StrCat("cluster_version=\"", kImitatedClusterVersion, "\""));
  text->Gauge("etcd_server_id", "Always 1. The label is the id of this store.", 1,
              MemberLabel("server_id", sample.member));
  const KeyspaceReport& report = sample.report;
  text->Gauge("etcd_server_proposals_pending", "Commands of this node that have no answer yet.",
              report.pending_commands);
  text->Counter("etcd_server_proposals_failed_total",
                "Commands of this node that were not committed, or whose outcome is unknown.",
                report.failed_commands);
  text->Gauge("etcd_debugging_mvcc_watcher_total", "Watches at this node.", report.watches);
  text->Counter("etcd_debugging_server_lease_expired_total",
                "Leases that this node has ended because they ran out.", report.expired_leases);
}

// A store that hangs lets its leases run out, and learns of no leader [S-7].
void ShowEtcdMember(const KeyspaceSample& sample, bool hangs, MetricText* text) {
  const range::ReplicaStatus& replica = *sample.replica;
  ShowEtcdLeader(!hangs && replica.leader_store.IsSet(),
                 !hangs && replica.leader_store == sample.store, text);
  const auto* const own = range::FindStore(replica.descriptor, sample.store);
  text->Gauge("etcd_server_is_learner", "1 while this replica does not vote.",
              own != nullptr && range::IsLearner(*own));
  text->Counter("etcd_server_leader_changes_seen_total",
                "Times that this replica has learnt of a leader.", sample.report.leader_changes);
  text->Gauge("etcd_server_proposals_committed_total", "Index of the last committed entry.",
              replica.committed.value());
  text->Gauge("etcd_server_proposals_applied_total", "Index of the last applied entry.",
              replica.applied.value());
}

void ShowEtcdState(const KeyspaceSample& sample, MetricText* text) {
  const storage::v1::KeyspaceState& state = *sample.state;
  // Alerts divide by the quota.
  if (sample.quota_bytes != 0) {
    text->Gauge("etcd_server_quota_backend_bytes", "Quota of the keyspace.", sample.quota_bytes);
  }
  text->Gauge("etcd_mvcc_db_total_size_in_bytes", "Size of the keys and values, old ones included.",
              DatabaseBytesOf(state));
  text->Gauge("etcd_mvcc_db_total_size_in_use_in_bytes",
              "The same size, because a keyspace needs no defragmenting.", DatabaseBytesOf(state));
  text->Gauge("etcd_debugging_mvcc_keys_total", "Keys at this replica.", state.keys());
  text->Gauge("etcd_debugging_mvcc_current_revision", "Revision of this replica.",
              state.revision());
  text->Gauge("etcd_debugging_mvcc_compact_revision", "Revision of the last compaction.",
              state.compacted());
  // etcd has no gauge of its leases. It counts at each member what was granted and revoked.
  text->Gauge("keyspace_leases", "Leases at this replica.", state.leases());
}

void ShowEtcdPeer(StoreId self, StoreId other, const PeerContact& peer,
                  const PeerMeters::Peer& meters, MetricText* text) {
  const std::string to = MemberLabel("To", other);
  const std::string pair =
      absl::StrCat(MemberLabel("Local", self), ",", MemberLabel("Remote", other));
  text->Gauge("etcd_network_active_peers", "1 while this store is connected to the other.",
              peer.is_reached, pair);
  text->Counter("etcd_network_peer_sent_failures_total",
                "Messages of store leases that found no connection to the other store.",
                meters.send_failures, to);
  text->Histogram("etcd_network_peer_round_trip_time_seconds", "Round trips to the other store.",
                  meters.round_trips, to);
  text->Counter("etcd_network_peer_sent_bytes_total", "Bytes sent to the other store.",
                peer.sent_bytes, to);
  text->Counter("etcd_network_peer_received_bytes_total", "Bytes received from the other store.",
                peer.received_bytes, MemberLabel("From", other));
}

}  // namespace

KeyspaceSample TakeKeyspaceSample(StoreRuntime* runtime, uint64_t keyspace) {
  EventLoop* const loop = runtime->loop();
  const api::Router& router = loop->front()->router();
  KeyspaceSample sample;
  sample.store = StoreId(loop->store()->manifest().store_id());
  sample.member = FirstStoreOfNode(router, sample.store);
  const std::string* const name = router.CollectionName(keyspace);
  if (const auto* collection = name == nullptr ? nullptr : router.FindCollection(*name)) {
    sample.quota_bytes = collection->options().quota_bytes();
    sample.lacks_space = collection->over_quota();
  }
  for (KeyspaceReport& report : loop->front()->ListKeyspaces()) {
    if (report.keyspace == keyspace) sample.report = std::move(report);
  }
  const range::RangeDescriptor* const range = router.Locate(api::KeyPrefix(keyspace));
  if (range == nullptr || range->collection_id() != keyspace) return sample;
  sample.lacks_space |= LacksRoomOnDisks(*range, sample.store, loop->store()->health());
  if (const StoreId holder = HolderOnNode(router, *range, sample.store);
      holder.IsSet() && holder != sample.store) {
    sample.sibling_address = router.FindStore(holder.value())->peer_address();
  }
  sample.replica = loop->store()->DescribeReplica(ReadClocks(), RangeId(range->range_id()));
  if (!sample.replica.has_value()) return sample;
  const kv::RangeScope scope{range->range_id(), keyspace};
  if (auto state = kv::ReadKeyspaceState(scope, *runtime->engine()); state.ok()) {
    sample.state = *std::move(state);
  }
  for (const PeerContact& contact : loop->Contacts()) {
    if (HolderOnNode(router, sample.replica->descriptor, contact.store) != contact.store) continue;
    const StoreId member = FirstStoreOfNode(router, contact.store);
    if (member != sample.member) sample.peers[member] = contact;
  }
  return sample;
}

std::string RenderKeyspacePort(const KeyspaceSample& sample) {
  MetricText text;
  ShowEtcdNode(sample, &text);
  return text.Join();
}

std::string RenderSilentReplica(const KeyspaceSample& sample) {
  MetricText text;
  ShowEtcdAlarms(sample, &text);
  ShowEtcdLeader(/*is_known=*/false, /*is_here=*/false, &text);
  return text.Join();
}

std::string RenderKeyspaceReplica(const KeyspaceSample& sample, StoreRuntime* runtime) {
  MetricText text;
  ShowEtcdAlarms(sample, &text);
  if (!sample.replica.has_value()) return text.Join();
  ShowEtcdMember(sample, /*hangs=*/!runtime->turn_watch().Trouble(Now()).empty(), &text);
  if (sample.state.has_value()) ShowEtcdState(sample, &text);
  for (const auto& [member, peer] : sample.peers) {
    ShowEtcdPeer(sample.member, member, peer, runtime->lease_thread()->meters()->Of(peer.store),
                 &text);
  }
  text.Histogram("etcd_disk_wal_fsync_duration_seconds",
                 "Time to write and sync the log of this store.",
                 runtime->disk_watch().durations());
  text.Histogram("etcd_disk_backend_commit_duration_seconds",
                 "Time to write applied commands to the storage engine, which syncs later.",
                 runtime->engine_writes());
  return text.Join();
}

}  // namespace rasputin::server
