// Declares the producer of a stream, and the member of a group of its readers.
//
// A producer is thread-safe, but only one thread at a time may use a member.

#ifndef RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_WORKERS_H_
#define RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_WORKERS_H_

#include "logs.h"

#ifdef __cplusplus
extern "C" {
#endif

// Appends single records in batches, and keeps their order within each partition. After a failure
// it sends nothing more, and every call reports that failure.
typedef struct rasputin_producer rasputin_producer;

// The options of a producer.
typedef struct rasputin_producer_options {
  // Each batch is repeated through outages until the timeout. That is five minutes, unless these
  // options or those of the client name one.
  rasputin_call_options call;
  // Rules out leader-only acknowledgements.
  bool quorum;
  uint64_t reserved[4];
} rasputin_producer_options;

// Makes a producer without waiting for the network.
RASPUTIN_NODISCARD rasputin_error* rasputin_producer_new(
    rasputin_client* client, rasputin_stream stream, const rasputin_producer_options* options,
    rasputin_producer** producer) RASPUTIN_NOEXCEPT;
// Queues a record of at most 1 MiB, and waits while 16 MiB have no answer. Records with one key
// share a partition, and those without a key are spread.
RASPUTIN_NODISCARD rasputin_error* rasputin_producer_send(
    rasputin_producer* producer, const rasputin_record* record) RASPUTIN_NOEXCEPT;
// Waits until all records that were queued before are appended.
RASPUTIN_NODISCARD rasputin_error* rasputin_producer_flush(rasputin_producer* producer)
    RASPUTIN_NOEXCEPT;
// Returns how many records are known to be appended.
uint64_t rasputin_producer_appended(const rasputin_producer* producer) RASPUTIN_NOEXCEPT;
// After a failure, returns how many queued records are not known to be appended, and lends them in
// their order until the producer is freed. If the failure has an unknown outcome, up to 1,024 of
// the first may be appended all the same. Without a failure it returns 0. `records` may be null.
size_t rasputin_producer_unconfirmed(rasputin_producer* producer,
                                     const rasputin_record** records) RASPUTIN_NOEXCEPT;
// Sends what is left, and frees the producer. It logs a failure that no call has reported.
void rasputin_producer_free(rasputin_producer* producer) RASPUTIN_NOEXCEPT;

// Reads its share of the partitions of a stream. It waits through outages, and joins its group
// again if its client lease is lost.
typedef struct rasputin_member rasputin_member;

// The options of a member.
typedef struct rasputin_member_options {
  // The timeout applies to each call to the cluster, and the cancellation only ends the waits.
  rasputin_call_options call;
  // The partitions of a dead member are free after this time. The default is 10 s.
  int64_t ttl_ms;
  // Goes on at the oldest record if a position is trimmed, instead of failing.
  bool skip_trimmed;
  // A delivery has at most this many records. The default is 500, which fit into one commit.
  uint32_t limit;
  // If a delivery is in hand for longer, the member gives its partitions to the others [L-22]. That
  // delivery's position can no longer be set, and the next call joins again. 0 means no limit.
  int64_t processing_timeout_ms;
  uint64_t reserved[3];
} rasputin_member_options;

// Some records of one partition.
typedef struct rasputin_delivery {
  uint32_t partition;
  const rasputin_record* records;
  size_t count;
  // The writes of a commit or a transaction that sets this position happen exactly once.
  rasputin_log_position position;
  // This many members have ended with the first of these records in hand.
  uint32_t failures;
} rasputin_delivery;

// Makes a member, which joins when it is first asked for a delivery.
RASPUTIN_NODISCARD rasputin_error* rasputin_member_open(rasputin_client* client,
                                                        rasputin_stream stream,
                                                        rasputin_bytes group,
                                                        const rasputin_member_options* options,
                                                        rasputin_member** member) RASPUTIN_NOEXCEPT;
// Marks the former delivery as processed, waits for the next, and lends it until the next call. If
// a commit or a transaction has got the former one's position, only that moves the group, so the
// records come again if it has failed. They also do after a transaction that has met an outage
// [L-16].
RASPUTIN_NODISCARD rasputin_error* rasputin_member_next(
    rasputin_member* member, const rasputin_delivery** delivery) RASPUTIN_NOEXCEPT;
// Reports what was marked, and leaves the group. The last delivery is not marked, so it comes again
// unless its position was set. After an error, marked ones may come again too.
RASPUTIN_NODISCARD rasputin_error* rasputin_member_close(rasputin_member* member) RASPUTIN_NOEXCEPT;
// Closes and frees a member.
void rasputin_member_free(rasputin_member* member) RASPUTIN_NOEXCEPT;

#ifdef __cplusplus
}
#endif

#endif  // RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_WORKERS_H_
