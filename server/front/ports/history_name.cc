// See history_name.h.

#include "server/front/ports/history_name.h"

#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"

namespace rasputin::server {

absl::StatusOr<HistoryName> HistoryName::Parse(absl::string_view text) {
  HistoryName name;
  if (text.empty()) return name;
  const std::vector<absl::string_view> parts = absl::StrSplit(text, absl::MaxSplits('/', 2));
  if (parts.size() >= 2 && absl::SimpleAtoi(parts[0], &name.cluster) && name.cluster != 0 &&
      absl::SimpleAtoi(parts[1], &name.collection) &&
      (parts.size() == 2 || absl::SimpleAtoi(parts[2], &name.version))) {
    return name;
  }
  return absl::InvalidArgumentError("`history` is malformed: pass that of a response, or none");
}

std::string HistoryName::ToString() const {
  if (cluster == 0) return "";
  return absl::StrCat(cluster, "/", collection, version == 0 ? "" : absl::StrCat("/", version));
}

std::optional<std::string> HistoryName::WhyForeignTo(const HistoryName& present) const {
  if (cluster == 0) return std::nullopt;
  if (cluster != present.cluster) return OtherClusterText(cluster, present.cluster);
  // Ids only grow. A higher one means that this node has yet to learn of the new collection.
  // A swap may bring a lower one, whose ranges then disown the version.
  if (collection >= present.collection) return std::nullopt;
  return "the history of this position is gone: it belongs to an earlier collection, which was "
         "dropped, lost or swapped out; discard what you have read, and begin with a new snapshot";
}

std::string OtherClusterText(uint64_t expected, uint64_t present) {
  return absl::StrCat("the history of cluster ", expected,
                      " is gone from this address: another cluster answers, ", present,
                      "; check the endpoints, or discard what you have read and begin anew");
}

}  // namespace rasputin::server
