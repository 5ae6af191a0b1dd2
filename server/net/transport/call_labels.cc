// See call_labels.h.

#include "server/net/transport/call_labels.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"

namespace rasputin::server {
namespace {

constexpr absl::string_view kEmptyTraceparent =
    "00-00000000000000000000000000000000-0000000000000000-00";

bool IsTagByte(unsigned char byte) {
  return absl::ascii_isalnum(byte) || byte == '.' || byte == '-' || byte == '_';
}

// Section 3.2 of W3C Trace Context. A version after 00 may append further fields.
bool IsTraceparent(absl::string_view value) {
  const size_t size = kEmptyTraceparent.size();
  if (value.size() < size || absl::StartsWith(value, "ff")) return false;
  if (value.size() > size && (absl::StartsWith(value, "00") || value[size] != '-')) return false;
  for (size_t i = 0; i < size; ++i) {
    const bool is_digit =
        (value[i] >= '0' && value[i] <= '9') || (value[i] >= 'a' && value[i] <= 'f');
    if (kEmptyTraceparent[i] == '-' ? value[i] != '-' : !is_digit) return false;
  }
  return value.substr(3, 32) != kEmptyTraceparent.substr(3, 32) &&
         value.substr(36, 16) != kEmptyTraceparent.substr(36, 16);
}

}  // namespace

void CallLabels::ReadTag(absl::string_view value) {
  if (value.size() > tag_.size() || !std::all_of(value.begin(), value.end(), IsTagByte)) return;
  std::copy(value.begin(), value.end(), tag_.begin());
  tag_bytes_ = static_cast<uint8_t>(value.size());
}

void CallLabels::ReadTraceparent(absl::string_view value) {
  if (!IsTraceparent(value)) return;
  std::copy_n(value.begin(), traceparent_.size(), traceparent_.begin());
  has_traceparent_ = true;
}

}  // namespace rasputin::server
