// Implements plaintext_warning.h.

#include "server/os/flags/plaintext_warning.h"

#include "absl/strings/str_cat.h"

namespace rasputin::server {

bool IsOpenInPlaintext(const Flags& flags) {
  return flags.tls != TlsMode::kRequired && !IsLoopback(flags.listen_host);
}

std::string PlaintextWarning(const Flags& flags) {
  if (flags.tls != TlsMode::kOptional || !IsOpenInPlaintext(flags)) return "";
  return absl::StrCat("anybody who reaches its port ", flags.cli_port,
                      " can read and change all data; start without --tls=optional once all nodes "
                      "and clients use TLS");
}

absl::Status CheckNotOpenByAccident(const Flags& flags) {
  if (flags.tls != TlsMode::kUnset || !IsOpenInPlaintext(flags)) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "whoever reaches this node over the network could read and change all data: give all nodes "
      "the same --secret-file (`rasputin secret create FILE` makes one, and so does "
      "--single-node), or give them --certs-dir, or say --tls=off to stay open; CHANGELOG.md has "
      "the steps for a running cluster");
}

}  // namespace rasputin::server
