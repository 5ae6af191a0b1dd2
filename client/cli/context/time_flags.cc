// See time_flags.h.

#include "client/cli/context/time_flags.h"

#include <optional>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/strip.h"
#include "absl/time/time.h"
#include "client/versions.h"

namespace rasputin::client {
namespace {

constexpr uint32_t kDaysMax = 36500;
// This is in 2001. Seconds, milliseconds and microseconds since 1970 are all smaller numbers.
constexpr uint64_t kVersionMin = VersionAtMs(1'000'000'000'000);
// Nanoseconds since 1970 are larger than the versions of the next 400 years.
constexpr uint64_t kVersionMax = 1'000'000'000'000'000'000;

// A time without a zone is refused, because it would name another moment on each machine.
std::optional<uint64_t> ParseDateMs(absl::string_view typed) {
  const std::string text = absl::StrReplaceAll(
      absl::AsciiStrToUpper(typed), {{"UTC", "Z"}, {"GMT", "Z"}, {"T", " "}, {",", "."}});
  for (const char* format : {"%E4Y-%m-%d %H:%M:%E*S %Ez", "%E4Y-%m-%d %H:%M %Ez"}) {
    absl::Time time;
    if (absl::ParseTime(format, text, &time, nullptr) && time > absl::UnixEpoch()) {
      return static_cast<uint64_t>(absl::ToUnixMillis(time));
    }
  }
  return std::nullopt;
}

std::optional<uint64_t> ParseVersion(absl::string_view text, uint64_t now_ms) {
  // JSON has versions in quotes.
  if (absl::ConsumePrefix(&text, "\"") && !absl::ConsumeSuffix(&text, "\"")) return std::nullopt;
  if (uint64_t version = 0; absl::SimpleAtoi(text, &version)) return version;
  if (absl::ConsumePrefix(&text, "-")) {
    const std::optional<uint64_t> ago = ParseMilliseconds(text);
    if (!ago.has_value() || *ago > now_ms) return std::nullopt;
    return VersionAtMs(now_ms - *ago);
  }
  const std::optional<uint64_t> ms = ParseDateMs(text);
  if (!ms.has_value()) return std::nullopt;
  return VersionAtMs(*ms);
}

}  // namespace

std::optional<uint64_t> ParseMilliseconds(absl::string_view typed) {
  // A capital M often means months.
  if (absl::EndsWith(typed, "M")) return std::nullopt;
  std::string text = absl::StrReplaceAll(absl::AsciiStrToLower(typed), {{" ", ""}});
  uint32_t days = 0;
  if (const size_t unit = text.find('d'); unit != std::string::npos) {
    if (!absl::SimpleAtoi(text.substr(0, unit), &days)) return std::nullopt;
    text = "0s" + text.substr(unit + 1);
  }
  absl::Duration time;
  if (!absl::ParseDuration(text, &time)) return std::nullopt;
  time += days * absl::Hours(24);
  const bool too_short = time != absl::ZeroDuration() && time < absl::Milliseconds(1);
  if (too_short || time > kDaysMax * absl::Hours(24)) return std::nullopt;
  return static_cast<uint64_t>(absl::ToInt64Milliseconds(time));
}

absl::StatusOr<uint64_t> VersionFlag(const CommandLine& line, const std::string& flag,
                                     uint64_t now_ms) {
  if (!line.Has(flag)) return uint64_t{0};
  const std::string text = line.Text(flag);
  const uint64_t version = ParseVersion(absl::StripAsciiWhitespace(text), now_ms).value_or(0);
  if (version >= kVersionMin && version < kVersionMax) return version;
  return absl::InvalidArgumentError(absl::StrCat(
      "flag --", flag,
      " must be a version of 18 digits, a time with its zone like "
      "2026-03-01T12:00:00Z or '2026-03-01 13:00 +01:00', or a time ago like -5m, not '",
      text, flag == "from-time" ? "'" : "'; leave it out for the present"));
}

absl::StatusOr<uint64_t> MillisecondsFlag(const CommandLine& line, const std::string& flag,
                                          bool may_be_zero) {
  const std::string text = line.Text(flag);
  if (text.empty() && !line.Has(flag)) return uint64_t{0};
  const std::optional<uint64_t> ms = ParseMilliseconds(absl::StripAsciiWhitespace(text));
  if (ms.has_value() && (*ms != 0 || may_be_zero)) return *ms;
  return absl::InvalidArgumentError(
      absl::StrCat("flag --", flag,
                   " must be a time with its unit like 500ms, 1.5s, 10m, 2h or 7d, "
                   "from 1ms to ",
                   kDaysMax, "d, not '", text, "'"));
}

std::string MillisecondsText(uint64_t ms) {
  return absl::FormatDuration(absl::Milliseconds(static_cast<int64_t>(ms)));
}

}  // namespace rasputin::client
