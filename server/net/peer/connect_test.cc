// Tests calls and streams between two nodes on the loopback, with and without TLS.

#include "server/net/peer/connect.h"

#include <chrono>
#include <cstdint>
#include <functional>
#include <future>
#include <memory>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "api/identity/testing/test_authority.h"
#include "consensus/wire/frame.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "rasputin/peer/v1/peer.pb.h"
#include "server/net/accept/listen.h"
#include "server/net/peer/outbound_stream.h"
#include "server/net/peer/peer_caller.h"
#include "server/net/peer/peer_client.h"
#include "server/net/peer/peer_listener.h"
#include "server/net/peer/store_hosts.h"
#include "server/net/rpc/port_options.h"
#include "server/net/tls/handshaker.h"
#include "server/net/tls/testing/test_trust.h"
#include "server/net/transport/socket.h"
#include "server/os/clock/clock.h"
#include "server/telemetry/metrics/metrics.h"

namespace rasputin::server {
namespace {

using consensus::StoreId;
using ::testing::HasSubstr;

enum class Mode { kOff, kOptional, kRequired };

constexpr auto kPatience = std::chrono::seconds(40);

// Has a port that echoes Join, a client, and a stream on which it greets as store 2.
struct Side final : FrameSink, FrameSource {
  Side(Mode mode, const std::string& folder)
      : trust(FilesOf(folder)),
        handshaker(&trust, {mode == Mode::kOptional, false}, &registry),
        tls(mode == Mode::kOff ? nullptr : &handshaker),
        caller(tls) {
    PortOptions options;
    options.host = "127.0.0.1";
    options.port = PortOf(Socket(ListenOn(options.host, 0, "").value().at(0)).fd());
    options.handshaker = tls;
    address = absl::StrCat("127.0.0.1:", options.port);
    const InboundCallMethod echo{kJoinPath, [](const absl::Cord& request, const auto& done) {
                                   CallResult result;
                                   result.body = request;
                                   done(result);
                                 }};
    const auto check = [this](const auto&... claim) {
      ++encrypted;
      return hosts.Check(claim...);
    };
    listener =
        PeerListener::Listen(options, {{kReplicatePath, this, nullptr}}, {echo}, check).value();
    listener->Serve();
    hosts.Set(StoreId(2), "127.0.0.1:1");
  }
  ~Side() override { handshaker.Stop(); }

  void Step() {
    listener->queue()->Wait(std::chrono::milliseconds(1));
    listener->queue()->RunRound();
    listener->queue()->RunDeliveries();
    if (stream == nullptr) return;
    stream->Tick(Now());
    has_frame = sends;
    stream->Wake();
  }
  bool RunUntil(Side* other, const std::function<bool()>& condition) {
    for (const auto deadline = Now() + kPatience; !condition() && Now() < deadline; Step())
      other->Step();
    return condition();
  }
  absl::Status Join(Side* other, const std::string& as = "127.0.0.1:1",
                    consensus::Duration timeout = kPatience) {
    peer::v1::JoinRequest request;
    peer::v1::JoinRequest echoed;
    request.mutable_store()->set_peer_address(as);
    auto answer = std::async(std::launch::async, [&] {
      return caller.Call(other->address, kJoinPath, request, &echoed, timeout);
    });
    RunUntil(other,
             [&] { return answer.wait_for(std::chrono::seconds(0)) == std::future_status::ready; });
    absl::Status status = answer.get();
    EXPECT_EQ(echoed.store().peer_address(), status.ok() ? as : "");
    return status;
  }
  // Returns whether the greeting was taken.
  bool Greet(Side* other) {
    down.clear();
    stream = OutboundStream::Make(other->address, kReplicatePath, listener->queue(), this, tls);
    RunUntil(other, [this] { return stream->Up() || !down.empty(); });
    return stream->Up();
  }

  absl::Status OnFrame(uint64_t, bool first, const absl::Cord&) override {
    ++(first ? greetings : received);
    return absl::OkStatus();
  }
  void OnEnd(uint64_t) override {}
  absl::Cord NextFrame(bool first) override {
    consensus::wire::Hello hello;
    hello.cluster = consensus::ClusterId(1);
    hello.store = StoreId(2);
    hello.to_store = StoreId(1);
    hello.peer_address = announced;
    if (first) return consensus::wire::EncodeHelloFrame(hello);
    if (!std::exchange(has_frame, false)) return absl::Cord();
    ++sent;
    return absl::Cord(std::string(300000, 'x'));
  }
  void OnUp() override {}
  void OnDown(const std::string& reason) override { down = reason; }

  MetricsRegistry registry;
  TestTrust trust;
  Handshaker handshaker;
  Handshaker* const tls;
  PeerClient caller;
  StoreHosts hosts;
  std::unique_ptr<PeerListener> listener;
  std::unique_ptr<OutboundStream> stream;
  std::string address;
  std::string announced;
  std::string down;
  bool sends = true;
  bool has_frame = false;
  int encrypted = 0;  // It counts the calls and streams that came with a certificate.
  int greetings = 0;
  int sent = 0;
  int received = 0;
};

class Connect : public ::testing::Test {
 protected:
  const api::TestAuthority authority_;
  const std::string folder_ = authority_.NodeFolder();
};

TEST_F(Connect, NeighbouringModesUnderstandEachOtherAndPreferTls) {
  for (const Mode from : {Mode::kOff, Mode::kOptional, Mode::kRequired}) {
    for (const Mode to : {Mode::kOff, Mode::kOptional, Mode::kRequired}) {
      SCOPED_TRACE(absl::StrCat(static_cast<int>(from), " to ", static_cast<int>(to)));
      Side near(from, folder_);
      Side far(to, folder_);
      const char* outcome = from == to || from == Mode::kOptional || to == Mode::kOptional ? "OK"
                            : from == Mode::kOff ? "takes only TLS"
                                                 : "does not speak TLS";
      EXPECT_THAT(near.Join(&far).ToString(), HasSubstr(outcome));
      EXPECT_THAT(near.Greet(&far) ? "OK" : near.down, HasSubstr(outcome));
      EXPECT_EQ(far.encrypted, from != Mode::kOff && to != Mode::kOff ? 2 : 0);
    }
  }
}

TEST_F(Connect, ARefusedCallerLearnsWhyAndIsCounted) {
  Side near(Mode::kRequired, folder_);
  Side far(Mode::kOptional, folder_);
  far.trust.RefuseAllKeys();
  EXPECT_THAT(near.Join(&far).ToString(), HasSubstr("refuses this node's certificate"));
  EXPECT_TRUE(Side(Mode::kOptional, folder_).Join(&far).ok());
  EXPECT_THAT(far.registry.Render(), HasSubstr("{port=\"peers\",reason=\"certificate\"} 2"));
}

TEST_F(Connect, ACallToASilentNodeEndsAtItsTimeout) {
  const Socket silent(ListenOn("127.0.0.1", 0, "").value().at(0));
  for (const Mode mode : {Mode::kOff, Mode::kOptional}) {
    Side near(mode, folder_);
    near.address = absl::StrCat("127.0.0.1:", PortOf(silent.fd()));
    EXPECT_TRUE(absl::IsDeadlineExceeded(near.Join(&near, "", std::chrono::milliseconds(50))));
  }
}

TEST_F(Connect, ANodeSpeaksOnlyForStoresAtItsOwnHosts) {
  Side near(Mode::kRequired, authority_.NodeFolder({"old", "new"}));
  Side far(Mode::kRequired, folder_);
  const auto greets = [&](const std::string& listed, const std::string& announced) {
    far.hosts.Remove(StoreId(2));
    if (!listed.empty()) far.hosts.Set(StoreId(2), listed);
    near.announced = announced;
    return near.Greet(&far);
  };
  EXPECT_TRUE(greets("old:1", "new:2"));
  EXPECT_TRUE(greets("", "new:1"));
  EXPECT_FALSE(greets("", ""));
  EXPECT_FALSE(greets("old:1", "other:1"));
  EXPECT_FALSE(greets("other:1", "new:1"));
  EXPECT_THAT(near.down, HasSubstr("store 2 is listed at other:1"));
  EXPECT_TRUE(near.Join(&far, "new:1").ok());
  EXPECT_TRUE(absl::IsPermissionDenied(near.Join(&far, "other:1")));
}

TEST_F(Connect, AStreamTakesNewCertificatesWithoutABreakAndEndsForARefusedKey) {
  Side near(Mode::kRequired, folder_);
  Side far(Mode::kRequired, folder_);
  ASSERT_TRUE(near.Greet(&far));
  near.trust.Use(FilesOf(api::TestAuthority().NodeFolder()));
  ASSERT_TRUE(near.RunUntil(
      &far, [&] { return absl::StrContains(near.registry.Render(), "\"certificate\"} 1"); }));
  near.trust.Use(FilesOf(authority_.NodeFolder()));
  ASSERT_TRUE(near.RunUntil(&far, [&] { return far.greetings == 2; }));
  near.sends = false;
  EXPECT_TRUE(near.RunUntil(&far, [&] { return far.received == near.sent; }));
  EXPECT_EQ(near.down, "");
  far.trust.RefuseAllKeys();
  near.sends = true;
  EXPECT_TRUE(near.RunUntil(&far, [&] { return !near.down.empty(); }));
}

}  // namespace
}  // namespace rasputin::server
