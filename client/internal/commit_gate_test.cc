// Tests how many commits pass the gate, and how a wait there ends.

#include "client/internal/commit_gate.h"

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <thread>
#include <vector>

namespace rasputin::client {
namespace {

constexpr std::chrono::minutes kGatePatience(1);

TEST(CommitGate, LetsAllThroughButNoMoreAtOnceThanItHasPlaces) {
  CommitGate gate(2);
  std::atomic<int> inside{0};
  const auto pass = [&] {
    for (int i = 0; i < 200; ++i) {
      ASSERT_TRUE(gate.Enter({}, kGatePatience));
      EXPECT_LE(++inside, 2);
      std::this_thread::yield();
      --inside;
      gate.Leave(/*succeeded=*/true);
    }
  };
  std::vector<std::thread> threads(8);
  for (std::thread& thread : threads) thread = std::thread(pass);
  for (std::thread& thread : threads) thread.join();
}

TEST(CommitGate, AWaitThatEndsTakesNoPlace) {
  CommitGate gate(1);
  ASSERT_TRUE(gate.Enter({}, kGatePatience));
  EXPECT_FALSE(gate.Enter({nullptr, CommitGate::Clock::now()}, kGatePatience));
  EXPECT_FALSE(gate.Enter({}, std::chrono::milliseconds(1)));
  Cancellation stop;
  std::thread waiting([&] { EXPECT_FALSE(gate.Enter({&stop}, std::chrono::hours(1))); });
  stop.Cancel();
  waiting.join();
  gate.Leave(/*succeeded=*/false);
  EXPECT_TRUE(gate.Enter({nullptr, CommitGate::Clock::now()}, kGatePatience));
}

}  // namespace
}  // namespace rasputin::client
