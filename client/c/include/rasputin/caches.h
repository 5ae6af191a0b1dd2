// Declares caches, which keep a copy in memory of all keys with a prefix.
//
// A cache always shows whole transactions and never goes back, but it may lag. During an outage it
// keeps its last state. It hides an expired value by this machine's clock. While it is too large
// or the cluster refuses it, its reads fail with that cause. Thread-safe.

#ifndef RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_CACHES_H_
#define RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_CACHES_H_

#include "client.h"

#ifdef __cplusplus
extern "C" {
#endif

// Loads a snapshot, and then follows the changes on a thread of its own.
typedef struct rasputin_cache rasputin_cache;

// The options of a cache.
typedef struct rasputin_cache_options {
  // It applies for the whole life of the cache.
  rasputin_call_options call;
  const char* collection;
  // Beyond about this size, the cache stops with RESOURCE_EXHAUSTED. The default is 1 GiB.
  uint64_t bytes_max;
  uint64_t reserved[4];
} rasputin_cache_options;

// Copies of keys and their values, all of one state, in ascending order.
typedef struct rasputin_rows {
  // Each has a key as its name.
  const rasputin_pair* rows;
  size_t count;
} rasputin_rows;

// Makes a cache, and waits until its snapshot is loaded.
RASPUTIN_NODISCARD rasputin_error* rasputin_cache_open(rasputin_client* client,
                                                       rasputin_bytes prefix,
                                                       const rasputin_cache_options* options,
                                                       rasputin_cache** cache) RASPUTIN_NOEXCEPT;
// Copies one key. There is no row if it is absent.
RASPUTIN_NODISCARD rasputin_error* rasputin_cache_get(const rasputin_cache* cache,
                                                      rasputin_bytes key,
                                                      rasputin_rows** rows) RASPUTIN_NOEXCEPT;
// Copies the keys that begin with `prefix`.
RASPUTIN_NODISCARD rasputin_error* rasputin_cache_rows(const rasputin_cache* cache,
                                                       rasputin_bytes prefix,
                                                       rasputin_rows** rows) RASPUTIN_NOEXCEPT;
// Frees the copies.
void rasputin_rows_free(rasputin_rows* rows) RASPUTIN_NOEXCEPT;
// Returns the version up to which the cache has every change.
uint64_t rasputin_cache_version(const rasputin_cache* cache) RASPUTIN_NOEXCEPT;
// Waits until the cache has the write of this version to one of its keys. It fails with
// DEADLINE_EXCEEDED after `wait_ms`, which may be RASPUTIN_FOREVER, and sooner if reads fail.
RASPUTIN_NODISCARD rasputin_error* rasputin_cache_await(const rasputin_cache* cache,
                                                        uint64_t version,
                                                        int64_t wait_ms) RASPUTIN_NOEXCEPT;
// Returns why the cache does not follow at present, or null. It keeps trying unless it is too
// large.
RASPUTIN_NODISCARD rasputin_error* rasputin_cache_check(const rasputin_cache* cache)
    RASPUTIN_NOEXCEPT;
// Ends and frees a cache.
void rasputin_cache_free(rasputin_cache* cache) RASPUTIN_NOEXCEPT;

#ifdef __cplusplus
}
#endif

#endif  // RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_CACHES_H_
