// Undoes what editors and shells do to a file of ASCII text.
//
// The function is pure. It is no general decoder: it may garble characters beyond ASCII.

#ifndef RASPUTIN_CLIENT_IDENTITY_ASCII_TEXT_H_
#define RASPUTIN_CLIENT_IDENTITY_ASCII_TEXT_H_

#include <string>

#include "absl/strings/str_replace.h"
#include "absl/strings/string_view.h"

namespace rasputin::client {

// Removes byte order marks and the zero bytes of UTF-16 and UTF-32, and turns each carriage return
// into a newline. It does so everywhere, because `cat` and `>>` join files of different encodings.
inline std::string AsciiText(absl::string_view bytes) {
  return absl::StrReplaceAll(bytes, {{absl::string_view("\0", 1), ""},
                                     {"\xEF\xBB\xBF", ""},
                                     {"\xFF\xFE", ""},
                                     {"\xFE\xFF", ""},
                                     {"\r", "\n"}});
}

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_IDENTITY_ASCII_TEXT_H_
