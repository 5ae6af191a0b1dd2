// Names the history to which a position belongs [T-41], in the field `history` of the API.
//
// Clients send back what they got, so the text never changes its meaning. It is a plain value.

#ifndef RASPUTIN_SERVER_FRONT_PORTS_HISTORY_NAME_H_
#define RASPUTIN_SERVER_FRONT_PORTS_HISTORY_NAME_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace rasputin::server {

struct HistoryName {
  // Returns INVALID_ARGUMENT unless ToString has made the text.
  static absl::StatusOr<HistoryName> Parse(absl::string_view text);
  // Returns "CLUSTER/COLLECTION", with "/VERSION" if there is one. It is empty without a cluster.
  std::string ToString() const;
  // Tells the user why a position with this name does not belong to `present`, if it does not.
  std::optional<std::string> WhyForeignTo(const HistoryName& present) const;

  uint64_t cluster = 0;  // With 0, a position names no history, and fits any.
  uint64_t collection = 0;
  uint64_t version = 0;  // An offset of a log was valid at this version.
};

// Tells the user that he has reached another cluster than he expects.
std::string OtherClusterText(uint64_t expected, uint64_t present);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_PORTS_HISTORY_NAME_H_
