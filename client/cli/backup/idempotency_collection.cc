// See idempotency_collection.h. The server's idempotency_row.h describes the rows.

#include "client/cli/backup/idempotency_collection.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "api/wire/flat_fields.h"

namespace rasputin::client::backup {

namespace {

enum RowField : uint8_t { kRowHead = 1, kRowSetting = 3, kRowCollection = 4 };

}  // namespace

std::vector<std::string> CollectionsWrittenBy(absl::string_view row) {
  std::vector<std::string> names;
  for (api::FlatFields fields(api::FindBytes(row, kRowHead)); fields.Find(kRowCollection);)
    names.emplace_back(fields.bytes());
  return names;
}

// The second half repeats the nodes' own rule, for the ids of the saved cluster.
bool VouchesForRestored(absl::string_view row, const RestoredTogether& restored) {
  uint64_t newest = 0;
  for (const std::string& name : CollectionsWrittenBy(row)) {
    const auto saved = restored.saved_ids.find(name);
    if (saved == restored.saved_ids.end()) return false;
    newest = std::max(newest, saved->second);
  }
  const auto rows = restored.saved_ids.find(kIdempotencyCollection);
  if (rows == restored.saved_ids.end()) return false;
  return newest < rows->second ||
         api::FindBytes(api::FindBytes(row, kRowHead), kRowSetting) ==
             absl::StrCat(restored.cluster_id, " ", rows->second, " ", newest);
}

}  // namespace rasputin::client::backup
