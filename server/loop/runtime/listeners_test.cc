// Tests opening and closing a node's ports on loopback.

#include "server/loop/runtime/listeners.h"

#include <unistd.h>

#include <chrono>
#include <functional>
#include <future>
#include <memory>
#include <thread>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "rasputin/peer/v1/peer.pb.h"
#include "server/front/ports/ports.h"
#include "server/loop/runtime/executor_count.h"
#include "server/loop/runtime/testing/test_runtime.h"
#include "server/net/accept/listen.h"
#include "server/net/peer/peer_caller.h"
#include "server/net/peer/peer_client.h"
#include "server/net/peer/peer_listener.h"
#include "server/net/rpc/server_call.h"
#include "server/net/transport/testing/raw_client.h"
#include "server/os/clock/clock.h"
#include "server/os/flags/flags.h"

namespace rasputin::server {
namespace {

using ::testing::HasSubstr;

TEST(Listeners, APortInUseIsReportedWithItsFlag) {
  const int taken = ListenOn("127.0.0.1", 0, "").value().at(0);
  for (const auto& [port, flag] :
       {std::pair(&Flags::cli_port, "--cli-port"), std::pair(&Flags::peer_port, "--peer-port"),
        std::pair(&Flags::http_port, "--http-port")}) {
    TestRuntime node;
    node.flags().*port = PortOf(taken);
    EXPECT_THAT(node.Start().ToString(), HasSubstr(flag));
  }
  close(taken);
}

TEST(Listeners, StopDoesNotWaitForACallThatIsNeverAnswered) {
  std::promise<void> arrived;
  TestRuntime node;
  const int reserved = ListenOn("127.0.0.1", 0, "").value().at(0);
  node.flags().peer_port = PortOf(reserved);
  close(reserved);
  // The handler keeps the unanswered call reachable, so that the leak checker does not report it.
  const auto unanswered = std::make_shared<std::function<void(CallResult)>>();
  const InboundCallMethod hang{kProbePath, [&arrived, unanswered](const auto&, const auto& done) {
                                 *unanswered = done;
                                 arrived.set_value();
                               }};
  ASSERT_TRUE(node.Start({hang}).ok());
  absl::Status answer;
  std::thread caller([&] {
    peer::v1::ProbeResponse response;
    answer = PeerClient().Call(absl::StrCat("127.0.0.1:", node.flags().peer_port), kProbePath,
                               peer::v1::ProbeRequest(), &response, std::chrono::seconds(50));
  });
  arrived.get_future().wait();
  node.Stop();
  caller.join();
  EXPECT_TRUE(absl::IsUnavailable(answer) || absl::IsCancelled(answer)) << answer;
}

TEST(Listeners, HalfOfTheUsableCoresGetAnExecutor) {
  EXPECT_EQ(ExecutorsFor(0.3), 1u);
  EXPECT_EQ(ExecutorsFor(3), 1u);
  EXPECT_EQ(ExecutorsFor(4), 2u);
  EXPECT_EQ(ExecutorsFor(96), 8u);
  EXPECT_GT(UsableCores(), 0);
}

// Hangs in a get, and leaves all other calls to the loop.
class HangingServer final : public DirectServer {
 public:
  HangingServer(std::promise<void>* entered, std::promise<void>* released)
      : entered_(entered), released_(released) {}

  void BeginRound() override {}
  void EndRound() override {}
  bool Serve(absl::string_view path, absl::Cord*, absl::Cord*) override {
    if (path != "/rasputin.kv.v1.KvService/Get") return false;
    entered_->set_value();
    released_->get_future().wait();
    return true;
  }

 private:
  std::promise<void>* const entered_;
  std::promise<void>* const released_;
};

TEST(Listeners, AnExecutorThatHangsOutsideTheLoopIsNoticedAndHoldsUpNoOther) {
  std::promise<void> entered;
  std::promise<void> released;
  TestRuntime node;
  const int reserved = ListenOn("127.0.0.1", 0, "").value().at(0);
  node.flags().cli_port = PortOf(reserved);
  close(reserved);
  node.flags().executors = 2;
  ASSERT_TRUE(
      node.Start({}, [&] { return std::make_unique<HangingServer>(&entered, &released); }).ok());
  RawClient first(node.flags().cli_port);
  RawClient second(node.flags().cli_port);
  const uint32_t hanging = second.Call("/rasputin.kv.v1.KvService/Get", "");
  entered.get_future().wait();
  const Instant hangs_at = Now();
  EXPECT_EQ(first.AwaitStatus(first.Call("/rasputin.kv.v1.KvService/Scan", "")), "9");
  EXPECT_LE(node.runtime().executor()->BusySince(Now()).value_or(Instant::max()), hangs_at);
  released.set_value();
  EXPECT_EQ(second.AwaitStatus(hanging), "0");
}

}  // namespace
}  // namespace rasputin::server
