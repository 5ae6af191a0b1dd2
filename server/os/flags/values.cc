// See values.h.

#include "server/os/flags/values.h"

#include <algorithm>
#include <cmath>
#include <limits>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "server/os/flags/text.h"

namespace rasputin::server {
namespace {

struct Suffix {
  Unit unit;
  const char* name;
  double factor;
};

constexpr Suffix kSuffixes[] = {
    {Unit::kBytes, "b", 1},
    {Unit::kBytes, "byte", 1},
    {Unit::kBytes, "bytes", 1},
    {Unit::kBytes, "ki", 1 << 10},
    {Unit::kBytes, "kib", 1 << 10},
    {Unit::kBytes, "mi", 1 << 20},
    {Unit::kBytes, "mib", 1 << 20},
    {Unit::kBytes, "gi", 1 << 30},
    {Unit::kBytes, "gib", 1 << 30},
    {Unit::kBytes, "ti", 1099511627776.0},
    {Unit::kBytes, "tib", 1099511627776.0},
    {Unit::kMicroseconds, "us", 1},
    {Unit::kMicroseconds, "ms", 1000},
    {Unit::kMicroseconds, "s", 1000000},
    {Unit::kMilliseconds, "ms", 1},
    {Unit::kMilliseconds, "s", 1000},
    {Unit::kMilliseconds, "m", 60000},
    {Unit::kMilliseconds, "min", 60000},
    {Unit::kSeconds, "ms", 0.001},
    {Unit::kSeconds, "s", 1},
    {Unit::kSeconds, "m", 60},
    {Unit::kSeconds, "min", 60},
    {Unit::kSeconds, "h", 3600},
    {Unit::kSeconds, "d", 86400},
    {Unit::kMillicores, "m", 1},
};

constexpr char kDecimalBytes[] = "for powers of 1,024 write KiB, MiB or GiB";
constexpr char kSeparators[] = "write it without separators";

bool IsHyphen(char32_t c) { return c == '-' || (c >= 0x2010 && c <= 0x2015) || c == 0x2212; }
bool IsQuote(char32_t c) {
  return c == '"' || c == '\'' || c == 0xab || c == 0xbb || (c >= 0x2018 && c <= 0x201f);
}

bool IsDigit(char c) { return absl::ascii_isdigit(static_cast<unsigned char>(c)); }

// "16 777 216" and "16_777_216" without what is between the groups.
std::string WithoutGroups(absl::string_view text) {
  std::string digits;
  while (!text.empty()) {
    char32_t c = 0;
    const size_t length = std::max<size_t>(FirstCharacter(text, &c), 1);
    const bool separates = c == '_' || c == '\'' || c == 0x2019 || IsBlank(c);
    const absl::string_view group = text.substr(length, 3);
    const bool between = !digits.empty() && IsDigit(digits.back()) && group.size() == 3 &&
                         std::all_of(group.begin(), group.end(), IsDigit);
    if (!separates || !between) digits.append(text.data(), length);
    text.remove_prefix(length);
  }
  return digits;
}

// 1,000 and 1.000 are a thousand to some, and one to others.
bool HasDoubtfulGroups(absl::string_view number) {
  const size_t first = number.find_first_of(",.");
  if (first == absl::string_view::npos) return false;
  if (number.find_first_of(",.", first + 1) != absl::string_view::npos) return true;
  return number[first] == ',' || (first <= 3 && number.size() == first + 4 && number[0] != '0');
}

std::optional<double> FactorOf(std::string suffix, Unit unit) {
  if (suffix.empty()) return 1;
  absl::AsciiStrToLower(&suffix);
  for (const Suffix& known : kSuffixes) {
    if (known.unit == unit && suffix == known.name) return known.factor;
  }
  return std::nullopt;
}

size_t Distance(absl::string_view a, absl::string_view b) {
  std::vector<size_t> row(b.size() + 1);
  for (size_t j = 0; j <= b.size(); ++j) row[j] = j;
  for (size_t i = 1; i <= a.size(); ++i) {
    size_t diagonal = row[0];
    row[0] = i;
    for (size_t j = 1; j <= b.size(); ++j) {
      const size_t replaced = diagonal + (a[i - 1] == b[j - 1] ? 0 : 1);
      diagonal = row[j];
      row[j] = std::min({row[j] + 1, row[j - 1] + 1, replaced});
    }
  }
  return row.back();
}

}  // namespace

std::optional<bool> ParseSwitch(absl::string_view text) {
  const std::string word = absl::AsciiStrToLower(text);
  for (const char* yes : {"true", "yes", "on", "1", "t", "y"}) {
    if (word == yes) return true;
  }
  for (const char* no : {"false", "no", "off", "0", "f", "n"}) {
    if (word == no) return false;
  }
  return std::nullopt;
}

ParsedNumber ParseNumber(absl::string_view text, Unit unit) {
  const std::string plain = WithoutGroups(TrimBlanks(text));
  ParsedNumber parsed;
  uint64_t whole = 0;
  if (plain.find_first_not_of("0123456789") == std::string::npos) {
    if (absl::SimpleAtoi(plain, &whole)) parsed.value = whole;
    return parsed;
  }
  size_t end = plain.find_first_not_of("0123456789.,");
  if (end == std::string::npos) end = plain.size();
  // An exponent is one only with digits behind it.
  const size_t sign = end + 1;
  const size_t exponent = sign < plain.size() && plain[sign] == '+' ? sign + 1 : sign;
  const bool has_exponent = end < plain.size() && (plain[end] == 'e' || plain[end] == 'E') &&
                            exponent < plain.size() && IsDigit(plain[exponent]);
  if (!has_exponent && HasDoubtfulGroups(absl::string_view(plain).substr(0, end))) {
    return {std::nullopt, kSeparators};
  }
  if (has_exponent) end = std::min(plain.find_first_not_of("0123456789", exponent), plain.size());
  const std::string suffix(TrimBlanks(absl::string_view(plain).substr(end)));
  const std::optional<double> factor = FactorOf(suffix, unit);
  if (!factor.has_value()) {
    const bool decimal = unit == Unit::kBytes && suffix.size() <= 2 &&
                         absl::StrContains("kKmMgGtT", suffix.substr(0, 1));
    return {std::nullopt, decimal ? kDecimalBytes : ""};
  }
  double number = 0;
  if (!absl::SimpleAtod(plain.substr(0, end), &number)) return parsed;
  // Doubles hold whole numbers up to 2^53 exactly; no flag takes more.
  const double value = number * *factor;
  if (value >= 0 && value <= 9007199254740992.0 && value == std::floor(value)) {
    parsed.value = static_cast<uint64_t>(value);
  }
  return parsed;
}

absl::string_view Unquoted(absl::string_view value) {
  char32_t first = 0;
  const size_t opening = FirstCharacter(value, &first);
  if (opening == 0 || !IsQuote(first)) return value;
  for (const size_t closing : {size_t{1}, size_t{2}, size_t{3}}) {
    if (value.size() < opening + closing) break;
    char32_t last = 0;
    const absl::string_view end = value.substr(value.size() - closing);
    if (FirstCharacter(end, &last) != closing) continue;
    const bool pair = first < 0x80 ? last == first : IsQuote(last) && last >= 0x80;
    if (!pair) return value;
    return TrimBlanks(value.substr(opening, value.size() - opening - closing));
  }
  return value;
}

absl::string_view WithoutComment(absl::string_view value) {
  char32_t quote = 0;
  const size_t opening = FirstCharacter(value, &quote);
  size_t from = 0;
  if (opening > 0 && IsQuote(quote)) {
    // What is behind the closing quote may be a comment.
    const size_t closing = quote < 0x80 ? value.find(static_cast<char>(quote), 1) : 0;
    if (closing != absl::string_view::npos) from = closing;
  }
  for (size_t at = value.find('#', from); at != absl::string_view::npos;
       at = value.find('#', at + 1)) {
    const absl::string_view before = value.substr(0, at);
    if (TrimBlanks(before).size() < before.size() || before.empty()) return TrimBlanks(before);
  }
  return value;
}

std::string NormalizedName(absl::string_view name) {
  std::string normalized;
  while (!name.empty()) {
    char32_t c = 0;
    const size_t length = FirstCharacter(name, &c);
    if (length > 0 && (IsHyphen(c) || c == '_')) {
      normalized.push_back('-');
    } else {
      normalized.append(name.data(), std::max<size_t>(length, 1));
    }
    name.remove_prefix(std::max<size_t>(length, 1));
  }
  absl::AsciiStrToLower(&normalized);
  return normalized;
}

std::string NearestName(absl::string_view name, const std::vector<std::string>& names) {
  std::string nearest;
  size_t least = std::max<size_t>(name.size() / 3, 1) + 1;
  for (const std::string& known : names) {
    const size_t distance = Distance(name, known);
    if (distance < least) {
      least = distance;
      nearest = known;
    }
  }
  if (!nearest.empty() || name.size() < 3) return nearest;
  for (const std::string& known : names) {
    if (absl::StrContains(known, name)) return known;
  }
  return "";
}

}  // namespace rasputin::server
