// Runs loops over both links against a gRPC server that refuses, stalls and restarts on demand.

#include "client/cli/bench/load.h"

#include <gmock/gmock.h>
#include <grpcpp/security/server_credentials.h>
#include <grpcpp/server.h>
#include <grpcpp/server_builder.h>
#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <mutex>
#include <optional>
#include <thread>

#include "client/cli/bench/grpc_link.h"
#include "client/cli/bench/http2_link.h"
#include "rasputin/kv/v1/kv.grpc.pb.h"

namespace rasputin::client {
namespace {

using std::chrono::milliseconds;

class SetServer : public kv::v1::KvService::Service {
 public:
  explicit SetServer(const std::string& wanted = "127.0.0.1:0") {
    int port = 0;
    server_ = grpc::ServerBuilder()
                  .AddListeningPort(wanted, grpc::InsecureServerCredentials(), &port)
                  .RegisterService(this)
                  .BuildAndStart();
    address = "127.0.0.1:" + std::to_string(port);
  }
  ~SetServer() override { server_->Shutdown(std::chrono::system_clock::now()); }

  grpc::Status Set(grpc::ServerContext* context, const kv::v1::SetRequest*,
                   kv::v1::SetResponse* response) override {
    ++sets;
    while (stalls && !context->IsCancelled()) std::this_thread::sleep_for(milliseconds(1));
    response->set_version(1);
    return grpc::Status::OK;
  }

  // Answers the operations of each message in reverse order.
  grpc::Status Pipeline(grpc::ServerContext*,
                        grpc::ServerReaderWriter<kv::v1::PipelineResponse, kv::v1::PipelineRequest>*
                            stream) override {
    for (kv::v1::PipelineRequest request; stream->Read(&request);) {
      kv::v1::PipelineResponse response;
      for (int i = request.operations_size(); i-- > 0;) {
        kv::v1::PipelineResult* result = response.add_results();
        result->set_id(request.operations(i).id());
        if (request.operations(i).set().has_request_id()) ++request_ids;
        if (++sets <= refusals) {
          result->mutable_error()->set_message("too busy");
        } else {
          result->mutable_set()->set_version(1);
        }
      }
      stream->Write(response);
    }
    return grpc::Status::OK;
  }

  std::string address;
  std::atomic<int> sets{0};
  std::atomic<int> request_ids{0};
  std::atomic<int> refusals{0};
  std::atomic<bool> stalls{false};

 private:
  std::unique_ptr<grpc::Server> server_;
};

class LoadTest : public testing::TestWithParam<bool>, public ClusterControl {
 protected:
  LoadTest() {
    options_.call_deadline = std::chrono::minutes(1);
    loop_.mix = *FindMix("set");
    loop_.duration = std::chrono::hours(1);
    loop_.stop = &stop_;
  }

  absl::StatusOr<Routes> Resolve() override {
    ++lookups_;
    const std::lock_guard<std::mutex> lock(directory_);
    return Routes{addresses_, {0}, {leader_.load()}, 1};
  }
  absl::Status Split(uint64_t) override { return absl::OkStatus(); }

  // Asks `is_done` several times a second.
  LoopResult RunUntil(const std::function<bool()>& is_done) {
    const WorkloadOptions workload = {1000, 4096};
    const auto protocol = RasputinProtocol(workload);
    const auto new_link = GetParam() ? NewHttp2Link : NewGrpcLink;
    Load load(options_, workload, this, protocol.get(), [&] { return new_link({}); });
    EXPECT_TRUE(load.Resolve().ok());
    LoopEvents events;
    events.progress = [&](uint64_t) { stop_ |= is_done() ? 1 : 0; };
    return load.Run(loop_, events).value();
  }

  std::optional<SetServer> server_{std::in_place};
  std::vector<std::string> addresses_ = {server_->address};
  std::atomic<uint32_t> leader_{0};
  std::atomic<int> lookups_{0};
  std::mutex directory_;  // Lookups hang while a test holds it.
  std::atomic<int> stop_{0};
  LoadOptions options_;
  LoopOptions loop_;
};

TEST_P(LoadTest, CountsErrorsInsideAPipelineAndRepeatsThemWhileLoading) {
  options_.pipeline = options_.request_ids = loop_.every_key_once = true;
  options_.threads = 3;
  loop_.outstanding = 600;
  server_->refusals = 7;
  const LoopResult result = RunUntil([] { return false; });
  EXPECT_EQ(result.operations, 1000u);
  EXPECT_EQ(result.errors, 7u);
  EXPECT_THAT(result.first_error, testing::HasSubstr("too busy"));
  EXPECT_EQ(server_->request_ids, 1007);
}

TEST_P(LoadTest, MovesToANewLeaderAlthoughNoCallFails) {
  SetServer second;
  addresses_.push_back(second.address);
  const LoopResult result = RunUntil([&] {
    if (server_->sets > 0) leader_ = 1;
    return second.sets > 0;
  });
  EXPECT_EQ(result.errors, 0u);
  EXPECT_EQ(static_cast<int>(result.operations), server_->sets + second.sets);
}

TEST_P(LoadTest, LoopsEndAndBeginWhileALookupHangs) {
  const WorkloadOptions workload = {1000, 16};
  const auto protocol = RasputinProtocol(workload);
  const auto new_link = GetParam() ? NewHttp2Link : NewGrpcLink;
  Load load(options_, workload, this, protocol.get(), [&] { return new_link({}); });
  ASSERT_TRUE(load.Resolve().ok());
  const std::lock_guard<std::mutex> hang(directory_);
  LoopEvents events;
  events.progress = [&](uint64_t done) { stop_ |= done > 0 && lookups_ > 1 ? 1 : 0; };
  for (int round = 0; round < 2; ++round) {
    stop_ = 0;
    EXPECT_GT(load.Run(loop_, events).value().operations, 0u);
  }
  EXPECT_EQ(lookups_, 2);
}

TEST_P(LoadTest, ConnectsAgainAfterARestart) {
  options_.pipeline = true;
  loop_.outstanding = 8;
  bool restarted = false;
  const LoopResult result = RunUntil([&] {
    if (restarted || server_->sets == 0) return server_->sets > 0;
    server_.emplace(addresses_[0]);
    restarted = true;
    return false;
  });
  EXPECT_GT(result.errors, 0u);
}

TEST_P(LoadTest, AnOpenLoopChargesAStallToAllThatItDelays) {
  server_->stalls = true;
  options_.call_deadline = loop_.duration = milliseconds(200);
  loop_.operations_per_second = 1000;
  const LoopResult result = RunUntil([] { return false; });
  EXPECT_EQ(result.operations, 0u);
  EXPECT_LE(result.errors, 1u);
  EXPECT_EQ(result.errors + result.unsent, 200u);
  EXPECT_NEAR(static_cast<double>(result.latency.Percentile(0.5)), 100e6, 3e6);
}

INSTANTIATE_TEST_SUITE_P(LeanOrNot, LoadTest, testing::Bool());

}  // namespace

}  // namespace rasputin::client
