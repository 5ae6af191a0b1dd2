// See disowned_writes.h.

#include "client/cli/backup/disowned_writes.h"

#include <algorithm>

#include "api/wire/flat_fields.h"
#include "client/cli/backup/idempotency_collection.h"
#include "rasputin/txn/v1/txn.pb.h"

namespace rasputin::client::backup {

absl::StatusOr<bool> DisownedWrites::Concern(absl::string_view row, uint64_t version) {
  // A row that was restored or filled in is younger than its write, whose answer follows its head.
  api::FlatFields head(row);
  if (txn::v1::CommitResponse answer;
      head.Next() && answer.ParseFromString(std::string(row.substr(head.encoded().size()))) &&
      answer.version() != 0)
    version = std::min(version, answer.version());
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
