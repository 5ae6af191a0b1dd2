// Tests how guarded streams end, with raw frames and a sink that answers only when it is told to.

#include "server/net/rpc/stream_guard.h"

#include <glog/logging.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "etcd/rpc.pb.h"
#include "gtest/gtest.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "server/front/access/testing/test_book.h"
#include "server/net/accept/accept_loop.h"
#include "server/net/rpc/call_handlers.h"
#include "server/net/rpc/call_window.h"
#include "server/net/rpc/client_rates.h"
#include "server/net/rpc/server_port.h"
#include "server/net/rpc/user_limits.h"
#include "server/net/transport/event_queue.h"
#include "server/net/transport/testing/raw_client.h"

namespace rasputin::server {
namespace {

using Lines = std::vector<std::string>;

// Returns a request of Get, Set or Scan, which number their first fields alike.
std::string Keyed(const std::string& key) {
  kv::v1::GetRequest request;
  request.set_key(key);
  return request.SerializeAsString();
}

std::string Sets(const Lines& keys) {
  kv::v1::PipelineRequest request;
  for (const std::string& key : keys) request.add_operations()->mutable_set()->set_key(key);
  return request.SerializeAsString();
}

class StreamGuardTest : public ::testing::Test, ServerPort::Service, CallSink, DirectServer, Audit {
 protected:
  StreamGuardTest() {
    permissions_.Set(BookOf({Allow(kRead, "default", "m"), Allow(kWrite, "default", "m"),
                             Allow(type::v1::ACTION_OPERATE)}));
    for (const char* path : kRpcPaths) methods_[path] = {path, FindRpc(path)};
    methods_[PathOf(Rpc::kKvScan)].shape = CallShape::kServerStream;
    methods_[PathOf(Rpc::kHealthWatch)].shape = CallShape::kServerStream;
    methods_[PathOf(Rpc::kKvPipeline)].shape = CallShape::kPipeline;
    methods_[PathOf(Rpc::kObjectPut)].shape = CallShape::kClientStream;
    methods_[PathOf(Rpc::kEtcdRange)].of_etcd = true;
    methods_[PathOf(Rpc::kEtcdAuthenticate)].of_etcd = true;
    etcd_port_->name = "k8s";
    etcd_port_->message_bytes_max = 1 << 20;
    PortOptions options;
    options.host = "127.0.0.1";
    options.accept_loop = &accept_loop_;
    ServerPort::Service* service = this;
    port_ = std::make_unique<ServerPort>(options, false, 1, std::vector<EventQueue*>(), service);
    CHECK(port_->Listen().ok());
    port_->Serve();
    thread_ = std::thread([this] {
      while (!stopping_) {
        port_->queue(0)->Wait(std::chrono::seconds(60));
        port_->queue(0)->RunRound();
        InLoop([] {});
      }
    });
    client_ = std::make_unique<RawClient>(accept_loop_.PortNumber(0));
  }
  void TearDown() override {
    stopping_ = true;
    port_->queue(0)->Interrupt();
    thread_.join();
  }

  void InLoop(const std::function<void()>& work) {
    {
      const std::lock_guard<std::recursive_mutex> lock(mutex_);
      port_->queue(0)->RunDeliveries();
      work();
      changed_.notify_all();
    }
    port_->queue(0)->Flush();
  }
  void Await(const std::function<bool()>& condition) {
    std::unique_lock<std::recursive_mutex> lock(mutex_);
    CHECK(changed_.wait_for(lock, std::chrono::seconds(30), condition));
  }
  void AwaitCalls(size_t count) {
    Await([&] { return calls_.size() == count; });
  }
  void Note(Lines* lines, const std::string& line) {
    const std::lock_guard<std::recursive_mutex> lock(mutex_);
    lines->push_back(line);
  }
  void Expect(const Lines& lines, const Lines& expected) {
    Await([&] { return lines.size() >= expected.size(); });
    InLoop([&] { EXPECT_EQ(lines, expected); });
  }
  uint32_t Begin(Rpc rpc) {
    return client_->Open(PathOf(rpc), {{"authorization", "Bearer " + TokenOf("web").text}});
  }
  uint32_t Send(Rpc rpc, const std::string& request) {
    const uint32_t id = Begin(rpc);
    client_->Data(id, RawClient::Message(request), rpc != Rpc::kKvPipeline);
    return id;
  }

  std::unique_ptr<StreamHandler> Open(size_t, ServerStream* stream) override {
    const_cast<Remote&>(stream->remote()).encrypted = encrypted_;  // The raw client has no TLS.
    const MethodTraits& method = methods_.at(stream->headers().path);
    if (method.of_etcd) const_cast<Remote&>(stream->remote()).etcd_port = etcd_port_;
    Note(&standings_, stream->of_unauthenticated() ? "stranger" : "admitted");
    return MakeCallHandler(stream, method, {&open_, &rates_, this, &guard_});
  }
  void BeginRound() override {}
  void EndRound() override {}
  bool Serve(absl::string_view, absl::Cord* request, absl::Cord*) override {
    Note(&offered_, std::string(*request));
    return false;
  }
  void OnCall(ServerCall* call) override { calls_.push_back(call); }
  void OnPageWritten(ServerCall*) override {}
  void OnGone(ServerCall*) override {}
  void OnWithdrawn(ServerCall* call, const CallResult& refusal) override {
    const absl::Cord request = call->TakeRequest();
    if (request.EndsWith("waiting")) call->Done(refusal);
    if (request.EndsWith("quick")) {
      call->Page(absl::Cord("result"));
      call->Done({});
    }
  }
  void OnFinished(ServerCall* call, int) override {
    calls_.erase(std::remove(calls_.begin(), calls_.end(), call), calls_.end());
  }
  void OnChange(const AuditedCall& call, const absl::Cord&, absl::StatusCode code,
                const absl::Cord&) override {
    Note(&audit_, absl::StrCat(call.principal, " changed: ", code));
  }
  void OnRefusal(const AuditedCall& call, absl::StatusCode code) override {
    Note(&audit_, absl::StrCat(call.principal, "/", call.collection, " refused: ", code));
  }
  void OnPlaintext(absl::string_view address, bool) override {
    Note(&audit_, std::string(address));
  }

  MetricsRegistry registry_;
  AcceptLoop accept_loop_{&registry_};
  PermissionsHolder permissions_;
  UserLimits limits_{&registry_};
  ClientRates rates_;
  ExecutorGuard guard_{{&permissions_, this, &registry_, /*admits_plaintext=*/true, 0}, &limits_};
  std::map<std::string, MethodTraits> methods_;
  const std::shared_ptr<EtcdPort> etcd_port_ = std::make_shared<EtcdPort>();
  OpenCalls open_{this};
  std::atomic<bool> encrypted_{true};
  std::atomic<bool> stopping_{false};
  std::unique_ptr<ServerPort> port_;
  std::unique_ptr<RawClient> client_;
  std::thread thread_;
  std::recursive_mutex mutex_;  // Guards the rest.
  std::condition_variable_any changed_;
  std::vector<ServerCall*> calls_;
  Lines offered_;
  Lines standings_;
  Lines audit_;
};

TEST_F(StreamGuardTest, NothingRefusedReachesTheDirectServerOrTheSink) {
  const uint32_t unknown = client_->Open(PathOf(Rpc::kKvGet));
  EXPECT_EQ(client_->AwaitStatus(unknown), "16");
  EXPECT_NE(client_->streams[unknown].headers["grpc-status-details-bin"], "");
  EXPECT_EQ(client_->AwaitStatus(Send(Rpc::kKvGet, Keyed("a"))), "7");
  EXPECT_EQ(client_->AwaitStatus(Send(Rpc::kKvGet, Keyed("a") + Keyed("n"))), "3");
  EXPECT_EQ(client_->AwaitStatus(Send(Rpc::kKvPipeline, Sets({"n"}) + "\xff")), "3");
  const uint32_t pipeline = Send(Rpc::kKvPipeline, Sets({"a", "n", "b"}));
  AwaitCalls(1);
  InLoop([this] {
    EXPECT_EQ(calls_[0]->caller->user, "web");
    EXPECT_EQ(calls_[0]->TakeRequest(), Sets({"n"}));
    calls_[0]->Done({});
  });
  client_->Data(pipeline, "", true);
  EXPECT_EQ(client_->AwaitStatus(pipeline), "0");
  EXPECT_EQ(client_->streams[pipeline].messages.size(), 1u);
  Expect(offered_, {Sets({"n"})});
  Expect(audit_, {"/ refused: 16", "web/default refused: 7", "web/default refused: 7"});
  EXPECT_TRUE(absl::StrContains(registry_.Render(), "{reason=\"denied\"} 3"));
}

TEST_F(StreamGuardTest, AClientStreamIsReadOnDemandAndOnlyAnOrderlyEndReachesTheSink) {
  const auto open = [this] {
    const uint32_t id = Begin(Rpc::kObjectPut);
    client_->Data(id, RawClient::Message(Keyed("n")) + RawClient::Message("second"));
    AwaitCalls(1);
    InLoop([this] { EXPECT_TRUE(calls_[0]->TakeInput().messages.empty()); });
    Await([this] { return calls_[0]->TakeInput().messages.size() == 1; });
    InLoop([this] { EXPECT_FALSE(calls_[0]->TakeInput().ended); });
    return id;
  };
  client_->Data(open(), "", true);
  Await([this] { return calls_[0]->TakeInput().ended; });
  InLoop([this] { calls_[0]->Done({}); });

  const uint32_t torn = open();
  client_->Data(torn, RawClient::Message("third").substr(0, 7), true);
  EXPECT_EQ(client_->AwaitStatus(torn), "13");
  AwaitCalls(0);

  const uint32_t revoked = open();
  permissions_.Set(BookOf({Allow(kWrite, "default", "x")}));
  client_->Data(revoked, "", true);
  EXPECT_EQ(client_->AwaitStatus(revoked), "7");
  AwaitCalls(0);
}

TEST_F(StreamGuardTest, AfterARevocationEachCallEndsWithWhatIsKnownOfIt) {
  const uint32_t own_revocation = Send(Rpc::kAuthDeleteToken, "");
  AwaitCalls(1);
  const uint32_t quick = Send(Rpc::kKvPipeline, Sets({"quick"}));
  const std::map<uint32_t, std::string> expected = {
      {quick, "16"},
      {Begin(Rpc::kKvPipeline), "16"},
      {Begin(Rpc::kKvSet), "16"},
      {Send(Rpc::kKvScan, Keyed("n")), "16"},
      {Send(Rpc::kHealthWatch, ""), "16"},
      {Send(Rpc::kKvSet, Keyed("waiting")), "16"},
      {Send(Rpc::kKvSet, Keyed("running")), "2"},
      {Send(Rpc::kKvPipeline, Sets({"running"})), "2"}};
  AwaitCalls(7);
  permissions_.Set({});
  client_->Data(quick, RawClient::Message(Sets({"too late"})));
  for (const auto& [id, code] : expected) EXPECT_EQ(client_->AwaitStatus(id), code) << id;
  EXPECT_EQ(client_->streams[quick].messages, Lines{"result"});
  InLoop([this] { calls_[0]->Done({}); });
  EXPECT_EQ(client_->AwaitStatus(own_revocation), "0");
}

TEST_F(StreamGuardTest, NoPageFollowsTheLossOfARight) {
  const uint32_t scan = Send(Rpc::kKvScan, Keyed("n"));
  AwaitCalls(1);
  InLoop([this] {
    permissions_.Set(BookOf({}));
    calls_[0]->Page(absl::Cord("rows"));
  });
  EXPECT_EQ(client_->AwaitStatus(scan), "7");
  EXPECT_EQ(client_->streams[scan].messages, Lines());
  AwaitCalls(0);
}

// [T-117]
TEST_F(StreamGuardTest, ACallThatLosesItsRightWhileItWaitsInTheWindowIsRefused) {
  const uint32_t first = Send(Rpc::kKvSet, Keyed("y"));
  for (size_t i = 1; i < CallWindow::kFloodCalls; ++i) Send(Rpc::kKvSet, Keyed("y"));
  AwaitCalls(CallWindow::kFloodCalls);
  InLoop([this] { calls_[0]->Done({absl::StatusCode::kResourceExhausted, "busy", {}, {}}); });
  EXPECT_EQ(client_->AwaitStatus(first), "8");
  const uint32_t waiting = Send(Rpc::kKvSet, Keyed("n"));
  // This call is answered after that one was read.
  EXPECT_EQ(client_->AwaitStatus(Send(Rpc::kKvGet, Keyed("a"))), "7");
  InLoop([this] {
    permissions_.Set(BookOf({Allow(kWrite, "default", "x")}));
    calls_[0]->Done({});
  });
  EXPECT_EQ(client_->AwaitStatus(waiting), "7");
  InLoop([this] { EXPECT_EQ(calls_.size(), CallWindow::kFloodCalls - 2); });
}

TEST_F(StreamGuardTest, AChangeIsReportedEvenIfItsClientHasGone) {
  Send(Rpc::kClusterSetPlacement, "");
  Send(Rpc::kClusterSetPlacement, "");
  AwaitCalls(2);
  InLoop([this] { calls_[0]->Done({}); });
  client_.reset();
  Expect(audit_, {"web changed: 0", "web changed: 2"});
}

TEST_F(StreamGuardTest, AKeyspacesTokenAdmitsAConnectionOnlyOnceItIsRecognized) {
  const auto range = [this](const std::string& token) {
    const uint32_t id = client_->Open(PathOf(Rpc::kEtcdRange), {{"token", token}});
    client_->Data(id, RawClient::Message(""), true);
    return id;
  };
  EXPECT_EQ(client_->AwaitStatus(range("other")), "16");
  for (const bool recognizes : {false, true, false}) {
    const uint32_t id = range("rsk_claim");
    AwaitCalls(1);
    InLoop([&] {
      const EtcdUser& etcd_user = *calls_[0]->etcd_user;
      EXPECT_EQ(calls_[0]->caller, nullptr);
      EXPECT_EQ(etcd_user.token, "rsk_claim");
      EXPECT_TRUE(etcd_user.needs_user);
      if (recognizes) etcd_user.on_recognized("root");
      calls_[0]->at_front = true;
      calls_[0]->Done({absl::StatusCode::kPermissionDenied, "", {}, {}});
    });
    EXPECT_EQ(client_->AwaitStatus(id), "7");
  }
  Expect(standings_, {"stranger", "stranger", "stranger", "admitted"});
  Expect(audit_, {"/k8s refused: 16", "/k8s refused: 7", "keyspace:root/k8s refused: 7",
                  "/k8s refused: 7"});
}

TEST_F(StreamGuardTest, OnlyAFewLoginsReachTheSinkAtOnceAndTheOthersWait) {
  etcdserverpb::AuthenticateRequest login;
  login.set_password("guess");
  for (int i = 0; i < 10; ++i) {
    client_->Call(PathOf(Rpc::kEtcdAuthenticate), login.SerializeAsString());
  }
  // This call is answered after all logins were read.
  EXPECT_EQ(client_->AwaitStatus(Send(Rpc::kKvGet, Keyed("a"))), "7");
  for (const size_t expected : {8, 8, 8, 7}) {
    AwaitCalls(expected);
    InLoop([this] { calls_[0]->Done({}); });
  }
}

TEST_F(StreamGuardTest, ALimitedCallWaitsBeforeTheDirectServerWhileOthersOvertakeIt) {
  storage::v1::AccessBook book = BookOf({Allow(kRead, "default"), Allow(kWrite, "default")});
  book.mutable_users(0)->mutable_user()->mutable_limit()->set_operations_per_second(1);
  permissions_.Set(book);
  const RawClient::Headers patient = {{"authorization", "Bearer " + TokenOf("web").text},
                                      {"grpc-timeout", "1H"},
                                      {"rasputin-tag", "import"}};
  for (int i = 0; i < 200; ++i) client_->Call(PathOf(Rpc::kKvGet), Keyed("a"), patient);
  const uint32_t hurried = Send(Rpc::kKvScan, Keyed("b"));
  EXPECT_EQ(client_->AwaitStatus(hurried), "8");
  EXPECT_TRUE(absl::StrContains(client_->streams[hurried].headers["grpc-message"], "user limit"));
  Send(Rpc::kLeaseKeepAlive, "");
  const auto count = [this](Rpc rpc) {
    return std::count_if(calls_.begin(), calls_.end(),
                         [rpc](const ServerCall* call) { return call->path() == PathOf(rpc); });
  };
  Await([&] { return count(Rpc::kLeaseKeepAlive) == 1 && count(Rpc::kKvGet) >= 3; });
  InLoop([&] {
    EXPECT_LT(offered_.size(), 200u);
    EXPECT_EQ(calls_[0]->labels.tag(), "import");
    EXPECT_EQ(calls_[0]->UserName(), "web");
  });
}

TEST_F(StreamGuardTest, APlaintextCallerIsReportedAndMayNotChangePermissions) {
  encrypted_ = false;
  EXPECT_EQ(client_->AwaitStatus(client_->Call(PathOf(Rpc::kAuthPutUser), "")), "7");
  client_->Call(PathOf(Rpc::kKvSet), Keyed("a"));
  AwaitCalls(1);
  InLoop([this] {
    EXPECT_EQ(calls_[0]->caller, nullptr);
    EXPECT_EQ(audit_.at(0), "127.0.0.1");
  });
}

}  // namespace
}  // namespace rasputin::server
