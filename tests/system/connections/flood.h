// Idle connections by the thousand against real servers with a low limit of descriptors, while
// other clients work and new ones come.
//
// On the loopback alone, bounded in count and time. For one thread.

#ifndef RASPUTIN_TESTS_SYSTEM_CONNECTIONS_FLOOD_H_
#define RASPUTIN_TESTS_SYSTEM_CONNECTIONS_FLOOD_H_

#include <cstdint>
#include <string>
#include <vector>

namespace rasputin::connections {

struct FloodOptions {
  std::string rasputind;  // Paths of the two programs.
  std::string idle_clients;
  std::string directory;           // Existing.
  std::vector<std::string> flags;  // Of the servers.
  int nodes = 1;
  int processes = 5;
  int connections = 20000;           // Of all processes together, to the first node.
  uint64_t descriptors_soft = 1024;  // The limit under which the servers are started.
  int workers = 8;                   // Clients that call without pause, from before to after.
  int hold_seconds = 5;              // How long all connections are open.
};

// Clients that call once each, on a connection of their own.
struct Newcomers {
  int served = 0;
  int refused = 0;
  double slowest_seconds = 0;
};

struct FloodReport {
  int opened = 0;  // Idle connections.
  int ended = 0;   // By the server, until the flood ended.
  double open_seconds = 0;
  int calls = 0;  // Of the workers.
  int calls_lost = 0;
  std::string first_loss;
  double slowest_call_seconds = 0;
  Newcomers during;
  Newcomers after;                   // From the moment on when the idle connections are closed.
  double served_again_seconds = -1;  // From then to the first newcomer that was served.
  std::string ready_during;          // What /readyz said.
  std::string ready_after;
  int servers_ended = 0;

  // No process ended, no worker lost a call, and newcomers were served within a second afterwards.
  bool Well() const;
};

FloodReport RunFlood(const FloodOptions& options);
std::string ToString(const FloodReport& report);

}  // namespace rasputin::connections

#endif  // RASPUTIN_TESTS_SYSTEM_CONNECTIONS_FLOOD_H_
