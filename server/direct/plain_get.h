// Reads the usual form of a GetRequest and writes a GetResponse, without allocating.
//
// Every other form is left to the front end, which alone reports errors. The functions are pure.

#ifndef RASPUTIN_SERVER_DIRECT_PLAIN_GET_H_
#define RASPUTIN_SERVER_DIRECT_PLAIN_GET_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/strings/string_view.h"

namespace rasputin::server {

// The views point into the request.
struct PlainGet {
  absl::string_view collection;
  absl::string_view key;
};

// Returns nullopt unless the request is valid, has its fields in order and allows a read by lease.
std::optional<PlainGet> ParsePlainGet(absl::string_view request);

// Appends the GetResponse for a key that exists. The response for a missing key is empty.
void AppendFoundResponse(uint64_t version, absl::string_view value, std::string* out);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_DIRECT_PLAIN_GET_H_
