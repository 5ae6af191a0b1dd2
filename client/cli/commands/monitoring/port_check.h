// Finds out what listens at an address, by greeting it as a client of HTTP/2 does.
//
// It makes no call and sends no credentials. The function blocks, and is thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_MONITORING_PORT_CHECK_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_MONITORING_PORT_CHECK_H_

#include <string>

namespace rasputin::client {

struct PortFinding {
  // Of several addresses of one name, the one with the last of these values counts.
  enum Kind {
    kUnknownName,
    kNoRoute,
    kNoReply,  // The connection was neither accepted nor refused.
    kRefused,
    kSilent,  // The connection was accepted.
    kOtherProtocol,
    kClosed,  // A port for TLS does that too.
    kHttp1,
    kHttp2,
  };
  Kind kind = kUnknownName;
  std::string cause;  // The system's words for the first two kinds.
};

// Takes at most four seconds for each address of HOST:PORT, plus the time to resolve the name.
PortFinding CheckPort(const std::string& endpoint);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_MONITORING_PORT_CHECK_H_
