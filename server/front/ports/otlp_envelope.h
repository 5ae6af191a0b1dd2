// Carries the collection of an OTLP export from the call's headers to all who read its request.
//
// The client port puts the name before the message: its length (1) and its bytes. The check of
// rights and the front end thus see the same name. The functions are pure.

#ifndef RASPUTIN_SERVER_FRONT_PORTS_OTLP_ENVELOPE_H_
#define RASPUTIN_SERVER_FRONT_PORTS_OTLP_ENVELOPE_H_

#include <cstdint>
#include <string>

#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"

namespace rasputin::server {

// A longer name than 255 bytes is cut, and remains invalid.
inline absl::Cord SealOtlp(absl::string_view header, absl::Cord message) {
  const std::string name(header.empty() ? "metrics" : header.substr(0, 255));
  message.Prepend(static_cast<char>(name.size()) + name);
  return message;
}

inline std::string OtlpCollection(const absl::Cord& envelope) {
  return envelope.empty() ? ""
                          : std::string(envelope.Subcord(1, static_cast<uint8_t>(envelope[0])));
}

inline absl::Cord OtlpMessage(const absl::Cord& envelope) {
  return envelope.Subcord(1 + OtlpCollection(envelope).size(), envelope.size());
}

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_PORTS_OTLP_ENVELOPE_H_
