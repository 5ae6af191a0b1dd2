// Parses and formats lines; see the header.

#include "server/telemetry/logging/log_line.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/time/civil_time.h"
#include "server/os/flags/text.h"

namespace rasputin::server {
namespace {

constexpr absl::string_view kEventField = " event=";
constexpr size_t kEventBytesMax = 64;
// This is more than the longest escape and all that follows a message.
constexpr size_t kEndBytes = 128;
constexpr int64_t kMicrosecondsPerSecond = 1'000'000;

constexpr const char* kTextLevels[] = {"INFO   ", "WARNING", "ERROR  ", "FATAL  "};
constexpr const char* kJsonLevels[] = {"info", "warning", "error", "fatal"};

bool IsEventName(absl::string_view name) {
  const auto is_allowed = [](char c) {
    return absl::ascii_islower(c) || absl::ascii_isdigit(c) || c == '-';
  };
  return !name.empty() && name.size() <= kEventBytesMax &&
         std::all_of(name.begin(), name.end(), is_allowed);
}

// These characters end a line, steer a terminal, cannot be seen, or turn the direction of writing.
bool MisleadsReaders(char32_t c) {
  return c < ' ' || (c >= 0x7f && c < 0xa0) || (c != ' ' && IsBlank(c)) || c == 0x61c ||
         c == 0x200e || c == 0x200f || (c >= 0x202a && c <= 0x202e) || (c >= 0x2066 && c <= 0x2069);
}

}  // namespace

LogLine LineOfText(int64_t time_us, LogLevel level, absl::string_view text) {
  const size_t field = text.rfind(kEventField);
  if (field != absl::string_view::npos) {
    const absl::string_view name = text.substr(field + kEventField.size());
    if (IsEventName(name)) return {time_us, level, name, text.substr(0, field)};
  }
  return {time_us, level, "unnamed", text};
}

uint64_t NumberAfter(absl::string_view noun, absl::string_view message) {
  for (size_t at = 0; at + noun.size() + 1 < message.size(); ++at) {
    if (at > 0 && message[at - 1] != ' ' && message[at - 1] != '(') continue;
    const char separator = message[at + noun.size()];
    if (separator != ' ' && separator != '=') continue;
    if (!absl::StartsWithIgnoreCase(message.substr(at), noun)) continue;
    const absl::string_view rest = message.substr(at + noun.size() + 1);
    uint64_t number = 0;
    if (absl::SimpleAtoi(rest.substr(0, rest.find_first_not_of("0123456789")), &number)) {
      return number;
    }
  }
  return 0;
}

FormattedLine::FormattedLine(const LogLine& line, LogFormat format) {
  const auto level = static_cast<size_t>(line.level);
  if (format == LogFormat::kText) {
    AddTime(line.time_us);
    for (const char* part : {" ", kTextLevels[level], " "}) Add(part);
    if (line.store_number != 0) {
      Add("[");
      AddNumber(line.store_number, 1);
      Add("] ");
    }
    AddMessage(line.message, format);
    Add(kEventField);
    Add(line.event);
    Add("\n");
    return;
  }
  Add(R"({"time":")");
  AddTime(line.time_us);
  for (const char* part : {R"(","level":")", kJsonLevels[level], R"(","event":")"}) Add(part);
  Add(line.event);
  Add("\"");
  if (line.store_number != 0) {
    Add(R"(,"store_number":)");
    AddNumber(line.store_number, 1);
  }
  for (const char* noun : {"store", "range"}) {
    const uint64_t number = NumberAfter(noun, line.message);
    if (number == 0) continue;
    for (const char* part : {",\"", noun, "\":"}) Add(part);
    AddNumber(number, 1);
  }
  Add(R"(,"message":")");
  AddMessage(line.message, format);
  Add("\"}\n");
}

void FormattedLine::Add(absl::string_view text) {
  size_ += text.copy(bytes_.data() + size_, bytes_.size() - size_);
}

void FormattedLine::AddNumber(uint64_t number, size_t digits_min, unsigned base) {
  std::array<char, 20> digits{};
  size_t first = digits.size();
  while (number > 0 || digits.size() - first < digits_min) {
    digits[--first] = "0123456789abcdef"[number % base];
    number /= base;
  }
  Add({digits.data() + first, digits.size() - first});
}

// absl::FormatTime would allocate memory, and gmtime_r would take a lock.
void FormattedLine::AddTime(int64_t time_us) {
  time_us = std::max<int64_t>(time_us, 0);
  const absl::CivilSecond time = absl::CivilSecond(1970) + time_us / kMicrosecondsPerSecond;
  const auto add = [this](int64_t number, size_t digits, const char* separator) {
    AddNumber(static_cast<uint64_t>(number), digits);
    Add(separator);
  };
  add(time.year(), 4, "-");
  add(time.month(), 2, "-");
  add(time.day(), 2, "T");
  add(time.hour(), 2, ":");
  add(time.minute(), 2, ":");
  add(time.second(), 2, ".");
  add(time_us % kMicrosecondsPerSecond, 6, "Z");
}

// JSON gets the same visible escapes as text, so that `jq -r .message` is as safe as the text.
void FormattedLine::AddMessage(absl::string_view message, LogFormat format) {
  const bool json = format == LogFormat::kJson;
  for (size_t at = 0; at < message.size();) {
    if (size_ + kEndBytes > bytes_.size()) return Add("...");
    char32_t character = 0;
    const size_t length = FirstCharacter(message.substr(at), &character);
    // A search for "event=NAME" must not find text that came from outside.
    // The first letter could be the last digit of an escape.
    const bool forges = message[at] == '=' && absl::EndsWith(message.substr(0, at), "vent");
    if (length == 0 || forges || MisleadsReaders(character)) {
      Add(json ? "\\\\" : "\\");
      Add(length > 1 ? "u" : "x");
      AddNumber(length > 1 ? character : static_cast<uint8_t>(message[at]), length > 1 ? 4 : 2, 16);
    } else {
      if (json && (character == '"' || character == '\\')) Add("\\");
      Add(message.substr(at, length));
    }
    at += std::max<size_t>(length, 1);
  }
}

}  // namespace rasputin::server
