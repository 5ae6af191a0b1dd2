// Encodes the keys within the collection of client leases [T-25].
//
// The key of a lease is its id. An attachment has that id followed by the full key of a user's row,
// so it sorts behind its lease. A range may end between them. All functions are pure.

#ifndef RASPUTIN_KV_CLIENT_LEASES_LEASE_KEYS_H_
#define RASPUTIN_KV_CLIENT_LEASES_LEASE_KEYS_H_

#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/strings/string_view.h"
#include "kv/format/key.h"

namespace rasputin::kv {

// No user can create a collection of this name, because '@' is not allowed.
inline constexpr char kClientLeaseCollection[] = "@client-leases";
inline constexpr size_t kClientLeaseKeyBytes = 8;
// A node reserves this many ids at a time. The row of the id 0 holds the next free one.
inline constexpr uint64_t kClientLeaseIdBlock = 1024;
// No row has this version.
inline constexpr uint64_t kVersionOfNoRow = 1;

inline std::string ClientLeaseKey(uint64_t lease_id) {
  std::string key;
  AppendFixed64(lease_id, &key);
  return key;
}

inline std::string AttachmentKey(uint64_t lease_id, absl::string_view full_key) {
  return ClientLeaseKey(lease_id).append(full_key.data(), full_key.size());
}

// Returns the full key of the user's row.
inline absl::string_view AttachedKeyOf(absl::string_view attachment_key) {
  return attachment_key.substr(kClientLeaseKeyBytes);
}

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_CLIENT_LEASES_LEASE_KEYS_H_
