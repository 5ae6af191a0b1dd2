// Admits to `rasputin console` only those who know its address.
//
// Every user of the machine can reach the loopback, and so can every web page in a browser there.
// So the path must begin with a secret.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_MONITORING_CONSOLE_GATE_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_MONITORING_CONSOLE_GATE_H_

#include <string>

#include "api/console/http/http_server.h"

namespace rasputin::client {

// Returns a handler that passes "/SECRET/PATH" on to `inner` as a request for "/PATH" that has the
// secret. It refuses all else.
api::HttpServer::LateHandler BehindSecret(std::string secret, api::HttpServer::LateHandler inner);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_MONITORING_CONSOLE_GATE_H_
