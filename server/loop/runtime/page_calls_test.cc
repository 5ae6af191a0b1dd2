// Tests that the console's calls never wait for the event loop.

#include "server/loop/runtime/page_calls.h"

#include <future>
#include <memory>
#include <string>
#include <thread>

#include "api/console/question.h"
#include "gtest/gtest.h"
#include "server/loop/runtime/testing/test_runtime.h"
#include "server/os/background/testing/manual_scheduler.h"

namespace rasputin::server {
namespace {

class PageCallsTest : public ::testing::Test {
 protected:
  std::future<absl::StatusOr<std::string>> Ask(api::ConsoleTopic topic) {
    const auto answer = std::make_shared<std::promise<absl::StatusOr<std::string>>>();
    calls_.port()(api::RpcPathOf(topic), "", [answer](auto result) { answer->set_value(result); });
    return answer->get_future();
  }

  TestRuntime node_;
  ManualScheduler background_;
  bool inspector_has_room_ = true;
  PageCalls calls_{node_.runtime().loop(), &background_,
                   [this](const auto&, const auto&, const PageCalls::Finish& finish) {
                     if (inspector_has_room_) finish(CallResult());
                     return inspector_has_room_;
                   }};
};

TEST_F(PageCallsTest, ALoopThatHangsFailsOnlyTheCallsThatNeedIt) {
  node_.access().Run([this] {
    std::thread([this] {
      auto range = Ask(api::ConsoleTopic::kRange);
      auto collections = Ask(api::ConsoleTopic::kCollections);
      EXPECT_TRUE(Ask(api::ConsoleTopic::kProblems).get().ok());
      background_.Advance();
      EXPECT_TRUE(absl::IsUnavailable(range.get().status()));
      EXPECT_TRUE(absl::IsUnavailable(collections.get().status()));
    }).join();
  });
}

TEST_F(PageCallsTest, EveryCallEndsWithoutAStoreAndWithoutRoom) {
  for (int round = 0; round < 2; ++round) {
    auto collections = Ask(api::ConsoleTopic::kCollections);
    background_.Advance();
    EXPECT_TRUE(absl::IsUnavailable(collections.get().status()));
  }
  inspector_has_room_ = false;
  EXPECT_TRUE(absl::IsResourceExhausted(Ask(api::ConsoleTopic::kHeat).get().status()));
}

}  // namespace
}  // namespace rasputin::server
