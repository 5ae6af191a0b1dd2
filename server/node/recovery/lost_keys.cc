// See lost_keys.h.

#include "server/node/recovery/lost_keys.h"

#include <optional>
#include <ostream>
#include <string>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "kv/format/item_key.h"
#include "kv/log/log_keys.h"
#include "range/types/descriptor.h"

namespace rasputin::server {
namespace {

// Returns `open` for a bound that is not within the collection.
std::string LostBoundText(const range::RangeDescriptor& range, const std::string& bound,
                          const char* open) {
  const std::string prefix = range::CollectionPrefix(range.collection_id());
  if (!absl::StartsWith(bound, prefix) || bound == prefix) return open;
  const absl::string_view key = range::UserKey(bound);
  const std::optional<kv::ItemKeyParts> item = kv::ParseItemKey(key);
  if (range.collection_type() == 0 || !item.has_value()) {
    return absl::StrCat("'", absl::CHexEscape(key), "'");
  }
  std::string name = absl::StrCat("'", absl::CHexEscape(item->name), "'");
  if (item->position.empty()) return name;
  if (range.collection_type() != type::v1::COLLECTION_TYPE_LOG) return "within " + name;
  const kv::LogKeyParts place = kv::ParseLogPosition(item->position);
  return absl::StrCat(name, " partition ", place.partition, " offset ", place.offset);
}

}  // namespace

void ShowLostRanges(const std::vector<range::NewRange>& ranges, bool are_made, std::ostream* out) {
  for (const range::NewRange& made : ranges) {
    const range::RangeDescriptor& range = made.lost.range();
    *out << "range " << range.range_id() << " HAS LOST ALL ITS REPLICAS";
    if (are_made) {
      *out << ": it begins anew, empty, on store " << range.replicas(0).store_id();
    }
    if (made.lost.collection().empty()) {
      *out << "\n  its collection was dropped, or no survivor has heard of it\n";
      continue;
    }
    *out << "\n  gone: collection " << made.lost.collection() << ", from "
         << LostBoundText(range, range.start_key(), "its start") << " to "
         << LostBoundText(range, range.end_key(), "its end") << "\n";
  }
}

void AdviseOnLostRanges(std::ostream* out) {
  *out << "\nThe collections with lost keys stay closed. Once the cluster serves, bring the keys "
          "back:\n    rasputin restore BACKUP --lost\nWithout a backup, `rasputin collection open "
          "NAME` accepts their loss.\n";
}

}  // namespace rasputin::server
