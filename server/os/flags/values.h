// Values as people type them: true and false, numbers with units, quotes, comments behind them.
//
// What may mean two things (1,000 or 32MB) is refused with the reason, never guessed. Pure
// functions; thread-safe.

#ifndef RASPUTIN_SERVER_OS_FLAGS_VALUES_H_
#define RASPUTIN_SERVER_OS_FLAGS_VALUES_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"

namespace rasputin::server {

// true, yes, on, 1 and their opposites, in any letter case. nullopt: none of them.
std::optional<bool> ParseSwitch(absl::string_view text);

// What a number without a unit counts.
enum class Unit : uint8_t { kCount, kBytes, kMicroseconds, kMilliseconds, kSeconds, kMillicores };

struct ParsedNumber {
  std::optional<uint64_t> value;
  std::string hint;  // Without a value, maybe: what to write instead.
};

// A whole number, in groups of digits if one likes (1_000, 1 000), as programs write it
// (1.6777216e+07), or with a unit that says how much it is (32MiB, 5m).
ParsedNumber ParseNumber(absl::string_view text, Unit unit);

// Without the quotes that a value stands in, if it does.
absl::string_view Unquoted(absl::string_view value);

// Without a comment: from a # that begins the value or stands behind a blank, unless in quotes.
absl::string_view WithoutComment(absl::string_view value);

// A name of a flag as the table writes it: hyphens for whatever looks like one, small letters.
std::string NormalizedName(absl::string_view name);

// The name that was probably meant; empty: none is near.
std::string NearestName(absl::string_view name, const std::vector<std::string>& names);

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_OS_FLAGS_VALUES_H_
