// Declares the calls for collections of the type `log`; see docs/guide/logs.md.
//
// A stream needs no creation. The names of groups are UTF-8. The calls are thread-safe, but only
// one thread at a time may use an iterator.

#ifndef RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_LOGS_H_
#define RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_LOGS_H_

#include "client.h"

#ifdef __cplusplus
extern "C" {
#endif

// Names a stream.
typedef struct rasputin_stream {
  const char* collection;
  rasputin_bytes name;
} rasputin_stream;

// One entry of a partition.
typedef struct rasputin_record {
  // The key is optional, and chooses the partition.
  rasputin_bytes key;
  rasputin_bytes value;
  const rasputin_pair* headers;
  size_t header_count;
  // A read sets these four, and an append ignores them. The time counts from 1970.
  uint64_t offset;
  uint64_t version;
  int64_t time_ms;
  uint64_t partition;
  uint64_t reserved[1];
} rasputin_record;

// The options of an append.
typedef struct rasputin_append_options {
  rasputin_call_options call;
  // The default is the partition of the records' keys, which must agree. Without a key it is 0.
  rasputin_optional partition;
  // Appends only if the first record gets this offset.
  rasputin_optional expected_offset;
  // Gives copied records their original time.
  int64_t time_ms;
  // Rules out a leader-only acknowledgement.
  bool quorum;
  // Unless this is 0, appends without a key and `expected_offset` take the partitions in turn.
  uint64_t spread;
  // It works as in rasputin_write_options, but not with `expected_offset` or `time_ms`.
  const char* idempotency_key;
  uint64_t reserved[2];
} rasputin_append_options;

// What an append did.
typedef struct rasputin_append_result {
  // It is false if `expected_offset` was not the next offset.
  bool success;
  // The answer came before a quorum had the records, so `first_offset` is not known.
  bool early;
  uint32_t partition;
  // The offset of the first record. Without `success`, it is the partition's next offset.
  uint64_t first_offset;
  uint64_t version;
  uint64_t reserved[2];
} rasputin_append_result;

// Appends 1 to 1,024 records to one partition, all or none. `result` may be null without a
// condition.
RASPUTIN_NODISCARD rasputin_error* rasputin_log_append(
    rasputin_client* client, rasputin_stream stream, const rasputin_record* records, size_t count,
    const rasputin_append_options* options, rasputin_append_result* result) RASPUTIN_NOEXCEPT;

// Reads the records of each partition in order, and goes on at another node when its own fails.
typedef struct rasputin_log_reader rasputin_log_reader;

// The options of a read. It begins at the oldest record, unless one `from_` field or
// `after_positions` is set.
typedef struct rasputin_read_options {
  rasputin_call_options call;
  // 0 looks like no partition, so a stream with several also needs `one_partition` for it.
  uint32_t partition;
  // An offset belongs to one partition.
  rasputin_optional from_offset;
  // Begins at the first record of this time or a later one.
  rasputin_optional from_time_ms;
  // Begins at the position of this group.
  rasputin_bytes from_group;
  // Begins behind the newest record.
  bool from_end;
  // Waits for new records instead of ending.
  bool follow;
  // Goes on at the oldest record if the next one is trimmed, instead of failing.
  bool skip_trimmed;
  // Ends after this many offsets.
  uint64_t limit;
  // These work as for a get.
  uint64_t at;
  int64_t staleness_ms;
  uint64_t at_least_version;
  // Unless this is 0, the read covers all partitions, and `limit` counts them together.
  uint64_t all_partitions;
  // Unless this is 0, the read covers only `partition`, also if that is 0.
  uint64_t one_partition;
  // Goes on behind these results of rasputin_log_reader_position, separated by commas. There is at
  // most one for each partition, and the others begin at their oldest record.
  const char* after_positions;
  uint64_t reserved[1];
} rasputin_read_options;

// Begins a read, and waits until a node has said where it starts. Without options it reads all
// partitions. Options that name neither one nor all are refused if the stream has several.
RASPUTIN_NODISCARD rasputin_error* rasputin_log_reader_open(
    rasputin_client* client, rasputin_stream stream, const rasputin_read_options* options,
    rasputin_log_reader** reader) RASPUTIN_NOEXCEPT;
// Lends the next record until the next call, or gives null at the end.
RASPUTIN_NODISCARD rasputin_error* rasputin_log_reader_next(
    rasputin_log_reader* reader, const rasputin_record** record) RASPUTIN_NOEXCEPT;
// Lends the position behind the last record until the next call, or gives null if there is no
// record. Unlike an offset, it fails at another cluster or history [L-44].
const char* rasputin_log_reader_position(rasputin_log_reader* reader) RASPUTIN_NOEXCEPT;
// Ends and frees a read.
void rasputin_log_reader_free(rasputin_log_reader* reader) RASPUTIN_NOEXCEPT;

// Removes the records below the offset `before`. `oldest_offset` gets the new beginning of the
// partition, and may be null.
RASPUTIN_NODISCARD rasputin_error* rasputin_log_trim(rasputin_client* client,
                                                     rasputin_stream stream, uint32_t partition,
                                                     uint64_t before,
                                                     const rasputin_call_options* call,
                                                     uint64_t* oldest_offset) RASPUTIN_NOEXCEPT;
// Does the same, but `before` may lie beyond the end. The next record then gets that offset.
RASPUTIN_NODISCARD rasputin_error* rasputin_log_trim_beyond_end(
    rasputin_client* client, rasputin_stream stream, uint32_t partition, uint64_t before,
    const rasputin_call_options* call, uint64_t* oldest_offset) RASPUTIN_NOEXCEPT;

// The bounds of a partition.
typedef struct rasputin_partition_info {
  uint32_t partition;
  uint64_t oldest_offset;
  // The next record gets this offset.
  uint64_t end_offset;
  uint64_t size_bytes;
  uint64_t reserved[2];
} rasputin_partition_info;

// What a group has in a partition. Each list of a description says which fields it sets.
typedef struct rasputin_group_info {
  rasputin_bytes group;
  uint32_t partition;
  uint64_t next_offset;
  uint64_t claim;
  uint64_t lease;
  uint64_t reserved[2];
} rasputin_group_info;

// Describes a stream and its groups of readers.
typedef struct rasputin_stream_info {
  uint32_t partition_count;
  // Partitions that never had a record are left out.
  const rasputin_partition_info* partitions;
  size_t used_partition_count;
  // These have `group`, `partition` and `next_offset`.
  const rasputin_group_info* positions;
  size_t position_count;
  // These have `group`, `partition`, `claim` and `lease`.
  const rasputin_group_info* claims;
  size_t claim_count;
  // These have `group` and `lease`.
  const rasputin_group_info* members;
  size_t member_count;
} rasputin_stream_info;

// Describes a stream.
RASPUTIN_NODISCARD rasputin_error* rasputin_log_describe(
    rasputin_client* client, rasputin_stream stream, const rasputin_call_options* call,
    rasputin_stream_info** info) RASPUTIN_NOEXCEPT;
// Shows only one group unless `group` is empty, and the state of a snapshot unless `at` is 0.
RASPUTIN_NODISCARD rasputin_error* rasputin_log_describe_group(
    rasputin_client* client, rasputin_stream stream, rasputin_bytes group, uint64_t at,
    const rasputin_call_options* call, rasputin_stream_info** info) RASPUTIN_NOEXCEPT;
// Frees the description of a stream.
void rasputin_stream_info_free(rasputin_stream_info* info) RASPUTIN_NOEXCEPT;

// Lists the names of streams in ascending order.
typedef struct rasputin_stream_list rasputin_stream_list;

// Begins to list the streams whose names begin with `prefix`.
RASPUTIN_NODISCARD rasputin_error* rasputin_stream_list_open(
    rasputin_client* client, const char* collection, rasputin_bytes prefix,
    const rasputin_call_options* call, rasputin_stream_list** list) RASPUTIN_NOEXCEPT;
// Lends the next name until the next call, or gives null at the end.
RASPUTIN_NODISCARD rasputin_error* rasputin_stream_list_next(
    rasputin_stream_list* list, const rasputin_bytes** name) RASPUTIN_NOEXCEPT;
// Frees a list of streams.
void rasputin_stream_list_free(rasputin_stream_list* list) RASPUTIN_NOEXCEPT;

// The new position of a group of readers in a partition.
typedef struct rasputin_log_position {
  rasputin_stream stream;
  uint32_t partition;
  rasputin_bytes group;
  // The group reads on at this offset. 0 means the oldest record.
  uint64_t next_offset;
  // The partition's claim must have this number. With 0 it must be free.
  uint64_t claim;
  // The present position must be this one. With 0 there must be none.
  rasputin_optional expected_offset;
  uint64_t reserved[2];
} rasputin_log_position;

// Says whether a position was set or a claim was won, and what the group has now.
typedef struct rasputin_group_result {
  bool success;
  uint64_t next_offset;
  // The number of the partition's claim, or 0 if it is free.
  uint64_t claim;
  // After a claim, this is the lease that has the partition.
  uint64_t lease;
  uint64_t reserved[2];
} rasputin_group_result;

// Notes how far a group has read. Check `success`.
RASPUTIN_NODISCARD rasputin_error* rasputin_log_set_position(
    rasputin_client* client, const rasputin_log_position* position,
    const rasputin_call_options* call, rasputin_group_result* result) RASPUTIN_NOEXCEPT;
// Makes a client lease a member of a group until it ends.
RASPUTIN_NODISCARD rasputin_error* rasputin_log_join(
    rasputin_client* client, rasputin_stream stream, rasputin_bytes group, uint64_t lease,
    const rasputin_call_options* call) RASPUTIN_NOEXCEPT;
// Takes a free partition for a member, until it is released or the lease ends. Check `success`.
RASPUTIN_NODISCARD rasputin_error* rasputin_log_claim(
    rasputin_client* client, rasputin_stream stream, uint32_t partition, rasputin_bytes group,
    uint64_t lease, const rasputin_call_options* call,
    rasputin_group_result* result) RASPUTIN_NOEXCEPT;
// Gives a claim up. One that has ended is not an error.
RASPUTIN_NODISCARD rasputin_error* rasputin_log_release(
    rasputin_client* client, rasputin_stream stream, uint32_t partition, rasputin_bytes group,
    uint64_t claim, const rasputin_call_options* call) RASPUTIN_NOEXCEPT;

#ifdef __cplusplus
}
#endif

#endif  // RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_LOGS_H_
