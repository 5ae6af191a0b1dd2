// The position of a subscriber, and the text that clients save for it [T-124].
//
// The text is stored by clients and by named subscribers, so its format never changes. It is a
// plain value. server/front/history/positions.h judges whether a position belongs to this cluster.

#ifndef RASPUTIN_SERVER_FRONT_PORTS_FEED_POSITION_H_
#define RASPUTIN_SERVER_FRONT_PORTS_FEED_POSITION_H_

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "server/front/ports/history_name.h"

namespace rasputin::server {

struct FeedPosition {
  // Returns INVALID_ARGUMENT unless ToString has made the text.
  static absl::StatusOr<FeedPosition> Parse(absl::string_view text);
  // Returns a format byte, the numbers as varints and their CRC-32C, in the base64 of URLs.
  std::string ToString() const;

  HistoryName history;  // Its version is the checkpoint.
  uint64_t origin = 0;  // The subscriber began with the state at this version [T-122].
  uint64_t claim = 0;   // Names the stream of a named subscriber [T-125]. Others have 0.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_PORTS_FEED_POSITION_H_
