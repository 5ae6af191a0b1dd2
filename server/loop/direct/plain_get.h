// Reads the usual form of a GetRequest and writes a GetResponse, without allocating.
//
// Every other form is left to the front end, which alone reports errors. The functions are pure.

#ifndef RASPUTIN_SERVER_LOOP_DIRECT_PLAIN_GET_H_
#define RASPUTIN_SERVER_LOOP_DIRECT_PLAIN_GET_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/strings/string_view.h"
#include "kv/format/key.h"

namespace rasputin::server {

// The views point into the request.
struct PlainGet {
  absl::string_view collection;
  absl::string_view key;
};

// Returns nullopt unless the request is valid, has its fields in order and allows a read by lease.
std::optional<PlainGet> ParsePlainGet(absl::string_view request);

// Appends the GetResponse for `row`, or for a missing key if that is null. The range was complete
// up to `floor` before the row was read.
void AppendGetResponse(const kv::RowView* row, uint64_t floor, std::string* out);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_LOOP_DIRECT_PLAIN_GET_H_
