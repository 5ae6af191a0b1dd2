// Carries what the client port knows of a request of OTLP or Prometheus to all who read it.
//
// The port puts three texts before the message, each as its length (1) and its bytes: the name of
// the collection, the sender and a refusal. The check of permissions and the front end thus see the
// same name. The functions are pure.

#ifndef RASPUTIN_SERVER_FRONT_PORTS_OTLP_ENVELOPE_H_
#define RASPUTIN_SERVER_FRONT_PORTS_OTLP_ENVELOPE_H_

#include <cstdint>
#include <string>

#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"

namespace rasputin::server {

// A longer text than 255 bytes is cut. Such a name of a collection remains invalid.
inline absl::Cord SealOtlp(absl::string_view header, absl::Cord message,
                           absl::string_view sender = "", absl::string_view refusal = "") {
  std::string head;
  for (absl::string_view text : {header.empty() ? "metrics" : header, sender, refusal}) {
    text = text.substr(0, 255);
    head.append(1, static_cast<char>(text.size())).append(text.data(), text.size());
  }
  message.Prepend(head);
  return message;
}

// Returns what follows the first `count` texts.
inline absl::Cord BehindOtlpTexts(absl::Cord envelope, int count) {
  for (; count > 0 && !envelope.empty(); --count) {
    envelope = envelope.Subcord(1 + static_cast<uint8_t>(envelope[0]), envelope.size());
  }
  return envelope;
}

inline std::string OtlpCollection(const absl::Cord& envelope) {
  return envelope.empty() ? ""
                          : std::string(envelope.Subcord(1, static_cast<uint8_t>(envelope[0])));
}

// Returns the IP address from which the call came.
inline std::string OtlpSender(const absl::Cord& envelope) {
  return OtlpCollection(BehindOtlpTexts(envelope, 1));
}

// If this is not empty, the port has refused a write for that reason, and has answered its sender.
// The call then has no message and no checked permissions, and is only to be noted for `doctor`.
inline std::string OtlpRefusal(const absl::Cord& envelope) {
  return OtlpCollection(BehindOtlpTexts(envelope, 2));
}

inline absl::Cord OtlpMessage(const absl::Cord& envelope) { return BehindOtlpTexts(envelope, 3); }

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_PORTS_OTLP_ENVELOPE_H_
