// Implements range_call.h.

#include "server/front/routing/range_call.h"

#include <string>

#include "absl/strings/str_cat.h"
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

void Restate(range::Outcome outcome, absl::string_view message, range::Response* failure) {
  failure->outcome = outcome;
  const absl::string_view phrase = api::PhraseOf(api::Reason::kNoMajority);
  const size_t at = failure->message.find(phrase.data());
  if (at == std::string::npos) {
    failure->message = std::string(message);
    return;
  }
  failure->message.resize(at + phrase.size());
  if (!message.empty()) absl::StrAppend(&failure->message, "; ", message);
}

range::Response Unreachable(StoreId store) {
  range::Response response;
  response.outcome = range::Outcome::kNotLeader;
  response.message = "store " + std::to_string(store.value()) + " cannot be reached";
  return response;
}

}  // namespace rasputin::server
