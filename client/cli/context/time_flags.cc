// See time_flags.h.

#include "client/cli/context/time_flags.h"

#include <ctime>
#include <optional>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "absl/time/time.h"
#include "api/text/quantities.h"
#include "client/versions.h"

namespace rasputin::client {
namespace {

constexpr uint64_t kMillisecondsOfDay = 86'400'000;
// This is in 2001. Seconds, milliseconds and microseconds since 1970 are all smaller numbers.
constexpr uint64_t kVersionMin = VersionAtMs(1'000'000'000'000);
// Nanoseconds since 1970 are larger than the versions of the next 400 years.
constexpr uint64_t kVersionMax = 1'000'000'000'000'000'000;

// Reads a day and a time without their zone, as if they were in UTC.
std::optional<absl::Time> ParseWallTime(const std::string& text) {
  for (const char* clock : {"%H:%M:%E*S", "%I:%M:%S %p"}) {
    for (const char* form : {"%a %b %d @ %E4Y", "%a %d %b @ %E4Y", "%a %d %b %E4Y @",
                             "%d %b %E4Y @", "%E4Y-%m-%d @"}) {
      absl::Time time;
      if (absl::ParseTime(absl::StrReplaceAll(form, {{"@", clock}}), text, &time, nullptr))
        return time;
    }
  }
  return std::nullopt;
}

// Names such as CST mean several zones, so only those of this machine's own zone are known. The
// C library gives them, because absl::TimeZone does not read a rule in TZ, such as CET-1CEST.
std::optional<absl::Time> InZone(absl::Time wall, const std::string& zone) {
  if (absl::EqualsIgnoreCase(zone, "UTC") || absl::EqualsIgnoreCase(zone, "GMT")) return wall;
  if (absl::Time epoch; absl::ParseTime("%Y %Ez", "1970 " + zone, &epoch, nullptr))
    return wall + (epoch - absl::UnixEpoch());
  for (const int is_summer : {0, 1}) {
    std::tm parts = absl::ToTM(wall, absl::UTCTimeZone());
    parts.tm_isdst = is_summer;
    if (std::mktime(&parts) != -1 && absl::EqualsIgnoreCase(parts.tm_zone, zone))
      return wall - absl::Seconds(parts.tm_gmtoff);
  }
  return std::nullopt;
}

struct PrintedTime {
  absl::Time wall;
  std::string zone;
};

// Reads what `date` prints in English. The zone is one of the last two words.
std::optional<PrintedTime> ParsePrintedTime(absl::string_view text) {
  const std::vector<std::string> words =
      absl::StrSplit(text, absl::ByAnyChar(" ,"), absl::SkipEmpty());
  for (size_t back = 1; back <= 2 && back < words.size(); ++back) {
    std::vector<std::string> others = words;
    others.erase(others.end() - back);
    if (const std::optional<absl::Time> wall = ParseWallTime(absl::StrJoin(others, " ")))
      return PrintedTime{*wall, words[words.size() - back]};
  }
  return std::nullopt;
}

// Reads the ten digits of `date +%s`, perhaps with a fraction, or behind the @ that `date` takes.
std::optional<uint64_t> ParseUnixTimeMs(absl::string_view text) {
  absl::ConsumePrefix(&text, "@");
  absl::Duration since;
  if (text.substr(0, text.find('.')).size() != 10 ||
      text.find_first_not_of("0123456789.") != absl::string_view::npos ||
      !absl::ParseDuration(absl::StrCat(text, "s"), &since)) {
    return std::nullopt;
  }
  return static_cast<uint64_t>(absl::ToInt64Milliseconds(since));
}

// A time without a zone is refused, because it would name another moment on each machine. A date
// alone begins at midnight in UTC, in which all times are shown.
std::optional<uint64_t> ParseDateMs(absl::string_view typed) {
  const std::string text = absl::StrReplaceAll(
      absl::AsciiStrToUpper(typed), {{"UTC", "Z"}, {"GMT", "Z"}, {"T", " "}, {",", "."}});
  for (const char* format :
       {"%E4Y-%m-%d %H:%M:%E*S %Ez", "%E4Y-%m-%d %H:%M %Ez", "%E4Y-%m-%d %H %Ez", "%E4Y-%m-%d"}) {
    absl::Time time;
    if (absl::ParseTime(format, text, &time, nullptr) && time > absl::UnixEpoch()) {
      return static_cast<uint64_t>(absl::ToUnixMillis(time));
    }
  }
  const std::optional<PrintedTime> printed = ParsePrintedTime(typed);
  if (!printed.has_value()) return std::nullopt;
  const std::optional<absl::Time> time = InZone(printed->wall, printed->zone);
  if (!time.has_value() || *time <= absl::UnixEpoch()) return std::nullopt;
  return static_cast<uint64_t>(absl::ToUnixMillis(*time));
}

bool ConsumeAgo(absl::string_view* text) {
  if (!absl::EndsWithIgnoreCase(*text, "ago")) return absl::ConsumePrefix(text, "-");
  text->remove_suffix(3);
  return true;
}

// Says why a text names no version, or nothing if it is like none of the forms.
std::string WhyNoVersion(absl::string_view text) {
  if (ConsumeAgo(&text)) return api::ParseTimeWithUnit(text).hint;
  if (ParseDateMs(text).has_value()) return "it lies before 2002 or too far ahead";
  if (ParseDateMs(absl::StrCat(text, " Z")).has_value()) return "add the zone, such as Z for UTC";
  if (ParsePrintedTime(text).has_value())
    return "its zone is not this machine's, so write it like +01:00";
  if (ParseMilliseconds(text).value_or(0) != 0) return "a time ago begins with a minus";
  return "";
}

absl::Status RefuseTime(const std::string& what, const std::string& text, const std::string& why) {
  return absl::InvalidArgumentError(
      absl::StrCat(what, " must be a time with its unit like 500ms, 90min, 1.5d or 2w, not '", text,
                   "': ", why.empty() ? "it must be above 0" : why));
}

std::optional<uint64_t> ParseVersion(absl::string_view text, uint64_t now_ms) {
  // JSON has versions in quotes.
  if (absl::ConsumePrefix(&text, "\"") && !absl::ConsumeSuffix(&text, "\"")) return std::nullopt;
  if (const std::optional<uint64_t> ms = ParseUnixTimeMs(text)) return VersionAtMs(*ms);
  if (uint64_t version = 0; absl::SimpleAtoi(text, &version)) return version;
  if (absl::EqualsIgnoreCase(text, "now")) return VersionAtMs(now_ms);
  const uint64_t today_ms = now_ms - now_ms % kMillisecondsOfDay;
  if (absl::EqualsIgnoreCase(text, "today")) return VersionAtMs(today_ms);
  if (absl::EqualsIgnoreCase(text, "yesterday")) return VersionAtMs(today_ms - kMillisecondsOfDay);
  if (ConsumeAgo(&text)) {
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
  return api::ParseTimeWithUnit(typed).value;
}

absl::StatusOr<uint64_t> VersionFlag(const CommandLine& line, const std::string& flag,
                                     uint64_t now_ms) {
  if (!line.Has(flag)) return uint64_t{0};
  const std::string text(absl::StripAsciiWhitespace(line.Text(flag)));
  if (absl::EqualsIgnoreCase(text, "now") && (flag == "at" || flag == "after")) return uint64_t{0};
  const uint64_t version = ParseVersion(text, now_ms).value_or(0);
  if (version >= kVersionMin && version < kVersionMax) return version;
  const std::string why = WhyNoVersion(text);
  return absl::InvalidArgumentError(absl::StrCat(
      "flag --", flag,
      " must be a version of 18 digits, now, a date like 2026-03-01, a time with its zone like "
      "2026-03-01T12:00:00Z or '2026-03-01 13:00 +01:00', or a time ago like -5m, not '",
      text, "'", why.empty() ? "" : ": ", why));
}

absl::StatusOr<uint64_t> MillisecondsFlag(const CommandLine& line, const std::string& flag,
                                          bool may_be_zero) {
  const std::string text = line.Text(flag);
  if (text.empty() && !line.Has(flag)) return uint64_t{0};
  const api::ParsedNumber ms = api::ParseTimeWithUnit(text);
  if (ms.value.has_value() && (*ms.value != 0 || may_be_zero)) return *ms.value;
  return RefuseTime("flag --" + flag, text, ms.hint);
}

absl::StatusOr<uint64_t> LeaseTimeOf(const std::string& text, const std::string& what) {
  uint64_t seconds = 0;
  const api::ParsedNumber ms =
      api::ParseTimeWithUnit(absl::SimpleAtoi(text, &seconds) ? text + "s" : text);
  if (ms.value.value_or(0) != 0) return *ms.value;
  return RefuseTime(what, text, ms.hint);
}

std::string MillisecondsText(uint64_t ms) {
  return absl::FormatDuration(absl::Milliseconds(static_cast<int64_t>(ms)));
}

}  // namespace rasputin::client
