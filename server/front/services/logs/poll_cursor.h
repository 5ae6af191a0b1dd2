// What a member of a group carries from one Poll to the next: where to look for records.
//
// A cursor comes from the client and holds only hints. A wrong one can delay that member's records
// until its next balancing, but claims and positions are always read. This is a plain value.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_LOGS_POLL_CURSOR_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_LOGS_POLL_CURSOR_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/strings/string_view.h"

namespace rasputin::server {

struct PollCursor {
  // The partitions [first, end), whose heads lie in one range. Some may belong to other members.
  struct Span {
    uint32_t first = 0;
    uint32_t end = 0;
    // The member had no records there at this version. With 0 it may have some.
    uint64_t idle_at = 0;
  };

  // Returns the default cursor unless Encode has made the bytes for the same `owner`, and they fit
  // this many partitions.
  static PollCursor Decode(absl::string_view bytes, absl::string_view owner, uint32_t partitions);
  std::string Encode(absl::string_view owner) const;

  // Sets `claims` and `spans` from the member's partitions, which ascend.
  void Divide(const std::vector<uint32_t>& own, absl::FunctionRef<uint64_t(uint32_t)> range_of);

  // All claims of the group were read at this wall time. With 0, the next call reads them again.
  uint64_t balanced_at_ms = 0;
  uint32_t claims = 0;      // The member had this many then.
  uint32_t next = 0;        // The deliveries begin at this partition.
  std::vector<Span> spans;  // They ascend and do not overlap.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_LOGS_POLL_CURSOR_H_
