// What a client says about a call in the headers `rasputin-tag` [L-47] and `traceparent`.
//
// The texts lie inside the object, so it never allocates and is cheap to copy. Clients choose both
// freely, so they prove nothing. The class is a plain value.

#ifndef RASPUTIN_SERVER_NET_TRANSPORT_CALL_LABELS_H_
#define RASPUTIN_SERVER_NET_TRANSPORT_CALL_LABELS_H_

#include <array>
#include <cstddef>
#include <cstdint>

#include "absl/strings/string_view.h"

namespace rasputin::server {

class CallLabels {
 public:
  // These two take the value of a header, and ignore a malformed one.
  void ReadTag(absl::string_view value);
  void ReadTraceparent(absl::string_view value);

  // Is empty, or has at most 64 letters, digits, dots, hyphens and underscores.
  absl::string_view tag() const { return {tag_.data(), tag_bytes_}; }
  // Is empty, or has the four fields of W3C Trace Context in hexadecimal digits and hyphens.
  absl::string_view traceparent() const {
    return {traceparent_.data(), has_traceparent_ ? traceparent_.size() : 0};
  }

 private:
  uint8_t tag_bytes_ = 0;
  bool has_traceparent_ = false;
  std::array<char, 64> tag_{};
  std::array<char, 55> traceparent_{};
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_TRANSPORT_CALL_LABELS_H_
