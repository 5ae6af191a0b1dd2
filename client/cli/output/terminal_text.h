// Escapes what would let a text steer a terminal, or disguise itself there.
//
// These are the control characters of C0 and C1 except line feed and tab, DEL, the marks, overrides
// and isolates of direction, the separators of lines and paragraphs, and bytes that are not UTF-8.
// Bytes and C0 become \xNN. The others become \uNNNN, so that JSON keeps its meaning.

#ifndef RASPUTIN_CLIENT_CLI_OUTPUT_TERMINAL_TEXT_H_
#define RASPUTIN_CLIENT_CLI_OUTPUT_TERMINAL_TEXT_H_

#include <string>

#include "absl/strings/string_view.h"

namespace rasputin::client {

// The function is pure, and changes nothing when it is applied again.
std::string EscapeForTerminal(absl::string_view bytes);

// Escapes a text whose pieces may end within a character. The class is not thread-safe.
class TerminalText {
 public:
  // Returns what can be shown now. It keeps up to three bytes for the next call.
  std::string Add(absl::string_view bytes);
  // Returns the rest at the end of the text.
  std::string Finish();

 private:
  std::string unfinished_;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_OUTPUT_TERMINAL_TEXT_H_
