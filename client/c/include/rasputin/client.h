// Declares the client, the options that all its calls share, and the calls for collections.
//
// Calls block, and repeat what may be repeated [L-5]. A client and a cancellation are thread-safe,
// and one client serves all threads of a process.

#ifndef RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_CLIENT_H_
#define RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_CLIENT_H_

#include "errors.h"

#ifdef __cplusplus
extern "C" {
#endif

// Returns the version of the library that is loaded, as a static string.
const char* rasputin_version(void) RASPUTIN_NOEXCEPT;
// Returns the versions of its gRPC and protobuf, as a static string.
const char* rasputin_runtime(void) RASPUTIN_NOEXCEPT;

// Ends calls from another thread [L-2]. Any number of calls may share one.
typedef struct rasputin_cancellation rasputin_cancellation;

// Makes a cancellation.
RASPUTIN_NODISCARD rasputin_cancellation* rasputin_cancellation_new(void) RASPUTIN_NOEXCEPT;
// Ends all present and later calls and iterators that were given the cancellation.
void rasputin_cancel(rasputin_cancellation* cancellation) RASPUTIN_NOEXCEPT;
// Frees a cancellation. Iterators that were given it go on.
void rasputin_cancellation_free(rasputin_cancellation* cancellation) RASPUTIN_NOEXCEPT;

// What every call takes, mostly as the field `call` of its options.
typedef struct rasputin_call_options {
  // The time of the call with all its attempts, or of each step of an iterator or a transfer. The
  // default is the client's. More than 30 days count as 30 days.
  int64_t timeout_ms;
  const rasputin_cancellation* cancellation;
  uint64_t reserved[2];
} rasputin_call_options;

// The connections to one cluster.
typedef struct rasputin_client rasputin_client;

// How much a line of the library's log matters.
typedef enum rasputin_severity {
  RASPUTIN_SEVERITY_DEBUG = 0,
  RASPUTIN_SEVERITY_INFO = 1,
  RASPUTIN_SEVERITY_WARNING = 2
} rasputin_severity;

// Takes a line about a repeat or an outage, which holds no key, value or token [L-23]. It runs on
// any thread, also on several at once, until the client and all its handles are freed. It must
// neither block nor call the library.
typedef void (*rasputin_logger)(void* context, rasputin_severity severity, const char* line);

// The options of a client.
typedef struct rasputin_client_options {
  // The time of a call with all its attempts. The default is 10 s.
  int64_t timeout_ms;
  // The time of one attempt. The default is 3 s.
  int64_t attempt_timeout_ms;
  // A subscription or a reader of a log leaves a node that is silent so long. The default is 10 s.
  int64_t silence_timeout_ms;
  // This folder switches TLS on. It holds ca.crt, and tls.crt with tls.key unless a token is used.
  const char* certs_dir;
  // This file holds a token. It needs `certs_dir` [L-10]. Both may be null, but not empty.
  const char* token_file;
  // The client calls only its endpoints, which pass calls on, and does not look for leaders.
  bool no_routing;
  // It has no effect; see `force_routing`.
  uint64_t respect_proxies;
  // It gets all lines. Without it, all but the debug lines go to standard error.
  rasputin_logger logger;
  void* logger_context;
  // With 0, the client calls leaders only if an endpoint is a node's own address. So it does not go
  // around a proxy or a balancer [L-17].
  uint64_t force_routing;
  // This names the program in `rasputin top` and among slow calls [L-47]. It has at most 64
  // letters, digits, dots, hyphens and underscores. Null and an empty text mean no tag.
  const char* tag;
  uint64_t reserved[3];
} rasputin_client_options;

// Makes a client without waiting for the network [L-1]. `endpoints` has one or more `host:port`,
// separated by commas.
RASPUTIN_NODISCARD rasputin_error* rasputin_client_new(const char* endpoints,
                                                       const rasputin_client_options* options,
                                                       rasputin_client** client) RASPUTIN_NOEXCEPT;
// Waits for what the client's producers and pipelines have accepted, which takes at most their
// timeouts. Then it ends the client's calls, iterators and renewals, and makes later calls fail at
// once. It returns the first failure of a producer or a pipeline that no call has reported [L-16].
// Other threads may be using the client. Their handles must still be freed.
RASPUTIN_NODISCARD rasputin_error* rasputin_client_finish(rasputin_client* client)
    RASPUTIN_NOEXCEPT;
// Does the same, but logs that failure.
void rasputin_client_close(rasputin_client* client) RASPUTIN_NOEXCEPT;
// Closes and frees a client.
void rasputin_client_free(rasputin_client* client) RASPUTIN_NOEXCEPT;

// What a collection holds.
typedef enum rasputin_collection_type {
  RASPUTIN_COLLECTION_KV = 1,
  RASPUTIN_COLLECTION_LOG = 3,
  RASPUTIN_COLLECTION_OBJECT = 4,
  RASPUTIN_COLLECTION_TIMESERIES = 5,
  // Clients of etcd read and write such a keyspace, at a port of its own.
  RASPUTIN_COLLECTION_ETCD = 6
} rasputin_collection_type;

// The options of a new collection.
typedef struct rasputin_collection_options {
  rasputin_call_options call;
  // Each stream of a log has this many partitions. The default is 1.
  uint32_t partitions;
  // It may be null; see collections.h.
  const struct rasputin_collection_settings* settings;
  uint64_t reserved[11];
} rasputin_collection_options;

// Creates a collection. It succeeds too if one of this name and type exists.
RASPUTIN_NODISCARD rasputin_error* rasputin_collection_create(
    rasputin_client* client, const char* name, rasputin_collection_type type,
    const rasputin_collection_options* options) RASPUTIN_NOEXCEPT;
// Drops a collection with all its data.
RASPUTIN_NODISCARD rasputin_error* rasputin_collection_drop(
    rasputin_client* client, const char* name, const rasputin_call_options* call) RASPUTIN_NOEXCEPT;

#ifdef __cplusplus
}
#endif

#endif  // RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_CLIENT_H_
