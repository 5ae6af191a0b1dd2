// Declares the pipeline, which sends many gets and writes without waiting for each [L-11].
//
// Each operation has the guarantees, the timeout and the errors of its single call. Operations on
// one key are executed in the order in which they were started [L-38]. If a write fails, those that
// wait behind it fail with FAILED_PRECONDITION. After an unknown outcome, so do all later ones on
// that key. A pipeline is thread-safe.

#ifndef RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_PIPELINE_H_
#define RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_PIPELINE_H_

#include "keys.h"

#ifdef __cplusplus
extern "C" {
#endif

// A stream of operations, with a thread that runs their callbacks.
typedef struct rasputin_pipeline rasputin_pipeline;

// Takes the result of one operation, which is lent until it returns. Check `result->error`. All
// callbacks of a pipeline run on its thread. They may start operations, but must not block.
typedef void (*rasputin_callback)(void* context, const rasputin_result* result);

// The options of a pipeline.
typedef struct rasputin_pipeline_options {
  // The timeout applies to each operation, and the cancellation ends all of them. The timeout is
  // five minutes, unless these options or those of the client name one.
  rasputin_call_options call;
  // Starting an operation waits while this many have no result. The default is 4,096.
  size_t operations_max;
  // It also waits while those have this many bytes. The default is 16 MiB.
  size_t bytes_max;
  // Unless this is 0, operations on one key do not wait for each other. Otherwise each write of it
  // takes a round trip.
  uint64_t unordered;
  uint64_t reserved[3];
} rasputin_pipeline_options;

// Makes a pipeline.
RASPUTIN_NODISCARD rasputin_error* rasputin_pipeline_new(
    rasputin_client* client, const rasputin_pipeline_options* options,
    rasputin_pipeline** pipeline) RASPUTIN_NOEXCEPT;

// Each of these four starts an operation. If it returns an error, nothing is sent and `done` is not
// called. Otherwise `done` is called exactly once. If it is null, an error of the operation counts
// as unread. The field `call` of the options must be zero, because the pipeline's applies.
RASPUTIN_NODISCARD rasputin_error* rasputin_pipeline_get(rasputin_pipeline* pipeline,
                                                         rasputin_bytes key,
                                                         const rasputin_get_options* options,
                                                         rasputin_callback done,
                                                         void* context) RASPUTIN_NOEXCEPT;
RASPUTIN_NODISCARD rasputin_error* rasputin_pipeline_set(rasputin_pipeline* pipeline,
                                                         rasputin_bytes key, rasputin_bytes value,
                                                         const rasputin_write_options* options,
                                                         rasputin_callback done,
                                                         void* context) RASPUTIN_NOEXCEPT;
RASPUTIN_NODISCARD rasputin_error* rasputin_pipeline_compare_and_set(
    rasputin_pipeline* pipeline, rasputin_bytes key, rasputin_bytes value,
    rasputin_condition condition, const rasputin_write_options* options, rasputin_callback done,
    void* context) RASPUTIN_NOEXCEPT;
RASPUTIN_NODISCARD rasputin_error* rasputin_pipeline_delete(rasputin_pipeline* pipeline,
                                                            rasputin_bytes key,
                                                            const rasputin_write_options* options,
                                                            rasputin_callback done,
                                                            void* context) RASPUTIN_NOEXCEPT;

// Waits for the callbacks of all operations that were started before, and of all that those start
// in turn. Operations are sent without it. It returns the first unread error with the number of
// further ones, and forgets them [L-39]. In a callback of the same pipeline it fails.
RASPUTIN_NODISCARD rasputin_error* rasputin_pipeline_flush(rasputin_pipeline* pipeline)
    RASPUTIN_NOEXCEPT;
// These two serve futures that are built on callbacks. The first copies an error, which then counts
// as unread, and returns a number for it. Pass that to the second once the program has read it.
uint64_t rasputin_pipeline_keep_error(rasputin_pipeline* pipeline,
                                      const rasputin_error* error) RASPUTIN_NOEXCEPT;
void rasputin_pipeline_forget_error(rasputin_pipeline* pipeline, uint64_t number) RASPUTIN_NOEXCEPT;
// Flushes and frees a pipeline, and logs an unread error. Its own callbacks must not call this, and
// if one does, the pipeline is never freed.
void rasputin_pipeline_free(rasputin_pipeline* pipeline) RASPUTIN_NOEXCEPT;

#ifdef __cplusplus
}
#endif

#endif  // RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_PIPELINE_H_
