// flood_servers --directory=FOLDER [...]: idle connections against a server; see flood.h.
//
// Exit code: 0 as required; 1 not; 2 wrong usage.

#include <iostream>
#include <string>

#include "absl/flags/flag.h"
#include "absl/flags/parse.h"
#include "absl/flags/usage.h"
#include "tests/system/connections/flood.h"

ABSL_FLAG(std::string, rasputind, "bazel-bin/server/rasputind", "the server program");
ABSL_FLAG(std::string, idle_clients, "bazel-bin/tests/system/connections/idle_clients",
          "the program that holds connections");
ABSL_FLAG(std::string, directory, "", "existing; a new folder in it gets data and logs");
ABSL_FLAG(int, connections, 20000, "idle ones, of all processes together");
ABSL_FLAG(int, processes, 5, "that hold them");
ABSL_FLAG(int, nodes, 1, "servers; the first gets the connections");
ABSL_FLAG(uint64_t, descriptors, 1024, "soft limit under which the servers are started");

int main(int argc, char** argv) {
  absl::SetProgramUsageMessage("idle connections against a server; see tests/system/README.md");
  absl::ParseCommandLine(argc, argv);
  rasputin::connections::FloodOptions options;
  options.rasputind = absl::GetFlag(FLAGS_rasputind);
  options.idle_clients = absl::GetFlag(FLAGS_idle_clients);
  options.directory = absl::GetFlag(FLAGS_directory);
  options.connections = absl::GetFlag(FLAGS_connections);
  options.processes = absl::GetFlag(FLAGS_processes);
  options.nodes = absl::GetFlag(FLAGS_nodes);
  options.descriptors_soft = absl::GetFlag(FLAGS_descriptors);
  if (options.directory.empty()) {
    std::cerr << "flood_servers: --directory is missing\n";
    return 2;
  }
  const rasputin::connections::FloodReport report = rasputin::connections::RunFlood(options);
  std::cout << ToString(report);
  return report.Well() ? 0 : 1;
}
