// The settings of one listening port.
//
// Most of them are explained at the flags of the same names.

#ifndef RASPUTIN_SERVER_NET_RPC_PORT_OPTIONS_H_
#define RASPUTIN_SERVER_NET_RPC_PORT_OPTIONS_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

namespace rasputin::server {

class AcceptLoop;
class Handshaker;
class KeyspaceMeter;
class KeyspaceTls;
class TroubleTally;

struct PortOptions {
  std::string host;
  int port = 0;
  std::string port_flag;  // The flag with which a user sets the port.
  uint64_t message_bytes_max = 20 << 20;
  uint64_t memory_bytes = 1 << 30;
  uint64_t streams_max = 1024;
  // A client's TLS connection takes new calls for this long. Then it must show its certificate
  // again.
  std::chrono::milliseconds tls_age_max = std::chrono::hours(1);
  AcceptLoop* accept_loop = nullptr;  // It outlives the port. With null, the port has its own.
  std::string name;                   // Says who connects there, such as "clients".
  uint64_t connections_max = 16384;
  std::string connections_advice;    // Tells the log's reader how to have more connections.
  Handshaker* handshaker = nullptr;  // It outlives the port. With null, there is no TLS.
  TroubleTally* troubles = nullptr;  // It outlives the port, and may be null.
  std::function<bool()> is_sick;     // It may be empty. Any thread may call it.
  // These two concern the ports of keyspaces, and may be null. The first outlives the port.
  KeyspaceTls* keyspace_tls = nullptr;
  std::function<std::shared_ptr<KeyspaceMeter>(uint64_t keyspace)> meter_of;
  // A client's new connection waits at most this long for memory; see NewConnectionQueue.
  std::chrono::milliseconds newcomer_wait_max = std::chrono::seconds(10);
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NET_RPC_PORT_OPTIONS_H_
