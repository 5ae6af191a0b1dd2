// Builds the call for one step of a split, a merge or a drop.
//
// All those steps may be executed twice without harm. The function is pure and thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_RANGE_CHANGES_RANGE_COMMAND_H_
#define RASPUTIN_SERVER_FRONT_RANGE_CHANGES_RANGE_COMMAND_H_

#include <string>
#include <utility>

#include "absl/strings/cord.h"
#include "server/front/routing/dispatcher.h"

namespace rasputin::server {

// Returns a repeatable mutation of the range that holds `full_key`.
template <typename Message>
RangeCall RangeCommand(kv::Operation operation, std::string full_key, const Message& body,
                       Instant deadline) {
  RangeCall call;
  call.operation = operation;
  call.body = absl::Cord(body.SerializeAsString());
  call.first_key = std::move(full_key);
  call.mutates = true;
  call.repeatable = true;
  call.deadline = deadline;
  return call;
}

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_RANGE_CHANGES_RANGE_COMMAND_H_
