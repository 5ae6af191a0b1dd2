// Where one can listen, and the causes that a user can meet if not, with sockets of the loopback.

#include "server/net/accept/listen.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <string>

#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace rasputin::server {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

bool Connects(const sockaddr* address, socklen_t size) {
  const int fd = socket(address->sa_family, SOCK_STREAM, 0);
  const bool connected = connect(fd, address, size) == 0;
  close(fd);
  return connected;
}

bool ConnectsByFour(int port) {
  sockaddr_in four{};
  four.sin_family = AF_INET;
  four.sin_port = htons(static_cast<uint16_t>(port));
  four.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  return Connects(reinterpret_cast<sockaddr*>(&four), sizeof(four));
}

bool ConnectsBySix(int port) {
  sockaddr_in6 six{};
  six.sin6_family = AF_INET6;
  six.sin6_port = htons(static_cast<uint16_t>(port));
  six.sin6_addr = in6addr_loopback;
  return Connects(reinterpret_cast<sockaddr*>(&six), sizeof(six));
}

TEST(AddressesToListenAt, AreAllIfOthersCannotReachThisMachineByTheHost) {
  for (const char* host : {"192.0.2.1", "127.0.1.1", "localhost", "::"}) {
    EXPECT_EQ(AddressesToListenAt(host), "0.0.0.0") << host;
  }
}

TEST(ListenOn, TakesEveryWayInWhichAHostIsNamed) {
  const struct {
    const char* host;
    bool four, six;
  } kCases[] = {
      {"127.0.0.1", true, false},    {"::1", false, true}, {"[::1]", false, true},
      {"0.0.0.0", true, true},       {"::", true, true},   {"[::]", true, true},
      {"127.0.0.1,::1", true, true},
  };
  for (const auto& c : kCases) {
    const absl::StatusOr<std::vector<int>> fds = ListenOn(c.host, 0, "--cli-port");
    ASSERT_TRUE(fds.ok()) << fds.status();
    const int port = PortOf(fds->front());
    EXPECT_EQ(ConnectsByFour(port), c.four) << c.host;
    EXPECT_EQ(ConnectsBySix(port), c.six) << c.host;
    for (const int fd : *fds) close(fd);
  }
}

TEST(ListenOn, TakesANameThatHasSeveralAddresses) {
  const absl::StatusOr<std::vector<int>> fds = ListenOn("localhost", 0, "--cli-port");
  ASSERT_TRUE(fds.ok()) << fds.status();
  EXPECT_TRUE(ConnectsByFour(PortOf(fds->front())));
  for (const int fd : *fds) {
    EXPECT_EQ(PortOf(fd), PortOf(fds->front()));
    close(fd);
  }
}

std::string Refusal(const std::string& host, int port) {
  return std::string(ListenOn(host, port, "--cli-port").status().message());
}

TEST(ListenOn, NamesThePortFlagIfThePortIsInUse) {
  const absl::StatusOr<std::vector<int>> owner = ListenOn("127.0.0.1", 0, "--cli-port");
  ASSERT_TRUE(owner.ok()) << owner.status();
  const int port = PortOf(owner->front());
  for (const char* host : {"127.0.0.1", "0.0.0.0", "localhost"}) {
    const std::string text = Refusal(host, port);
    EXPECT_THAT(text, HasSubstr("in use"));
    EXPECT_THAT(text, HasSubstr("--cli-port"));
    EXPECT_THAT(text, Not(HasSubstr("--listen-host")));
  }
  close(owner->front());
}

TEST(ListenOn, NamesTheHostFlagIfTheAddressIsNotOfThisMachine) {
  // For documentation (RFC 5737, RFC 3849): of no machine.
  for (const std::string host : {"192.0.2.1", "2001:db8::1"}) {
    const std::string text = Refusal(host, 8880);
    EXPECT_THAT(text, HasSubstr(host + " is not an address of this machine"));
    EXPECT_THAT(text, HasSubstr("--listen-host"));
    EXPECT_THAT(text, Not(HasSubstr("--cli-port")));
  }
}

}  // namespace
}  // namespace rasputin::server
