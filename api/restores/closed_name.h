// The name NAME@ID, under which a restore reaches a collection that is closed to clients [T-92].
//
// No collection of users has an `@` in its name. The functions are pure.

#ifndef RASPUTIN_API_RESTORES_CLOSED_NAME_H_
#define RASPUTIN_API_RESTORES_CLOSED_NAME_H_

#include <cstdint>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "rasputin/type/v1/collection.pb.h"

namespace rasputin::api {

inline std::string NameWithId(const type::v1::Collection& collection) {
  return absl::StrCat(collection.name(), "@", collection.id());
}

// Returns the name under which calls reach the collection's data.
inline std::string ServedName(const type::v1::Collection& collection) {
  return collection.closed_by() == 0 ? collection.name() : NameWithId(collection);
}

// [R-37] Returns whether a swap has taken a damaged collection out of service.
inline bool IsSetAside(const type::v1::Collection& collection) {
  return collection.has_loss() && collection.loss().name() != collection.name();
}

// Returns whether the collection waits for a restore of its lost ranges, or for an operator who
// accepts their loss.
inline bool IsDamaged(const type::v1::Collection& collection) {
  return collection.has_loss() && !collection.dropping() && !IsSetAside(collection);
}

// A recovery gives this name to a collection whose own is unknown, or belongs to another one.
inline std::string RecoveredName(uint64_t id) { return absl::StrCat("recovered-", id); }

// The name of the client leases begins with an `@`, and keeps it.
inline absl::string_view NameWithoutId(absl::string_view name) {
  return name.substr(0, name.find('@', 1));
}

}  // namespace rasputin::api

#endif  // RASPUTIN_API_RESTORES_CLOSED_NAME_H_
