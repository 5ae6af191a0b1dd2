// Refuses a request whose lists have too many entries, before anything parses it [T-114].
//
// An entry of two bytes can take a hundred once it is parsed. So one walk over the encoded fields
// counts them beside their descriptors, which also covers the fields of the future. It is not
// responsible for the documented limits of single lists, which lie below this one. The class is
// immutable and thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CALLS_ENTRY_LIMIT_H_
#define RASPUTIN_SERVER_FRONT_CALLS_ENTRY_LIMIT_H_

#include <cstdint>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"

namespace google::protobuf {
class Descriptor;
}  // namespace google::protobuf

namespace rasputin::server {

// An entry is an element of a list or a map, an unknown field, or the repetition of a singular one,
// at any depth. A number in a list counts as a sixteenth, and so does each byte of a packed list.
class EntryLimit {
 public:
  // The largest valid commit has about 203,000 entries.
  static constexpr uint64_t kEntriesMax = 1 << 18;

  // This one takes every request.
  EntryLimit() = default;
  // `path` is like "/rasputin.kv.v1.KvService/Get". A method without a descriptor has no limit.
  explicit EntryLimit(absl::string_view path);

  // Returns INVALID_ARGUMENT for too many entries. A request that is too small to have them is not
  // read. Otherwise the time is bounded by the limit, and no memory is taken.
  absl::Status Check(const absl::Cord& request) const {
    return request.size() <= unread_bytes_max_ ? absl::OkStatus() : Count(request);
  }

 private:
  absl::Status Count(const absl::Cord& request) const;

  const google::protobuf::Descriptor* type_ = nullptr;
  uint64_t entries_max_ = kEntriesMax;
  bool grows_with_size_ = false;
  uint64_t unread_bytes_max_ = UINT64_MAX;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_ENTRY_LIMIT_H_
