// Tests the client port with raw HTTP/2 frames, two threads for its queues, and a mutex as event
// loop.

#include "server/net/rpc/client_port.h"

#include <glog/logging.h>
#include <nghttp2/nghttp2.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <mutex>
#include <random>
#include <thread>
#include <tuple>

#include "gtest/gtest.h"
#include "server/net/accept/accept_loop.h"
#include "server/net/rpc/many_requests_handler.h"
#include "server/net/rpc/server_port.h"
#include "server/net/transport/event_queue.h"
#include "server/net/transport/server_connection.h"
#include "server/net/transport/testing/raw_client.h"
#include "server/telemetry/metrics/metrics.h"

namespace rasputin::server {
namespace {

using Messages = std::vector<std::string>;

constexpr std::chrono::seconds kPatience(30);
constexpr size_t kMebibyte = 1 << 20;

// Answers "who" with its number, "large" with a mebibyte, and the first half of "half|rest".
class FakeDirect final : public DirectServer {
 public:
  FakeDirect(int number, std::atomic<int>* large) : number_(number), large_(large) {}

  void BeginRound() override { in_round_ = true; }
  void EndRound() override { in_round_ = false; }
  bool Serve(absl::string_view, absl::Cord* request, absl::Cord* response) override {
    EXPECT_TRUE(in_round_);
    if (*request == "half|rest") {
      *response = "half|";
      *request = "rest";
      return false;
    }
    if (*request == "who") *response = std::to_string(number_);
    if (*request == "large") {
      *response = std::string(kMebibyte, 'x');
      ++*large_;
    }
    return !response->empty();
  }

 private:
  const int number_;
  std::atomic<int>* const large_;
  bool in_round_ = false;
};

// The sink keeps the requests that begin with "hold", and echoes all others.
class ClientPortTest : public ::testing::Test, public CallSink {
 protected:
  ClientPortTest() {
    PortOptions options;
    options.host = "127.0.0.1";
    options.accept_loop = &accept_loop_;
    options.message_bytes_max = 3 * kMebibyte;
    options.memory_bytes = 16 * kMebibyte;
    const ClientPort::Methods methods{{"/get"},
                                      {{"/admin", CallShape::kUnary},
                                       {"/scan", CallShape::kServerStream},
                                       {"/follow", CallShape::kServerStream},
                                       {"/talk", CallShape::kDialogue},
                                       {"/duplex", CallShape::kDuplex},
                                       {"/pipe", CallShape::kPipeline}},
                                      {"/follow"}};
    int made = 0;
    const auto make = [&] { return std::make_unique<FakeDirect>(made++, &large_); };
    port_ = ClientPort::Listen(options, methods, this, 2, make).value();
    port_->Serve();
    for (EventQueue* queue : port_->queues()) threads_.emplace_back([this, queue] { Run(queue); });
  }
  void TearDown() override {
    stopping_ = true;
    for (EventQueue* queue : port_->queues()) queue->Interrupt();
    for (std::thread& thread : threads_) thread.join();
  }

  // The wait is so long that a lost wake-up fails the test.
  void Run(EventQueue* queue) {
    while (!stopping_) {
      queue->Wait(2 * kPatience);
      queue->RunRound();
      if (queue->TakeNews()) InLoop([] {});
    }
  }
  void InLoop(const std::function<void()>& work) {
    {
      const std::lock_guard<std::mutex> lock(mutex_);
      for (EventQueue* queue : port_->queues()) queue->RunDeliveries();
      work();
      changed_.notify_all();
    }
    for (EventQueue* queue : port_->queues()) queue->Flush();
  }
  void Await(const std::function<bool()>& condition) {
    std::unique_lock<std::mutex> lock(mutex_);
    CHECK(changed_.wait_for(lock, kPatience, condition));
  }
  void AwaitHeld(size_t count) {
    Await([&] { return held_.size() == count; });
  }
  void AwaitOnlyPipelinesHeld() {
    const auto piped = [](const ServerCall* call) { return call->shape() == CallShape::kPipeline; };
    Await([&] { return std::all_of(held_.begin(), held_.end(), piped); });
  }
  void FinishHeld() {
    InLoop([this] {
      while (!held_.empty()) held_.back()->Done({});
    });
  }
  // Afterwards the port has read all that the client sent before.
  static void Sync(RawClient* client) {
    EXPECT_EQ(client->AwaitEnd(client->Call("/get", "sync")).messages, Messages{"sync"});
  }
  int port() const { return accept_loop_.PortNumber(0); }

  void OnCall(ServerCall* call) override {
    const absl::Cord request = call->TakeRequest();
    if (request.StartsWith("hold")) return held_.push_back(call);
    EXPECT_EQ(call->Page(request), call->shape() == CallShape::kPipeline);
    if (call->shape() != CallShape::kDialogue) call->Done({absl::StatusCode::kOk, "", request, ""});
  }
  void OnPageWritten(ServerCall*) override { ++written_; }
  void OnGone(ServerCall*) override { ++gone_; }
  void OnFinished(ServerCall* call, int) override {
    held_.erase(std::remove(held_.begin(), held_.end(), call), held_.end());
  }

  MetricsRegistry registry_;
  AcceptLoop accept_loop_{&registry_};
  std::atomic<int> large_{0};
  std::atomic<int> written_{0};
  std::atomic<int> gone_{0};
  std::atomic<bool> stopping_{false};
  std::unique_ptr<ClientPort> port_;
  std::vector<std::thread> threads_;
  std::mutex mutex_;  // Guards the calls.
  std::condition_variable changed_;
  std::vector<ServerCall*> held_;
};

TEST_F(ClientPortTest, ADuplexHoldsItsSinkBackAndOutlivesTheClientsSide) {
  RawClient client(port());
  const uint32_t id = client.Open("/duplex");
  client.Data(id, RawClient::Message("hold"));
  AwaitHeld(1);
  size_t pages = 1;
  InLoop([&] {
    while (held_[0]->Page(absl::Cord(std::string(1024, 'x')))) ++pages;
    EXPECT_TRUE(held_[0]->IsPageWaiting());
    EXPECT_FALSE(held_[0]->TakeInput().ended);
  });
  EXPECT_LE(pages, kDuplexCostMax / 1024);
  ASSERT_TRUE(client.ReadUntil([&] { return client.streams[id].messages.size() == pages; }));
  Await([&] { return !held_[0]->IsPageWaiting(); });

  client.Data(id, RawClient::Message("more"), /*end=*/true);
  Await([&] { return written_ == 2; });
  InLoop([&] {
    EXPECT_EQ(held_[0]->TakeInput().messages, std::vector<absl::Cord>{absl::Cord("more")});
    held_[0]->Page(absl::Cord("last"));
  });
  FinishHeld();
  EXPECT_EQ(client.AwaitStatus(id), "0");
  EXPECT_EQ(client.streams[id].messages.back(), "last");
}

TEST_F(ClientPortTest, MessagesOfAllSizesComeBackUnchanged) {
  RawClient client(port());
  std::mt19937 random(1);
  for (const size_t size : {0, 1, 1024, 1025, 16379, 16380, 300000, 3 << 20}) {
    std::string body(size, '\0');
    for (char& byte : body) byte = static_cast<char>(random());
    for (const char* path : {"/get", "/scan", "/talk"}) {
      const uint32_t id = client.Call(path, body);
      EXPECT_EQ(client.AwaitStatus(id), "0");
      EXPECT_TRUE(client.streams[id].messages == Messages{body}) << path << " " << size;
    }
  }
}

TEST_F(ClientPortTest, ConnectionsAreDividedAndServedDirectlyWhileTheLoopIsTaken) {
  const std::lock_guard<std::mutex> loop(mutex_);
  RawClient first(port());
  RawClient second(port());
  EXPECT_TRUE(accept_loop_.HasUnauthenticated(0));
  EXPECT_EQ(first.AwaitEnd(first.Call("/get", "who")).messages, Messages{"0"});
  EXPECT_EQ(second.AwaitEnd(second.Call("/pipe", "who")).messages, Messages{"1"});
  EXPECT_FALSE(accept_loop_.HasUnauthenticated(0));
}

TEST_F(ClientPortTest, ABadCallIsRefusedAndTheConnectionGoesOn) {
  RawClient client(port());
  const std::string good = RawClient::Message("abc");
  const std::vector<std::tuple<RawClient::Headers, std::string, std::string>> cases = {
      {{{":path", "/none"}}, good, "12"},
      {{{":method", "GET"}}, good, "13"},
      {{{"long", std::string(17000, 'x')}}, good, "8"},
      {{{"grpc-encoding", "snappy"}}, RawClient::Message("abc", 1), "12"},
      {{}, RawClient::Message("abc", 1), "13"},
      {{}, RawClient::Message("abc", 2), "13"},
      {{}, good.substr(0, 6), "13"},
      {{}, "", "3"}};
  for (const auto& [headers, bytes, status] : cases) {
    const uint32_t id = client.Open("/get", headers);
    client.Data(id, bytes, /*end=*/true);
    EXPECT_EQ(client.AwaitStatus(id), status) << id;
  }
  Sync(&client);
}

TEST_F(ClientPortTest, ATooLargeMessageIsRefusedUnreadButAfterEarlierAnswers) {
  RawClient client(port());
  const uint32_t id = client.Open("/pipe");
  client.Data(id, RawClient::Message("hold") + '\0' + RawClient::Number(4000000));
  Sync(&client);
  EXPECT_FALSE(client.streams[id].ended);
  FinishHeld();
  EXPECT_EQ(client.AwaitEnd(id).headers["grpc-message"],
            "Received message larger than max (4000000 vs. 3145728)");
  EXPECT_TRUE(client.ReadUntil([&] { return client.streams[id].reset == 0u; }));
}

TEST_F(ClientPortTest, RandomFramesEndAtMostTheirOwnConnection) {
  RawClient bystander(port());
  std::mt19937 random(2);
  for (int round = 0; round < 200; ++round) {
    RawClient client(port());
    client.Data(client.Open("/pipe"), RawClient::Message("hold"));
    client.Call("/scan", "hold");
    for (int frame = 0; frame < 4; ++frame) {
      std::string payload(random() % 10, '\0');
      for (char& byte : payload) byte = static_cast<char>(random() % 3);
      client.Frame(random() % 10, random() % 16, random() % 6, payload);
    }
  }
  Sync(&bystander);
  AwaitOnlyPipelinesHeld();
}

TEST_F(ClientPortTest, ThousandsOfCancelledCallsDoNotEndTheConnection) {
  RawClient client(port());
  client.Call("/get", "hold");
  client.Call("/admin", "hold");
  AwaitHeld(2);
  const std::string cancel = RawClient::Number(NGHTTP2_CANCEL);
  for (const uint32_t id : {1, 3}) client.Frame(NGHTTP2_RST_STREAM, 0, id, cancel);
  for (int i = 0; i < 3000; ++i)
    client.Frame(NGHTTP2_RST_STREAM, 0, client.Call("/get", "x"), cancel);
  Sync(&client);
  EXPECT_TRUE(client.goaways.empty());
  EXPECT_EQ(gone_, 1) << "a frequent call stays with the sink";
  FinishHeld();
  Sync(&client);
}

TEST_F(ClientPortTest, ThousandsOfFramesForClosedStreamsDoNotEndTheConnection) {
  RawClient client(port());
  for (int i = 0; i < 3000; ++i) {
    const uint32_t id = client.Open("/get");
    client.Frame(NGHTTP2_RST_STREAM, 0, id, RawClient::Number(NGHTTP2_CANCEL));
    client.Data(id, RawClient::Message("late"));
  }
  Sync(&client);
  EXPECT_TRUE(client.goaways.empty());
}

TEST_F(ClientPortTest, EveryShapeEndsAtItsDeadline) {
  RawClient client(port());
  for (const char* path : {"/admin", "/scan", "/pipe"}) {
    EXPECT_EQ(client.AwaitStatus(client.Call(path, "hold", {{"grpc-timeout", "20m"}})), "4");
  }
  AwaitOnlyPipelinesHeld();
}

TEST_F(ClientPortTest, AFloodOfPingsEndsTheConnectionUnlessAnswersComeBetween) {
  RawClient client(port());
  for (int i = 0; i < 400; ++i) {
    client.Frame(NGHTTP2_PING, 0, 0, "12345678");
    if (i < 200) Sync(&client);
  }
  client.AwaitClose();
  EXPECT_EQ(client.goaways.at(0).text, "too_many_pings");
}

TEST_F(ClientPortTest, APageCountsAsWrittenAndIsReleasedOnlyWhenTheClientTakesIt) {
  const std::string page(100000, 'p');
  std::atomic<bool> released{false};
  RawClient client(port(), /*window=*/100);
  const uint32_t id = client.Call("/scan", "hold");
  AwaitHeld(1);
  InLoop([&] { held_[0]->Page(absl::MakeCordFromExternal(page, [&] { released = true; })); });
  Sync(&client);
  EXPECT_FALSE(released || written_ > 0);
  client.Frame(NGHTTP2_WINDOW_UPDATE, 0, id, RawClient::Number(kMebibyte));
  client.ReadUntil([&] { return !client.streams[id].messages.empty(); });
  Await([&] { return released && written_ == 1; });
}

TEST_F(ClientPortTest, APipelineAnswersOutOfOrderAndEndsWhenAllAreDone) {
  RawClient client(port());
  const uint32_t id = client.Open("/pipe");
  client.Data(id, RawClient::Message("hold") + RawClient::Message("half|rest"), /*end=*/true);
  const Messages& got = client.streams[id].messages;
  client.ReadUntil([&] {
    return got == Messages{"half|", "rest"} || got == Messages{"half|rest"};
  });
  InLoop([this] { held_.at(0)->Page(absl::Cord("late")); });
  FinishHeld();
  EXPECT_EQ(client.AwaitStatus(id), "0");
  EXPECT_EQ(got.back(), "late");
}

TEST_F(ClientPortTest, WaitingPagesAreJoinedAndAnErrorEndsThePipelineAfterThem) {
  RawClient client(port(), /*window=*/0);
  const uint32_t id = client.Open("/pipe");
  client.Data(id, RawClient::Message("hold") + RawClient::Message("hold"));
  AwaitHeld(2);
  InLoop([this] {
    for (int i = 0; i < 5; ++i) held_[i % 2]->Page(absl::Cord(std::string(64 << 10, 'p')));
    held_[0]->Done({absl::StatusCode::kAborted, "100%", {}, "\xff"});
  });
  FinishHeld();
  client.AwaitEnd(client.Call("/none", ""));  // Unlike Sync, this needs no window.
  client.Frame(NGHTTP2_WINDOW_UPDATE, 0, id, RawClient::Number(kMebibyte));
  EXPECT_EQ(client.AwaitStatus(id), "10");
  EXPECT_EQ(client.streams[id].headers["grpc-message"], "100%25");
  EXPECT_EQ(client.streams[id].headers["grpc-status-details-bin"], "/w");
  ASSERT_EQ(client.streams[id].messages.size(), 2u);
  EXPECT_EQ(client.streams[id].messages[0].size(), 256u << 10);
}

TEST_F(ClientPortTest, ARefusalWaitsForTheOtherMessagesAndYieldsToAnUnknownOutcome) {
  for (const bool cut_off : {false, true}) {
    RawClient client(port());
    const uint32_t id = client.Open("/pipe");
    client.Data(id, RawClient::Message("hold") + RawClient::Message("hold"));
    AwaitHeld(2);
    InLoop([this] { held_[1]->Done({absl::StatusCode::kInvalidArgument, "bad", {}, "detail"}); });
    Sync(&client);
    client.Data(id, RawClient::Message("not taken"));
    Sync(&client);
    ASSERT_FALSE(client.streams[id].ended);
    InLoop([&] {
      held_.at(0)->Page(absl::Cord("result"));
      if (cut_off) port_->CutOff();
    });
    FinishHeld();
    EXPECT_EQ(client.AwaitStatus(id), cut_off ? "14" : "3");
    EXPECT_EQ(client.streams[id].headers.count("grpc-status-details-bin"), cut_off ? 0u : 1u);
    EXPECT_EQ(client.streams[id].messages, Messages{"result"});
  }
}

TEST_F(ClientPortTest, MessagesNameTheirStreamAndStayWithTheSinkWhenItIsCancelled) {
  RawClient client(port());
  const uint32_t id = client.Open("/pipe");
  client.Data(id, RawClient::Message("hold") + RawClient::Message("hold"));
  AwaitHeld(2);
  client.Frame(NGHTTP2_RST_STREAM, 0, id, RawClient::Number(NGHTTP2_CANCEL));
  client.Call("/pipe", "hold");
  Sync(&client);
  InLoop([this] {
    ASSERT_EQ(held_.size(), 3u);
    EXPECT_EQ(held_[0]->stream_number(), held_[1]->stream_number());
    EXPECT_NE(held_[0]->stream_number(), held_[2]->stream_number());
    held_[0]->Page(absl::Cord("for nobody"));
  });
  FinishHeld();
  Sync(&client);
  EXPECT_EQ(gone_, 0);
}

TEST_F(ClientPortTest, AnAnsweredStreamIsResetOnlyIfTheClientLeavesItOpenForLong) {
  RawClient client(port());
  const auto began = std::chrono::steady_clock::now();
  const uint32_t ends_late = client.Open("/none");
  const uint32_t stays_open = client.Open("/none");
  for (const uint32_t id : {ends_late, stays_open}) {
    client.Data(id, RawClient::Message("abc"));
    EXPECT_EQ(client.AwaitStatus(id), "12");
  }
  client.Data(ends_late, "", /*end=*/true);
  Sync(&client);
  const bool in_time = std::chrono::steady_clock::now() - began < kResetDelay;
  EXPECT_TRUE(client.ReadUntil([&] { return client.streams[stays_open].reset == 0u; }));
  EXPECT_GE(std::chrono::steady_clock::now() - began, kResetDelay);
  EXPECT_FALSE(in_time && client.streams[ends_late].reset.has_value());
}

TEST_F(ClientPortTest, LongAndShortAnswersTakeTurnsOnACongestedConnection) {
  constexpr uint32_t kWindow = 64 << 10;
  for (const char* path : {"/get", "/scan", "/pipe"}) {
    RawClient client(port(), /*window=*/1 << 30, /*extra_window=*/1);
    const auto call = [&](const char* method, size_t bytes) {
      const uint32_t id = client.Call(method, std::string(bytes, 'x'));
      client.ReadUntil([&] { return !client.streams[id].headers.empty(); });
      return id;
    };
    const uint32_t large = call(path, size_t{4} * kWindow);
    client.ReadUntil([&] { return client.data_bytes == kWindow; });
    const uint32_t small = call("/get", 8 << 10);
    for (size_t windows = 2; windows < 40 && !client.streams[large].ended; ++windows) {
      for (int i = 0; i < 8; ++i) call("/get", 8 << 10);
      client.Frame(NGHTTP2_WINDOW_UPDATE, 0, 0, RawClient::Number(kWindow));
      client.ReadUntil([&] { return client.data_bytes == windows * kWindow; });
      EXPECT_FALSE(client.streams[small].messages.empty()) << path;
    }
    EXPECT_EQ(client.streams[large].messages.size(), 1u) << path;
  }
}

TEST_F(ClientPortTest, ARequestThatWaitsForItsEndGetsTheWindowForIt) {
  RawClient client(port());
  const uint32_t id = client.Open("/get");
  const std::string message = RawClient::Message(std::string(2 * kMebibyte - 5, 'x'));
  client.Data(id, message);
  EXPECT_TRUE(client.ReadUntil([&] { return client.streams[id].granted_bytes == message.size(); }));
  EXPECT_TRUE(client.streams[id].headers.empty());
  client.Data(id, "", /*end=*/true);
  EXPECT_EQ(client.AwaitStatus(id), "0");
}

TEST_F(ClientPortTest, ARequestThatIsNotGrpcGetsAnHttpError) {
  RawClient client(port());
  const auto status = [&](const char* type) {
    return client.AwaitEnd(client.Call("/get", "x", {{"content-type", type}})).headers[":status"];
  };
  for (const char* type : {"", "text/plain", "application/grpc-web"}) {
    EXPECT_EQ(status(type), "415") << type;
  }
  for (const char* type : {"application/grpc+proto", "application/grpc;charset=utf-8"}) {
    EXPECT_EQ(status(type), "200") << type;
  }
}

TEST_F(ClientPortTest, AFullPipelineKeepsItsWindowShutUntilItIsAnswered) {
  RawClient client(port());
  const uint32_t id = client.Open("/pipe");
  for (size_t i = 0; i <= kPipelineMessagesMax; ++i) client.Data(id, RawClient::Message("hold"));
  client.Data(id, RawClient::Message("hold" + std::string(2 * kMebibyte, 'x')));
  Sync(&client);
  AwaitHeld(kPipelineMessagesMax);
  EXPECT_EQ(client.streams[id].granted_bytes, 0u);
  FinishHeld();
  AwaitHeld(2);
  EXPECT_TRUE(client.ReadUntil([&] { return client.streams[id].granted_bytes > 0; }));
}

TEST_F(ClientPortTest, APipelineTakesMoreOperationsAsResultsLeave) {
  const std::string entry = "\n\x81\x01" + std::string(129, '\n');
  std::string request = "hold";  // These bytes are two fields of numbers.
  for (size_t i = 0; i <= kUnansweredOperationsMax; ++i) request += entry;
  RawClient client(port());
  client.Data(client.Open("/pipe"), RawClient::Message(request) + RawClient::Message("hold"));
  for (int results = 0; results < 2; ++results) {
    Sync(&client);
    InLoop([&] {
      ASSERT_EQ(held_.size(), 1u);
      held_[0]->Page(absl::Cord(entry));
    });
  }
  AwaitHeld(2);
}

TEST_F(ClientPortTest, AClientThatReadsLateGetsMoreThanThePortCouldHold) {
  constexpr int kCount = 40;
  RawClient client(port());
  RawClient other_queue(port());
  RawClient same_queue(port());
  const uint32_t pipe = client.Open("/pipe");
  std::vector<uint32_t> calls;
  for (int i = 1; i <= kCount; ++i) {
    client.Data(pipe, RawClient::Message("large"), /*end=*/i == kCount);
    calls.push_back(client.Call("/get", "large"));
    Sync(&same_queue);
  }
  EXPECT_LT(large_, 2 * kCount);
  for (const uint32_t id : calls) EXPECT_EQ(client.AwaitStatus(id), "0");
  EXPECT_EQ(client.AwaitEnd(pipe).messages.size(), size_t{kCount});
}

TEST_F(ClientPortTest, BeyondTheMemoryLimitTheLargestStreamEnds) {
  RawClient greedy(port());
  RawClient modest(port());
  const std::string message = RawClient::Message(std::string(3 * kMebibyte, 'x'));
  const uint32_t small = modest.Open("/get");
  modest.Data(small, message.substr(0, 100));
  const uint32_t largest = greedy.Open("/get");
  greedy.Data(largest, message.substr(0, 3 * kMebibyte));
  for (int i = 0; i < 7; ++i) greedy.Data(greedy.Open("/get"), message.substr(0, 2 * kMebibyte));
  EXPECT_EQ(greedy.AwaitStatus(largest), "8");
  modest.Data(small, message.substr(100), /*end=*/true);
  EXPECT_EQ(modest.AwaitStatus(small), "0");
}

TEST_F(ClientPortTest, AShutdownEndsIdleStreamsAndWaitsForCallsUntilTheyAreCutOff) {
  RawClient client(port());
  RawClient silent(port());
  const uint32_t answered = client.Call("/get", "hold");
  const uint32_t idle = client.Open("/pipe");
  const uint32_t follows = client.Call("/follow", "hold");
  const uint32_t unanswered = client.Call("/get", "hold");
  AwaitHeld(3);
  port_->BeginShutdown(2 * kPatience);
  EXPECT_EQ(client.AwaitStatus(idle), "14");
  EXPECT_EQ(client.AwaitStatus(follows), "14");
  EXPECT_EQ(client.goaways.at(0).last_stream, 0x7fffffffu);
  EXPECT_EQ(client.goaways.at(1).last_stream, unanswered);
  EXPECT_FALSE(port_->AwaitShutdown({}));
  InLoop([this] {
    held_.at(0)->Done({});
    EXPECT_EQ(port_->CutOff(), 1u);
  });
  EXPECT_EQ(client.AwaitStatus(answered), "0");
  EXPECT_EQ(client.AwaitStatus(unanswered), "14");
  EXPECT_TRUE(port_->AwaitShutdown(kPatience));
}

TEST_F(ClientPortTest, ACallThatBeginsAfterTheCutIsToldThatItWasNotExecuted) {
  RawClient client(port());
  InLoop([this] { port_->CutOff(); });
  const uint32_t id = client.Call("/get", "hold");
  EXPECT_EQ(client.AwaitStatus(id), "14");
  EXPECT_EQ(client.streams[id].headers.count("grpc-status-details-bin"), 1u);
}

class SilentService final : public ServerPort::Service {
  class Handler final : public StreamHandler {
    bool Advance() override { return false; }
    void OnGone() override {}
  };
  std::unique_ptr<StreamHandler> Open(size_t, ServerStream*) override {
    return std::make_unique<Handler>();
  }
};

TEST(PortBetweenNodes, ShowsThatItIsAliveWhileAMessageTricklesIn) {
  MetricsRegistry registry;
  AcceptLoop accept_loop(&registry);
  PortOptions options;
  options.host = "127.0.0.1";
  options.accept_loop = &accept_loop;
  options.message_bytes_max = kMebibyte;
  SilentService service;
  ServerPort port(options, /*between_nodes=*/true, 1, {}, &service);
  ASSERT_TRUE(port.Listen().ok());
  port.Serve();
  std::atomic<bool> stopping{false};
  constexpr std::chrono::milliseconds kPace(50);
  std::thread server([&] {
    for (; !stopping; port.queue(0)->RunRound()) port.queue(0)->Wait(kPace);
  });
  RawClient client(accept_loop.PortNumber(0));
  const uint32_t id = client.Open("/entries");
  client.Data(id, '\0' + RawClient::Number(kMebibyte));
  std::thread sender([&] {
    for (; !stopping; std::this_thread::sleep_for(kPace)) client.Data(id, "x");
  });
  EXPECT_TRUE(client.ReadUntil([&] { return client.pings > 0; }));
  stopping = true;
  sender.join();
  server.join();
}

}  // namespace
}  // namespace rasputin::server
