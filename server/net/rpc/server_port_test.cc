// Tests how a port treats unauthenticated connections, floods and old connections, with raw HTTP/2
// frames.

#include "server/net/rpc/server_port.h"

#include <nghttp2/nghttp2.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <future>
#include <list>
#include <optional>
#include <thread>

#include "gtest/gtest.h"
#include "server/net/accept/limit_tally.h"
#include "server/net/transport/flood_limits.h"
#include "server/net/transport/socket.h"
#include "server/net/transport/testing/raw_client.h"
#include "server/os/clock/clock.h"

namespace rasputin::server {
namespace {

constexpr std::chrono::seconds kPatience(30);

// Marks a socket as encrypted, and leaves its bytes as they are.
class NullCipher final : public Socket::Cipher {
 public:
  explicit NullCipher(int fd) : plain_(dup(fd)) {}
  absl::StatusOr<size_t> Read(char* into, size_t size, bool* may_have_more) override {
    absl::StatusOr<size_t> count = plain_.Read(into, size);
    *may_have_more = plain_.may_have_more();
    return count;
  }
  absl::Status Write(absl::Cord* bytes) override { return plain_.Write(bytes); }
  void EndWriting() override { plain_.EndWriting(); }
  bool IsDistrusted() override { return false; }

 private:
  Socket plain_;
};

// Answers a request with itself, and ends the call at its second review.
class Echo final : public StreamHandler {
 public:
  explicit Echo(ServerStream* stream) : stream_(stream), queue_(stream->queue()) {}
  bool Advance() override {
    EXPECT_EQ(stream_->queue(), queue_);
    EXPECT_FALSE(stream_->draining());
    if (std::optional<absl::Cord> request = stream_->TakeOnlyRequest()) stream_->Answer(*request);
    return false;
  }
  void OnReview() override {
    if (++reviews_ == 2) stream_->Finish(absl::PermissionDeniedError("revoked"));
  }
  void OnGone() override {}

 private:
  ServerStream* const stream_;
  EventQueue* const queue_;
  int reviews_ = 0;
};

// The service refuses the path "/refused". Connections move to `home_` when they are admitted.
class ServerPortTest : public ::testing::Test, public ServerPort::Service {
 protected:
  explicit ServerPortTest(std::chrono::milliseconds newcomer_wait_max = {}) {
    PortOptions options;
    options.newcomer_wait_max = newcomer_wait_max;
    options.host = "127.0.0.1";
    options.accept_loop = &accept_loop_;
    options.message_bytes_max = 2 << 20;
    options.memory_bytes = 4 << 20;
    options.tls_age_max = std::chrono::seconds(2);
    port_.emplace(options, /*between_nodes=*/false, 1, std::vector<EventQueue*>{&home_}, this);
    EXPECT_TRUE(port_->Listen().ok());
    port_->Serve();
    Run(port_->queue(0));
  }
  void TearDown() override {
    accept_loop_.Close(0);
    stopping_ = true;
    for (EventQueue* queue : {port_->queue(0), &home_}) queue->Interrupt();
    for (std::thread& thread : threads_) thread.join();
  }
  void Run(EventQueue* queue) {
    threads_.emplace_back([this, queue] {
      for (; !stopping_; queue->RunRound()) queue->Wait(2 * kPatience);
    });
  }
  EventQueue* HomeOf(const std::string&) override { return &home_; }
  std::unique_ptr<StreamHandler> Open(size_t, ServerStream* stream) override {
    EXPECT_EQ(stream->input().bytes(), 0u);
    EXPECT_EQ(stream->remote().address, "127.0.0.1");
    if (stream->headers().path == "/reviewed") stream->ReviewEverySecond();
    if (stream->headers().path != "/refused") return std::make_unique<Echo>(stream);
    stream->Finish(absl::UnauthenticatedError("who are you?"));
    return nullptr;
  }

  int port() const { return accept_loop_.PortNumber(0); }
  static std::string Ask(RawClient* client, const std::string& path) {
    return client->AwaitStatus(client->Call(path, "x"));
  }
  static std::string AwaitExpulsion(RawClient* client) {
    client->AwaitClose();
    return client->goaways.empty() ? "" : client->goaways.back().text;
  }

  MetricsRegistry registry_;
  AcceptLoop accept_loop_{&registry_};
  EventQueue home_;
  std::optional<ServerPort> port_;
  std::atomic<bool> stopping_{false};
  std::vector<std::thread> threads_;
};

TEST_F(ServerPortTest, ARefusedCallGetsNoWindowAndLeavesAUnauthenticatedWhereItIs) {
  RawClient client(port());
  const uint32_t id = client.Open("/refused");
  for (int i = 0; i < 3; ++i) client.Data(id, RawClient::Message(std::string(1 << 20, 'x')));
  EXPECT_EQ(client.AwaitStatus(id), "16");
  EXPECT_EQ(Ask(&client, "/refused"), "16");
  EXPECT_EQ(client.streams[id].granted_bytes, 0u);
  EXPECT_TRUE(accept_loop_.HasUnauthenticated(0));
  Run(&home_);
  EXPECT_EQ(Ask(&client, "/echo"), "0");
  EXPECT_FALSE(accept_loop_.HasUnauthenticated(0));
}

TEST_F(ServerPortTest, AUnauthenticatedGetsEveryRefusalBeforeItIsEnded) {
  RawClient client(port());
  for (int i = 0; i < FloodLimits::kUnauthenticatedRefusalsMax; ++i)
    ASSERT_EQ(Ask(&client, "/refused"), "16");
  EXPECT_EQ(AwaitExpulsion(&client), "too_many_refusals");
}

TEST_F(ServerPortTest, ResetsThatTheClientProvokesCountAsItsOwn) {
  Run(&home_);
  int ended = 0;
  for (const bool by_deadline : {false, true}) {
    RawClient client(port());
    // Since 1.67, nghttp2 itself ends the connection at the first overflow of a stream's window.
    if (!by_deadline && nghttp2_version(0x014300) != nullptr) {
      client.Frame(NGHTTP2_WINDOW_UPDATE, 0, client.Open("/echo"), RawClient::Number(INT32_MAX));
      client.AwaitClose();
      EXPECT_EQ(client.goaways.at(0).error, NGHTTP2_FLOW_CONTROL_ERROR);
      continue;
    }
    const std::string counted = "wasted_calls\"} " + std::to_string(++ended);
    for (int round = 0; registry_.Render().find(counted) == std::string::npos; ++round) {
      ASSERT_LT(round, 100);
      uint32_t id = 0;
      for (int i = 0; i < 300; ++i) {
        id = client.Open("/echo", {{"grpc-timeout", by_deadline ? "1n" : "1H"}});
        if (!by_deadline) client.Frame(NGHTTP2_WINDOW_UPDATE, 0, id, RawClient::Number(INT32_MAX));
      }
      client.AwaitEnd(id);
      for (int i = 0; by_deadline && i < 300; ++i) client.Data(id - 2 * i, "", /*end=*/true);
    }
  }
}

TEST_F(ServerPortTest, BeyondTheirMemoryTheLargestUnauthenticatedEndsAndThenTheOldest) {
  Run(&home_);
  RawClient admitted(port());
  EXPECT_EQ(Ask(&admitted, "/echo"), "0");
  RawClient oldest(port());
  RawClient largest(port());
  // These bytes announce a header whose name and value are large, and nghttp2 reserves room.
  const std::string length = "\xff\xe1\xd3\x03";  // 60,000 bytes in Huffman code.
  largest.Frame(NGHTTP2_HEADERS, 0, 1, '\0' + length + std::string(60000, '\0') + length);
  std::list<RawClient> others;
  while (registry_.Render().find("stranger_memory\"} 0") != std::string::npos) {
    ASSERT_LT(others.size(), 200u);
    EXPECT_EQ(Ask(&others.emplace_back(port()), "/refused"), "16");
  }
  EXPECT_EQ(AwaitExpulsion(&largest), "stranger_memory");
  EXPECT_EQ(Ask(&oldest, "/refused"), "16");
  for (int i = 0; i < 30; ++i) others.emplace_back(port());
  EXPECT_EQ(AwaitExpulsion(&oldest), "stranger_memory");
  for (RawClient* client : {&admitted, &others.back()}) EXPECT_EQ(Ask(client, "/echo"), "0");
}

class PatientPortTest : public ServerPortTest {
 protected:
  PatientPortTest() : ServerPortTest(std::chrono::hours(1)) {}
};

TEST_F(PatientPortTest, ABurstBeyondTheMemoryForUnauthenticatedWaitsAndLosesNobody) {
  Run(&home_);
  std::promise<void> all_have_come;
  std::vector<std::thread> burst(200);
  const auto connect_and_call = [this, may_call = all_have_come.get_future().share()] {
    RawClient client(port());
    may_call.wait();
    EXPECT_EQ(Ask(&client, "/echo"), "0");
  };
  for (std::thread& client : burst) client = std::thread(connect_and_call);
  const auto accepted = registry_.ListCounters("rasputin_connections_accepted_total");
  while (accepted.begin()->second->value() < burst.size()) std::this_thread::yield();
  port_->ListClients(kPatience);  // The port has taken the sockets when this returns.
  all_have_come.set_value();
  for (std::thread& client : burst) client.join();
  EXPECT_NE(registry_.Render().find("stranger_memory\"} 0"), std::string::npos);
}

class HastyPortTest : public ServerPortTest {
 protected:
  HastyPortTest() : ServerPortTest(std::chrono::seconds(1)) {}
};

TEST_F(HastyPortTest, UnauthenticatedThatNeverCallKeepNoClientOut) {
  Run(&home_);
  std::list<RawClient> idle;
  for (int i = 0; i < 120; ++i) idle.emplace_back(port());
  RawClient client(port());
  EXPECT_EQ(Ask(&client, "/echo"), "0");
  EXPECT_EQ(AwaitExpulsion(&idle.front()), "stranger_memory");
}

TEST_F(ServerPortTest, AnIdleStreamIsReviewedAgainAndAgain) {
  Run(&home_);
  RawClient client(port());
  EXPECT_EQ(client.AwaitStatus(client.Open("/reviewed")), "7");
}

TEST_F(ServerPortTest, AnOldEncryptedConnectionFinishesItsCallsAndTakesNoNewOnes) {
  Run(&home_);
  RawClient plain(port());
  const int etcd_port = accept_loop_.Open({"127.0.0.1", 0, "", "encrypted", 10, ""}).value();
  accept_loop_.Serve(etcd_port, [this](int fd) {
    Socket socket(fd);
    socket.Encrypt(std::make_unique<NullCipher>(fd), std::nullopt);
    port_->Accept(std::move(socket));
  });
  RawClient client(accept_loop_.PortNumber(etcd_port));
  const uint32_t open = client.Open("/echo");
  accept_loop_.Close(etcd_port);
  ASSERT_TRUE(client.ReadUntil([&] { return client.goaways.size() == 2; }));
  EXPECT_EQ(client.goaways[0].last_stream, 0x7fffffffu);
  EXPECT_EQ(client.goaways[1].last_stream, open);
  EXPECT_EQ(client.goaways[1].error, 0u);
  const uint32_t late = client.Call("/echo", "x");
  client.Data(open, RawClient::Message("x"), /*end=*/true);
  EXPECT_EQ(client.AwaitStatus(open), "0");
  client.AwaitClose();
  EXPECT_TRUE(client.streams[late].headers.empty());
  EXPECT_EQ(Ask(&plain, "/echo"), "0");
  EXPECT_TRUE(plain.goaways.empty());
}

// Always has work, and uses all the time that it is given.
class Greedy final : public Watcher {
 public:
  Greedy(bool yields, int* turns) : Watcher(/*urgent=*/yields), turns_(turns) {
    set_yields(yields);
  }
  void OnAdded() override { Schedule(); }
  void OnTimer(consensus::Instant) override {}
  void OnReady(uint32_t) override {
    while (Now() < queue()->round_ends()) std::this_thread::yield();
    ++*turns_;
    Schedule();
  }

 private:
  int* const turns_;
};

TEST(Yielding, AllWatchersThatYieldShareOneTurnAndNoneStarves) {
  EventQueue queue;
  std::vector<int> unauthenticated(20);
  int admitted = 0;
  for (int& turns : unauthenticated) queue.Add(std::make_unique<Greedy>(/*yields=*/true, &turns));
  queue.Add(std::make_unique<Greedy>(/*yields=*/false, &admitted));
  for (int round = 0; round < 20; ++round) queue.RunRound();
  EXPECT_EQ(admitted, 20);
  EXPECT_EQ(unauthenticated, std::vector<int>(20, 1));
}

TEST(LimitTally, ReportsAtMostEveryTenSecondsAndLosesNoCount) {
  MetricsRegistry registry;
  LimitTally tally(&registry, "port=\"clients\"");
  tally.AddLimit("loud", "were ended");
  const consensus::Instant now = Now();
  tally.Count(0, "::1");
  EXPECT_NE(tally.TakeReport(now), "");
  for (const char* address : {"::2", "::3"}) tally.Count(0, address);
  EXPECT_EQ(tally.TakeReport(now + std::chrono::seconds(9)), "");
  EXPECT_EQ(tally.TakeReport(now + std::chrono::seconds(10)),
            "2 connections were ended (the last from ::3)");
}

}  // namespace
}  // namespace rasputin::server
