// Defines the small values that all parts of the C interface pass around.
//
// They own nothing, and their layout never changes. The functions are pure.

#ifndef RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_VALUES_H_
#define RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_VALUES_H_

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#ifdef __cplusplus
extern "C" {
#endif

// The compiler warns if the result of such a function is dropped.
#ifdef __GNUC__
#define RASPUTIN_NODISCARD __attribute__((warn_unused_result))
#else
#define RASPUTIN_NODISCARD
#endif

// No C++ exception leaves the library.
#ifdef __cplusplus
#define RASPUTIN_NOEXCEPT noexcept
#else
#define RASPUTIN_NOEXCEPT
#endif

// A wait of this many milliseconds has no end.
#define RASPUTIN_FOREVER INT64_MAX

// Any bytes. `data` may be null if `size` is 0. Bytes that come from the library are followed by a
// zero byte that `size` does not count, so text can be printed as it is.
typedef struct rasputin_bytes {
  const char* data;
  size_t size;
} rasputin_bytes;

// Refers to `size` bytes at `data`.
static inline rasputin_bytes rasputin_data(const void* data, size_t size) {
  rasputin_bytes bytes;
  memcpy(&bytes.data, &data, sizeof data);  // A cast would draw a warning in C++.
  bytes.size = size;
  return bytes;
}

// Refers to a string without its zero byte. Null gives bytes that all calls refuse.
static inline rasputin_bytes rasputin_text(const char* text) {
  return rasputin_data(text, text ? strlen(text) : 1);
}

// A header, a label or a piece of metadata.
typedef struct rasputin_pair {
  rasputin_bytes name;
  rasputin_bytes value;
} rasputin_pair;

// A number that may be missing, where 0 must not be mistaken for that [L-9].
typedef struct rasputin_optional {
  uint64_t value;
  bool present;
} rasputin_optional;

// Returns a number that is present.
static inline rasputin_optional rasputin_some(uint64_t value) {
  rasputin_optional number = {value, true};
  return number;
}

// The keys that begin with `prefix` and lie from `start` to before `end`. An empty field sets no
// bound.
typedef struct rasputin_interval {
  rasputin_bytes prefix;
  rasputin_bytes start;
  rasputin_bytes end;
} rasputin_interval;

// Returns the keys that begin with `prefix`.
static inline rasputin_interval rasputin_prefix(rasputin_bytes prefix) {
  rasputin_interval keys = {prefix, {NULL, 0}, {NULL, 0}};
  return keys;
}

// Returns the keys from `start` to before `end`.
static inline rasputin_interval rasputin_between(rasputin_bytes start, rasputin_bytes end) {
  rasputin_interval keys = {{NULL, 0}, start, end};
  return keys;
}

// What a condition asks of a key or an object.
typedef enum rasputin_condition_kind {
  RASPUTIN_ALWAYS = 0,
  RASPUTIN_IF_VALUE = 1,
  RASPUTIN_IF_VERSION = 2,
  RASPUTIN_IF_ABSENT = 3,
  RASPUTIN_IF_PRESENT = 4
} rasputin_condition_kind;

// A condition. The four functions below make one, and each call says which kinds it takes.
typedef struct rasputin_condition {
  rasputin_condition_kind kind;
  rasputin_bytes value;
  uint64_t version;
} rasputin_condition;

// The key exists and holds exactly this value.
static inline rasputin_condition rasputin_if_value(rasputin_bytes value) {
  rasputin_condition condition = {RASPUTIN_IF_VALUE, value, 0};
  return condition;
}

// The key exists and has this version. Calls refuse 0.
static inline rasputin_condition rasputin_if_version(uint64_t version) {
  rasputin_condition condition = {RASPUTIN_IF_VERSION, {NULL, 0}, version};
  return condition;
}

// The key does not exist.
static inline rasputin_condition rasputin_if_absent(void) {
  rasputin_condition condition = {RASPUTIN_IF_ABSENT, {NULL, 0}, 0};
  return condition;
}

// The key exists.
static inline rasputin_condition rasputin_if_present(void) {
  rasputin_condition condition = {RASPUTIN_IF_PRESENT, {NULL, 0}, 0};
  return condition;
}

#ifdef __cplusplus
}
#endif

#endif  // RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_VALUES_H_
