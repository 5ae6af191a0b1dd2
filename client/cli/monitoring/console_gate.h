// Admits to `rasputin console` only those who know its address.
//
// Every user of the machine can reach the loopback, and so can every web page in a browser there.
// So the path must begin with a secret, and the header Host must not be a foreign name.

#ifndef RASPUTIN_CLIENT_CLI_MONITORING_CONSOLE_GATE_H_
#define RASPUTIN_CLIENT_CLI_MONITORING_CONSOLE_GATE_H_

#include <string>

#include "absl/status/statusor.h"
#include "client/console/http/http_server.h"

namespace rasputin::client {

// Returns 128 random bits as hexadecimal digits.
absl::StatusOr<std::string> NewConsoleSecret();

// Returns a handler that passes "/SECRET/PATH" on to `inner` as "/PATH", and refuses all else.
HttpServer::LateHandler BehindSecret(std::string secret, HttpServer::LateHandler inner);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_MONITORING_CONSOLE_GATE_H_
