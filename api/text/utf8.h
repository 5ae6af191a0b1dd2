// Decodes UTF-8 as RFC 3629, section 4, defines it.
//
// Overlong forms, surrogates and numbers beyond U+10FFFF are invalid. The functions are pure.

#ifndef RASPUTIN_API_TEXT_UTF8_H_
#define RASPUTIN_API_TEXT_UTF8_H_

#include <cstddef>

#include "absl/strings/string_view.h"

namespace rasputin::api {

// Sets `character` to the one that `bytes` begin with, and returns its length. Returns 0 if they
// are empty or begin with no valid character.
size_t FirstCharacter(absl::string_view bytes, char32_t* character);

bool IsUtf8(absl::string_view bytes);

}  // namespace rasputin::api

#endif  // RASPUTIN_API_TEXT_UTF8_H_
