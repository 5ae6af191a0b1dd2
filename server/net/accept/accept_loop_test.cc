// Claims about the loop, with real sockets of the loopback. What a gRPC server does with what it is
// given, close it when its end has come, is done here by hand.

#include "server/net/accept/accept_loop.h"

#include <arpa/inet.h>
#include <dirent.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include <condition_variable>
#include <map>
#include <mutex>
#include <set>
#include <string>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "server/net/accept/listen.h"
#include "server/net/accept/places.h"
#include "server/os/clock/clock.h"

namespace rasputin::server {
namespace {

using ::testing::HasSubstr;

constexpr auto kPatience = std::chrono::seconds(30);

class AcceptLoopTest : public ::testing::Test {
 protected:
  ~AcceptLoopTest() override {
    loop_.reset();
    for (const int fd : given_) close(fd);
    for (const int fd : clients_) close(fd);
  }

  void Open(uint64_t places) {
    loop_ = std::make_unique<AcceptLoop>(&registry_);
    const absl::StatusOr<int> number =
        loop_->Open({"127.0.0.1", 0, "--cli-port", "clients", places, "raise --connections-max"});
    ASSERT_TRUE(number.ok()) << number.status();
    number_ = *number;
  }
  void Serve() {
    loop_->Serve(number_, [this](int fd) {
      const std::lock_guard<std::mutex> lock(mutex_);
      given_.insert(fd);
      ++given_in_all_;
      changed_.notify_all();
    });
  }

  int Connect() {
    const int fd = socket(AF_INET, SOCK_STREAM, 0);
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(static_cast<uint16_t>(loop_->PortNumber(number_)));
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    EXPECT_EQ(connect(fd, reinterpret_cast<sockaddr*>(&address), sizeof(address)), 0);
    clients_.push_back(fd);
    return fd;
  }
  // Waits until this many were handed over since the start.
  bool AwaitGiven(size_t count) {
    std::unique_lock<std::mutex> lock(mutex_);
    return changed_.wait_for(lock, kPatience, [&] { return given_in_all_ >= count; });
  }
  // A call comes on the connection.
  void Call(int client) {
    sockaddr address{};
    socklen_t size = sizeof(address);
    ASSERT_EQ(getsockname(client, &address, &size), 0);
    loop_->OnCall(number_, OriginOf(&address));
  }
  // Waits for the end of the connection.
  static bool Ends(int client) {
    pollfd waiting{client, POLLIN, 0};
    char byte = 0;
    return poll(&waiting, 1, 30000) == 1 && recv(client, &byte, 1, 0) <= 0;
  }
  static bool IsOpen(int client) {
    char byte = 0;
    return recv(client, &byte, 1, MSG_DONTWAIT) == -1 && errno == EAGAIN;
  }
  // Closes what was given and has ended, as gRPC does.
  void CloseEnded() {
    const std::lock_guard<std::mutex> lock(mutex_);
    for (auto it = given_.begin(); it != given_.end();) {
      char byte = 0;
      const bool ended = recv(*it, &byte, 1, MSG_DONTWAIT | MSG_PEEK) == 0;
      if (ended) close(*it);
      it = ended ? given_.erase(it) : std::next(it);
    }
  }

  MetricsRegistry registry_;
  std::unique_ptr<AcceptLoop> loop_;
  int number_ = -1;
  std::vector<int> clients_;
  std::mutex mutex_;  // Guards the next two.
  std::set<int> given_;
  size_t given_in_all_ = 0;
  std::condition_variable changed_;
};

TEST_F(AcceptLoopTest, WhoConnectsBeforeThePortServesWaits) {
  Open(10);
  Connect();
  EXPECT_EQ(given_in_all_, 0u);
  Serve();
  EXPECT_TRUE(AwaitGiven(1));
}

TEST_F(AcceptLoopTest, IdleConnectionsKeepNobodyOutAndWhoCallsIsNotTouched) {
  Open(20);
  Serve();
  const int caller = Connect();
  ASSERT_TRUE(AwaitGiven(1));
  Call(caller);
  for (size_t n = 1; n <= 100; ++n) {
    Connect();
    ASSERT_TRUE(AwaitGiven(n + 1)) << n;
    CloseEnded();
  }
  EXPECT_TRUE(IsOpen(caller));
  EXPECT_TRUE(Ends(clients_[1])) << "the oldest without a call made room";
  EXPECT_TRUE(IsOpen(clients_.back()));
  EXPECT_EQ(loop_->Trouble(Now()), "");
  EXPECT_THAT(registry_.Render(), HasSubstr("rasputin_connections_max{port=\"clients\"} 20"));
}

TEST_F(AcceptLoopTest, WhereAllPlacesAreUsedNewcomersAreRefusedAndTheLimitIsNamed) {
  Open(1);
  Serve();
  const int caller = Connect();
  ASSERT_TRUE(AwaitGiven(1));
  Call(caller);
  EXPECT_FALSE(loop_->HasUnauthenticated(number_));
  EXPECT_TRUE(Ends(Connect()));
  EXPECT_TRUE(IsOpen(caller));
  EXPECT_THAT(registry_.Render(),
              HasSubstr("rasputin_connections_refused_total{port=\"clients\"} 1"));
}

TEST_F(AcceptLoopTest, APortThatFailsIsOpenedAgain) {
  Open(10);
  Serve();
  Connect();
  ASSERT_TRUE(AwaitGiven(1));
  const int port = loop_->PortNumber(number_);
  // Whatever it is that happens to a listener: accept fails from now on.
  for (int fd = 3; fd < 1024; ++fd) {
    int listens = 0;
    socklen_t size = sizeof(listens);
    if (getsockopt(fd, SOL_SOCKET, SO_ACCEPTCONN, &listens, &size) == 0 && listens != 0 &&
        PortOf(fd) == port) {
      shutdown(fd, SHUT_RDWR);
    }
  }
  // Nobody listens until it is open again, which only a connection can tell.
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(static_cast<uint16_t>(port));
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  const auto end = std::chrono::steady_clock::now() + kPatience;
  int fd = -1;
  do {
    if (fd >= 0) close(fd);
    fd = socket(AF_INET, SOCK_STREAM, 0);
  } while (connect(fd, reinterpret_cast<sockaddr*>(&address), sizeof(address)) != 0 &&
           std::chrono::steady_clock::now() < end);
  clients_.push_back(fd);
  EXPECT_TRUE(AwaitGiven(2));
}

TEST_F(AcceptLoopTest, ItAcceptsAgainAfterDescriptorsRanOut) {
  Open(1000);
  for (int n = 0; n < 50; ++n) Connect();
  rlimit before{};
  ASSERT_EQ(getrlimit(RLIMIT_NOFILE, &before), 0);
  rlimit low = before;
  low.rlim_cur = static_cast<rlim_t>(clients_.back()) + 11;
  ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &low), 0);
  Serve();
  // There is room for ten. Everybody else is served when one that waits idly has gone.
  for (size_t n = 10; n < 50; ++n) {
    ASSERT_TRUE(AwaitGiven(n)) << n;
    ASSERT_TRUE(Ends(clients_[n - 10]));
    CloseEnded();
  }
  ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &before), 0);
  EXPECT_TRUE(AwaitGiven(50));
  const int newcomer = Connect();
  EXPECT_TRUE(AwaitGiven(51));
  EXPECT_TRUE(IsOpen(newcomer));
}

TEST_F(AcceptLoopTest, NothingIsHandedOverOnceThePortIsClosed) {
  Open(10);
  Serve();
  Connect();
  ASSERT_TRUE(AwaitGiven(1));
  const int port = loop_->PortNumber(number_);
  loop_->Close(number_);
  const absl::StatusOr<std::vector<int>> free = ListenOn("127.0.0.1", port, "--cli-port");
  ASSERT_TRUE(free.ok()) << free.status();
  close(free->front());
  EXPECT_TRUE(IsOpen(clients_.front())) << "open connections stay";
}

}  // namespace
}  // namespace rasputin::server
