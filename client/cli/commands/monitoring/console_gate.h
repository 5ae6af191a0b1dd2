// Admits to `rasputin console` only those who know its address.
//
// Every user of the machine can reach the loopback, and so can every web page in a browser there.
// So a request needs a secret, at the beginning of its path or in its header. The page moves the
// secret from the one to the other, so that its address can be copied without giving it away.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_MONITORING_CONSOLE_GATE_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_MONITORING_CONSOLE_GATE_H_

#include <string>

#include "api/console/http/http_server.h"

namespace rasputin::client {

// Returns a handler that passes "/SECRET/PATH" on to `inner` as a request for "/PATH" that has the
// secret. It also passes on a request with the secret in its header, or for a file of the page,
// which is the same in every program. It refuses all else.
api::HttpServer::LateHandler BehindSecret(std::string secret, api::HttpServer::LateHandler inner);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_MONITORING_CONSOLE_GATE_H_
