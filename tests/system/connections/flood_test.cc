// A small flood: more idle connections than a node has places and descriptors for.

#include "tests/system/connections/flood.h"

#include <cstdlib>

#include "gtest/gtest.h"

namespace rasputin::connections {
namespace {

TEST(Flood, IdleConnectionsEndNoServerAndCostNoOtherClientACall) {
  FloodOptions options;
  options.rasputind = "server/rasputind";
  options.idle_clients = "tests/system/connections/idle_clients";
  options.directory = getenv("TEST_TMPDIR");
  options.flags = {"--connections-max=400"};
  options.connections = 2400;
  options.processes = 3;
  options.workers = 4;
  options.hold_seconds = 4;  // On a busy machine, the server needs that long to take them all.
  const FloodReport report = RunFlood(options);
  EXPECT_EQ(report.opened, 2400);
  EXPECT_GE(report.ended, 2000);
  EXPECT_EQ(report.during.refused, 0);
  // How fast is for the program to show, on a quiet machine.
  EXPECT_EQ(report.after.refused, 0);
  EXPECT_EQ(report.calls_lost, 0) << report.first_loss;
  EXPECT_EQ(report.servers_ended, 0);
  EXPECT_EQ(report.ready_during, "200 ok");
  EXPECT_EQ(report.ready_after, "200 ok");
}

}  // namespace
}  // namespace rasputin::connections
