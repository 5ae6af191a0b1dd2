// Decides which rows are large enough for a blob file [C-1].

#ifndef RASPUTIN_KV_FORMAT_SEPARATION_H_
#define RASPUTIN_KV_FORMAT_SEPARATION_H_

#include <cstddef>
#include <cstdint>

#include "absl/strings/string_view.h"
#include "kv/format/key.h"

namespace rasputin::kv {

// The value rows of keyspaces [E-1] are never replaced, and are read one by one. So they gain from
// separation at a fraction of the size at which other rows do.
constexpr uint64_t KeyspaceValueBytesMin(uint64_t value_bytes_min) { return value_bytes_min / 4; }

// A key of another type can have this form too, which only makes its row separated sooner.
inline bool HasFormOfKeyspaceValue(absl::string_view key) {
  constexpr size_t kNameStart = 9;
  constexpr absl::string_view kNameEnd("\x00\x01\x00", 3);
  constexpr size_t kTailBytes = kNameEnd.size() + 8;  // The revision follows.
  return key.size() > kNameStart + kTailBytes && key[0] == kDataSpace && key[kNameStart] == 'v' &&
         key.substr(key.size() - kTailBytes, kNameEnd.size()) == kNameEnd;
}

inline bool IsWorthSeparating(absl::string_view key, uint64_t size, uint64_t value_bytes_min) {
  return size >= value_bytes_min ||
         (size >= KeyspaceValueBytesMin(value_bytes_min) && HasFormOfKeyspaceValue(key));
}

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_FORMAT_SEPARATION_H_
