// Makes, checks and compares the secret that lets a browser see keys, names and stored data.
//
// An address has the secret in its fragment, which browsers send to no server. The page passes it
// on in the header Rasputin-Console, so it is in no access log. The functions are thread-safe.

#ifndef RASPUTIN_API_CONSOLE_CONSOLE_SECRET_H_
#define RASPUTIN_API_CONSOLE_CONSOLE_SECRET_H_

#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace rasputin::api {

// Returns 128 random bits as hexadecimal digits.
absl::StatusOr<std::string> NewConsoleSecret();

// Takes the content of a file, which must be 32 to 128 hexadecimal digits with any blanks around
// them. An error repeats no part of it.
absl::StatusOr<std::string> ParseConsoleSecret(absl::string_view text);

// Nothing matches an empty `secret`. The time that this takes does not tell how much was right.
bool MatchesConsoleSecret(absl::string_view given, absl::string_view secret);

// Returns the URL of the console at HOST:PORT. The secret may be empty.
std::string ConsoleUrl(absl::string_view address, absl::string_view secret);

}  // namespace rasputin::api

#endif  // RASPUTIN_API_CONSOLE_CONSOLE_SECRET_H_
