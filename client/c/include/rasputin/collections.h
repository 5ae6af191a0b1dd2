// Declares the settings of collections, and the calls that read and change them.
//
// client.h creates and drops collections, and api/rasputin/type/v1/collection.proto has the limits
// and defaults of all settings. The calls are thread-safe.

#ifndef RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_COLLECTIONS_H_
#define RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_COLLECTIONS_H_

#include "client.h"

#ifdef __cplusplus
extern "C" {
#endif

// A range splits beyond any of these.
typedef struct rasputin_split_thresholds {
  uint64_t size_bytes;
  uint64_t requests_per_second;
  uint64_t cpu_millicores;
  uint64_t read_bytes_per_second;
  uint64_t written_bytes_per_second;
} rasputin_split_thresholds;

// One resolution of a time series.
typedef struct rasputin_level {
  int64_t interval_ms;
  // At this age a cell moves to the next level, or is deleted. With 0 it stays.
  int64_t keep_ms;
  uint32_t buckets_joined;
  uint64_t reserved[2];
} rasputin_level;

// The port and the limits of a keyspace of etcd.
typedef struct rasputin_keyspace_settings {
  uint32_t slot_number;
  const rasputin_bytes* client_urls;
  size_t client_url_count;
  uint64_t request_bytes_max;
  uint32_t operations_max;
} rasputin_keyspace_settings;

// The settings of a collection. Its texts are UTF-8.
typedef struct rasputin_collection_settings {
  // Each range has 1, 3, 5 or 7 voting replicas.
  uint32_t replication_factor;
  rasputin_split_thresholds split;
  // A store must have these labels to hold a replica.
  const rasputin_pair* required_labels;
  size_t required_label_count;
  // Replaced and deleted values stay readable for this long.
  int64_t history_retention_ms;
  // Answers wait out the distance between clocks, so that versions follow real time.
  bool real_time_order;
  // Writes may be answered before a quorum has them.
  bool async_durability;
  // Writes that add data are refused while one copy of the data is larger.
  uint64_t quota_bytes;
  // A log trims records at this age, and beyond this size of a partition.
  int64_t retention_ms;
  uint64_t retention_bytes;
  // Each stream of a log has this many partitions. It cannot change.
  uint32_t partitions;
  // Readers of a replaced or deleted object get so long to finish.
  int64_t keep_ms;
  // A time series has these levels, from fine to coarse.
  const rasputin_level* levels;
  size_t level_count;
  // These attributes of OpenTelemetry's resources become labels.
  const rasputin_bytes* resource_attributes;
  size_t resource_attribute_count;
  rasputin_keyspace_settings keyspace;
  // Stores with these labels, such as one zone, lead whenever they can.
  const rasputin_pair* leader_labels;
  size_t leader_label_count;
  // Members of a log's groups get whole batches even after crashes, and no failures are counted.
  bool no_record_isolation;
  uint64_t reserved[9];
} rasputin_collection_settings;

// Describes a collection.
typedef struct rasputin_collection_info {
  const char* name;
  // No later collection has the same id.
  uint64_t id;
  // The cluster's own collection of client leases has the type 2.
  rasputin_collection_type type;
  // It is false while the creation is under way.
  bool ready;
  bool dropping;
  bool over_quota;
  rasputin_collection_settings settings;
  uint64_t reserved[4];
} rasputin_collection_info;

// Describes a collection, or fails with NOT_FOUND.
RASPUTIN_NODISCARD rasputin_error* rasputin_collection_get(
    rasputin_client* client, const char* name, const rasputin_call_options* call,
    rasputin_collection_info** info) RASPUTIN_NOEXCEPT;
// Frees the description of a collection.
void rasputin_collection_info_free(rasputin_collection_info* info) RASPUTIN_NOEXCEPT;

// The collections, ordered by id. The list is complete, so `more` is false.
typedef struct rasputin_collection_list {
  const rasputin_collection_info* collections;
  size_t count;
  bool more;
} rasputin_collection_list;

// Lists the collections.
RASPUTIN_NODISCARD rasputin_error* rasputin_collections(
    rasputin_client* client, const rasputin_call_options* call,
    rasputin_collection_list** list) RASPUTIN_NOEXCEPT;
// Frees a list of collections.
void rasputin_collection_list_free(rasputin_collection_list* list) RASPUTIN_NOEXCEPT;

// Changes some of the present settings, or gives up an error to change none. Lists that it puts in
// must last until rasputin_collection_update returns.
typedef rasputin_error* (*rasputin_settings_editor)(void* context,
                                                    rasputin_collection_settings* settings);

// Reads the settings, runs `edit` once, and stores its changes. Other updates stay. An update
// that shortens a retention or the levels fails with FAILED_PRECONDITION.
RASPUTIN_NODISCARD rasputin_error* rasputin_collection_update(
    rasputin_client* client, const char* name, rasputin_settings_editor edit, void* context,
    const rasputin_call_options* call) RASPUTIN_NOEXCEPT;

// The options of an update.
typedef struct rasputin_update_options {
  rasputin_call_options call;
  // The update may shorten a retention or the levels, which deletes data.
  bool allow_deletion;
  uint64_t reserved[4];
} rasputin_update_options;

// Works like rasputin_collection_update, with options.
RASPUTIN_NODISCARD rasputin_error* rasputin_collection_update_with(
    rasputin_client* client, const char* name, rasputin_settings_editor edit, void* context,
    const rasputin_update_options* options) RASPUTIN_NOEXCEPT;

#ifdef __cplusplus
}
#endif

#endif  // RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_COLLECTIONS_H_
