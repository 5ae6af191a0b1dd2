// Takes the lines that protobuf would write to standard error.
//
// They can quote keys and values, and anybody can cause one with each request. Since version 22,
// protobuf writes to Abseil's log, so the lines of other libraries that use that log are taken too.

#ifndef RASPUTIN_API_MESSAGES_PROTOBUF_LOG_H_
#define RASPUTIN_API_MESSAGES_PROTOBUF_LOG_H_

#include "absl/strings/string_view.h"

namespace rasputin::api {

struct ProtobufLine {
  bool is_fatal = false;  // The process ends after this line.
  absl::string_view file;
  int line = 0;
  absl::string_view text;
};

// From now on `take` gets all lines of the process, on the threads that cause them. Only a program
// may call this, never a library. Thread-safe.
void RedirectProtobufLog(void (*take)(const ProtobufLine&));

}  // namespace rasputin::api

#endif  // RASPUTIN_API_MESSAGES_PROTOBUF_LOG_H_
