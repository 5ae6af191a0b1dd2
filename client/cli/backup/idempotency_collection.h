// The collection in which nodes keep the idempotency keys of all users [T-97].
//
// It is an ordinary collection of the type kv, so a backup saves it together with the writes that
// its rows stand for. The functions are pure.

#ifndef RASPUTIN_CLIENT_CLI_BACKUP_IDEMPOTENCY_COLLECTION_H_
#define RASPUTIN_CLIENT_CLI_BACKUP_IDEMPOTENCY_COLLECTION_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "api/restores/idempotency_name.h"

namespace rasputin::client::backup {

using api::kIdempotencyCollection;

// The collections that one restore brings back under their own names.
struct RestoredTogether {
  uint64_t cluster_id = 0;  // That of the saved cluster.
  std::map<std::string, uint64_t> saved_ids;
};

std::vector<std::string> CollectionsWrittenBy(absl::string_view row);

// Returns whether the write that a saved row stands for comes back with it. Any other row must be
// restored with an empty value, by which nodes know that they cannot tell.
bool VouchesForRestored(absl::string_view row, const RestoredTogether& restored);

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_BACKUP_IDEMPOTENCY_COLLECTION_H_
