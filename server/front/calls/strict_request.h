// Decodes a request, and refuses fields that this version does not know.
//
// Protobuf skips unknown fields, but such a field may be a condition on which the client relies.
// The function is pure and thread-safe. KvService has a parser of its own with the same rules
// (kv/pairs/request_parser.h).

#ifndef RASPUTIN_SERVER_FRONT_CALLS_STRICT_REQUEST_H_
#define RASPUTIN_SERVER_FRONT_CALLS_STRICT_REQUEST_H_

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "google/protobuf/message.h"

namespace rasputin::server {

// Returns INVALID_ARGUMENT if `encoded` does not parse, or if a field at any depth is unknown, has
// the wrong type, or is singular but given twice. The error names the field. Requests of other
// nodes (rasputin.peer) may have unknown fields, because those nodes are newer during an upgrade.
absl::Status ParseRequest(absl::string_view encoded, google::protobuf::Message* request);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_STRICT_REQUEST_H_
