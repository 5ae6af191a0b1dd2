// Reads all rows of a range in slices of bounded size, to hash them or to list them.
//
// A slice begins at the engine key `from`, and "" stands for the first row. It ends with the row
// that brings it to `size_bytes`. The functions fill no cache, and may wait for the disk.

#ifndef RASPUTIN_KV_RANGE_STATE_RANGE_SLICE_H_
#define RASPUTIN_KV_RANGE_STATE_RANGE_SLICE_H_

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "kv/engine/engine.h"
#include "kv/range_state/range_snapshot.h"

namespace rasputin::kv {

struct RangeSlice {
  uint64_t rows = 0;
  uint64_t size_bytes = 0;
  std::string next;  // The next slice begins here. It is empty after the last one.
};

// Adds the rows to `*hash`. Equal rows give equal results, whether or not their values lie in blob
// files. Those files are not read, because the scrubber compares them with their rows [C-6].
absl::StatusOr<RangeSlice> HashSlice(const Engine& view, const RangeBounds& bounds,
                                     const std::string& from, uint64_t size_bytes, uint64_t* hash);
// Appends a line for each row: the key, a tab and the value, with the escapes of C. If a large
// value cannot be read, the line has only the key.
absl::StatusOr<RangeSlice> ListSlice(const Engine& view, const RangeBounds& bounds,
                                     const std::string& from, uint64_t size_bytes,
                                     std::string* text);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_RANGE_STATE_RANGE_SLICE_H_
