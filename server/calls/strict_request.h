// Decoding of requests that refuses what this version does not know.
//
// Protobuf passes over unknown fields, and what it passes over may be the condition without which
// the client would not have asked. Pure; thread-safe. KvService has a parser of its own
// (kv/pairs/request_parser.h) with the same rules.

#ifndef RASPUTIN_SERVER_CALLS_STRICT_REQUEST_H_
#define RASPUTIN_SERVER_CALLS_STRICT_REQUEST_H_

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "google/protobuf/message.h"

namespace rasputin::server {

// INVALID_ARGUMENT: `encoded` is no such message, or it, or a message within it, has a field that
// is unknown, of another type, or given twice though it is single; the text names the field.
// Requests of other nodes (rasputin.peer) may have unknown fields: they are newer during an
// upgrade.
absl::Status ParseRequest(absl::string_view encoded, google::protobuf::Message* request);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_CALLS_STRICT_REQUEST_H_
