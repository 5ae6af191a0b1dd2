// See idempotency_collection.h. The server's idempotency_row.h describes the rows.

#include "client/backup/idempotency_collection.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "api/wire/flat_fields.h"

namespace rasputin::client::backup {

// The second half repeats the nodes' own rule, for the ids of the saved cluster.
bool VouchesForRestored(absl::string_view row, const RestoredTogether& restored) {
  enum { kHead = 1, kSetting = 3, kCollection = 4 };
  const absl::string_view head = api::FindBytes(row, kHead);
  uint64_t newest = 0;
  for (api::FlatFields fields(head); fields.Find(kCollection);) {
    const auto saved = restored.saved_ids.find(std::string(fields.bytes()));
    if (saved == restored.saved_ids.end()) return false;
    newest = std::max(newest, saved->second);
  }
  const auto rows = restored.saved_ids.find(kIdempotencyCollection);
  if (rows == restored.saved_ids.end()) return false;
  return newest < rows->second ||
         api::FindBytes(head, kSetting) ==
             absl::StrCat(restored.cluster_id, " ", rows->second, " ", newest);
}

}  // namespace rasputin::client::backup
