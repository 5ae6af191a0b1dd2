// Declares subscriptions, named subscribers, watches and the wait for a change.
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
  // The key was deleted because it had expired.
  bool expired;
  // In a log, object or time series, this says which part has changed. The API defines it.
  rasputin_bytes position;
  // The changes of one transaction have the same number. It is 0 for a plain write.
  uint64_t transaction;
  // With the option `previous`, this is what the key held before. It is null if the key is new.
  const rasputin_entry* previous;
} rasputin_change;

// The changes of whole transactions, ordered by version and key. There may be none.
typedef struct rasputin_change_batch {
  const rasputin_change* changes;
  size_t count;
  // Every change up to this version has been delivered.
  uint64_t complete_to;
  // Save this text, and pass it as `after_position` to go on behind the batch [L-44].
  const char* position;
  // With a `name`, this text names the batch for rasputin_subscription_acknowledge. Copy it if you
  // ask for further batches before this one is processed.
  const char* receipt;
} rasputin_change_batch;

// Delivers every change of an interval once.
typedef struct rasputin_subscription rasputin_subscription;

// The options of a subscription. It begins now, unless it has one of `after_version`,
// `after_position` and `name`.
typedef struct rasputin_subscription_options {
  rasputin_call_options call;
  const char* collection;
  // Delivers the changes above the version of a snapshot. A version does not name its cluster, so
  // resume with `after_position` instead.
  uint64_t after_version;
  // Orders only the changes of each key. Those above `complete_to` may then come twice.
  bool by_key;
  // Leaves the values out.
  bool keys_only;
  // Goes on behind the `position` of a batch. Another cluster, collection or history refuses it
  // with HISTORY_GONE.
  const char* after_position;
  // Goes on behind the stored position of this subscriber, and takes its name over [L-45]. The keys
  // must be those with which it was created.
  const char* name;
  // Unless this is 0, each change has what its key held before.
  uint64_t previous;
  uint64_t reserved[1];
} rasputin_subscription_options;

// Begins a subscription. Without a version or position, it waits until a node has said where that
// starts [L-40].
RASPUTIN_NODISCARD rasputin_error* rasputin_subscription_open(
    rasputin_client* client, rasputin_interval keys, const rasputin_subscription_options* options,
    rasputin_subscription** subscription) RASPUTIN_NOEXCEPT;
// Waits for the next batch, and lends it until the next call. The first one is empty and says where
// the subscription starts. While nothing changes, an empty one comes every few seconds.
RASPUTIN_NODISCARD rasputin_error* rasputin_subscription_next(
    rasputin_subscription* subscription, const rasputin_change_batch** batch) RASPUTIN_NOEXCEPT;
// Marks a batch and all earlier ones as processed [L-45]. It needs a `name`. The cluster learns of
// that about once a second. Changes that are not marked come again in the next subscription.
// FAILED_PRECONDITION means that another subscription has taken the name over.
RASPUTIN_NODISCARD rasputin_error* rasputin_subscription_acknowledge(
    rasputin_subscription* subscription, const char* receipt) RASPUTIN_NOEXCEPT;
// Ends and frees a subscription. With a `name`, it first stores a mark that is left. That can take
// as long as a write. If it fails, those changes come again.
void rasputin_subscription_free(rasputin_subscription* subscription) RASPUTIN_NOEXCEPT;

// A subscriber whose position the cluster stores.
typedef struct rasputin_subscriber {
  const char* name;
  // It is empty in a cluster without users.
  const char* user;
  // These bound its keys. Both are empty for the subscriber of another user.
  rasputin_bytes start;
  rasputin_bytes end;
  // It has acknowledged every change up to this version, which is `lag_ms` old.
  uint64_t complete_to;
  uint64_t lag_ms;
  uint64_t reserved[2];
} rasputin_subscriber;

// The options of a new subscriber.
typedef struct rasputin_subscriber_options {
  rasputin_call_options call;
  // It must keep a history.
  const char* collection;
  // Begins behind the `position` of a batch. The default is from now on.
  const char* after_position;
  uint64_t reserved[4];
} rasputin_subscriber_options;

// Creates a subscriber, or fails with ALREADY_EXISTS. The name has 1 to 64 letters, digits, dots,
// hyphens and underscores. `subscriber` may be null.
RASPUTIN_NODISCARD rasputin_error* rasputin_subscriber_create(
    rasputin_client* client, const char* name, rasputin_interval keys,
    const rasputin_subscriber_options* options, rasputin_subscriber** subscriber) RASPUTIN_NOEXCEPT;
// Frees the result of rasputin_subscriber_create.
void rasputin_subscriber_free(rasputin_subscriber* subscriber) RASPUTIN_NOEXCEPT;

// The subscribers of a collection, ordered by user and name.
typedef struct rasputin_subscriber_list {
  const rasputin_subscriber* subscribers;
  size_t count;
} rasputin_subscriber_list;

// Lists the caller's subscribers, or with the right `inspect` those of all users.
RASPUTIN_NODISCARD rasputin_error* rasputin_subscribers(
    rasputin_client* client, const char* collection, const rasputin_call_options* call,
    rasputin_subscriber_list** list) RASPUTIN_NOEXCEPT;
// Frees a list with its subscribers.
void rasputin_subscriber_list_free(rasputin_subscriber_list* list) RASPUTIN_NOEXCEPT;
// Removes a subscriber with its position. `found` says whether it existed, and may be null.
RASPUTIN_NODISCARD rasputin_error* rasputin_subscriber_remove(rasputin_client* client,
                                                              const char* collection,
                                                              const char* name,
                                                              const rasputin_call_options* call,
                                                              bool* found) RASPUTIN_NOEXCEPT;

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
