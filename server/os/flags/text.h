// Text that comes from outside: whether it is UTF-8, where its blanks end, how it is shown.
//
// What protobuf keeps as a string must be UTF-8: a message with other bytes is written without a
// word and never read again. Pure functions; thread-safe.

#ifndef RASPUTIN_SERVER_OS_FLAGS_TEXT_H_
#define RASPUTIN_SERVER_OS_FLAGS_TEXT_H_

#include <cstddef>
#include <string>

#include "absl/strings/string_view.h"
#include "api/text/utf8.h"

namespace rasputin::server {

using api::FirstCharacter;
using api::IsUtf8;

// The same text if it is UTF-8; what is not stands there as \xNN.
std::string ToUtf8(absl::string_view bytes);

// As ToUtf8, and what nobody sees is escaped, too: control characters, and blanks that are not the
// ordinary one.
std::string Visible(absl::string_view bytes);

// Space, tab and their like, and what web pages and editors put in their place: no-break spaces,
// typographic and invisible ones.
bool IsBlank(char32_t character);

// Without blanks at both ends.
absl::string_view TrimBlanks(absl::string_view text);

// Whether there is a blank or a control character in it.
bool HasBlankOrControl(absl::string_view text);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_OS_FLAGS_TEXT_H_
