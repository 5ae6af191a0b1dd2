// Declares the pipeline, which sends many gets and writes without waiting for each [L-11].
//
// Each operation has the guarantees, the timeout and the errors of its single call. Operations that
// are under way together are executed in any order, even on one key. A pipeline is thread-safe.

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
  // Starting an operation waits while so many have no result. The default is 4,096.
  size_t operations_max;
  // It also waits while those have so many bytes. The default is 16 MiB.
  size_t bytes_max;
  uint64_t reserved[4];
} rasputin_pipeline_options;

// Makes a pipeline.
RASPUTIN_NODISCARD rasputin_error* rasputin_pipeline_new(
    rasputin_client* client, const rasputin_pipeline_options* options,
    rasputin_pipeline** pipeline) RASPUTIN_NOEXCEPT;

// Each of these four starts an operation. If it returns an error, nothing is sent and `done` is not
// called. Otherwise `done` is called exactly once. The field `call` of the options must be zero,
// because the pipeline's applies.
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
// in turn. Operations are sent without it. In a callback of the same pipeline it fails.
RASPUTIN_NODISCARD rasputin_error* rasputin_pipeline_flush(rasputin_pipeline* pipeline)
    RASPUTIN_NOEXCEPT;
// Flushes and frees a pipeline. Its own callbacks must not call this, and if one does, the pipeline
// is never freed.
void rasputin_pipeline_free(rasputin_pipeline* pipeline) RASPUTIN_NOEXCEPT;

#ifdef __cplusplus
}
#endif

#endif  // RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_PIPELINE_H_
