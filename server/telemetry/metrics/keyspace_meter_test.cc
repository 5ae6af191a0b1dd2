// Tests the series of the calls at a keyspace's port.

#include "server/telemetry/metrics/keyspace_meter.h"

#include <chrono>
#include <string>
#include <thread>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace rasputin::server {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

TEST(KeyspaceMeter, AddsUpAllThreadsUnderTheLabelsOfEtcd) {
  KeyspaceMeter meter(nullptr);
  std::vector<std::thread> threads;
  for (int number = 0; number < 10; ++number) {
    threads.emplace_back([&meter, number] {
      MethodTally* const tally = meter.Begin(Rpc::kEtcdPut);
      tally->OnReceived(7);
      tally->OnEnded(number == 0 ? absl::StatusCode::kCancelled : absl::StatusCode::kOk,
                     std::chrono::milliseconds(5 * (number + 1)));
    });
  }
  for (std::thread& thread : threads) thread.join();
  const std::string put = R"(grpc_method="Put",grpc_service="etcdserverpb.KV",grpc_type="unary")";
  const std::string page = meter.Render();
  for (const std::string& line :
       {"grpc_server_started_total{" + put + "} 10",
        "grpc_server_handled_total{grpc_code=\"OK\"," + put + "} 9",
        "grpc_server_handled_total{grpc_code=\"Canceled\"," + put + "} 1",
        "grpc_server_handled_total{grpc_code=\"Unavailable\"," + put + "} 0",
        "grpc_server_handling_seconds_bucket{" + put + ",le=\"0.005\"} 1",
        "grpc_server_handling_seconds_bucket{" + put + ",le=\"0.025\"} 5",
        "grpc_server_handling_seconds_bucket{" + put + ",le=\"+Inf\"} 10",
        "grpc_server_handling_seconds_sum{" + put + "} 0.275000000",
        std::string("etcd_network_client_grpc_received_bytes_total 70")}) {
    EXPECT_THAT(page, HasSubstr("\n" + line + "\n"));
  }
  EXPECT_THAT(page, Not(HasSubstr("\"Range\"")));
}

TEST(KeyspaceMeter, AStreamOfWatchesIsOpenUntilItEnds) {
  KeyspaceMeter meter(nullptr);
  EXPECT_THAT(meter.Render(), HasSubstr("etcdserverpb.Watch\",grpc_type=\"bidi_stream\"} 0\n"));
  MethodTally* const tally = meter.Begin(Rpc::kEtcdWatch);
  EXPECT_THAT(meter.Render(), HasSubstr("\netcd_debugging_mvcc_watch_stream_total 1\n"));
  tally->OnEnded(absl::StatusCode::kCancelled, std::chrono::hours(1));
  EXPECT_THAT(meter.Render(), HasSubstr("\netcd_debugging_mvcc_watch_stream_total 0\n"));
}

}  // namespace
}  // namespace rasputin::server
