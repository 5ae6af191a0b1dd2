// Declares commits, interactive transactions and snapshots.
//
// They may span ranges and collections. The calls are thread-safe, but only one thread at a time
// may use a transaction.

#ifndef RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_TRANSACTIONS_H_
#define RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_TRANSACTIONS_H_

#include "keys.h"
#include "logs.h"

#ifdef __cplusplus
extern "C" {
#endif

// A condition of any kind on one key.
typedef struct rasputin_comparison {
  const char* collection;
  rasputin_bytes key;
  rasputin_condition condition;
  uint64_t reserved[4];
} rasputin_comparison;

// Records that a commit appends to a log [L-20].
typedef struct rasputin_commit_append {
  rasputin_stream stream;
  const rasputin_record* records;
  size_t count;
  // By default each record goes to the partition of its key, and without a key to 0.
  rasputin_optional partition;
  uint64_t reserved[4];
} rasputin_commit_append;

// Says where the records of a commit begin in one partition.
typedef struct rasputin_appended {
  rasputin_stream stream;
  uint32_t partition;
  uint64_t first_offset;
  uint64_t reserved[2];
} rasputin_appended;

// A whole transaction of gets, sets, deletes and adds. Gets see the state before it.
typedef struct rasputin_commit_request {
  const rasputin_comparison* comparisons;
  size_t comparison_count;
  // These run if all comparisons hold.
  const rasputin_operation* operations;
  size_t operation_count;
  // These run if a comparison fails.
  const rasputin_operation* otherwise;
  size_t otherwise_count;
  // These are set together with `operations`. Each counts as a comparison behind the others.
  const rasputin_log_position* positions;
  size_t position_count;
  // These run together with `operations`.
  const rasputin_commit_append* appends;
  size_t append_count;
  // It works as in rasputin_write_options. `otherwise` must not write then.
  const char* idempotency_key;
  uint64_t reserved[1];
} rasputin_commit_request;

// What a commit did.
typedef struct rasputin_commit_result {
  // All comparisons held.
  bool success;
  // Without `success`, this is the index of a comparison that failed.
  uint32_t failed_comparison;
  // All writes have this version.
  uint64_t version;
  // There is a result for each operation that ran.
  const rasputin_result* results;
  size_t count;
  // There is one for each partition that has got records.
  const rasputin_appended* appended;
  size_t appended_count;
  // The idempotency key was used before, and this is the answer of that commit.
  bool repeated;
} rasputin_commit_result;

// Runs a transaction atomically and at most once. Check `success`.
RASPUTIN_NODISCARD rasputin_error* rasputin_commit(
    rasputin_client* client, const rasputin_commit_request* request,
    const rasputin_call_options* call, rasputin_commit_result** result) RASPUTIN_NOEXCEPT;
// Frees the result of a commit.
void rasputin_commit_result_free(rasputin_commit_result* result) RASPUTIN_NOEXCEPT;

// Remembers reads, collects writes, and sees its own writes. It exists while its function runs.
typedef struct rasputin_transaction rasputin_transaction;

// Reads and writes through `transaction`. It returns null to commit, or gives up an error to write
// nothing. It may run several times, so it should have no other effects.
typedef rasputin_error* (*rasputin_transaction_function)(void* context,
                                                         rasputin_transaction* transaction);

// Runs `function`, and commits if nothing that it read has changed. Otherwise it runs it again,
// until the timeout ends the call with CONFLICT. Each run sees one state of the store [L-31]: a
// read fails with CONFLICT if an earlier one is out of date, and the function then runs again
// whatever it returns. Otherwise its error comes back. A run that only reads needs no commit.
// `version` gets that of the commit, and may be null.
// Transactions on a busy key take turns. One that has queued for a turn gets five minutes in all,
// unless the call or the client names a timeout [L-21].
RASPUTIN_NODISCARD rasputin_error* rasputin_transact(rasputin_client* client,
                                                     rasputin_transaction_function function,
                                                     void* context,
                                                     const rasputin_call_options* call,
                                                     uint64_t* version) RASPUTIN_NOEXCEPT;

// The options of a transaction.
typedef struct rasputin_transact_options {
  rasputin_call_options call;
  // If a transaction with this key was committed in the last 24 hours, nothing is done, and the
  // call fails with ALREADY_EXISTS [L-33]. A run that only reads does not use the key up.
  const char* idempotency_key;
  // The function runs exactly once, and reads a snapshot without any limit on its reads [L-32]. A
  // write or a required condition makes the call fail with FAILED_PRECONDITION.
  bool read_only;
  // The snapshot covers these collections, or `default` if there are none.
  const char* const* collections;
  size_t collection_count;
  uint64_t reserved[4];
} rasputin_transact_options;

// Works like rasputin_transact, with more options.
RASPUTIN_NODISCARD rasputin_error* rasputin_transact_with(rasputin_client* client,
                                                          rasputin_transaction_function function,
                                                          void* context,
                                                          const rasputin_transact_options* options,
                                                          uint64_t* version) RASPUTIN_NOEXCEPT;

// Reads a key. The value is lent until the function returns, and its `data` is null if the key is
// absent.
RASPUTIN_NODISCARD rasputin_error* rasputin_transaction_get(
    rasputin_transaction* transaction, const char* collection, rasputin_bytes key,
    rasputin_bytes* value) RASPUTIN_NOEXCEPT;
// Does the same for `count` keys with one round trip. `values` has room for as many results.
RASPUTIN_NODISCARD rasputin_error* rasputin_transaction_get_many(
    rasputin_transaction* transaction, const char* collection, const rasputin_bytes* keys,
    size_t count, rasputin_bytes* values) RASPUTIN_NOEXCEPT;
// Reads the first `limit` keys of an interval, or all with 0, and protects it against new keys too.
// The rows have a key as their name, and are lent until the function returns.
RASPUTIN_NODISCARD rasputin_error* rasputin_transaction_scan(rasputin_transaction* transaction,
                                                             const char* collection,
                                                             rasputin_interval keys, size_t limit,
                                                             const rasputin_pair** rows,
                                                             size_t* count) RASPUTIN_NOEXCEPT;
// Does the same for the last `limit` keys, in descending order.
RASPUTIN_NODISCARD rasputin_error* rasputin_transaction_scan_reverse(
    rasputin_transaction* transaction, const char* collection, rasputin_interval keys, size_t limit,
    const rasputin_pair** rows, size_t* count) RASPUTIN_NOEXCEPT;

// The next six only take notes. If an argument is wrong, rasputin_transact fails with that error
// and writes nothing. This one writes a key. Its options have no `call` and no idempotency key.
void rasputin_transaction_set(rasputin_transaction* transaction, rasputin_bytes key,
                              rasputin_bytes value,
                              const rasputin_write_options* options) RASPUTIN_NOEXCEPT;
// Removes a key.
void rasputin_transaction_delete(rasputin_transaction* transaction, const char* collection,
                                 rasputin_bytes key) RASPUTIN_NOEXCEPT;
// Works like rasputin_add. It reads nothing, but a later get or scan does, and shows the sum.
void rasputin_transaction_add(rasputin_transaction* transaction, rasputin_bytes key, int64_t amount,
                              const rasputin_write_options* options) RASPUTIN_NOEXCEPT;
// Appends records together with the writes.
void rasputin_transaction_append(rasputin_transaction* transaction,
                                 const rasputin_commit_append* append) RASPUTIN_NOEXCEPT;
// Adds a condition that running again cannot mend. If it fails, the error is FAILED_PRECONDITION.
void rasputin_transaction_require(rasputin_transaction* transaction, const char* collection,
                                  rasputin_bytes key,
                                  rasputin_condition condition) RASPUTIN_NOEXCEPT;
// Sets the position of a group of readers together with the writes. Its conditions are required.
void rasputin_transaction_set_position(rasputin_transaction* transaction,
                                       const rasputin_log_position* position) RASPUTIN_NOEXCEPT;

// A part of the keys of a collection.
typedef struct rasputin_span {
  const char* collection;
  rasputin_interval keys;
} rasputin_span;

// The options of a snapshot.
typedef struct rasputin_snapshot_options {
  rasputin_call_options call;
  // The version stays readable this long. The default is a minute, and the most is ten.
  int64_t hold_ms;
  // Prolongs the snapshot of this version instead of taking a new one.
  uint64_t at;
  uint64_t reserved[4];
} rasputin_snapshot_options;

// Chooses one version for 1 to 1,024 spans. Pass it to reads as `at`, or to a subscription as
// `after`.
RASPUTIN_NODISCARD rasputin_error* rasputin_snapshot(rasputin_client* client,
                                                     const rasputin_span* spans, size_t count,
                                                     const rasputin_snapshot_options* options,
                                                     uint64_t* version) RASPUTIN_NOEXCEPT;

#ifdef __cplusplus
}
#endif

#endif  // RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_TRANSACTIONS_H_
