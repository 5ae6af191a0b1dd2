// See disowned_writes.h.

#include "client/backup/disowned_writes.h"

#include "client/backup/idempotency_collection.h"

namespace rasputin::client::backup {

absl::StatusOr<bool> DisownedWrites::Concern(absl::string_view row, uint64_t version) {
  for (const std::string& collection : CollectionsWrittenBy(row)) {
    Known& known = known_[collection];
    if (version > known.disowned_up_to && version < known.owned_from) {
      const absl::StatusOr<bool> is_disowned = ask_(collection, version);
      if (!is_disowned.ok()) return is_disowned;
      (*is_disowned ? known.disowned_up_to : known.owned_from) = version;
    }
    if (version <= known.disowned_up_to) return true;
  }
  return false;
}

}  // namespace rasputin::client::backup
