// Finds the keys that exist at the end of etcd's history, in bounded memory.
//
// etcd stores changes in the order of their revisions. They are sorted by 128 bits of the SHA-256
// of their keys, so that those of one key meet. The last ones are then sorted by their places, so
// that the snapshot is read from front to back. Errors are those of the scratch file. Calls block,
// and the class is not thread-safe.

#ifndef RASPUTIN_API_ETCD_SNAPSHOT_LIVE_KEYS_H_
#define RASPUTIN_API_ETCD_SNAPSHOT_LIVE_KEYS_H_

#include <cstdint>
#include <optional>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "api/etcd_snapshot/external_sorter.h"
#include "api/etcd_snapshot/scratch_file.h"
#include "api/etcd_snapshot/sha256.h"

namespace rasputin::api::etcd {

class LiveKeys {
 public:
  struct Change {
    uint64_t offset = 0;  // Its encoded form lies there in the snapshot.
    uint32_t bytes = 0;   // This is the size of that form, and 0 for a deletion.
    uint32_t key_bytes = 0;
    uint32_t value_bytes = 0;
    uint32_t is_orphaned = 0;  // It is 1 if the key's lease is missing.
  };

  // The file must outlive the object.
  explicit LiveKeys(ScratchFile* scratch);

  // Changes must come in their order.
  absl::Status Add(absl::string_view key, const Change& change);
  // Ends the adding, and shows the last change of each key that exists.
  absl::Status Settle(absl::FunctionRef<absl::Status(const Change&)> visit);
  // Shows the places of those changes in ascending order. It needs Settle, and may be repeated.
  absl::Status ForEach(absl::FunctionRef<absl::Status(uint64_t offset, uint64_t bytes)> visit);

 private:
  Sha256 hash_;
  std::optional<ExternalSorter> by_key_;  // Settle frees it.
  ExternalSorter by_place_;
};

}  // namespace rasputin::api::etcd

#endif  // RASPUTIN_API_ETCD_SNAPSHOT_LIVE_KEYS_H_
