// Tests the port of a keyspace with raw HTTP/2 frames: answers in parts, bursts and many streams.

#include <glog/logging.h>
#include <nghttp2/nghttp2.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "absl/strings/match.h"
#include "gtest/gtest.h"
#include "server/net/accept/accept_loop.h"
#include "server/net/accept/listen.h"
#include "server/net/rpc/client_port.h"
#include "server/net/transport/etcd_port_budget.h"
#include "server/net/transport/event_queue.h"
#include "server/net/transport/testing/raw_client.h"
#include "server/telemetry/metrics/metrics.h"

namespace rasputin::server {
namespace {

// The sink keeps the requests that begin with "hold", and answers all others with nothing.
class KeyspacePortTest : public ::testing::Test, public CallSink {
 protected:
  static constexpr char kRange[] = "/etcdserverpb.KV/Range";
  static constexpr char kPut[] = "/etcdserverpb.KV/Put";
  static constexpr char kWatch[] = "/etcdserverpb.Watch/Watch";
  static constexpr std::chrono::seconds kPatience{30};
  static constexpr size_t kMemoryBytes = 1 << 20;
  static constexpr size_t kTurns = 4;
  // Only one such request has room at a time, and it exceeds the limit of Rasputin's own calls.
  static constexpr size_t kLargeBytes = 200 << 10;
  static constexpr size_t kFirstWindowBytes = NGHTTP2_INITIAL_WINDOW_SIZE;

  KeyspacePortTest() {
    PortOptions options;
    options.host = "127.0.0.1";
    options.accept_loop = &accept_loop_;
    options.message_bytes_max = 100 << 10;
    options.memory_bytes = kMemoryBytes;
    options.streams_max = kTurns;
    const ClientPort::Methods methods{
        {kRange, kPut}, {{kWatch, CallShape::kDuplex}}, {kWatch}, {kRange, kPut, kWatch}};
    port_ = ClientPort::Listen(options, methods, this, 1, nullptr).value();
    port_->Serve();
    queue_ = port_->queues().front();
    KeyspaceSlot slot;
    slot.keyspace = 7;
    slot.request_bytes_max = kLargeBytes;
    for (int tries = 0; etcd_port_ == 0 || !port_->OpenKeyspace(slot, etcd_port_).ok(); ++tries) {
      CHECK_LT(tries, 100);
      const int probe = ListenOn(options.host, 0, "").value().front();
      etcd_port_ = PortOf(probe);
      close(probe);
      port_->CloseKeyspace(slot.keyspace);
    }
    thread_ = std::thread([this] {
      while (!stopping_) {
        queue_->Wait(2 * kPatience);
        queue_->RunRound();
        if (queue_->TakeNews()) InLoop([] {});
      }
    });
  }
  void TearDown() override {
    stopping_ = true;
    queue_->Interrupt();
    thread_.join();
  }

  void InLoop(const std::function<void()>& work) {
    {
      const std::lock_guard<std::mutex> lock(mutex_);
      queue_->RunDeliveries();
      work();
      changed_.notify_all();
    }
    queue_->Flush();
  }
  void Await(const std::function<bool()>& condition) {
    std::unique_lock<std::mutex> lock(mutex_);
    CHECK(changed_.wait_for(lock, kPatience, condition));
  }
  ServerCall* AwaitHeld(size_t count) {
    ServerCall* first = nullptr;
    Await([&] { return held_.size() == count && (first = held_.front()) != nullptr; });
    return first;
  }
  // Afterwards the port has read all that the client sent before. A watch needs no turn.
  static void Sync(RawClient* client) {
    EXPECT_EQ(client->AwaitStatus(client->Call(kWatch, "")), "0");
  }
  static std::string LargeMessage() {
    return RawClient::Message("hold" + std::string(kLargeBytes - 4, 'x'));
  }
  static uint32_t BeginLargePut(RawClient* client) {
    const uint32_t id = client->Open(kPut);
    client->Data(id, LargeMessage().substr(0, 1000));
    return id;
  }
  static void EndLargePut(RawClient* client, uint32_t id) {
    ASSERT_TRUE(client->ReadUntil([&] { return client->streams[id].granted_bytes > 0; }));
    EXPECT_GT(client->streams[id].granted_bytes + client->first_window, kLargeBytes);
    client->Data(id, LargeMessage().substr(1000), /*end=*/true);
  }

  void OnCall(ServerCall* call) override {
    const absl::Cord request = call->TakeRequest();
    if (!absl::StrContains(std::string(request.Subcord(0, 8)), "hold")) return call->Done({});
    held_.push_back(call);
  }
  void OnPageWritten(ServerCall*) override { ++written_; }
  void OnGone(ServerCall*) override {}
  void OnFinished(ServerCall* call, int) override { std::erase(held_, call); }

  MetricsRegistry registry_;
  AcceptLoop accept_loop_{&registry_};
  std::unique_ptr<ClientPort> port_;
  EventQueue* queue_ = nullptr;
  int etcd_port_ = 0;
  std::atomic<bool> stopping_{false};
  std::thread thread_;
  std::mutex mutex_;  // Guards the rest.
  std::condition_variable changed_;
  std::vector<ServerCall*> held_;
  int written_ = 0;
};

TEST_F(KeyspacePortTest, PartsMakeOneMessageThatExceedsThePortsMemoryAtTheClientsPace) {
  const std::string part(2 * kMemoryBytes, 'p');
  RawClient client(etcd_port_, /*window=*/100);
  const uint32_t id = client.Call(kRange, "hold");
  ServerCall* call = AwaitHeld(1);
  InLoop([&] {
    call->AnnounceResponse(part.size() + 3);
    EXPECT_FALSE(call->Page(absl::Cord(part)));
  });
  Sync(&client);
  InLoop([&] { EXPECT_EQ(written_, 0); });
  client.Frame(NGHTTP2_WINDOW_UPDATE, 0, id, RawClient::Number(1 << 30));
  client.ReadUntil([&] { return client.data_bytes > part.size(); });
  Await([&] { return written_ == 1; });
  InLoop([&] { call->Done({absl::StatusCode::kOk, "", absl::Cord("end"), ""}); });
  EXPECT_EQ(client.AwaitStatus(id), "0");
  EXPECT_TRUE(client.streams[id].messages == std::vector<std::string>{part + "end"});
}

TEST_F(KeyspacePortTest, AFailureAfterTheAnnouncementIsNeverASuccess) {
  struct Case {
    const char* path;
    std::string part;
    absl::StatusCode code;
    std::string outcome;
  };
  RawClient client(etcd_port_);
  for (const Case& one : {Case{kRange, "", absl::StatusCode::kOutOfRange, "status 11"},
                          Case{kRange, "half", absl::StatusCode::kOutOfRange, "reset 7"},
                          Case{kWatch, "half", absl::StatusCode::kUnavailable, "reset 7"},
                          Case{kRange, "complete", absl::StatusCode::kUnavailable, "reset 7"},
                          Case{kWatch, "complete", absl::StatusCode::kOutOfRange, "status 11"},
                          Case{kPut, "half", absl::StatusCode::kUnavailable, "status 14"},
                          Case{kPut, "half", absl::StatusCode::kOk, "status 13"},
                          Case{kPut, "too much of it", absl::StatusCode::kOk, "status 13"}}) {
    const uint32_t id = client.Call(one.path, "hold");
    ServerCall* call = AwaitHeld(1);
    InLoop([&] {
      call->AnnounceResponse(8);
      call->Page(absl::Cord(one.part));
      call->Done({one.code, "", {}, ""});
    });
    RawClient::Stream& stream = client.AwaitEnd(id);
    EXPECT_EQ(stream.ended ? "status " + stream.headers["grpc-status"]
                           : "reset " + std::to_string(stream.reset.value_or(0)),
              one.outcome)
        << one.path << " " << one.part;
  }
}

TEST_F(KeyspacePortTest, JsonFollowsThePartsAndBreaksOffAtAFailure) {
  RawClient client(etcd_port_);
  const uint32_t id = client.Open("/v3/kv/range", {{"content-type", "application/json"}});
  client.Data(id, R"({"key":"aG9sZA=="})", /*end=*/true);
  ServerCall* call = AwaitHeld(1);
  InLoop([&] {
    call->AnnounceResponse(100);
    call->Page(absl::Cord("\x12\x03\x0a\x01k"));
  });
  RawClient::Stream& stream = client.streams[id];
  client.ReadUntil([&] { return !stream.partial.empty(); });
  EXPECT_EQ(stream.partial, R"({"kvs":[{"key":"aw=="})");
  Await([&] { return written_ == 1; });
  InLoop([&] { call->Done({absl::StatusCode::kUnavailable, "", {}, ""}); });
  EXPECT_TRUE(client.AwaitEnd(id).reset.has_value());
}

TEST_F(KeyspacePortTest, LargeRequestsWaitForRoomWhileSmallOnesPass) {
  RawClient client(etcd_port_);
  std::vector<uint32_t> ids;
  for (int i = 0; i < 12; ++i) ids.push_back(BeginLargePut(&client));
  Sync(&client);
  EXPECT_LT(client.first_window, 2 * kFreeRequestBytes);
  for (const uint32_t id : ids) {
    EndLargePut(&client, id);
    ServerCall* call = AwaitHeld(1);
    RawClient other(etcd_port_);
    EXPECT_EQ(other.AwaitStatus(other.Call(kPut, std::string(kFirstWindowBytes - 9, 'x'))), "0");
    EXPECT_EQ(client.AwaitStatus(client.Call(kPut, "small")), "0");
    EXPECT_TRUE(id == ids.back() || client.streams[ids.back()].granted_bytes == 0);
    InLoop([&] { call->Done({}); });
    EXPECT_EQ(client.AwaitStatus(id), "0");
  }
}

TEST_F(KeyspacePortTest, ASenderThatStopsLetsOthersPassAndGoesOnLater) {
  RawClient stopped(etcd_port_);
  RawClient waiting(etcd_port_);
  const uint32_t first = BeginLargePut(&stopped);
  const uint32_t second = BeginLargePut(&stopped);
  Sync(&stopped);
  const uint32_t late = waiting.Open(kPut, {{"grpc-timeout", "20m"}});
  waiting.Data(late, LargeMessage().substr(0, 1000));
  EXPECT_EQ(waiting.AwaitStatus(late), "4");
  EndLargePut(&waiting, BeginLargePut(&waiting));
  for (const uint32_t id : {first, second}) {
    ServerCall* call = AwaitHeld(1);
    InLoop([&] { call->Done({}); });
    EndLargePut(&stopped, id);
  }
  AwaitHeld(1);
}

TEST_F(KeyspacePortTest, CallsBeyondTheLimitOfAConnectionWaitInTheServer) {
  RawClient client(etcd_port_);
  std::vector<uint32_t> ids;
  for (size_t i = 0; i < 3 * kTurns; ++i) ids.push_back(client.Call(kPut, "hold"));
  client.Frame(NGHTTP2_RST_STREAM, 0, ids.back(), RawClient::Number(NGHTTP2_CANCEL));
  ids.pop_back();
  Sync(&client);
  for (size_t done = 0; done < ids.size(); ++done) {
    ServerCall* call = AwaitHeld(std::min(kTurns, ids.size() - done));
    InLoop([&] { call->Done({}); });
    EXPECT_EQ(client.AwaitStatus(ids[done]), "0");
  }
}

TEST_F(KeyspacePortTest, ACancelledPutStaysWithTheSinkOnlyIfTheFrontEndHasIt) {
  RawClient client(etcd_port_);
  const std::vector<uint32_t> ids = {client.Call(kPut, "hold"), client.Call(kPut, "hold")};
  ServerCall* begun = AwaitHeld(2);
  InLoop([&] { begun->at_front = true; });
  for (const uint32_t id : ids) {
    client.Frame(NGHTTP2_RST_STREAM, 0, id, RawClient::Number(NGHTTP2_CANCEL));
  }
  Sync(&client);
  EXPECT_EQ(AwaitHeld(1), begun);
}

TEST_F(KeyspacePortTest, AnOverloadedNodeTellsAReaderToTryAgainAndAWriterThatNothingHappened) {
  RawClient client(etcd_port_);
  for (const auto& [path, code] : {std::pair(kRange, "14"), std::pair(kPut, "8")}) {
    const uint32_t id = client.Call(path, "hold");
    ServerCall* const call = AwaitHeld(1);
    InLoop([call] { call->Done({absl::StatusCode::kResourceExhausted, "busy", {}, {}}); });
    EXPECT_EQ(client.AwaitStatus(id), code) << path;
  }
}

TEST_F(KeyspacePortTest, WatchesFillThePortUpToARefusalAndLeavePlacesForPuts) {
  const size_t count = EtcdPortBudget(kMemoryBytes).streams_max / 8 * 7;
  RawClient client(etcd_port_);
  std::vector<uint32_t> ids;
  for (size_t i = 0; i < count; ++i) ids.push_back(client.Call(kWatch, "hold"));
  AwaitHeld(count);
  RawClient::Stream& refused = client.AwaitEnd(client.Call(kWatch, "hold"));
  EXPECT_EQ(refused.headers["grpc-status"], "14");
  EXPECT_TRUE(absl::StrContains(refused.headers["grpc-message"], "--client-memory-bytes"));
  EXPECT_EQ(client.AwaitStatus(client.Call(kPut, "")), "0");
  for (const uint32_t id : ids) {
    client.Frame(NGHTTP2_RST_STREAM, 0, id, RawClient::Number(NGHTTP2_CANCEL));
  }
  Sync(&client);
  EXPECT_TRUE(client.goaways.empty());
}

TEST_F(KeyspacePortTest, WhileMuchIsUnreadAWatchGetsOnePageAtATimeAndNobodyEnds) {
  RawClient slow(etcd_port_, /*window=*/100);
  const uint32_t slow_id = slow.Call(kWatch, "hold");
  ServerCall* slow_call = AwaitHeld(1);
  RawClient quick(etcd_port_);
  quick.Call(kWatch, "hold");
  AwaitHeld(2);
  InLoop([&] {
    EXPECT_TRUE(held_[1]->Page(absl::Cord("first")));
    EXPECT_FALSE(slow_call->Page(absl::Cord(std::string(2 * kMemoryBytes, 'e'))));
  });
  for (int i = 0; i < 2; ++i) Sync(&slow);
  InLoop([&] { EXPECT_FALSE(held_[1]->Page(absl::Cord("second"))); });
  Await([&] { return !held_[1]->IsPageWaiting(); });
  slow.Frame(NGHTTP2_WINDOW_UPDATE, 0, slow_id, RawClient::Number(1 << 30));
  EXPECT_TRUE(slow.ReadUntil([&] { return !slow.streams[slow_id].messages.empty(); }));
}

}  // namespace
}  // namespace rasputin::server
