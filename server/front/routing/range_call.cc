// Implements range_call.h.

#include "server/front/routing/range_call.h"

#include <string>

#include "absl/strings/string_view.h"

namespace rasputin::server {

void ParseAnswer(bool mutates, RangeAnswer* answer, google::protobuf::MessageLite* message) {
  if (!answer->ok()) return;
  const absl::string_view body = answer->response.body.Flatten();
  if (message->ParseFromArray(body.data(), static_cast<int>(body.size()))) return;
  message->Clear();
  answer->response = range::Refuse(
      mutates ? range::Outcome::kOutcomeUnknown : range::Outcome::kDataLoss,
      "a store sent an answer that cannot be read: run `rasputin doctor`, and report this");
}

range::Response Unreachable(StoreId store) {
  range::Response response;
  response.outcome = range::Outcome::kNotLeader;
  response.message = "store " + std::to_string(store.value()) + " cannot be reached";
  return response;
}

}  // namespace rasputin::server
