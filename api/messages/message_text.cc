// See message_text.h.

#include "api/messages/message_text.h"

#include <glog/logging.h>

#include "absl/strings/ascii.h"
#include "google/protobuf/text_format.h"

namespace rasputin::api {

std::string MessageText(const google::protobuf::Message& message) {
  google::protobuf::TextFormat::Printer printer;
  printer.SetSingleLineMode(true);
  printer.SetExpandAny(true);
  std::string text;
  CHECK(printer.PrintToString(message, &text));
  absl::StripTrailingAsciiWhitespace(&text);
  return text;
}

}  // namespace rasputin::api
