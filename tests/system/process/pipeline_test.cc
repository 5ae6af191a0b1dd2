// Uses the Pipeline stream of real servers, through the client library and through plain stubs.

#include "client/pipeline.h"

#include <grpcpp/client_context.h>
#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <csignal>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <thread>

#include "client/client.h"
#include "client/internal/endpoints.h"
#include "rasputin/kv/v1/kv.grpc.pb.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "tests/harness/cluster/server_cluster.h"

namespace rasputin::process {
namespace {

using kv::v1::PipelineRequest;
using kv::v1::PipelineResponse;

constexpr std::chrono::seconds kPatience(60);

kv::v1::GetRequest GetOf(const std::string& key) {
  kv::v1::GetRequest request;
  request.set_key(key);
  return request;
}

kv::v1::SetRequest SetOf(const std::string& key, const std::string& value) {
  kv::v1::SetRequest request;
  request.set_key(key);
  request.set_value(value);
  return request;
}

kv::v1::PipelineOperation* Add(uint64_t id, PipelineRequest* request) {
  kv::v1::PipelineOperation* operation = request->add_operations();
  operation->set_id(id);
  return operation;
}

// A stream as a user of plain stubs has it.
struct Stream {
  explicit Stream(const std::string& address) : stub(client::NewChannel(address)) {
    context.set_deadline(std::chrono::system_clock::now() + kPatience);
    call = stub.Pipeline(&context);
  }

  // Closes the client's side and reads to the end. Returns the code of each result by its id.
  std::map<uint64_t, int> Drain() {
    call->WritesDone();
    std::map<uint64_t, int> codes;
    for (PipelineResponse response; call->Read(&response);) {
      for (const kv::v1::PipelineResult& result : response.results()) {
        EXPECT_TRUE(codes.emplace(result.id(), result.error().code()).second) << result.id();
      }
    }
    status = call->Finish();
    return codes;
  }

  kv::v1::KvService::Stub stub;
  grpc::ClientContext context;
  std::unique_ptr<grpc::ClientReaderWriter<PipelineRequest, PipelineResponse>> call;
  grpc::Status status;
};

// All tests share one cluster, and leave all its nodes running.
class PipelineTest : public testing::Test {
 protected:
  static void SetUpTestSuite() {
    cluster_ = std::make_unique<ServerCluster>(
        ServerClusterOptions{3, "server/rasputind", testing::TempDir(), {"--executors=2"}});
    for (int node = 0; node < 3; ++node) cluster_->Start(node);
    cluster_->Init();
  }
  static void TearDownTestSuite() { cluster_.reset(); }

  void SetUp() override {
    for (const std::string& address : cluster_->ClientAddresses()) {
      client::ClientOptions options{{address}, kPatience};
      options.look_up_leaders = false;
      ASSERT_TRUE(client::Client(options).Set(SetOf("ready", "yes")).ok());
    }
  }

  static int Leader() {
    int leader = -1;
    while (leader < 0) leader = cluster_->Leader("ready");
    return leader;
  }

  static inline std::unique_ptr<ServerCluster> cluster_;
  const client::ClientOptions options_{cluster_->ClientAddresses(), kPatience};
};

TEST_F(PipelineTest, BadOperationsFailAloneAndAHalfClosedStreamAnswersAll) {
  PipelineRequest request;
  *Add(1, &request)->mutable_set() = SetOf("good", "v");
  *Add(2, &request)->mutable_set() = SetOf("", "v");
  *Add(3, &request)->mutable_set() = SetOf("large", std::string((4 << 20) + 1, 'v'));
  *Add(4, &request)->mutable_get() = GetOf(std::string(9 << 10, 'k'));
  Add(5, &request)->mutable_cas()->set_key("no condition");
  Add(6, &request);
  kv::v1::GetRequest elsewhere = GetOf("k");
  elsewhere.set_collection("missing");
  *Add(7, &request)->mutable_get() = elsewhere;
  *Add(8, &request)->mutable_get() = GetOf("ready");
  std::map<uint64_t, int> expected = {{1, grpc::OK}, {7, grpc::NOT_FOUND}, {8, grpc::OK}};
  for (uint64_t id = 2; id <= 6; ++id) expected[id] = grpc::INVALID_ARGUMENT;
  for (const std::string& address : cluster_->ClientAddresses()) {
    Stream stream(address);
    ASSERT_TRUE(stream.call->Write(PipelineRequest()));
    ASSERT_TRUE(stream.call->Write(request));
    EXPECT_EQ(stream.Drain(), expected);
    EXPECT_TRUE(stream.status.ok()) << stream.status.error_message();
  }
}

TEST_F(PipelineTest, AMessageWithTooManyOperationsEndsTheStreamAndWritesNothing) {
  PipelineRequest request;
  for (uint64_t id = 0; id < 1025; ++id) *Add(id, &request)->mutable_set() = SetOf("never", "v");
  Stream stream(cluster_->ClientAddress(0));
  stream.call->Write(request);
  EXPECT_TRUE(stream.Drain().empty());
  EXPECT_EQ(stream.status.error_code(), grpc::INVALID_ARGUMENT);
  EXPECT_FALSE(client::Client(options_).Get(GetOf("never")).value().found());
}

TEST_F(PipelineTest, AClientThatDoesNotReadHoldsUpNobodyAndLosesNothing) {
  client::Client other(options_);
  ASSERT_TRUE(other.Set(SetOf("wide", std::string(128 << 10, 'v'))).ok());
  Stream stream(cluster_->ClientAddress(Leader()));
  std::map<uint64_t, int> expected;
  // The answers have 64 MiB, far more than the connection holds.
  for (uint64_t id = 0; id < 512;) {
    PipelineRequest request;
    for (int i = 0; i < 16; ++i, ++id) {
      *Add(id, &request)->mutable_get() = GetOf("wide");
      expected[id] = grpc::OK;
    }
    ASSERT_TRUE(stream.call->Write(request));
    ASSERT_TRUE(other.Set(SetOf("other", std::to_string(id))).ok());
    EXPECT_EQ(other.Get(GetOf("other")).value().value(), std::to_string(id));
  }
  EXPECT_EQ(stream.Drain(), expected);
  EXPECT_TRUE(stream.status.ok()) << stream.status.error_message();
}

TEST_F(PipelineTest, CarriesTheLargestValuesAmongSmallOnes) {
  const auto key = [](int i) { return "size-" + std::to_string(i); };
  const auto value = [](int i) { return std::string(i % 2 ? 4 << 20 : i, static_cast<char>(i)); };
  client::Pipeline pipeline(options_);
  for (int i = 0; i < 12; ++i) {
    pipeline.Set(SetOf(key(i), value(i)),
                 [](const auto& set) { EXPECT_TRUE(set.ok()) << set.status(); });
  }
  pipeline.Flush();
  int equal = 0;
  for (int i = 0; i < 12; ++i) {
    pipeline.Get(GetOf(key(i)), [&, i](const auto& got) {
      ASSERT_TRUE(got.ok()) << got.status();
      equal += got->found() && got->value() == value(i);
    });
  }
  pipeline.Flush();
  EXPECT_EQ(equal, 12);
}

// The values fill the socket, so the stream to the frozen node cannot even be cancelled.
TEST_F(PipelineTest, LeavesAFrozenLeaderAndCanBeDestroyedBeforeItThaws) {
  const int frozen = Leader();
  int written = 0;
  {
    client::Pipeline pipeline(options_);
    const auto count = [&](const auto& set) { written += set.ok(); };
    for (int i = 0; i < 20; ++i) {  // Meanwhile the pipeline finds the leader.
      pipeline.Set(SetOf("ready", "yes"), count);
      pipeline.Flush();
    }
    cluster_->Signal(frozen, SIGSTOP);
    for (int i = 0; i < 4; ++i) pipeline.Set(SetOf("thick", std::string(4 << 20, 'v')), count);
  }
  cluster_->Signal(frozen, SIGCONT);
  EXPECT_EQ(written, 24);
}

// Each counter has one writer, which takes turns with a set and a cas on the set's version. A cas
// fails if it runs twice, or if the set was lost or ran again after its answer. There are more
// counters than one client id has room for.
TEST_F(PipelineTest, CountsExactlyOnceWhileLeadersAreKilledAndStopped) {
  constexpr int kCounters = 1500;
  std::atomic<bool> stop{false};
  std::atomic<int> increments{0};
  std::atomic<int> failures{0};
  client::Pipeline pipeline(options_);
  std::function<void(const std::string&, int)> count = [&](const std::string& key, int value) {
    pipeline.Set(SetOf(key, std::to_string(value + 1)), [&, key, value](const auto& set) {
      failures += !set.ok();
      ASSERT_TRUE(set.ok()) << set.status();
      kv::v1::CasRequest request;
      request.set_key(key);
      request.set_expected_version(set->version());
      request.set_value(std::to_string(value + 2));
      pipeline.Cas(request, [&, key, value](const auto& cas) {
        failures += !cas.ok() || !cas->success();
        ASSERT_TRUE(cas.ok() && cas->success()) << key << " " << cas.status();
        increments += 2;
        if (!stop) count(key, value + 2);
      });
    });
  };
  const auto await_progress = [&] {
    for (const int goal = increments + 4 * kCounters; increments < goal && failures == 0;) {
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
    }
  };
  for (int i = 0; i < kCounters; ++i) count("counter-" + std::to_string(i), 0);
  await_progress();
  const int killed = Leader();
  cluster_->Kill(killed);
  await_progress();
  cluster_->Start(killed);
  await_progress();
  const int stopped = Leader();
  EXPECT_EQ(cluster_->Stop(stopped), 0);
  cluster_->Start(stopped);
  await_progress();
  stop = true;
  pipeline.Flush();

  int sum = 0;
  for (int i = 0; i < kCounters; ++i) {
    pipeline.Get(GetOf("counter-" + std::to_string(i)),
                 [&](const auto& got) { sum += std::stoi(got.value().value()); });
  }
  pipeline.Flush();
  EXPECT_EQ(sum, increments);
}

}  // namespace
}  // namespace rasputin::process
