// The settings of the front end, which all of its parts read.
//
// These are plain values. They do not change after the front end is made.

#ifndef RASPUTIN_SERVER_FRONT_ROUTING_FRONT_OPTIONS_H_
#define RASPUTIN_SERVER_FRONT_ROUTING_FRONT_OPTIONS_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "api/route/retry_policy.h"
#include "kv/pairs/limits.h"
#include "range/load/merge_decider.h"
#include "range/placement/snapshot.h"
#include "range/types/formats.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/type/v1/load.pb.h"
#include "server/front/admission/fair_queue.h"
#include "server/front/ports/keyspace_port.h"
#include "server/front/ports/ports.h"

namespace rasputin::server {

class PasswordHasher;
class SnapshotFiles;

// Settings for automatic splits and merges; see server/front/autopilot/autopilot.h.
struct AutopilotOptions {
  bool enabled = false;
  // The time from one review of all led ranges to the next.
  Duration period = std::chrono::seconds(1);
  // How many splits and merges may run at once. 0 turns them off.
  uint32_t splits_max = 4;
  uint32_t merges_max = 1;
  // See range::ReviewOptions. Reviewing this many ranges takes about half a millisecond of a turn.
  size_t ranges_max = 64;
  size_t quiet_max = 32;
  range::MergeRules merge_rules;
};

// Settings for raising the cluster version; see server/front/directory/upgrader.h.
struct UpgradeOptions {
  // Tests lower this to stand for an older program.
  uint32_t known_version = range::kNewestClusterVersion;
  // How often the store looks at an unfinished upgrade. Zero turns that off.
  Duration period{};
  // When the store has run for this long, it agrees that an upgrade finishes. Zero means never.
  Duration finish_after{};
};

// Settings for keeping history and for real-time order; see server/front/history/README.md.
struct HistoryOptions {
  // A snapshot stays readable for this long after its last use.
  Duration snapshot_hold = std::chrono::minutes(1);
  // A subscriber may be away, and any client may take nothing, for this long.
  Duration subscription_hold = std::chrono::minutes(10);
  // A protected timestamp is renewed after this time, or a third of its duration if that is less.
  Duration renewal_period = std::chrono::minutes(1);
  // No protected timestamp is taken or renewed for a version that is older than this.
  Duration hold_age_max = std::chrono::hours(6);
  // How often a store checks the retention of the ranges that it leads. Zero turns that off.
  Duration retention_period{};
  // Real-time order holds while the wall clocks of all nodes differ by less than this.
  Duration clock_distance_max = std::chrono::milliseconds(1);
  // Gets may bypass the front end for this long under a read permit that was already given.
  Duration permit_duration{};
};

// Settings for subscriptions and watches; see server/front/changes/README.md.
struct SubscriptionOptions {
  // An idle subscriber gets a checkpoint this often, and at least four in `subscription_hold`.
  Duration checkpoint_period = std::chrono::seconds(2);
  // A subscription ends if one of its ranges has no reachable leader for this long.
  Duration unavailable_after = std::chrono::seconds(15);
  // A response ends at this size, or as soon after it as its last version is whole.
  uint64_t response_bytes = 1 << 20;
  // It ends before this size even within a version, but its first change always fits.
  uint64_t response_bytes_max = 3 << 20;
  // Subscribers of one interval share their reads while they are within this many bytes.
  uint64_t shared_bytes = 8 << 20;
  // These limits apply to the whole node.
  uint64_t subscriptions_max = 50'000;
  uint64_t watches_max = 100'000;
  uint64_t memory_bytes = 512 << 20;
};

// Settings for transactions over several ranges; see server/front/transactions/README.md.
struct TransactionOptions {
  // After this many attempts have met locks, the ranges are asked in key order [T-15].
  uint32_t parallel_attempts = 1;
  // After this many pairs of reads have differed, a branch without writes takes locks [T-16].
  uint32_t lock_free_attempts = 3;
  // A group has at most this many members [T-95].
  uint32_t group_members_max = 256;
  // An interactive transaction gets a summary from this many reads on, counted in rows [T-96].
  uint32_t summary_reads_min = 32;
  // A coordinator gives an attempt up if its votes take longer. Each later step gets as long.
  Duration attempt_duration = std::chrono::seconds(4);
  // A lock resolver waits at most this long for a coordinator that is at work [T-13].
  Duration lock_resolver_patience = std::chrono::seconds(5);
  // Outcome rows are gathered for this long, so that one command ends many [T-12].
  Duration end_delay = std::chrono::milliseconds(20);
  // The node refuses further transactions while it works on this many, or on this many bytes.
  uint64_t transactions_max = 16'384;
  uint64_t bytes_max = 256 << 20;
  // Its jobs hold about this many bytes of values that they have read, besides a few each [T-112].
  uint64_t value_bytes_max = 256 << 20;
  uint64_t free_value_bytes = 1 << 10;
  // If this is not 0, all attempts share one client id and take at least this many sequences. Tests
  // make ranges forget votes with it: 512 keeps those of the last two attempts.
  uint32_t crowded_sequences = 0;
};

// Settings for streams of records; see kv/log/README.md.
struct RecordLogOptions {
  // Small rows are packed when they add up to this size. A row of an eighth of it is not small.
  uint32_t pack_bytes = 256 << 10;
  // A response ends with the row in which it reaches this size.
  uint32_t page_bytes = 1 << 20;
  // One read of a range looks at no more partitions or streams than this.
  uint32_t steps_max = 128;
  // An idle follower gets a response this often.
  Duration idle_period = std::chrono::seconds(2);
  // The node refuses further reads while it has this many.
  uint32_t reads_max = 50'000;
  // A member with a backlog is stuck if it moves no position for this long.
  Duration stall_duration = std::chrono::minutes(5);
};

// Settings for objects; see server/front/services/objects/README.md.
struct ObjectOptions {
  // The size of the chunks of new uploads, at most 1 MiB. An object up to this size needs none.
  uint32_t piece_bytes = 1 << 20;
  // An upload ends when nothing has prolonged it for this long.
  Duration upload_duration = std::chrono::minutes(10);
  // The Put and Get streams of a node hold at most this many bytes together.
  uint64_t memory_bytes = 256 << 20;
  // One read of a list, of an upload's chunks or of the collector takes about this many steps.
  uint32_t steps_max = 4096;
  // With less free space than this and than a fifth of the disk, ended objects are not kept.
  uint64_t keep_free_bytes_min = 0;
};

// Settings for time series; see server/front/services/timeseries/README.md.
struct TimeseriesOptions {
  // A metric gets no new series while it has this many live ones.
  uint64_t metric_series_max = 1'000'000;
  // A query is refused if its points need more memory. Only its deadline bounds series and cells.
  uint64_t query_bytes_max = 64 << 20;
  // A query reads this many ranges at a time.
  uint32_t query_ranges_max = 8;
  // ListMetrics stops counting at this many series.
  uint64_t listed_series_max = 4'000'000;
  // All reads of the node hold at most this many bytes of points and labels.
  uint64_t memory_bytes = 256 << 20;
  // One read takes about this many steps. A step is a row, or 256 bytes of one.
  uint32_t page_steps = 8192;
  // One roll-up command handles about this many rows.
  uint32_t roll_up_rows = 1000;
  // A page of a range's label index lists this many series.
  uint32_t index_page_series = 1024;
  // A run of the journal is sealed at this age or size. Before the first, it is sealed once it has
  // taken nothing for `run_idle`.
  Duration run_age_max = std::chrono::hours(1);
  Duration run_idle = std::chrono::minutes(10);
  uint64_t run_bytes_max = 128 << 20;
  // A collection gets more lanes if a run has more series.
  uint32_t lane_series_max = 300'000;
  // One read of the journal brings about this many bytes from each run.
  uint32_t journal_page_bytes = 256 << 10;
  // The node remembers series in this much memory. The samples of others bypass the journal.
  uint64_t known_series_bytes = 512 << 20;
  // A stream's labels are leased for its age, but at most for this time, and at least for 1/30.
  uint64_t label_lease_ms = 30 * 60 * 1000;
};

// The space on the store's disk. 0 means unknown.
struct DiskSpace {
  uint64_t capacity_bytes = 0;
  uint64_t available_bytes = 0;
};

// A token that was just made; see api/identity/token.h.
struct FreshToken {
  std::string text;  // Only the caller may see this.
  std::string id;
  std::string secret_hash;
};

struct FrontOptions;
using SettingValues = std::map<std::string, std::string>;  // The key is the name.

// Connects the settings of the cluster with the options that they set. No function may block.
struct SettingsOptions {
  // What this node's flags ask for. If it is empty, the front end ignores all settings.
  SettingValues flags;
  // Returns a value in its one stored form, or INVALID_ARGUMENT.
  std::function<absl::StatusOr<std::string>(const std::string& name, const std::string& text)>
      parse;
  // Puts values into force, in these options and in the store.
  std::function<void(const SettingValues&, FrontOptions*)> apply;
};

struct FrontOptions {
  uint64_t seed = 1;
  kv::Limits limits;
  api::RetryOptions retry;
  // A call without a deadline ends after this long. For a scan the limit applies to each page.
  Duration call_duration_max = std::chrono::seconds(60);
  // A call is answered this long before its deadline, or a tenth of its time if that is less. At
  // the deadline gRPC cuts the call off, and the client would not learn the outcome. The default
  // allows for a few round trips.
  Duration answer_reserve_max = std::chrono::milliseconds(50);
  // How long a peer may be silent before a request that may be repeated is sent elsewhere.
  Duration attempt_wait = std::chrono::seconds(1);
  // How long GetStatus waits for each other store and for the meta range.
  Duration status_wait = std::chrono::seconds(1);
  // How often StoreWatch reads the list of stores. Zero turns it off.
  Duration stores_period{};
  // How often DirectoryFollower reads the directory's change feed. Zero turns it off.
  Duration directory_period{};
  // How often PermissionsFollower reads the permissions if nobody tells it of a change.
  Duration permissions_period = std::chrono::seconds(3);
  // How often Upkeep visits a led range of logs, objects or time series that has changed.
  Duration upkeep_period = std::chrono::seconds(1);
  // How often the leader of the meta range measures the collections that have a quota.
  Duration quota_period = std::chrono::seconds(1);
  // How often the leader of the meta range reads the backups and the named subscribers. Zero turns
  // that off.
  Duration backups_period{};
  // The least time to live of a client lease. Leaders look for due leases at least this often.
  Duration client_lease_ttl_min = std::chrono::seconds(1);
  // This node's addresses and labels. They are written to the meta range if it lists others.
  type::v1::StoreDescriptor own_store;
  std::string program;  // See admin.v1.StoreStatus.
  AutopilotOptions autopilot;
  UpgradeOptions upgrade;
  TransactionOptions transactions;
  RecordLogOptions logs;
  ObjectOptions objects;
  TimeseriesOptions timeseries;
  HistoryOptions history;
  SubscriptionOptions subscriptions;
  // Limits the requests of clients at this store; see server/front/admission/admission.h.
  FairOptions fair;
  // A request that was refused for overload is *parked* until its retry. These limits apply to the
  // parked requests of each collection. Beyond them the client gets the refusal at once.
  uint64_t parked_requests_max = 512;
  uint64_t parked_bytes_max = 16 << 20;
  // This many more may be parked in queues [C-65], within the same bytes.
  uint64_t queued_requests_max = 8192;
  // Answers of etcd's API take about this much until their clients have them. Others wait.
  uint64_t etcd_answers_bytes_max = 512 << 20;
  // A longer response of etcd's API is measured first, and sent in parts. Tests lower this.
  uint64_t etcd_whole_answer_bytes_max = 2 << 20;
  // The watches of etcd's API take at most this much, without their streams and events.
  uint64_t etcd_watches_bytes_max = 512 << 20;
  // The stores and the meta range as this store's previous process knew them. It may be empty.
  storage::v1::StoreBook book;
  // Whether this store moves replicas and leases while it leads the meta range; see
  // server/front/autopilot/placement_controller.h.
  bool placement = false;
  range::PlacementRules placement_rules;
  SettingsOptions settings;
  // Says whether the store has lost files or values. The function may be null, and must not block.
  std::function<bool()> lacks_data;
  // Describes how the node's ports are protected. The function may be null, and must not block.
  std::function<admin::v1::StoreSecurity()> security;
  // Measures the disk. The function may be null, and must not block.
  std::function<DiskSpace()> disk_space;
  // Measures the processors since its last call, or returns nullopt if it cannot. The function is
  // called once a second, may be null, and must not block.
  std::function<std::optional<type::v1::ProcessorLoad>(Instant now)> processor_load;
  // Returns the key id of the node's certificate. The function may be null, and must not block.
  std::function<std::string()> own_key_id;
  // Learns all keyspaces, soon after the start and whenever they change (see SlotWatch). It is null
  // at a node without ports for them, and must not block.
  std::function<void(std::vector<KeyspaceSlot>)> on_keyspaces;
  // These draw from a cryptographic source, never from `seed`, and must not block. Without them the
  // front end refuses to change the permissions.
  std::function<uint64_t()> secret_number;
  std::function<FreshToken()> fresh_token;
  // These two block, so only Workers may run their methods. Without them, keyspaces refuse
  // passwords and snapshots.
  std::shared_ptr<PasswordHasher> passwords;
  std::shared_ptr<SnapshotFiles> snapshot_files;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ROUTING_FRONT_OPTIONS_H_
