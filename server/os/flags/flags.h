// The flags of rasputind: one table with defaults, units and sentences; file and command line.
//
// Pure: reads nothing but its arguments and the --config file, and looks whether a path is there
// whose name has quotes or a comment. The command line wins over the file. Errors are one sentence
// for the user.

#ifndef RASPUTIN_SERVER_OS_FLAGS_FLAGS_H_
#define RASPUTIN_SERVER_OS_FLAGS_FLAGS_H_

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"

namespace rasputin::server {

// Says which connections the gRPC ports take.
enum class TlsMode : uint8_t {
  kUnset,     // Plaintext only, which a node serves only on the loopback.
  kOff,       // Plaintext only, at any address.
  kOptional,  // TLS and plaintext.
  kRequired,  // TLS only.
};

// The paths that --etcd-tls gives for one keyspace. Each may be empty. A file that is named here
// takes the place of the one in the folder.
struct KeyspaceTlsPaths {
  std::string folder;
  std::string certificate;
  std::string key;
  std::string authorities;
  std::string revocations;
};

inline constexpr uint64_t kStoresMax = 16;

// Says which of the stores of a supervised node a process serves.
struct StorePlace {
  uint32_t number = 0;       // It counts from 1. With 0, there is no supervisor.
  uint32_t count = 1;        // So many stores share the node's memory and cores.
  std::string node;          // This is the peer address of the first store.
  std::string node_dir;      // This is the directory of the first store.
  bool is_given_up = false;  // The store runs only until the cluster has emptied it.
};

// What rasputind was asked to do. The defaults are those of the flags.
struct Flags {
  // Tells whether the node has TLS, users and rights.
  bool is_secured() const { return !secret_file.empty() || !certs_dir.empty(); }

  // Addresses.
  int peer_port = 7770;
  int cli_port = 8880;
  int http_port = 9090;
  // Both are 0 if the node serves no keyspaces of etcd.
  int etcd_port_first = 0;
  int etcd_port_last = 0;
  std::string etcd_keyspace;
  // Names or addresses, valid UTF-8, IPv6 without brackets.
  std::string listen_host;  // After parsing never empty. The node may make it a list for ListenOn.
  std::string advertise_host;  // Empty: the host name of this machine.
  std::string http_host;       // After parsing, `listen_host` is the default.
  bool is_listen_host_given = false;
  bool is_http_host_given = false;
  std::vector<std::string> seed_peers;
  std::map<std::string, std::string> locality;  // Valid UTF-8.

  // Files.
  std::string storage_dir = "rasputin-data";
  std::vector<std::string> store_dirs;  // These belong to the stores 2, 3 and so on.
  uint64_t stores = 0;                  // After parsing, it is at least 1.
  StorePlace place;                     // No flag sets it; see FlagsOfStore.
  std::string logfile;                  // Empty: standard error.
  std::string init_permit;              // Empty: `cluster init` needs no permit.

  // The log of messages.
  bool log_as_json = false;
  bool verbose = false;

  // Security.
  std::string secret_file;  // After parsing, it is empty with `certs_dir` or with kOff.
  std::string certs_dir;
  std::string console_secret_file;
  std::string console_secret;  // main() reads or makes it. A secured node has none.
  std::vector<std::string> tls_hosts;
  bool accept_new_secret = false;
  TlsMode tls = TlsMode::kUnset;  // After parsing, kRequired is the default of a secured node.
  bool client_certificate_required = false;
  std::map<std::string, KeyspaceTlsPaths> etcd_tls;  // The key is the name of a keyspace.
  uint64_t permissions_age_max_seconds = 0;  // With 0, a copy of the rights is never too old.
  // Protocol.
  uint64_t lease_duration_ms = 2000;
  bool is_lease_duration_given = false;
  double clock_rate_error_max = 0.01;
  uint64_t finish_upgrade_after_seconds = 86400;  // With 0, only an operator finishes an upgrade.
  uint64_t clock_distance_max_us = 1000;
  uint64_t downtime_max_seconds = 604800;
  std::string confirm_date;  // YYYY-MM-DD, or empty.
  bool rewind_versions = false;
  uint64_t subscription_hold_seconds = 600;
  uint64_t group_stall_seconds = 300;
  uint64_t object_upload_seconds = 600;
  uint64_t object_piece_bytes = 1 << 20;
  uint64_t object_memory_bytes = 256 << 20;
  uint64_t history_age_max_seconds = 6 * 3600;

  // The memory with which the node plans. After parsing, `memory_bytes` is the result of both, or 0
  // if it is unknown. If it is known, the defaults of caches and buffers follow it.
  uint64_t memory_bytes = 0;
  uint64_t memory_percent = 100;

  // Sizes in bytes.
  uint64_t change_ring_bytes = 32 << 20;
  uint64_t log_segment_bytes = 16 << 20;
  uint64_t log_reserve_bytes = 64 << 20;
  uint64_t log_cache_bytes = 64 << 20;
  uint64_t log_live_bytes_max = 1 << 30;
  uint64_t flush_bytes = 32 << 20;
  uint64_t memtable_bytes = 0;
  uint64_t compaction_threads = 0;
  bool step_aside = true;
  bool history_yields = true;
  uint64_t async_window_ms = 1000;
  uint64_t async_window_bytes = 8 << 20;
  uint64_t bulk_free_bytes_min = 1 << 30;
  uint64_t bulk_reserve_bytes = 256 << 20;
  uint64_t scrub_bytes_per_second = 8 << 20;
  uint64_t compare_interval_seconds = 21600;
  uint64_t compare_bytes_per_second = 2 << 20;
  std::vector<std::pair<uint64_t, uint64_t>> skip_entries;  // Each has a range and an index.
  uint64_t block_cache_bytes = 128 << 20;
  uint64_t table_bytes = 64 << 20;
  uint64_t message_bytes_max = 20 << 20;
  uint64_t client_memory_bytes = 1 << 30;
  uint64_t peer_memory_bytes = 1 << 30;

  // When ranges split; see range/load/split_rules.h.
  uint64_t split_size_bytes = 256 << 20;
  uint64_t split_size_max_bytes = uint64_t{8} << 30;
  uint64_t split_small_size_bytes = 0;
  uint64_t split_series = 100'000;
  uint64_t split_requests_per_second = 0;
  uint64_t split_cpu_millicores = 0;
  uint64_t split_read_bytes_per_second = 0;
  uint64_t split_written_bytes_per_second = 0;
  uint64_t split_sustained_seconds = 10;
  uint64_t split_pause_seconds = 60;

  // Counts and times.
  uint64_t connection_streams_max = 1024;
  uint64_t connections_max = 16384;
  uint64_t metric_series_max = 1'000'000;
  uint64_t executors = 0;  // With 0, the number follows from the usable cores.

  // Back-pressure: what may wait, or be under way, at this node.
  uint64_t range_requests_max = 4096;
  uint64_t range_request_bytes_max = 32 << 20;
  uint64_t collection_requests_max = 8192;
  uint64_t collection_request_bytes_max = 64 << 20;
  uint64_t node_requests_max = 16384;
  uint64_t node_request_bytes_max = 256 << 20;
  uint64_t queue_wait_ms_max = 500;
  uint64_t calls_max = 65536;
  uint64_t call_bytes_max = 512 << 20;

  uint64_t shutdown_timeout_ms = 3000;
  uint64_t first_replicas = 3;

  // What ranges do for themselves.
  bool autopilot = true;
  uint64_t autopilot_splits_max = 4;
  uint64_t autopilot_merges_max = 1;
  uint64_t merge_age_seconds = 0;  // 0: the defaults of range::MergeRules.

  // Placement.
  uint64_t store_dead_after_seconds = 300;
  uint64_t moves_max = 8;
  uint64_t moves_per_store_max = 2;
  uint64_t transfers_max = 16;
  uint64_t copy_bytes_per_second_max = 256 << 20;

  bool placement = true;
  bool join_as_new_store = false;
  bool replace_lost_store = false;
  bool quarantine_rejoin = true;
  bool single_node = false;  // After parsing, `dev` implies it.
  bool dev = false;
  bool free_ports = false;
  bool end_with_stdin = false;
  bool help = false;
  bool help_all = false;
  bool version = false;

  std::vector<std::string> remarks;       // What is worth a line of the log.
  std::vector<uint64_t Flags::*> fitted;  // These were not given, and follow the memory.
};

// `arguments` without the program's name. INVALID_ARGUMENT names the flag and what it takes.
// `usable_memory_bytes` is what the machine and the control groups allow, or 0 if that is unknown.
absl::StatusOr<Flags> ParseFlags(const std::vector<std::string>& arguments,
                                 uint64_t usable_memory_bytes = 0);

// Returns the flags of one store of a supervised node: its ports, its directory, and its share of
// all sizes that follow the memory. Only the first store founds clusters and serves etcd's ports.
Flags FlagsOfStore(const Flags& node, StorePlace place, std::string directory);

// This is the step of ParseFlags that derives flags from others, and refuses contradictions.
absl::Status CompleteFlags(Flags* flags);

// Empty: others can reach a node by this name or address; otherwise what is wrong, as "must be
// ...".
std::string WrongInHost(const std::string& host);

// Looks up no name, so only "localhost" and addresses count as the loopback.
bool IsLoopback(const std::string& host);

// Returns the text of --help, or with `all` that of --help-all. The common flags come first, and
// each flag has its default, its unit and a sentence.
std::string DescribeFlags(bool all);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_OS_FLAGS_FLAGS_H_
