// Decodes hexadecimal digits.
//
// The supported versions of Abseil share no function for this that is not deprecated.

#ifndef RASPUTIN_API_TEXT_HEX_H_
#define RASPUTIN_API_TEXT_HEX_H_

#include <optional>
#include <string>

#include "absl/strings/string_view.h"

namespace rasputin::api {

// Returns nothing unless there are two digits, of either case, for each byte.
std::optional<std::string> BytesOfHex(absl::string_view digits);

}  // namespace rasputin::api

#endif  // RASPUTIN_API_TEXT_HEX_H_
