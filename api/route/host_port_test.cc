// Tables of what is HOST:PORT, and of how its parts come together again.

#include "api/route/host_port.h"

#include "gtest/gtest.h"

namespace rasputin::api {
namespace {

TEST(HostPort, ComesApartAndTogetherAgain) {
  const struct {
    const char* text;
    const char* host;
    int port;
  } kCases[] = {
      {"node1:7770", "node1", 7770},
      {"10.0.0.1:1", "10.0.0.1", 1},
      {"[::1]:8880", "::1", 8880},
      {"[2001:db8::7]:65535", "2001:db8::7", 65535},
      {"[fe80::1%eth0]:1", "fe80::1%eth0", 1},
  };
  for (const auto& c : kCases) {
    const std::optional<HostPort> split = SplitHostPort(c.text);
    ASSERT_TRUE(split.has_value()) << c.text;
    EXPECT_EQ(split->host, c.host);
    EXPECT_EQ(split->port, c.port);
    EXPECT_EQ(JoinHostPort(split->host, split->port), c.text);
  }
  EXPECT_EQ(JoinHostPort("[::1]", 7770), "[::1]:7770");
}

TEST(HostPort, RefusesWhatCouldMeanTwoThingsOrNone) {
  for (const char* text :
       {"", ":", "node1", "node1:", ":7770", "node1:0", "node1:65536", "node1:x", "::1", "::1:7770",
        "[]:7770", "[node1]:7770", "[::1]", "[::1:7770", "::1]:7770", "[[::1]]:7770"}) {
    EXPECT_FALSE(SplitHostPort(text).has_value()) << text;
  }
}

}  // namespace
}  // namespace rasputin::api
