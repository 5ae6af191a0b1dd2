// Whether an event loop makes progress can be seen from outside while it does not [S-7].

#include "server/loop/turn/event_loop.h"

#include <gtest/gtest.h>

#include <condition_variable>
#include <mutex>
#include <thread>

#include "server/os/clock/clock.h"
#include "server/telemetry/logging/event_recorder.h"
#include "server/telemetry/metrics/metrics.h"

namespace rasputin::server {
namespace {

// Holds the event loop up, inside, until it is let go.
class Hang {
 public:
  void Enter() {
    std::unique_lock<std::mutex> lock(mutex_);
    entered_ = true;
    changed_.notify_all();
    changed_.wait(lock, [this] { return over_; });
  }
  void AwaitEntered() {
    std::unique_lock<std::mutex> lock(mutex_);
    changed_.wait(lock, [this] { return entered_; });
  }
  void End() {
    const std::lock_guard<std::mutex> lock(mutex_);
    over_ = true;
    changed_.notify_all();
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  bool entered_ = false;
  bool over_ = false;
};

TEST(EventLoop, SaysSinceWhenATurnHangsWithoutWaitingForIt) {
  MetricsRegistry registry;
  EventRecorder recorder(&registry);
  EventLoop loop(&registry, &recorder, [](const absl::Status&) {});
  EXPECT_FALSE(loop.BusySince().has_value());
  const consensus::Instant before = Now();
  Hang hang;
  std::thread inside([&] { loop.Run([&] { hang.Enter(); }); });
  hang.AwaitEntered();
  const std::optional<consensus::Instant> since = loop.BusySince();
  ASSERT_TRUE(since.has_value());
  EXPECT_GE(*since, before);
  EXPECT_LE(*since, Now());
  EXPECT_FALSE(loop.RunIfFree()) << "leaves a mark";
  EXPECT_EQ(loop.BusySince(), since) << "of the turn in progress, whoever else knocks";
  hang.End();
  inside.join();
  EXPECT_FALSE(loop.BusySince().has_value());
}

}  // namespace
}  // namespace rasputin::server
