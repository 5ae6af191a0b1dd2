// Implements plaintext_warning.h.

#include "server/os/flags/plaintext_warning.h"

#include "absl/strings/str_cat.h"
#include "client/route/host_port.h"

namespace rasputin::server {

bool IsOpenInPlaintext(const Flags& flags) {
  return flags.tls != TlsMode::kRequired && !IsLoopback(flags.listen_host);
}

std::string PlaintextWarning(const Flags& flags) {
  if (flags.tls == TlsMode::kOff || !IsOpenInPlaintext(flags)) return "";
  return absl::StrCat("anybody who reaches ",
                      client::JoinHostPort(flags.listen_host, flags.cli_port),
                      " can read and change all data; ",
                      flags.tls == TlsMode::kOptional
                          ? "start without --tls=optional once all nodes and clients use TLS"
                          : "run `rasputin certs create` and start with --certs-dir, or say "
                            "--tls=off if this is meant");
}

}  // namespace rasputin::server
