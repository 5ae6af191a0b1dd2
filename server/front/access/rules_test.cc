// Compares the rules with the protos, so that no RPC and no field of a request goes unjudged.

#include "server/front/access/rules.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "google/protobuf/descriptor.h"
#include "google/protobuf/descriptor.pb.h"
#include "gtest/gtest.h"
#include "server/front/rpc_table.h"
#include "server/net/services/catalog.h"

namespace rasputin::server {
namespace {

using Fields = std::map<std::string, std::string>;

void Collect(const google::protobuf::Descriptor& message, Fields* fields) {
  std::string name(message.name());
  // These packages have messages with the same names as others.
  for (const char* package : {"keyspace.", "lease.", "lock.", "log.", "object.", "timeseries."}) {
    if (message.file()->package() == absl::StrCat("rasputin.", package, "v1"))
      name.insert(0, package);
  }
  if (message.options().map_entry() || !fields->emplace(name, "").second) return;
  for (int i = 0; i < message.field_count(); ++i) {
    const google::protobuf::FieldDescriptor& field = *message.field(i);
    absl::StrAppend(&fields->at(name), i == 0 ? "" : " ", field.name());
    if (field.message_type() != nullptr) Collect(*field.message_type(), fields);
  }
}

TEST(Rules, NameExactlyTheMethodsOfTheClientPort) {
  const Catalog catalog;
  std::set<std::string> offered(catalog.frequent().begin(), catalog.frequent().end());
  for (const auto& [path, shape] : catalog.others()) offered.insert(path);
  EXPECT_EQ(offered, std::set<std::string>(std::begin(kRpcPaths), std::end(kRpcPaths)));
}

// Before you add a field here, ask whether it names a collection, a key or a user, returns a value
// or changes something. If so, request_check.cc or the RPC's rule must take it into account.
const Fields kJudged = {
    {"GetRequest", "collection key consistency at staleness_max_ms at_least_version"},
    {"SetRequest",
     "collection key request_id value expires_after_ms lease_id durability "
     "keep_expiry idempotency_key"},
    {"RequestId", "client_id sequence acked_below issued_at_ms"},
    {"CasRequest",
     "collection key request_id value expected_value expected_version expected_absent "
     "expires_after_ms lease_id keep_expiry idempotency_key"},
    {"DeleteRequest", "collection key request_id idempotency_key"},
    {"ScanRequest",
     "collection start end consistency limit keys_only page_rows_max page_bytes_max at "
     "staleness_max_ms snapshot at_least_version reverse prefix each_page count_only"},
    {"DeleteIntervalRequest", "collection start end prefix continuation request_id"},
    {"BatchRequest", "collection request_id consistency operations durability at"},
    {"BatchOperation", "get set cas delete position"},
    {"GetOperation", "key"},
    {"SetOperation", "key value expires_after_ms lease_id keep_expiry"},
    {"CasOperation",
     "key value expected_value expected_version expected_absent expires_after_ms keep_expiry"},
    {"DeleteOperation", "key"},
    {"PipelineRequest", "operations timeout_ms"},
    {"PipelineOperation", "id get set cas delete"},
    {"CommitRequest",
     "request_id comparisons operations otherwise positions appends turn within_run "
     "idempotency_key"},
    {"LogAppend", "collection stream partition records"},
    {"Record", "key value headers"},
    {"Header", "name value"},
    {"AddOperation", "key amount expires_after_ms"},
    {"AwaitTurnRequest", "queue waited_ms"},
    {"Comparison", "collection key value version absent interval present unchanged"},
    {"IntervalContent", "end rows prefix"},
    {"KeyVersion", "key version"},
    {"Operation", "collection get set delete add"},
    {"SnapshotRequest", "intervals at hold_ms"},
    {"Interval", "collection start end prefix"},
    {"SubscribeRequest",
     "collection start end after by_key keys_only late_samples prefix baselines position previous "
     "name history"},
    {"CreateSubscriberRequest", "collection start end prefix name position request_id"},
    {"AcknowledgeRequest", "collection name position"},
    {"ListSubscribersRequest", "collection"},
    {"RemoveSubscriberRequest", "collection name user request_id"},
    {"WatchRequest", "collection key end after to_end prefix history"},
    {"lease.GrantRequest", "ttl_ms"},
    {"lease.KeepAliveRequest", "lease_id"},
    {"lease.RevokeRequest", "lease_id"},
    {"lease.GetRequest", "lease_id page_token"},
    {"lease.ListRequest", "after"},
    {"lock.AcquireRequest", "collection key lease_id holder no_wait"},
    {"lock.ReleaseRequest", "collection key lease_id"},
    {"log.ProduceRequest", "collection stream request_id records durability"},
    {"log.PollRequest",
     "collection stream group lease_id processed cursor skip_trimmed limit leaving"},
    {"log.Progress", "partition claim expected_offset next_offset"},
    {"log.AppendRequest",
     "collection stream request_id partition records expected_offset durability time_ms "
     "idempotency_key"},
    {"log.Record", "key value headers"},
    {"log.Header", "name value"},
    {"log.ReadRequest",
     "collection stream partition from_offset from_time_ms from_end from_group follow limit "
     "staleness_max_ms at skip_trimmed at_least_version all_partitions places positions history"},
    {"log.Place", "partition next_offset end_offset"},
    {"log.TrimRequest", "collection stream partition before beyond_end"},
    {"log.DescribeRequest", "collection stream group at page_token"},
    {"log.ListRequest", "collection prefix after limit"},
    {"log.SetPositionRequest",
     "collection stream request_id partition group next_offset claim expected_offset baseline"},
    {"log.JoinRequest", "collection stream request_id group lease_id"},
    {"log.ClaimRequest", "collection stream request_id partition group lease_id"},
    {"log.ReleaseRequest", "collection stream request_id partition group claim"},
    {"Level", "interval_ms keep_ms buckets_joined"},
    {"LogPosition", "collection stream partition group next_offset claim expected_offset"},
    {"object.PutRequest", "collection name request_id data options size crc32c"},
    {"object.PutOptions", "attributes expected_version expected_absent expires_after_ms expires"},
    {"object.Attributes", "content_type metadata"},
    {"object.GetRequest", "collection name consistency at offset length version"},
    {"object.StatRequest", "collection name consistency at"},
    {"object.DeleteRequest", "collection name request_id expected_version"},
    {"object.ListRequest", "collection prefix consistency at start limit delimiter"},
    {"object.BeginUploadRequest", "collection name options size resume_key"},
    {"object.PutPieceRequest", "collection name data upload_id offset crc32c"},
    {"object.ProlongUploadRequest", "collection name upload_id"},
    {"object.PublishRequest", "collection name request_id upload_id options size crc32c"},
    {"object.AbortUploadRequest", "collection name upload_id"},
    {"timeseries.RecordRequest",
     "collection cells request_id durability replace keep_samples keep_recorded"},
    {"timeseries.Cell", "metric labels time_ms values histogram level"},
    {"timeseries.Histogram",
     "count sum min max last last_time_ms buckets counts buckets_joined exact intervals"},
    {"timeseries.Interval", "low high count"},
    {"timeseries.QueryRequest",
     "collection metric conditions from_ms to_ms step_ms quantiles group_by with_buckets at "
     "at_least_version"},
    {"timeseries.Condition", "label values negated pattern"},
    {"timeseries.ScanRequest", "collection prefix at page_token without_journal"},
    {"timeseries.ListMetricsRequest", "collection prefix"},
    {"timeseries.DeleteSeriesRequest", "collection metric conditions page_token dry_run"},
    {"CreateCollectionRequest", "name type options"},
    {"CollectionOptions",
     "replication_factor split placement history_retention_ms real_time_order durability "
     "quota_bytes retention_ms retention_bytes partitions keep_ms levels restore_note keyspace "
     "resource_attributes resource_attributes_changed_ms no_record_isolation"},
    {"KeyspaceOptions", "slot_number client_urls request_bytes_max operations_max"},
    {"keyspace.DescribeRequest", "collection at_version"},
    {"keyspace.DumpRequest", "collection at_version revision resume_key leases users"},
    {"keyspace.ListChangesRequest", "collection from_revision until_revision skipped"},
    {"keyspace.LoadRequest",
     "collection begin leases keys end_revision users clear_users ended_leases loader sequence"},
    {"keyspace.Users", "users roles enabled"},  // The front end demands `admin` for these.
    {"keyspace.Lease", "id ttl_ms user"},
    {"keyspace.Key", "key create_revision mod_revision version value lease"},
    {"keyspace.DeletePrefixRequest", "collection prefix resume_key"},
    {"SplitThresholds",
     "size_bytes requests_per_second cpu_millicores read_bytes_per_second "
     "written_bytes_per_second"},
    {"PlacementConstraints", "required_labels leader_labels"},
    {"ReadChangesRequest", "cursors until hold_ms wait_ms history"},
    {"SealCollectionRequest", "name id"},
    {"CreateClosedCollectionRequest", "name type options token replaces seal"},
    {"OpenCollectionsRequest", "names"},
    {"AcceptLossRequest", "name id dry_run"},
    {"SwapCollectionsRequest", "names revoke_leases ends_restore"},
    {"AppendBatchesRequest", "collection stream partition expected_offset first_offset batches"},
    {"ReadJournalRequest", "collection collection_id after until with_series page_token"},
    {"Cursor", "collection collection_id after without_changes"},
    {"ReportBackupRequest", "backup"},
    {"Backup",
     "name collections first_mark last_mark overdue_after_ms running follows problem user "
     "first_report_ms last_report_ms age_ms covers"},
    {"ListBackupsRequest", "after"},
    {"ForgetBackupRequest", "name"},
    {"ListCollectionsRequest", "after_id"},
    {"GetCollectionRequest", "name"},
    {"UpdateCollectionRequest", "name options basis allow_deletion"},
    {"DropCollectionRequest", "name"},
    {"ListHoldsRequest", "name"},
    {"EndHoldsRequest", "name"},
    {"LookupRangeRequest", "collection key"},
    {"ListRangesRequest", "collection from_key limit from_range_id"},
    {"DescribeRangeRequest", "range_id"},
    {"SplitRangeRequest", "collection split_key"},
    {"VerifyRangeRequest", "range_id run_id trusted_store_id"},
    {"TransferLeaseRequest", "range_id target_store_id"},
    {"ChangeReplicasRequest", "range_id add_store_id remove_store_id"},
    {"DecommissionStoreRequest", "store_id"},
    {"WithdrawPromisesRequest", "store_id proved_dead_store_id asked_by"},
    {"MergeRangesRequest", "range_id right_range_id"},
    {"DrainStoreRequest", "store_id state"},
    {"SetPlacementRequest", "paused"},
    {"CheckStopRequest", "store_ids"},
    {"ChangeSettingRequest", "name value"},
    {"ListLoadsRequest", "limit"},
    {"HoldUpgradeRequest", "release"},
    {"GetOverviewRequest", "slow_calls_max"},
    {"GetHeatMapRequest", "span_seconds columns rows measure collection_id"},
    {"PutRoleRequest", "role expected_revision wait"},
    {"Role", "name grants revision"},
    {"Grant", "action collection start end prefix"},
    {"DeleteRoleRequest", "name wait"},
    {"ListRolesRequest", "after name"},
    {"PutUserRequest", "user expected_revision wait"},
    {"User", "name roles revision limit"},
    {"RateLimit", "operations_per_second bytes_per_second"},
    {"DeleteUserRequest", "name wait"},
    {"ListUsersRequest", "after name"},
    {"CreateTokenRequest", "user lifetime_seconds wait saved"},
    {"SavedToken", "token secret_hash parent_id"},
    {"Token", "id user created_at_seconds expires_at_seconds"},
    {"DeleteTokenRequest", "id wait"},
    {"ListTokensRequest", "after user for_backup"},
    {"RefuseCertificateRequest", "certificate undo wait"},
    {"RefusedCertificate", "key_id note"},
    {"ListRefusedCertificatesRequest", "after"},
    {"HealthCheckRequest", "service"},
    {"HealthListRequest", ""},
    {"ServerReflectionRequest",
     "host file_by_filename file_containing_symbol file_containing_extension "
     "all_extension_numbers_of_type list_services"},
    {"ExtensionRequest", "containing_type extension_number"},
};

TEST(Rules, KnowEveryFieldOfEveryRequest) {
  Fields found;
  const std::vector<std::string> of_etcd = Catalog().of_etcd();
  for (const char* path : kRpcPaths) {
    // The front end judges these on the messages that it executes.
    if (std::find(of_etcd.begin(), of_etcd.end(), path) != of_etcd.end()) continue;
    // OTLP and Prometheus need a permission for a whole collection, which a header names.
    const Demand demand = RowOf(*FindRpc(path)).rule.demand;
    if (demand == Demand::kExport || demand == Demand::kReadMetrics) continue;
    const auto* method = google::protobuf::DescriptorPool::generated_pool()->FindMethodByName(
        absl::StrReplaceAll(path + 1, {{"/", "."}}));
    ASSERT_NE(method, nullptr) << path;
    Collect(*method->input_type(), &found);
  }
  for (const auto& [message, fields] : found) {
    EXPECT_EQ(fields, kJudged.count(message) == 0 ? "" : kJudged.at(message)) << message;
  }
  for (const auto& [message, fields] : kJudged) EXPECT_EQ(found.count(message), 1u) << message;
}

}  // namespace
}  // namespace rasputin::server
