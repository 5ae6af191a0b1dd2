// Holds the list of public_fields.h.

#include "api/console/public_fields.h"

#include <string>
#include <unordered_set>

#include "absl/strings/str_split.h"
#include "rasputin/admin/v1/admin.pb.h"

namespace rasputin::api {
namespace {

using FieldSet = std::unordered_set<const google::protobuf::FieldDescriptor*>;

template <typename MessageType>
void Allow(absl::string_view names, FieldSet* fields) {
  for (const absl::string_view name : absl::StrSplit(names, ' ')) {
    fields->insert(MessageType::descriptor()->FindFieldByName(std::string(name)));
  }
}

void AllowSharedTypes(FieldSet* fields) {
  using namespace type::v1;
  Allow<Collection>("id type ready options dropping over_quota closed_by loss", fields);
  Allow<type::v1::Loss>("version accepted", fields);
  Allow<CollectionOptions>(
      "replication_factor split history_retention_ms real_time_order durability quota_bytes "
      "retention_ms retention_bytes partitions keep_ms levels keyspace no_record_isolation",
      fields);
  Allow<KeyspaceOptions>("slot_number request_bytes_max operations_max", fields);
  Allow<Level>("interval_ms keep_ms buckets_joined", fields);
  Allow<SplitThresholds>(
      "size_bytes requests_per_second cpu_millicores read_bytes_per_second "
      "written_bytes_per_second",
      fields);
  Allow<StoreDescriptor>("store_id peer_address client_address locality state etcd_port", fields);
  Allow<RangeDescriptor>(
      "range_id generation collection_id replicas next_replica_id merge frozen_by dropped "
      "collection_type vacant",
      fields);
  Allow<ReplicaDescriptor>("replica_id store_id role", fields);
  Allow<MergeRecord>("right_range_id right_generation abandoned", fields);
  Allow<Freeze>("left_range_id", fields);
  Allow<RangeLoad>(
      "range_id size_bytes reads_per_second writes_per_second read_bytes_per_second "
      "written_bytes_per_second cpu_cores peak_requests_per_second observed_seconds age_seconds "
      "peak_read_bytes_per_second peak_written_bytes_per_second peak_cpu_cores store_share "
      "turn_cores hot_share size_unknown",
      fields);
  Allow<HotKey>("share write_share is_item partition", fields);
  Allow<OperationLoad>("operation latency_us size_bytes", fields);
  Allow<Histogram>("buckets", fields);
  Allow<HistogramBucket>("bucket count", fields);
  Allow<Decision>("at_ms kind outcome range_id reason store_id", fields);
}

void AllowAnswers(FieldSet* fields) {
  using namespace admin::v1;
  Allow<ListProblemsResponse>("problems store_id stores ranges tolerance comparisons", fields);
  Allow<FaultTolerance>("nodes hosts zones", fields);
  Allow<ComparisonSummary>("compared_ranges uncompared_ranges age_seconds", fields);
  Allow<Problem>("id severity store_id range_ids text advice command", fields);

  Allow<GetOverviewResponse>(
      "cluster_id store_id now_ms ranges stores collections decisions slow_calls", fields);
  Allow<StoreOverview>(
      "store reachable program uptime_seconds not_ready replicas leaders load disk_bytes "
      "disk_free_bytes connections clients waits",
      fields);
  Allow<ClientGroup>(
      "connections open_calls calls age_seconds operations_per_second bytes_per_second "
      "errors_per_second limited_per_second others",
      fields);
  Allow<Wait>("waiter count waits_for collection_id range_id longest_ms idle", fields);
  Allow<CollectionUse>(
      "collection_id ranges size_bytes reads_per_second writes_per_second keyspace "
      "unsized_ranges store_ids dropped",
      fields);
  Allow<KeyspaceUse>(
      "revision compacted_revision keys live_bytes old_bytes leases watches watch_lag loading",
      fields);

  Allow<GetHeatMapResponse>("column_seconds columns rows events events_omitted slowest_calls",
                            fields);
  Allow<HeatColumn>("start_ms unknown_store_ids calls", fields);
  Allow<CallFigures>("per_second errors_per_second p50_us p99_us", fields);
  Allow<SlowCall>(
      "at_ms store_id method duration_us code phases stuck_in range_id leader_store_id "
      "collection_id",
      fields);
  Allow<PhaseTime>("phase duration_us", fields);
  Allow<HeatRow>("collection_id range_id ranges per_second", fields);
  Allow<HeatEvent>("at_ms kind range_id other_range_id store_id row", fields);

  Allow<ListCollectionsResponse>("collections more", fields);

  Allow<DescribeRangeResponse>(
      "range store_id leader_store_id serving term committed_index applied_index last_index "
      "lease_left approximate_bytes members load operations decisions thresholds floor_version "
      "locks oldest_lock_version waiting_requests keeps_history oldest_version "
      "history_retention_ms history_holds hot_keys",
      fields);
  Allow<ListRangesResponse>("routes", fields);
  Allow<RangeRoute>("range leader_store_id", fields);
  Allow<ListLoadsResponse>("ranges", fields);
  Allow<RangeActivity>("route load hot_keys", fields);
  Allow<MemberStatus>("replica_id store_id match_index bound supported needs_snapshot", fields);
}

}  // namespace

bool IsPublicField(const google::protobuf::FieldDescriptor& field) {
  static const FieldSet* const kPublic = [] {
    auto* fields = new FieldSet;
    AllowSharedTypes(fields);
    AllowAnswers(fields);
    return fields;
  }();
  return kPublic->count(&field) != 0;
}

}  // namespace rasputin::api
