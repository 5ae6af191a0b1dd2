// Finds and removes what lost ranges have left of objects and logs.
//
// An item that lies wholly in lost ranges is simply gone, so only those at their bounds are read.
// Series and the lanes of their journal are never split, and need nothing. Removing can be repeated
// after any step. The functions keep no state.

#ifndef RASPUTIN_CLIENT_CLI_BACKUP_BROKEN_ITEMS_H_
#define RASPUTIN_CLIENT_CLI_BACKUP_BROKEN_ITEMS_H_

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "client/cli/backup/cluster.h"
#include "rasputin/object/v1/object.pb.h"
#include "rasputin/type/v1/collection.pb.h"

namespace rasputin::client::backup {

using LostKeyList = google::protobuf::RepeatedPtrField<service::LostKeys>;

// A bound of a range in a collection of items. The READMEs of kv/log and kv/object give its bytes.
struct ItemPlace {
  std::string name;
  bool is_inside = false;  // Rows of the item may lie on both sides.
  uint32_t partition = 0;  // Only a log has one.
  uint64_t offset = 0;     // It counts the records of a partition, or the bytes of an upload.
};
// Returns nullopt if the bound names no item, as an open one does.
std::optional<ItemPlace> ParseItemPlace(absl::string_view bound);

// A partition that has lost its end, or has to begin at `before` because of a gap.
struct BrokenPartition {
  std::string stream;
  uint32_t partition = 0;
  uint64_t oldest = 0;
  uint64_t before = 0;        // Without a gap, it equals `oldest`.
  bool has_lost_end = false;  // Its groups' positions are lost too.
  std::set<std::string> groups_without_baseline;
};

struct BrokenItems {
  std::vector<object::v1::ObjectInfo> objects;  // They lack bytes.
  std::vector<BrokenPartition> partitions;
};

// The collection must be closed. This changes nothing.
absl::StatusOr<BrokenItems> FindBrokenItems(Cluster* cluster,
                                            const type::v1::Collection& collection,
                                            const LostKeyList& lost);
// The loss must have been accepted.
absl::Status RemoveBrokenItems(Cluster* cluster, const type::v1::Collection& collection,
                               const BrokenItems& items);

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_BACKUP_BROKEN_ITEMS_H_
