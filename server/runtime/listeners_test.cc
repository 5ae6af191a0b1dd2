// Tests opening and closing a node's ports on loopback.

#include "server/runtime/listeners.h"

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
#include "server/accept/listen.h"
#include "server/flags/flags.h"
#include "server/peer/peer_caller.h"
#include "server/peer/peer_client.h"
#include "server/peer/peer_listener.h"
#include "server/ports/ports.h"
#include "server/runtime/testing/test_runtime.h"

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
    answer = CallPeer(absl::StrCat("127.0.0.1:", node.flags().peer_port), kProbePath,
                      peer::v1::ProbeRequest(), &response, std::chrono::seconds(50));
  });
  arrived.get_future().wait();
  node.Stop();
  caller.join();
  EXPECT_TRUE(absl::IsUnavailable(answer) || absl::IsCancelled(answer)) << answer;
}

}  // namespace
}  // namespace rasputin::server
