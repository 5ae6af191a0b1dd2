// Values as people type them: true and false, numbers with units, quotes, comments behind them.
//
// What may mean two things (1,000 or 32MB) is refused with the reason, never guessed. Pure
// functions; thread-safe.

#ifndef RASPUTIN_SERVER_OS_FLAGS_VALUES_H_
#define RASPUTIN_SERVER_OS_FLAGS_VALUES_H_

#include <optional>
#include <string>

#include "absl/strings/string_view.h"
#include "api/text/nearest_name.h"
#include "api/text/quantities.h"

namespace rasputin::server {

// true, yes, on, 1 and their opposites, in any letter case. nullopt: none of them.
std::optional<bool> ParseSwitch(absl::string_view text);

using api::NearestName;
using api::ParsedNumber;
using api::Unit;

// Works like api::ParseQuantity, and also takes typographic blanks and apostrophes.
ParsedNumber ParseNumber(absl::string_view text, Unit unit);

// Without the quotes that a value stands in, if it does.
absl::string_view Unquoted(absl::string_view value);

// Without a comment: from a # that begins the value or stands behind a blank, unless in quotes.
absl::string_view WithoutComment(absl::string_view value);

// Tells whether a path, host or label still has syntax that a settings file does not know: a quote
// without its partner, a list in brackets, ~ or $, another kind of comment, or a further setting.
bool HasStraySyntax(absl::string_view value);

// A name of a flag as the table writes it: hyphens for whatever looks like one, small letters.
std::string NormalizedName(absl::string_view name);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_OS_FLAGS_VALUES_H_
