// How a stream finds the other side: by names that appear late, by IPv6, and that nobody is there.
//
// With a real port for peers and a name server of the test's own, on the loopback.

#include "server/peer/outbound_stream.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <condition_variable>
#include <limits>
#include <mutex>
#include <string>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "server/accept/listen.h"
#include "server/clock/clock.h"
#include "server/peer/peer_listener.h"
#include "server/rpc/event_queue.h"

namespace rasputin::server {
namespace {

constexpr char kPath[] = "/rasputin.peer.v1.PeerService/Replicate";
// gRPC's own resolver would ask an eighth time after more than a minute.
constexpr auto kPatience = std::chrono::seconds(40);
constexpr int kUnknownAtFirst = 8;

int FreePort(const std::string& host) {
  const absl::StatusOr<std::vector<int>> fds = ListenOn(host, 0, "--peer-port");
  EXPECT_TRUE(fds.ok()) << fds.status();
  const int port = PortOf(fds->front());
  for (const int fd : *fds) close(fd);
  return port;
}

// Knows every name as 127.0.0.1, but not before it was asked for addresses so many times.
class NameServer {
 public:
  explicit NameServer(int unknown_at_first) : unknown_(unknown_at_first) {
    fd_ = socket(AF_INET, SOCK_DGRAM, 0);
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    EXPECT_EQ(bind(fd_, reinterpret_cast<sockaddr*>(&address), sizeof(address)), 0);
    port_ = PortOf(fd_);
    thread_ = std::thread([this] { Run(); });
  }
  ~NameServer() {
    shutdown(fd_, SHUT_RDWR);  // Ends the wait.
    thread_.join();
    close(fd_);
  }
  int port() const { return port_; }
  int asked() const { return asked_; }
  void Forget() { unknown_ = std::numeric_limits<int>::max(); }

 private:
  // RFC 1035, 4.1: a header of 12 bytes, the question, and here one record that points to its name.
  void Run() {
    char message[512];
    sockaddr_in from{};
    socklen_t size = sizeof(from);
    ssize_t length = 0;
    while ((length = recvfrom(fd_, message, sizeof(message), 0, reinterpret_cast<sockaddr*>(&from),
                              &size)) > 12) {
      size_t end = 12;
      while (message[end] != 0) end += static_cast<size_t>(message[end]) + 1;
      const bool is_a = message[end + 2] == 1;
      const bool known = asked_ >= unknown_;
      if (is_a) ++asked_;
      std::string answer(message, end + 5);
      answer[2] = '\x84';
      answer[3] = static_cast<char>(known ? 0 : 3);
      answer.replace(6, 6, std::string(6, '\0'));
      if (known && is_a) {
        answer[7] = 1;
        answer.append("\xc0\x0c\0\1\0\1\0\0\0\0\0\4\x7f\0\0\1", 16);
      }
      sendto(fd_, answer.data(), answer.size(), 0, reinterpret_cast<sockaddr*>(&from), size);
    }
  }

  std::atomic<int> unknown_;
  int fd_ = -1;
  int port_ = 0;
  std::atomic<int> asked_{0};
  std::thread thread_;
};

// A port for peers, and one stream to wherever; the thread drives both as a node does.
class Peers final : public FrameSink, public FrameSource {
 public:
  explicit Peers(const std::string& host) {
    PortOptions options;
    options.host = host;
    options.port = port_ = FreePort(host);
    auto listener = PeerListener::Listen(options, {{kPath, this, nullptr}}, {});
    EXPECT_TRUE(listener.ok()) << listener.status();
    listener_ = *std::move(listener);
    listener_->Serve();
  }
  ~Peers() override {
    stopping_ = true;
    {
      std::unique_lock<std::mutex> lock(mutex_);
      changed_.wait(lock, [this] { return stream_ended_; });
    }
    EXPECT_TRUE(listener_->Shutdown(std::chrono::seconds(10)));
    listener_->queue()->Shutdown();
    thread_.join();
  }

  int port() const { return port_; }
  void Connect(const std::string& address) {
    stream_ = OutboundStream::Make(address, kPath, listener_->queue(), this);
    thread_ = std::thread([this] { Run(); });
  }
  bool AwaitUp() {
    std::unique_lock<std::mutex> lock(mutex_);
    return changed_.wait_for(lock, kPatience, [this] { return up_; });
  }
  // Has the other side end the stream, and waits until it is up again.
  bool AwaitUpAgain() {
    Change([this] {
      up_ = false;
      ends_ = true;
    });
    return AwaitUp();
  }
  std::string AwaitDown() {
    std::unique_lock<std::mutex> lock(mutex_);
    changed_.wait_for(lock, kPatience, [this] { return !reason_.empty(); });
    return reason_;
  }

  absl::Status OnFrame(uint64_t, bool first, const absl::Cord&) override {
    return first ? absl::OkStatus() : absl::AbortedError("enough");
  }
  void OnEnd(uint64_t) override {}
  absl::Cord NextFrame(bool first) override {
    if (first) return absl::Cord("hello");
    const std::lock_guard<std::mutex> lock(mutex_);
    return absl::Cord(std::exchange(ends_, false) ? "bye" : "");
  }
  void OnUp() override {
    Change([this] { up_ = true; });
  }
  void OnDown(const std::string& reason) override {
    Change([this, &reason] { reason_ = reason; });
  }

 private:
  template <typename Do>
  void Change(Do change) {
    const std::lock_guard<std::mutex> lock(mutex_);
    change();
    changed_.notify_all();
  }
  void Run() {
    while (true) {
      Event* event = nullptr;
      bool ok = false;
      const auto result = listener_->queue()->Poll(std::chrono::milliseconds(5), &event, &ok);
      if (result == EventQueue::Result::kEnd) return;
      if (result == EventQueue::Result::kEvent) event->OnEvent(ok);
      if (stream_ == nullptr) continue;
      if (stopping_) stream_->Stop();
      stream_->Tick(Now());
      stream_->Wake();
      if (!stream_->Ended()) continue;
      stream_.reset();
      Change([this] { stream_ended_ = true; });
    }
  }

  int port_ = 0;
  std::unique_ptr<PeerListener> listener_;
  std::unique_ptr<OutboundStream> stream_;  // Of the thread, once it runs.
  std::atomic<bool> stopping_{false};
  std::mutex mutex_;  // Guards what follows.
  std::condition_variable changed_;
  bool up_ = false;
  bool ends_ = false;
  bool stream_ended_ = false;
  std::string reason_;
  std::thread thread_;
};

TEST(OutboundStream, LooksUpANameThatIsNotThereYetAgainAndAgain) {
  NameServer names(kUnknownAtFirst);
  Peers peers("127.0.0.1");
  peers.Connect(absl::StrCat("dns://127.0.0.1:", names.port(), "/store9.test:", peers.port()));
  EXPECT_TRUE(peers.AwaitUp()) << "asked " << names.asked() << " times";
  EXPECT_GT(names.asked(), kUnknownAtFirst);
}

TEST(OutboundStream, GoesOnWithTheAddressThatItHasWhileNamesCannotBeLookedUp) {
  NameServer names(0);
  Peers peers("127.0.0.1");
  peers.Connect(absl::StrCat("dns://127.0.0.1:", names.port(), "/store9.test:", peers.port()));
  ASSERT_TRUE(peers.AwaitUp());
  names.Forget();
  EXPECT_TRUE(peers.AwaitUpAgain());
}

TEST(OutboundStream, ReachesAnAddressOfIPv6) {
  Peers peers("::1");
  peers.Connect(absl::StrCat("[::1]:", peers.port()));
  EXPECT_TRUE(peers.AwaitUp());
}

TEST(OutboundStream, SaysWhenNobodyListensThere) {
  Peers peers("127.0.0.1");
  peers.Connect(absl::StrCat("127.0.0.1:", FreePort("127.0.0.1")));
  const std::string reason = peers.AwaitDown();
  EXPECT_TRUE(SaysNobodyListens(reason)) << reason;
  EXPECT_FALSE(SaysNobodyListens("Deadline Exceeded"));
}

}  // namespace
}  // namespace rasputin::server
