// The objects and logs that lack data in the cluster, as they can after a recovery [T-104].
//
// A copier saves a record for each hole, and goes on. To a loader, that is a deletion of the
// object, or a trim of the partition to the end of the gap. The class is not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_BACKUP_HOLES_H_
#define RASPUTIN_CLIENT_CLI_BACKUP_HOLES_H_

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "client/cli/archive/manifest.h"
#include "client/cli/archive/record.h"

namespace rasputin::client::backup {

using archive::v1::Hole;

Record RecordOfHole(const Hole& hole, uint64_t version);
// The record must be one of an object or a log.
bool IsHole(const Record& record);

// Follows the records of one collection, and knows which items are broken after them.
class Holes {
 public:
  explicit Holes(type::v1::CollectionType type) : type_(type) {}
  // Begins with the holes that the collection has at `complete_to`.
  explicit Holes(const SavedCollection& saved);

  void Add(const Record& record);
  // Returns at most one for each object or partition.
  std::vector<Hole> List() const;

 private:
  type::v1::CollectionType type_;
  std::map<std::pair<std::string, uint32_t>, Hole> holes_;
};

// Returns whether something has broken between the two lists of one collection's holes.
template <typename Later, typename Earlier>
bool HasNewHole(const Later& later, const Earlier& earlier) {
  return std::ranges::any_of(later, [&earlier](const Hole& hole) {
    return std::ranges::none_of(earlier, [&hole](const Hole& known) {
      return known.name() == hole.name() && known.partition() == hole.partition() &&
             known.end_offset() == hole.end_offset();
    });
  });
}

// Returns a clause that names the broken item.
std::string HoleText(const std::string& collection, const Hole& hole);
// Returns a sentence that says what a restore leaves out because of the hole.
std::string UnrestoredHoleText(const std::string& collection, const Hole& hole);

// These give DATA_LOSS if the last restore point has a broken item, or lacks a damaged collection.
// They name no item, because the cluster shows the text to other users.
absl::Status CheckNoHoles(const Manifest& manifest);
absl::Status CheckNoneDamaged(const Manifest& manifest);
absl::Status CheckWhole(const Manifest& manifest);

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_BACKUP_HOLES_H_
