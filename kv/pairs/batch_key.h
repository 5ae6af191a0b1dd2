// Finds the key of one operation in an encoded batch, for those who sample keys.
//
// The function is pure, and any input is safe.

#ifndef RASPUTIN_KV_PAIRS_BATCH_KEY_H_
#define RASPUTIN_KV_PAIRS_BATCH_KEY_H_

#include <cstdint>
#include <string>

#include "absl/strings/cord.h"

namespace rasputin::kv {

// Appends the key of the operation at `index`. Returns false if the batch has no such operation.
// `writes` may be null, and otherwise learns whether the operation is more than a get.
bool AppendBatchKey(const absl::Cord& batch, uint32_t index, std::string* out,
                    bool* writes = nullptr);

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_PAIRS_BATCH_KEY_H_
