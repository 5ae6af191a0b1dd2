// Copies the position of a group of readers into a request.
//
// The call for logs and the commit have messages of different types with the same fields.

#ifndef RASPUTIN_CLIENT_C_SRC_LOG_POSITIONS_H_
#define RASPUTIN_CLIENT_C_SRC_LOG_POSITIONS_H_

#include "client/c/include/rasputin.h"
#include "client/c/src/arguments.h"

namespace rasputin::client::c {

template <typename Request>
Request RequestTo(const rasputin_stream& stream, Arguments* arguments) {
  Request request;
  request.set_collection(arguments->Collection(stream.collection));
  request.set_stream(arguments->Key(stream.name, "the name of the stream"));
  return request;
}

template <typename Request>
Request PositionOf(const rasputin_log_position* position, Arguments* arguments) {
  arguments->NotNull(position, "the position");
  const rasputin_log_position& given = arguments->Options(position);
  auto request = RequestTo<Request>(given.stream, arguments);
  request.set_partition(given.partition);
  request.set_group(arguments->Text(given.group, "the name of the group"));
  request.set_next_offset(given.next_offset);
  request.set_claim(given.claim);
  if (IsPresent(given.expected_offset)) request.set_expected_offset(given.expected_offset.value);
  return request;
}

}  // namespace rasputin::client::c

#endif  // RASPUTIN_CLIENT_C_SRC_LOG_POSITIONS_H_
