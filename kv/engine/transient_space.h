// Names the key space whose rows are mostly deleted a moment after they were written.
//
// These are the locks of transactions. The engine keeps them like all other rows, but spares itself
// most of the work for their tombstones (see README.md).

#ifndef RASPUTIN_KV_ENGINE_TRANSIENT_SPACE_H_
#define RASPUTIN_KV_ENGINE_TRANSIENT_SPACE_H_

#include "absl/strings/string_view.h"

namespace rasputin::kv {

// The keys begin with this byte.
inline constexpr char kTransientSpace = 'l';

inline bool IsTransient(absl::string_view key) { return !key.empty() && key[0] == kTransientSpace; }

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ENGINE_TRANSIENT_SPACE_H_
