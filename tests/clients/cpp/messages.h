// Converts between the JSON of the driver's protocol (tests/clients/README.md) and messages.
//
// Most fields have the same name on both sides, so reflection does the work.
// The functions are pure. Input that breaks the protocol ends the process.

#ifndef RASPUTIN_TESTS_CLIENTS_CPP_MESSAGES_H_
#define RASPUTIN_TESTS_CLIENTS_CPP_MESSAGES_H_

#include <cstdint>
#include <initializer_list>
#include <nlohmann/json.hpp>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "google/protobuf/message.h"

namespace rasputin::tests {

using Json = nlohmann::json;
using FieldNames = std::initializer_list<const char*>;

// These read a field of a command. One that is missing is false, 0 or empty.
bool Has(const Json& command, const std::string& name);
uint64_t NumberIn(const Json& command, const std::string& name);
std::string BytesIn(const Json& command, const std::string& name);
const Json& ListIn(const Json& command, const char* name);

// Sets those fields of `message` that the command has.
void Fill(const Json& command, google::protobuf::Message* message);

template <typename Message>
Message MessageOf(const Json& command) {
  Message message;
  Fill(command, &message);
  return message;
}

// Also turns a `prefix` into `start` and `end`.
void FillInterval(const Json& command, google::protobuf::Message* message);

Json Encoded(absl::string_view bytes);
// Returns the named fields of a message, none of which may hold a message other than a map.
Json Pick(const google::protobuf::Message& message, FieldNames names);

template <typename Message>
absl::StatusOr<Json> Pick(const absl::StatusOr<Message>& response, FieldNames names) {
  if (!response.ok()) return response.status();
  return Pick(*response, names);
}

template <typename Messages>
Json PickEach(const Messages& messages, FieldNames names) {
  Json list = Json::array();
  for (const auto& message : messages) list.push_back(Pick(message, names));
  return list;
}

// Returns null or the error.
absl::StatusOr<Json> NoResult(const absl::Status& status);
// `writes` is needed because OutcomeIsUnknown speaks only of writes.
Json ErrorJson(const absl::Status& error, bool writes);
Json AnswerOf(const absl::StatusOr<Json>& result, bool writes);

}  // namespace rasputin::tests

#endif  // RASPUTIN_TESTS_CLIENTS_CPP_MESSAGES_H_
