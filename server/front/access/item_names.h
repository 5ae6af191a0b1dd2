// Finds the names by which permissions judge a request on logs, objects or time series.
//
// The functions refuse what another parser could read differently. They are pure, and their results
// point into the message.

#ifndef RASPUTIN_SERVER_FRONT_ACCESS_ITEM_NAMES_H_
#define RASPUTIN_SERVER_FRONT_ACCESS_ITEM_NAMES_H_

#include <cstdint>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "api/wire/flat_fields.h"

namespace rasputin::server {

// Visits the payloads of a field with a length, until `visit` fails.
inline absl::Status ForEachPayload(absl::string_view message, uint32_t field,
                                   absl::FunctionRef<absl::Status(absl::string_view)> visit) {
  const auto malformed = [] {
    return absl::InvalidArgumentError("the request is malformed: send it with a generated stub");
  };
  api::FlatFields fields(message);
  while (fields.Next()) {
    if (fields.tag() >> 3 != field) continue;
    if (fields.tag() != api::BytesTag(field)) return malformed();
    if (absl::Status status = visit(fields.bytes()); !status.ok()) return status;
  }
  return fields.ok() ? absl::OkStatus() : malformed();
}

// Returns the name in a singular field. It is empty if the field is absent.
inline absl::StatusOr<absl::string_view> FindName(absl::string_view message, uint32_t field) {
  absl::string_view name;
  int count = 0;
  const absl::Status status = ForEachPayload(message, field, [&](absl::string_view payload) {
    name = payload;
    if (++count == 1) return absl::OkStatus();
    return absl::InvalidArgumentError("the request gives a name twice: give it once");
  });
  if (!status.ok()) return status;
  return name;
}

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ACCESS_ITEM_NAMES_H_
