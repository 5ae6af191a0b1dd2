// Turns messages into protobuf's JSON mapping, with the protos' own field names and with defaults.
//
// Protobuf's json_util prints it. The functions are thread-safe.

#ifndef RASPUTIN_API_CONSOLE_PROTO_JSON_H_
#define RASPUTIN_API_CONSOLE_PROTO_JSON_H_

#include <cstddef>
#include <optional>
#include <string>

#include "absl/strings/string_view.h"
#include "google/protobuf/message.h"

namespace rasputin::api {

// Says whether a field is written.
using FieldFilter = bool (*)(const google::protobuf::FieldDescriptor& field);

// Returns nullopt if the text would be longer than `bytes_max`, or a value has no form in JSON.
// With a null filter, all fields are written.
std::optional<std::string> ProtoToJson(const google::protobuf::Message& message, FieldFilter filter,
                                       size_t bytes_max);

// Returns a JSON string. Each byte that is not part of valid UTF-8 becomes a question mark.
std::string QuoteForJson(absl::string_view text);

// Parses like ParseFromString. That refuses a whole message for one string that is not valid UTF-8,
// while this function repairs the string as QuoteForJson does.
bool ParseRepairingText(std::string encoded, google::protobuf::Message* message);

}  // namespace rasputin::api

#endif  // RASPUTIN_API_CONSOLE_PROTO_JSON_H_
