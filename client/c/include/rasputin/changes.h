// Declares subscriptions, watches and the wait for a change.
//
// They outlast nodes and connections. Their timeout limits only the time in which no node serves
// them, so end them with a cancellation. Only one thread at a time may use an iterator.

#ifndef RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_CHANGES_H_
#define RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_CHANGES_H_

#include "keys.h"

#ifdef __cplusplus
extern "C" {
#endif

// One write or deletion.
typedef struct rasputin_change {
  // Its `value.data` is null after a deletion too.
  rasputin_entry entry;
  bool deleted;
  // In a log, object or time series, this says which part has changed. The API defines it.
  rasputin_bytes position;
  uint64_t reserved[2];
} rasputin_change;

// The changes of whole transactions, ordered by version and key. There may be none.
typedef struct rasputin_change_batch {
  const rasputin_change* changes;
  size_t count;
  // Every change up to this version has been delivered. A later subscription may begin after it.
  uint64_t complete_to;
} rasputin_change_batch;

// Delivers every change of an interval once.
typedef struct rasputin_subscription rasputin_subscription;

// The options of a subscription.
typedef struct rasputin_subscription_options {
  rasputin_call_options call;
  const char* collection;
  // Delivers the changes above this version. The default is from now on.
  uint64_t after;
  // Orders only the changes of each key. Those above `complete_to` may then come twice.
  bool by_key;
  // Leaves the values out.
  bool keys_only;
  uint64_t reserved[4];
} rasputin_subscription_options;

// Begins a subscription. Without `after`, it waits until a node has said where that starts [L-40].
RASPUTIN_NODISCARD rasputin_error* rasputin_subscription_open(
    rasputin_client* client, rasputin_interval keys, const rasputin_subscription_options* options,
    rasputin_subscription** subscription) RASPUTIN_NOEXCEPT;
// Waits for the next batch, and lends it until the next call. The first one is empty and says where
// the subscription starts. While nothing changes, an empty one comes every few seconds.
RASPUTIN_NODISCARD rasputin_error* rasputin_subscription_next(
    rasputin_subscription* subscription, const rasputin_change_batch** batch) RASPUTIN_NOEXCEPT;
// Ends and frees a subscription.
void rasputin_subscription_free(rasputin_subscription* subscription) RASPUTIN_NOEXCEPT;

// Delivers the present state of a key, and then each newer one that it finds. It may skip states.
typedef struct rasputin_watch rasputin_watch;

// Begins a watch.
RASPUTIN_NODISCARD rasputin_error* rasputin_watch_open(rasputin_client* client,
                                                       const char* collection, rasputin_bytes key,
                                                       const rasputin_call_options* call,
                                                       rasputin_watch** watch) RASPUTIN_NOEXCEPT;
// Waits for the next state, and lends it until the next call as the result of a get.
RASPUTIN_NODISCARD rasputin_error* rasputin_watch_next(
    rasputin_watch* watch, const rasputin_result** state) RASPUTIN_NOEXCEPT;
// Ends and frees a watch.
void rasputin_watch_free(rasputin_watch* watch) RASPUTIN_NOEXCEPT;

// The options of a wait.
typedef struct rasputin_wait_options {
  rasputin_call_options call;
  const char* collection;
  // Waits for a change above this version. The default is from now on.
  uint64_t after;
  uint64_t reserved[4];
} rasputin_wait_options;

// How a wait has ended.
typedef struct rasputin_wait_result {
  // Something may have changed, so read again. It is false if the time came first.
  bool changed;
  // Pass this as `after` to wait on.
  uint64_t version;
  uint64_t reserved[2];
} rasputin_wait_result;

// Waits until a key may have changed, for at most `wait_ms`, which may be RASPUTIN_FOREVER. It
// misses no change, but may report one too many.
RASPUTIN_NODISCARD rasputin_error* rasputin_wait_for_change(
    rasputin_client* client, rasputin_bytes key, int64_t wait_ms,
    const rasputin_wait_options* options, rasputin_wait_result* result) RASPUTIN_NOEXCEPT;
// Does the same for any key of an interval.
RASPUTIN_NODISCARD rasputin_error* rasputin_wait_for_change_in(
    rasputin_client* client, rasputin_interval keys, int64_t wait_ms,
    const rasputin_wait_options* options, rasputin_wait_result* result) RASPUTIN_NOEXCEPT;

#ifdef __cplusplus
}
#endif

#endif  // RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_CHANGES_H_
