// Declares the calls for collections of the type `object`; see docs/guide/objects.md.
//
// Transfers check CRC-32C, survive the death of nodes, and run their callbacks on the calling
// thread. The calls are thread-safe, but only one thread at a time may use a list.

#ifndef RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_OBJECTS_H_
#define RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_OBJECTS_H_

#include "client.h"

#ifdef __cplusplus
extern "C" {
#endif

// Describes an object.
typedef struct rasputin_object_info {
  rasputin_bytes name;
  uint64_t version;
  // The size and the checksum are those of the whole object.
  uint64_t size;
  uint32_t crc32c;
  rasputin_bytes content_type;
  // The metadata are ordered by name.
  const rasputin_pair* metadata;
  size_t metadata_count;
  // The object is absent from this version on, unless it is 0.
  uint64_t expires;
  // After rasputin_object_get, these are the bytes that were asked for.
  rasputin_bytes data;
} rasputin_object_info;

// Frees the description of an object, with its bytes.
void rasputin_object_info_free(rasputin_object_info* info) RASPUTIN_NOEXCEPT;

// The options of a put. Its texts are UTF-8.
typedef struct rasputin_put_options {
  rasputin_call_options call;
  rasputin_bytes content_type;
  const rasputin_pair* metadata;
  size_t metadata_count;
  // The present object must have a version, or be absent.
  rasputin_condition condition;
  int64_t expires_after_ms;
  // While this is 0, a source or a file that gives no byte is refused with FAILED_PRECONDITION,
  // because it has mostly not been rewound [L-27]. A regular file of the size 0 does not need it.
  uint64_t allow_empty;
  uint64_t reserved[3];
} rasputin_put_options;

// What a put or a delete did.
typedef struct rasputin_object_result {
  // It is false if the condition failed, or if there was nothing to delete.
  bool success;
  // The version of the write, or else that of the present object, or 0.
  uint64_t version;
  // After a put, these describe the new object.
  uint64_t size;
  uint32_t crc32c;
  uint64_t reserved[2];
} rasputin_object_result;

// Writes up to `capacity` further bytes to `buffer`, and their number to `size`. 0 means the end.
// It may take its time. An error that it gives up ends the put, and comes back from it.
typedef rasputin_error* (*rasputin_source)(void* context, char* buffer, size_t capacity,
                                           size_t* size);
// Takes the next bytes of an object. An error that it gives up ends the get in the same way.
typedef rasputin_error* (*rasputin_sink)(void* context, const char* data, size_t size);

// Writes an object as a whole. `result` may be null without a condition.
RASPUTIN_NODISCARD rasputin_error* rasputin_object_put(
    rasputin_client* client, const char* collection, rasputin_bytes name, rasputin_bytes data,
    const rasputin_put_options* options, rasputin_object_result* result) RASPUTIN_NOEXCEPT;
// Does the same with the bytes of a source, in memory that does not grow with the object.
RASPUTIN_NODISCARD rasputin_error* rasputin_object_put_from(
    rasputin_client* client, const char* collection, rasputin_bytes name, rasputin_source source,
    void* context, const rasputin_put_options* options,
    rasputin_object_result* result) RASPUTIN_NOEXCEPT;
// Does the same with the rest of an open file. A file above the limit is refused at once, and one
// that grows gives its initial length. Any other change meanwhile gives FAILED_PRECONDITION.
// An upload that was broken off goes on. Unless the object is stored, `fd` goes back to its
// position. If it cannot seek and was read, later puts refuse it with FAILED_PRECONDITION.
RASPUTIN_NODISCARD rasputin_error* rasputin_object_put_file(
    rasputin_client* client, const char* collection, rasputin_bytes name, int fd,
    const rasputin_put_options* options, rasputin_object_result* result) RASPUTIN_NOEXCEPT;

// The options of the calls that read objects.
typedef struct rasputin_object_options {
  rasputin_call_options call;
  // A get reads from this byte on, and at most `length` bytes unless that is 0. Other calls
  // refuse both.
  uint64_t offset;
  uint64_t length;
  // These work as for the get of a key.
  uint64_t at;
  bool read_index;
  uint64_t reserved[4];
} rasputin_object_options;

// Reads an object into memory. `info` gets null if there is none.
RASPUTIN_NODISCARD rasputin_error* rasputin_object_get(
    rasputin_client* client, const char* collection, rasputin_bytes name,
    const rasputin_object_options* options, rasputin_object_info** info) RASPUTIN_NOEXCEPT;
// Passes the bytes to a sink instead, in memory that does not grow with the object.
RASPUTIN_NODISCARD rasputin_error* rasputin_object_get_to(
    rasputin_client* client, const char* collection, rasputin_bytes name, rasputin_sink sink,
    void* context, const rasputin_object_options* options,
    rasputin_object_info** info) RASPUTIN_NOEXCEPT;
// Describes an object. `info` gets null if there is none.
RASPUTIN_NODISCARD rasputin_error* rasputin_object_stat(
    rasputin_client* client, const char* collection, rasputin_bytes name,
    const rasputin_object_options* options, rasputin_object_info** info) RASPUTIN_NOEXCEPT;
// Removes an object, perhaps only if it has a version. `result` may be null without that condition.
RASPUTIN_NODISCARD rasputin_error* rasputin_object_delete(
    rasputin_client* client, const char* collection, rasputin_bytes name,
    rasputin_optional expected_version, const rasputin_call_options* call,
    rasputin_object_result* result) RASPUTIN_NOEXCEPT;

// Lists objects in the order of their names.
typedef struct rasputin_object_list rasputin_object_list;

// Begins to list the objects whose names begin with `prefix`.
RASPUTIN_NODISCARD rasputin_error* rasputin_object_list_open(
    rasputin_client* client, const char* collection, rasputin_bytes prefix,
    const rasputin_object_options* options, rasputin_object_list** list) RASPUTIN_NOEXCEPT;
// Begins to list one level. Names that agree up to the first `delimiter` behind the prefix give one
// folder, in its place among the objects. A folder has the version 0, and only a name, which ends
// in the delimiter.
RASPUTIN_NODISCARD rasputin_error* rasputin_object_list_open_by_folder(
    rasputin_client* client, const char* collection, rasputin_bytes prefix,
    rasputin_bytes delimiter, const rasputin_object_options* options,
    rasputin_object_list** list) RASPUTIN_NOEXCEPT;
// Lends the next description until the next call, or gives null at the end.
RASPUTIN_NODISCARD rasputin_error* rasputin_object_list_next(
    rasputin_object_list* list, const rasputin_object_info** info) RASPUTIN_NOEXCEPT;
// Frees a list of objects.
void rasputin_object_list_free(rasputin_object_list* list) RASPUTIN_NOEXCEPT;

#ifdef __cplusplus
}
#endif

#endif  // RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_OBJECTS_H_
