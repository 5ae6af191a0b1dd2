// Names the entries of the permissions, and compares their states.
//
// The meta range, the front end and each node's copy share these pure functions.

#ifndef RASPUTIN_RANGE_META_ACCESS_KEYS_H_
#define RASPUTIN_RANGE_META_ACCESS_KEYS_H_

#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "rasputin/storage/v1/access.pb.h"

namespace rasputin::range {

inline constexpr char kPermissionsNeedUpgrade[] =
    "users, roles, tokens and refused keys need cluster version 2: upgrade all nodes, then run "
    "`rasputin cluster upgrade --finish`";

// The first letter of storage.v1.AccessEntry.key.
enum class AccessKind : char { kRefused = 'k', kRole = 'r', kToken = 't', kUser = 'u' };

// `name` is the name of a role or user, the id of a token, or a key id.
inline std::string AccessKey(AccessKind kind, absl::string_view name) {
  return absl::StrCat(std::string(1, static_cast<char>(kind)), name);
}

// Returns false for an entry that was deleted or never existed.
inline bool HasRecord(const storage::v1::AccessEntry& entry) {
  return entry.record_case() != storage::v1::AccessEntry::RECORD_NOT_SET;
}

// Tells whether the permissions at `state` include all changes up to `change`.
inline bool Includes(const storage::v1::AccessPosition& state,
                     const storage::v1::AccessPosition& change) {
  return state.history() == change.history() && state.revision() >= change.revision();
}

inline bool IsSame(const storage::v1::AccessPosition& a, const storage::v1::AccessPosition& b) {
  return a.history() == b.history() && a.revision() == b.revision();
}

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_META_ACCESS_KEYS_H_
