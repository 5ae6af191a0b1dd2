// Declares the calls for single keys, batches and scans.
//
// A key has 1 byte to 8 KiB, and a value at most 4 MiB [L-7]. A collection that is null means
// `default`. The calls are thread-safe, but only one thread at a time may use a scan.

#ifndef RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_KEYS_H_
#define RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_KEYS_H_

#include "client.h"

#ifdef __cplusplus
extern "C" {
#endif

// What a get, set, compare-and-set or delete has found and done.
typedef struct rasputin_result {
  // In a batch or a pipeline, this says why the operation failed. The other fields are then zero.
  const rasputin_error* error;
  // It is false only if the condition of a compare-and-set did not hold.
  bool success;
  // The key exists after a get or a compare-and-set, or existed before a delete.
  bool found;
  // The set is durable at the leader only, as its collection allows.
  bool early;
  // The value exists but is not available, so `value.data` is null [L-9].
  bool value_omitted;
  // The value that a get or a compare-and-set has found, or that a delete has removed.
  rasputin_bytes value;
  // The version of the write, or else of the value that was found.
  uint64_t version;
  // The version of the value that a delete has removed.
  uint64_t previous_version;
  // After a get, the key is absent from this version on, unless it is 0.
  uint64_t expires;
  // After a get, this is the key's client lease, or 0.
  uint64_t lease;
  // A get includes every change up to this version. Pass it to rasputin_wait_for_change.
  uint64_t read_version;
  // After an add, this is the new value.
  int64_t sum;
  uint64_t reserved[2];
} rasputin_result;

// Frees the result of a single call.
void rasputin_result_free(rasputin_result* result) RASPUTIN_NOEXCEPT;

// The options of a get. By default it is linearizable.
typedef struct rasputin_get_options {
  rasputin_call_options call;
  const char* collection;
  // Reads the state at this version, which a snapshot holds.
  uint64_t at;
  // Lets any replica answer from a state that is at most this old.
  int64_t staleness_ms;
  // Waits until the key's range has passed this version, such as that of an early set.
  uint64_t at_least_version;
  // Has the leader ask a quorum, and so relies on no clock.
  bool read_index;
  uint64_t reserved[4];
} rasputin_get_options;

// The options of a set, a compare-and-set or a delete. A call refuses those that do not apply.
typedef struct rasputin_write_options {
  rasputin_call_options call;
  const char* collection;
  // The value of a set or a compare-and-set expires after this time.
  int64_t expires_after_ms;
  // The key of a set or a compare-and-set is deleted when this client lease ends.
  rasputin_optional lease;
  // Rules out a leader-only acknowledgement.
  bool quorum;
  // With the same key, any process may repeat the call for 24 hours, and gets the first answer
  // [L-33]. It is UTF-8 of 1 to 256 bytes, or null. Only single calls and pipelines take it.
  const char* idempotency_key;
  // Unless this is 0, a set or a compare-and-set leaves an existing key its expiry and its lease.
  // `expires_after_ms` then applies only to a new key, and without it a single set of one fails
  // with FAILED_PRECONDITION [L-34].
  uint64_t keep_expiry;
  uint64_t reserved[2];
} rasputin_write_options;

// Reads a key. Check `found`.
RASPUTIN_NODISCARD rasputin_error* rasputin_get(rasputin_client* client, rasputin_bytes key,
                                                const rasputin_get_options* options,
                                                rasputin_result** result) RASPUTIN_NOEXCEPT;
// Writes a key. `result` may be null.
RASPUTIN_NODISCARD rasputin_error* rasputin_set(rasputin_client* client, rasputin_bytes key,
                                                rasputin_bytes value,
                                                const rasputin_write_options* options,
                                                rasputin_result** result) RASPUTIN_NOEXCEPT;
// Writes a key if it has a value or a version, or if it is absent. Check `success`.
RASPUTIN_NODISCARD rasputin_error* rasputin_compare_and_set(
    rasputin_client* client, rasputin_bytes key, rasputin_bytes value, rasputin_condition condition,
    const rasputin_write_options* options, rasputin_result** result) RASPUTIN_NOEXCEPT;
// Removes a key. `result` may be null.
RASPUTIN_NODISCARD rasputin_error* rasputin_delete(rasputin_client* client, rasputin_bytes key,
                                                   const rasputin_write_options* options,
                                                   rasputin_result** result) RASPUTIN_NOEXCEPT;
// Adds to a decimal 64-bit integer without any conflict [L-20]. An absent key counts as 0, and only
// then does an expiry apply. Any other value, and an overflow, give FAILED_PRECONDITION. The call
// takes no lease. `sum` may be null.
RASPUTIN_NODISCARD rasputin_error* rasputin_add(rasputin_client* client, rasputin_bytes key,
                                                int64_t amount,
                                                const rasputin_write_options* options,
                                                int64_t* sum) RASPUTIN_NOEXCEPT;
// Removes the keys of an interval that were written before the call [L-43]. It must have a prefix,
// a start or an end. An empty prefix or end is refused unless its `data` is null. `count` gets
// the number of keys, and may be null. The timeout applies to each step. After any error some keys
// may be gone; repeat the call.
RASPUTIN_NODISCARD rasputin_error* rasputin_delete_interval(rasputin_client* client,
                                                            rasputin_interval keys,
                                                            const rasputin_write_options* options,
                                                            uint64_t* count) RASPUTIN_NOEXCEPT;

// What an operation does.
typedef enum rasputin_operation_kind {
  RASPUTIN_GET = 1,
  RASPUTIN_SET = 2,
  RASPUTIN_COMPARE_AND_SET = 3,
  RASPUTIN_DELETE = 4,
  // Only a commit takes it.
  RASPUTIN_ADD = 5
} rasputin_operation_kind;

// One operation of a batch or a commit. Its fields are those of the single call.
typedef struct rasputin_operation {
  rasputin_operation_kind kind;
  rasputin_bytes key;
  rasputin_bytes value;
  rasputin_condition condition;
  int64_t expires_after_ms;
  // Only a commit takes these two.
  rasputin_optional lease;
  const char* collection;
  // Only an add takes it.
  int64_t amount;
  // Only a set and a compare-and-set take it.
  uint64_t keep_expiry;
  uint64_t reserved[2];
} rasputin_operation;

// The options of a batch.
typedef struct rasputin_batch_options {
  rasputin_call_options call;
  const char* collection;
  // These work as for a get and a set.
  bool read_index;
  bool quorum;
  uint64_t reserved[4];
} rasputin_batch_options;

// A result for each operation of a batch, in their order.
typedef struct rasputin_batch_result {
  const rasputin_result* results;
  size_t count;
} rasputin_batch_result;

// Carries out 1 to 1,024 independent operations, in any order and not atomically. Check the `error`
// of each result.
RASPUTIN_NODISCARD rasputin_error* rasputin_batch(rasputin_client* client,
                                                  const rasputin_operation* operations,
                                                  size_t count,
                                                  const rasputin_batch_options* options,
                                                  rasputin_batch_result** result) RASPUTIN_NOEXCEPT;
// Frees all results of a batch, with their errors.
void rasputin_batch_result_free(rasputin_batch_result* result) RASPUTIN_NOEXCEPT;

// A key with its value.
typedef struct rasputin_entry {
  rasputin_bytes key;
  // `value.data` is null if only keys were asked for.
  rasputin_bytes value;
  uint64_t version;
  // The key is absent from this version on, unless it is 0.
  uint64_t expires;
  // The key's client lease, or 0.
  uint64_t lease;
  uint64_t reserved[2];
} rasputin_entry;

// Reads keys in order, as they were at one moment [L-8]. The cluster keeps that moment until the
// scan has ended or is freed.
typedef struct rasputin_scan rasputin_scan;

// The options of a scan.
typedef struct rasputin_scan_options {
  rasputin_call_options call;
  const char* collection;
  // The scan ends after this many keys.
  uint64_t limit;
  // A page has at most this many keys. The default, which is also the most, is 1,000.
  uint32_t page_size;
  // Leaves the values out.
  bool keys_only;
  // Keeps the scan's version readable for ten minutes after its end, for a subscription.
  bool snapshot;
  // These work as for a get.
  bool read_index;
  uint64_t at;
  int64_t staleness_ms;
  uint64_t at_least_version;
  // Unless this is 0, the keys descend from the end of the interval.
  uint64_t reverse;
  // Unless this is 0, each page has a moment of its own, and may show a part of a transaction.
  uint64_t each_page;
  uint64_t reserved[2];
} rasputin_scan_options;

// Begins a scan.
RASPUTIN_NODISCARD rasputin_error* rasputin_scan_open(rasputin_client* client,
                                                      rasputin_interval keys,
                                                      const rasputin_scan_options* options,
                                                      rasputin_scan** scan) RASPUTIN_NOEXCEPT;
// Lends the next entry until the next call, or gives null at the end. An error ends the scan, and
// later calls repeat it. All other iterators work in the same way.
RASPUTIN_NODISCARD rasputin_error* rasputin_scan_next(
    rasputin_scan* scan, const rasputin_entry** entry) RASPUTIN_NOEXCEPT;
// Returns the version that a scan reads, once rasputin_scan_next has been called. With `snapshot`
// or `at`, a subscription after it continues the scan without a gap.
uint64_t rasputin_scan_version(const rasputin_scan* scan) RASPUTIN_NOEXCEPT;
// Ends and frees a scan.
void rasputin_scan_free(rasputin_scan* scan) RASPUTIN_NOEXCEPT;

// Counts the keys that a scan would give. The nodes count them, unless there is a `limit`.
RASPUTIN_NODISCARD rasputin_error* rasputin_count(rasputin_client* client, rasputin_interval keys,
                                                  const rasputin_scan_options* options,
                                                  uint64_t* count) RASPUTIN_NOEXCEPT;

#ifdef __cplusplus
}
#endif

#endif  // RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_KEYS_H_
