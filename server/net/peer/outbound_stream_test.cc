// How a stream finds the other side: by names that appear late, by IPv6, and that nobody is there.
//
// With a real port for peers and a resolver of the test's own, on the loopback.

#include "server/net/peer/outbound_stream.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <condition_variable>
#include <cstring>
#include <limits>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "server/net/accept/listen.h"
#include "server/net/peer/peer_listener.h"
#include "server/net/rpc/port_options.h"
#include "server/net/transport/dialer.h"
#include "server/net/transport/event_queue.h"
#include "server/net/transport/host_resolver.h"
#include "server/os/clock/clock.h"

namespace rasputin::server {
namespace {

constexpr char kPath[] = "/rasputin.peer.v1.PeerService/Replicate";
constexpr auto kPatience = std::chrono::seconds(40);
constexpr int kUnknownAtFirst = 8;

int FreePort(const std::string& host) {
  const absl::StatusOr<std::vector<int>> fds = ListenOn(host, 0, "--peer-port");
  EXPECT_TRUE(fds.ok()) << fds.status();
  const int port = PortOf(fds->front());
  for (const int fd : *fds) close(fd);
  return port;
}

SocketAddress Loopback(int port) {
  sockaddr_in four{};
  four.sin_family = AF_INET;
  four.sin_port = htons(static_cast<uint16_t>(port));
  four.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  SocketAddress address;
  address.size = sizeof(four);
  memcpy(&address.bytes, &four, sizeof(four));
  return address;
}

// Knows every name as 127.0.0.1, but not before it was asked this many times.
class Names {
 public:
  explicit Names(int unknown_at_first) : unknown_(unknown_at_first) {}

  HostResolver* resolver() { return &resolver_; }
  int asked() const { return asked_; }
  void Forget() { unknown_ = std::numeric_limits<int>::max(); }

  std::mutex answering;  // Lookups hang while a test holds it.

 private:
  HostResolver::Result Resolve(const api::HostPort& name) {
    const bool is_known = asked_++ >= unknown_;
    const std::lock_guard<std::mutex> lock(answering);
    if (!is_known) return absl::NotFoundError("no such name");
    return std::vector{Loopback(name.port)};
  }

  std::atomic<int> unknown_;
  std::atomic<int> asked_{0};
  HostResolver resolver_{[this](const api::HostPort& name) { return Resolve(name); }};
};

// A port for peers, and one stream to wherever; two threads drive them as a node does.
class Peers final : public FrameSink, public FrameSource {
 public:
  explicit Peers(const std::string& host) {
    PortOptions options;
    options.host = host;
    options.port = port_ = FreePort(host);
    auto listener = PeerListener::Listen(options, {{kPath, this, &queue_}}, {});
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
    over_ = true;
    port_thread_.join();
    thread_.join();
  }

  int port() const { return port_; }
  void Connect(const std::string& address, HostResolver* resolver = nullptr) {
    stream_ = OutboundStream::Make(address, kPath, &queue_, this, nullptr, resolver);
    port_thread_ = std::thread([this] {
      while (!over_) Step(listener_->queue());
    });
    thread_ = std::thread([this] { Run(); });
  }
  void Stop() { stopping_ = true; }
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
  bool SendLargeFrames(int count) {
    std::unique_lock<std::mutex> lock(mutex_);
    frames_wanted_ = count;
    return changed_.wait_for(lock, kPatience, [&] { return frames_received_ == count; });
  }
  std::string AwaitDown() {
    std::unique_lock<std::mutex> lock(mutex_);
    changed_.wait_for(lock, kPatience, [this] { return !reason_.empty(); });
    return reason_;
  }

  absl::Status OnFrame(uint64_t, bool first, const absl::Cord& frame) override {
    if (frame == "bye") return absl::AbortedError("100% enough");
    if (!first) Change([&] { EXPECT_TRUE(frame == LargeFrame(frames_received_++)); });
    return absl::OkStatus();
  }
  void OnEnd(uint64_t) override {}
  absl::Cord NextFrame(bool first) override {
    if (first) return absl::Cord("hello");
    const std::lock_guard<std::mutex> lock(mutex_);
    if (frames_sent_ < frames_wanted_) return LargeFrame(frames_sent_++);
    return absl::Cord(std::exchange(ends_, false) ? "bye" : "");
  }
  void OnUp() override {
    Change([this] { up_ = true; });
  }
  void OnDown(const std::string& reason) override {
    Change([this, &reason] { reason_ = reason; });
  }

 private:
  static absl::Cord LargeFrame(int number) {
    return absl::Cord(std::string(number == 3 ? 20 << 20 : 700000, static_cast<char>(number)));
  }
  template <typename Do>
  void Change(Do change) {
    const std::lock_guard<std::mutex> lock(mutex_);
    change();
    changed_.notify_all();
  }
  static void Step(EventQueue* queue) {
    queue->Flush();
    queue->Wait(std::chrono::milliseconds(5));
    queue->RunRound();
    queue->RunDeliveries();
  }
  void Run() {
    while (!over_) {
      Step(&queue_);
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
  EventQueue queue_;  // The connection moves here from the queue of the port.
  std::unique_ptr<PeerListener> listener_;
  std::unique_ptr<OutboundStream> stream_;  // Of the thread, once it runs.
  std::atomic<bool> stopping_{false};
  std::atomic<bool> over_{false};
  std::mutex mutex_;  // Guards what follows.
  std::condition_variable changed_;
  bool up_ = false;
  bool ends_ = false;
  bool stream_ended_ = false;
  std::string reason_;
  int frames_wanted_ = 0;
  int frames_sent_ = 0;
  int frames_received_ = 0;
  std::thread port_thread_;
  std::thread thread_;
};

TEST(OutboundStream, LooksUpANameThatIsNotThereYetAgainAndAgain) {
  Names names(kUnknownAtFirst);
  Peers peers("127.0.0.1");
  peers.Connect(absl::StrCat("store9.test:", peers.port()), names.resolver());
  EXPECT_TRUE(peers.AwaitUp()) << "asked " << names.asked() << " times";
  EXPECT_GT(names.asked(), kUnknownAtFirst);
}

TEST(OutboundStream, GoesOnWithTheAddressThatItHasWhileNamesCannotBeLookedUp) {
  Names names(0);
  Peers peers("127.0.0.1");
  peers.Connect(absl::StrCat("store9.test:", peers.port()), names.resolver());
  ASSERT_TRUE(peers.AwaitUp());
  names.Forget();
  EXPECT_TRUE(peers.AwaitUpAgain());
  EXPECT_EQ(peers.AwaitDown(), "100% enough");
}

TEST(OutboundStream, CarriesMoreThanAllWindowsInOrder) {
  Peers peers("127.0.0.1");
  peers.Connect(absl::StrCat("127.0.0.1:", peers.port()));
  EXPECT_TRUE(peers.SendLargeFrames(80));
}

TEST(OutboundStream, StopsWhileANameServerIsSilent) {
  Names names(0);
  const std::lock_guard<std::mutex> silence(names.answering);
  Peers peers("127.0.0.1");
  peers.Connect("store9.test:1", names.resolver());
  while (names.asked() == 0) std::this_thread::yield();
  peers.Stop();
  EXPECT_EQ(peers.AwaitDown(), "this node has closed the stream");
}

TEST(HostResolver, CallersShareALookupThatHangsAndAnIpAddressNeedsNone) {
  Names names(0);
  std::unique_lock<std::mutex> silence(names.answering);
  const auto first = names.resolver()->Ask({"store9.test", 1});
  const auto second = names.resolver()->Ask({"store9.test", 1});
  EXPECT_FALSE(HostResolver::HasCome(second));
  EXPECT_TRUE(names.resolver()->Ask({"::1", 1}).get().result.ok());
  silence.unlock();
  EXPECT_TRUE(first.get().result.ok() && second.get().result.ok());
  EXPECT_EQ(names.asked(), 1);
}

TEST(HostResolver, AddressesGoStaleAndAFailureIsNotKept) {
  Names names(1);
  EXPECT_FALSE(names.resolver()->Ask({"store9.test", 1}).get().result.ok());
  const HostResolver::Answer found = names.resolver()->Ask({"store9.test", 1}).get();
  EXPECT_TRUE(found.result.ok());
  names.Forget();
  while (Now() < found.fresh_until) std::this_thread::yield();
  EXPECT_FALSE(names.resolver()->Ask({"store9.test", 1}).get().result.ok());
}

TEST(Dialer, TriesEveryAddress) {
  const Socket listens(ListenOn("127.0.0.1", 0, "").value().at(0));
  EventQueue queue;
  std::optional<absl::Status> outcome;
  queue.Add(std::make_unique<Dialer>(
      std::vector{Loopback(FreePort("127.0.0.1")), Loopback(PortOf(listens.fd()))}, kPatience,
      [&outcome](const absl::StatusOr<Socket>& socket) { outcome = socket.status(); }));
  for (queue.RunRound(); !outcome.has_value(); queue.RunRound()) queue.Wait(kPatience);
  EXPECT_EQ(*outcome, absl::OkStatus());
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
