// Defines the one type of error of the C interface [L-6].
//
// A missing key and a failed comparison are results, not errors. The functions are thread-safe.

#ifndef RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_ERRORS_H_
#define RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_ERRORS_H_

#include "values.h"

#ifdef __cplusplus
extern "C" {
#endif

// The kind of an error. The numbers are gRPC's.
typedef enum rasputin_code {
  RASPUTIN_CODE_CANCELLED = 1,
  RASPUTIN_CODE_UNKNOWN = 2,
  RASPUTIN_CODE_INVALID_ARGUMENT = 3,
  RASPUTIN_CODE_DEADLINE_EXCEEDED = 4,
  RASPUTIN_CODE_NOT_FOUND = 5,
  RASPUTIN_CODE_ALREADY_EXISTS = 6,
  RASPUTIN_CODE_PERMISSION_DENIED = 7,
  RASPUTIN_CODE_RESOURCE_EXHAUSTED = 8,
  RASPUTIN_CODE_FAILED_PRECONDITION = 9,
  RASPUTIN_CODE_ABORTED = 10,
  RASPUTIN_CODE_OUT_OF_RANGE = 11,
  RASPUTIN_CODE_UNIMPLEMENTED = 12,
  RASPUTIN_CODE_INTERNAL = 13,
  RASPUTIN_CODE_UNAVAILABLE = 14,
  RASPUTIN_CODE_DATA_LOSS = 15,
  RASPUTIN_CODE_UNAUTHENTICATED = 16
} rasputin_code;

// Why a call failed; docs/reference/errors.md says what to do. Later versions may add reasons.
typedef enum rasputin_reason {
  RASPUTIN_REASON_NONE = 0,  // gRPC raised the error, or this library does not know the reason.
  RASPUTIN_REASON_NOT_LEADER = 1,
  RASPUTIN_REASON_RANGE_MISMATCH = 2,
  RASPUTIN_REASON_OVERLOADED = 3,
  RASPUTIN_REASON_OUTCOME_UNKNOWN = 4,
  RASPUTIN_REASON_INVALID_ARGUMENT = 5,
  RASPUTIN_REASON_NOT_FOUND = 6,
  RASPUTIN_REASON_ALREADY_EXISTS = 7,
  RASPUTIN_REASON_FAILED_PRECONDITION = 8,
  RASPUTIN_REASON_SESSION_EXPIRED = 9,
  RASPUTIN_REASON_DEADLINE_EXCEEDED = 10,
  RASPUTIN_REASON_DATA_LOSS = 11,
  RASPUTIN_REASON_STORE_UNREACHABLE = 12,
  RASPUTIN_REASON_NOT_INITIALIZED = 13,
  RASPUTIN_REASON_UNAUTHENTICATED = 14,
  RASPUTIN_REASON_PERMISSION_DENIED = 15,
  RASPUTIN_REASON_CONFLICT = 16,
  RASPUTIN_REASON_HISTORY_GONE = 17,
  RASPUTIN_REASON_CLOCKS_DIFFER = 18,
  RASPUTIN_REASON_OFFSET_OUT_OF_RANGE = 19,
  RASPUTIN_REASON_OBJECT_GONE = 20,
  RASPUTIN_REASON_QUOTA_EXCEEDED = 21
} rasputin_reason;

// The key or interval on which a call has met another transaction [L-46].
typedef struct rasputin_conflict {
  const char* collection;
  // The key, or the first key of the interval. It is cut after 1 KiB.
  rasputin_bytes key;
  // The conflict lies somewhere in an interval.
  bool is_interval;
  // Where that interval ends, exclusive. It is cut like `key`, and empty at the collection's end.
  rasputin_bytes end;
} rasputin_conflict;

// An error. Only the library makes one.
typedef struct rasputin_error {
  rasputin_code code;
  rasputin_reason reason;
  // A sentence for people. It holds no keys, values or tokens.
  const char* message;
  // The write may have been executed, or may still be. The code is then UNKNOWN.
  bool outcome_unknown;
  // A cancellation or the closing of the client has ended the call.
  bool cancelled;
  // The program has made this error with rasputin_error_new.
  bool from_program;
  // With HISTORY_GONE, this is the lowest version that can still be read.
  uint64_t oldest_version;
  // With OFFSET_OUT_OF_RANGE, these are the bounds of the partition.
  uint64_t oldest_offset;
  uint64_t end_offset;
  // With CONFLICT, this is what was in the way, or null if no node has named it. It lives as long
  // as the error.
  const rasputin_conflict* conflict;
  uint64_t reserved[3];
} rasputin_error;

// Makes an error for a callback to return. The call that ran the callback hands it back.
RASPUTIN_NODISCARD rasputin_error* rasputin_error_new(rasputin_code code,
                                                      const char* message) RASPUTIN_NOEXCEPT;
// Frees an error.
void rasputin_error_free(rasputin_error* error) RASPUTIN_NOEXCEPT;

// Returns a static name such as "NOT_FOUND".
const char* rasputin_code_name(rasputin_code code) RASPUTIN_NOEXCEPT;
// Returns a static name such as "NOT_LEADER", or "" for no reason.
const char* rasputin_reason_name(rasputin_reason reason) RASPUTIN_NOEXCEPT;

#ifdef __cplusplus
}
#endif

#endif  // RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_ERRORS_H_
