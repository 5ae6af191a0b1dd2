// Names the history to which a position belongs [T-41], in the field `history` of the API.
//
// Clients send back what they got, so the text never changes its meaning. It is a plain value.

#ifndef RASPUTIN_SERVER_FRONT_PORTS_HISTORY_NAME_H_
#define RASPUTIN_SERVER_FRONT_PORTS_HISTORY_NAME_H_

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace rasputin::server {

struct HistoryName {
  // A counter in the meta range had reached this count [T-93]. Every cluster has reached 0.
  struct Epoch {
    uint64_t counter = 0;
    uint64_t count = 0;
  };

  // Returns INVALID_ARGUMENT unless ToString has made the text.
  static absl::StatusOr<HistoryName> Parse(absl::string_view text);
  // Returns "CLUSTER/COLLECTION", with "/VERSION" if there is one. With an epoch, it returns all
  // six numbers, joined by dots. It is empty without a cluster.
  std::string ToString() const;
  // Returns true if the name surely does not belong to `present`.
  bool IsForeignTo(const HistoryName& present) const;

  uint64_t cluster = 0;  // With 0, a position names no history, and fits any.
  uint64_t collection = 0;
  uint64_t version = 0;  // An offset of a log was valid at this version.
  Epoch epoch{};
  uint64_t stream = 0;  // With an epoch, the CRC-32C of the name of that offset's stream.
};

inline constexpr char kOtherCollectionText[] =
    "the history of this position is gone: it belongs to another or an earlier collection, which "
    "may have been dropped, lost or swapped out; check the collection's name, or discard what you "
    "have read and begin with a new snapshot";

// Tells the user that he has reached another cluster than he expects.
std::string OtherClusterText(uint64_t expected, uint64_t present);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_PORTS_HISTORY_NAME_H_
