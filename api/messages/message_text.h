// Writes a message in protobuf's text format, for texts that are compared, hashed or parsed.
//
// ShortDebugString will not do for those: newer versions of protobuf begin it with a random word.

#ifndef RASPUTIN_API_MESSAGES_MESSAGE_TEXT_H_
#define RASPUTIN_API_MESSAGES_MESSAGE_TEXT_H_

#include <string>

#include "google/protobuf/message.h"

namespace rasputin::api {

// Returns one line, such as `key: "a" limit: 7`.
std::string MessageText(const google::protobuf::Message& message);

}  // namespace rasputin::api

#endif  // RASPUTIN_API_MESSAGES_MESSAGE_TEXT_H_
