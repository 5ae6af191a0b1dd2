// See values.h.

#include "server/os/flags/values.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_replace.h"
#include "server/os/flags/text.h"

namespace rasputin::server {
namespace {

bool IsHyphen(char32_t c) { return c == '-' || (c >= 0x2010 && c <= 0x2015) || c == 0x2212; }
bool IsQuote(char32_t c) {
  return c == '"' || c == '\'' || c == 0xab || c == 0xbb || (c >= 0x2018 && c <= 0x201f);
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
  // Editors and web pages put typographic characters between groups of digits.
  std::string plain;
  while (!text.empty()) {
    char32_t c = 0;
    const size_t length = std::max<size_t>(FirstCharacter(text, &c), 1);
    plain += IsBlank(c) ? " " : c == 0x2019 ? "'" : std::string(text.substr(0, length));
    text.remove_prefix(length);
  }
  return api::ParseQuantity(plain, unit);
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

bool HasStraySyntax(absl::string_view value) {
  if (value.empty()) return false;
  for (size_t at = 0; at < value.size(); ++at) {
    char32_t c = 0;
    const size_t length = FirstCharacter(value.substr(at), &c);
    const bool is_apostrophe = (c == '\'' || c == 0x2019) && at > 0 && at + length < value.size();
    if (length > 0 && IsQuote(c) && !is_apostrophe) return true;
  }
  const std::string spaced = absl::StrReplaceAll(value, {{"\t", " "}});
  return absl::StrContains("=>[{~`", value.front()) || absl::StrContains(",;", value.back()) ||
         absl::StrContains(value, '$') || absl::StrContains(spaced, " ;") ||
         absl::StrContains(spaced, " //") || spaced.find('=', spaced.find(' ')) != spaced.npos;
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

}  // namespace rasputin::server
