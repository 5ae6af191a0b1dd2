// See admin_message.h.

#include "server/front/calls/admin_message.h"

#include <cstddef>

namespace rasputin::server {

absl::Status CheckKey(const std::string& key) {
  constexpr size_t kKeyBytesMax = 8 << 10;
  if (key.size() <= kKeyBytesMax) return absl::OkStatus();
  return absl::InvalidArgumentError("the key has " + std::to_string(key.size()) +
                                    " bytes; at most 8192 are allowed");
}

admin::v1::RangeRoute RouteOf(const range::RangeDescriptor& range, const api::Router& router) {
  admin::v1::RangeRoute route;
  *route.mutable_range() = range;
  route.set_leader_store_id(router.Leader(range.range_id()));
  return route;
}

}  // namespace rasputin::server
