// Rewrites the field `prefix` of an encoded request into the bounds of its interval.
//
// The check of permissions and the front end both begin with this step. So they see the same
// interval, and no other node and no log entry ever gets a prefix. The function is pure.

#ifndef RASPUTIN_SERVER_FRONT_ACCESS_PREFIXES_H_
#define RASPUTIN_SERVER_FRONT_ACCESS_PREFIXES_H_

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "server/front/access/rules.h"

namespace rasputin::server {

// Returns INVALID_ARGUMENT if a prefix is given twice, or together with a bound. A request without
// a prefix stays as it is, and is not copied.
absl::Status ExpandPrefixes(Demand demand, absl::Cord* request);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ACCESS_PREFIXES_H_
