// Decodes and checks the requests of the admin services, and builds their responses.
//
// The functions are pure and thread-safe. KvService reads its requests with kv/pairs/fields.h
// instead.

#ifndef RASPUTIN_SERVER_FRONT_CALLS_ADMIN_MESSAGE_H_
#define RASPUTIN_SERVER_FRONT_CALLS_ADMIN_MESSAGE_H_

#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "api/route/router.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/calls/strict_request.h"
#include "server/front/ports/ports.h"

namespace rasputin::server {

// Returns INVALID_ARGUMENT in the cases that strict_request.h lists.
template <typename Message>
absl::StatusOr<Message> DecodeRequest(const absl::Cord& request) {
  Message message;
  const absl::Status parsed = ParseRequest(std::string(request), &message);
  if (!parsed.ok()) return parsed;
  return message;
}

template <typename Message>
CallResult OkResult(const Message& response) {
  CallResult result;
  result.body = absl::Cord(response.SerializeAsString());
  return result;
}

// Returns INVALID_ARGUMENT if a key in a request is too long.
absl::Status CheckKey(const std::string& key);

// Returns the range together with the leader that `router` knows for it.
admin::v1::RangeRoute RouteOf(const range::RangeDescriptor& range, const api::Router& router);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_ADMIN_MESSAGE_H_
