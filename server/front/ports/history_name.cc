// See history_name.h.

#include "server/front/ports/history_name.h"

#include <array>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"

namespace rasputin::server {

absl::StatusOr<HistoryName> HistoryName::Parse(absl::string_view text) {
  HistoryName name;
  if (text.empty()) return name;
  // With one separator for both forms, the longer one could be cut short unnoticed.
  const bool has_epoch = absl::StrContains(text, '.');
  const std::vector<absl::string_view> parts =
      absl::StrSplit(text, absl::MaxSplits(has_epoch ? '.' : '/', 5));
  const std::array numbers = {&name.cluster,       &name.collection,  &name.version,
                              &name.epoch.counter, &name.epoch.count, &name.stream};
  bool valid = has_epoch ? parts.size() == numbers.size() : parts.size() == 2 || parts.size() == 3;
  for (size_t i = 0; i < parts.size(); ++i) valid &= absl::SimpleAtoi(parts[i], numbers[i]);
  if (valid && name.cluster != 0) return name;
  return absl::InvalidArgumentError("`history` is malformed: pass that of a response, or none");
}

std::string HistoryName::ToString() const {
  if (cluster == 0) return "";
  if (epoch.count != 0)
    return absl::StrJoin({cluster, collection, version, epoch.counter, epoch.count, stream}, ".");
  return absl::StrCat(cluster, "/", collection, version == 0 ? "" : absl::StrCat("/", version));
}

// Ids only grow. A higher one may mean that this node has yet to learn of the new collection. A
// swap may bring a lower one, whose ranges then disown the version.
bool HistoryName::IsForeignTo(const HistoryName& present) const {
  return cluster != 0 && (cluster != present.cluster || collection < present.collection);
}

std::string OtherClusterText(uint64_t expected, uint64_t present) {
  return absl::StrCat("the history of cluster ", expected,
                      " is gone from this address: another cluster answers, ", present,
                      "; check the endpoints, or discard what you have read and begin anew");
}

}  // namespace rasputin::server
