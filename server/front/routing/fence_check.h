// Keeps requests away from ranges that have lost their data, and from ranges whose
// collection may have another name than this node believes.
//
// A request executes only at the generation that it names. So its sender has the marks that
// the range has, and can judge for the range. The functions are pure.

#ifndef RASPUTIN_SERVER_FRONT_ROUTING_FENCE_CHECK_H_
#define RASPUTIN_SERVER_FRONT_ROUTING_FENCE_CHECK_H_

#include <optional>

#include "api/route/router.h"
#include "server/front/routing/range_call.h"

namespace rasputin::server {

inline bool IsLostOrFenced(const range::RangeDescriptor& range) {
  return (range.lost_at() | range.fence()) != 0;
}

// Returns the refusal if the call must not go to the range.
std::optional<range::Response> RefuseByFence(const RangeCall& call,
                                             const range::RangeDescriptor& range,
                                             const api::Router& router);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ROUTING_FENCE_CHECK_H_
