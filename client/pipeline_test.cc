// Checks a pipeline against nodes that answer, refuse, break or hang.

#include "client/pipeline.h"

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "client/status.h"
#include "client/testing/fake_server.h"

namespace rasputin::client {
namespace {

using GetResult = absl::StatusOr<kv::v1::GetResponse>;
using SetResult = absl::StatusOr<kv::v1::SetResponse>;

constexpr std::chrono::milliseconds kShort(300);
constexpr int kAlways = 1000;

ClientOptions Options(std::vector<std::string> endpoints) {
  ClientOptions options;
  options.endpoints = std::move(endpoints);
  options.deadline = std::chrono::seconds(30);
  options.attempt_time_max = {};
  options.respect_proxies = false;
  return options;
}

template <typename Request>
Request On(const std::string& key) {
  Request request;
  request.set_key(key);
  return request;
}

kv::v1::SetRequest SetOf(const std::string& key, const std::string& value) {
  auto request = On<kv::v1::SetRequest>(key);
  request.set_value(value);
  return request;
}

FakeFailure Refusal(absl::StatusCode code, v1::ErrorReason reason = v1::ERROR_REASON_UNSPECIFIED) {
  FakeFailure failure;
  failure.code = static_cast<int>(code);
  failure.reason = reason;
  return failure;
}

FakeFailure LostAnswer(bool hangs = false) {
  FakeFailure failure;
  failure.executed = true;
  failure.hangs = hangs;
  return failure;
}

void ExpectOk(const SetResult& result) { EXPECT_TRUE(result.ok()) << result.status(); }

absl::Status SetAndWait(Pipeline* pipeline, const std::string& key = "k") {
  absl::Status status = absl::InternalError("no callback");
  pipeline->Set(SetOf(key, "v"), [&](const SetResult& result) { status = result.status(); });
  pipeline->Flush();
  return status;
}

// Creates keys that must be absent, so a second execution would fail. Returns the successes.
int Create(Pipeline* pipeline, int keys, const std::string& prefix = "k") {
  int created = 0;
  for (int i = 0; i < keys; ++i) {
    auto request = On<kv::v1::CasRequest>(prefix + std::to_string(i));
    request.set_expected_absent(true);
    request.set_value(std::to_string(i));
    pipeline->Cas(request, [&created, i](const auto& result) {
      created += result.ok() && result->success() && result->value() == std::to_string(i);
    });
  }
  pipeline->Flush();
  return created;
}

class PipelineOnOneNode : public testing::Test {
 protected:
  FakeServer server_;
  ClientOptions options_ = Options({server_.address()});
};

TEST_F(PipelineOnOneNode, ANodeWithoutStreamsExecutesNothingAndMustBeUpgraded) {
  server_.Fail("Pipeline", Refusal(absl::StatusCode::kUnimplemented), kAlways);
  Pipeline pipeline(options_);
  const absl::Status status = SetAndWait(&pipeline);
  EXPECT_NE(status.ToString().find(kUpgradeAdvice), std::string::npos) << status;
  EXPECT_FALSE(OutcomeIsUnknown(status));
  EXPECT_EQ(server_.Calls("Set"), 0);
}

TEST_F(PipelineOnOneNode, CallbacksGoOnInAFullWindowAndTheDestructorWaitsForThem) {
  std::string seen;
  {
    Pipeline pipeline(options_, {1, 1});
    pipeline.Set(SetOf("k", "v"), [&](const SetResult&) {
      pipeline.Get(On<kv::v1::GetRequest>("k"), [&](const GetResult& got) {
        seen += got.value().value();
        pipeline.Delete(On<kv::v1::DeleteRequest>("k"),
                        [&](const auto& deleted) { seen += deleted.value().previous_value(); });
      });
    });
  }
  EXPECT_EQ(seen, "vv");
  EXPECT_EQ(server_.Value("k"), "");
  EXPECT_EQ(server_.Calls("Pipeline"), 1);
}

TEST_F(PipelineOnOneNode, ExecutesTheWritesOfManyThreadsOnceThoughAnswersAreLost) {
  server_.Fail("Cas", LostAnswer(), 3);
  Pipeline pipeline(options_);
  std::vector<std::thread> threads;
  for (const char* prefix : {"a", "b", "c"}) {
    threads.emplace_back([&, prefix] { EXPECT_EQ(Create(&pipeline, 600, prefix), 600); });
  }
  for (std::thread& thread : threads) thread.join();
  EXPECT_EQ(server_.Calls("Cas"), 1803);
}

TEST_F(PipelineOnOneNode, ARefusalIsCertainUnlessAnEarlierAnswerWasLost) {
  Pipeline pipeline(options_);
  for (const bool lost : {false, true}) {
    if (lost) server_.Fail("Set", LostAnswer());
    server_.Fail("Set", Refusal(absl::StatusCode::kUnavailable, v1::ERROR_REASON_NOT_LEADER), 2);
    server_.Fail("Set", Refusal(absl::StatusCode::kNotFound, v1::ERROR_REASON_NOT_FOUND));
    EXPECT_EQ(ReasonOf(SetAndWait(&pipeline)),
              lost ? v1::ERROR_REASON_OUTCOME_UNKNOWN : v1::ERROR_REASON_NOT_FOUND);
  }
}

TEST_F(PipelineOnOneNode, ReportsOverloadAfterFiveRefusals) {
  server_.Fail("Set", Refusal(absl::StatusCode::kResourceExhausted, v1::ERROR_REASON_OVERLOADED),
               kAlways);
  Pipeline pipeline(options_);
  EXPECT_EQ(ReasonOf(SetAndWait(&pipeline)), v1::ERROR_REASON_OVERLOADED);
  EXPECT_EQ(server_.Calls("Set"), 5);
}

TEST_F(PipelineOnOneNode, RepeatsWhatASilentNodeHolds) {
  server_.Fail("Cas", LostAnswer(/*hangs=*/true));
  options_.attempt_time_max = kShort;
  Pipeline pipeline(options_);
  EXPECT_EQ(Create(&pipeline, 10), 10);
}

TEST_F(PipelineOnOneNode, AWriteWithoutAnAnswerIsUnknownAtItsDeadline) {
  server_.Fail("Set", LostAnswer(/*hangs=*/true), kAlways);
  options_.deadline = kShort;
  Pipeline pipeline(options_);
  bool unknown = false;
  for (int i = 0; server_.Calls("Set") == 0; ++i) {
    unknown |= OutcomeIsUnknown(SetAndWait(&pipeline, std::to_string(i)));
  }
  EXPECT_TRUE(unknown);
}

TEST_F(PipelineOnOneNode, OperationsOnAKeyKeepTheirOrderThroughRepeatsAndGetsShareARequest) {
  Pipeline pipeline(options_);
  std::string seen;
  const auto note = [&](const GetResult& got) { seen += got.value().value(); };
  // Nothing is sent while a callback runs.
  pipeline.Set(SetOf("other", ""), [&](const SetResult&) {
    server_.Fail("Set", Refusal(absl::StatusCode::kUnavailable, v1::ERROR_REASON_NOT_LEADER), 2);
    for (const char* value : {"1", "2"}) {
      pipeline.Set(SetOf("k", value), ExpectOk);
      for (int i = 0; i < 3; ++i) pipeline.Get(On<kv::v1::GetRequest>("k"), note);
    }
  });
  pipeline.Flush();
  EXPECT_EQ(seen, "111222");
  EXPECT_EQ(server_.Calls("Get"), 2);
}

TEST_F(PipelineOnOneNode, AFailedWriteFailsWhatWaitsAndAnUnknownOutcomeBarsItsKey) {
  Pipeline pipeline(options_);
  for (const auto reason : {v1::ERROR_REASON_QUOTA_EXCEEDED, v1::ERROR_REASON_SESSION_EXPIRED}) {
    int refused = 0;
    pipeline.Set(SetOf("other", ""), [&](const SetResult&) {
      server_.Fail("Set", Refusal(absl::StatusCode::kUnknown, reason));
      for (int i = 0; i < 4; ++i) {
        pipeline.Set(SetOf("k", "lost"), [&](const SetResult& result) {
          refused += absl::IsFailedPrecondition(result.status());
        });
      }
    });
    pipeline.Flush();
    EXPECT_EQ(refused, 3);
    EXPECT_NE(server_.Value("k"), "lost");
    EXPECT_EQ(SetAndWait(&pipeline).ok(), reason == v1::ERROR_REASON_QUOTA_EXCEEDED);
  }
}

TEST(Pipeline, FillsMessagesUpToTheirBounds) {
  for (const auto& sizes : {std::pair(3 * 256, 1), {6, 100 << 10}, {3, 300 << 10}}) {
    FakeServer server;
    PipelineOptions window;
    window.unordered = true;
    Pipeline pipeline(Options({server.address()}), window);
    // Nothing is sent while a callback runs.
    pipeline.Set(SetOf("k", "v"), [&](const SetResult&) {
      const std::string value(static_cast<size_t>(sizes.second), 'v');
      for (int i = 0; i < sizes.first; ++i) pipeline.Set(SetOf("k", value), ExpectOk);
    });
    pipeline.Flush();
    EXPECT_EQ(server.Calls("PipelineMessage"), 1 + 3) << sizes.second;
  }
}

TEST(Pipeline, ACallerWaitsWhileTheWindowIsFull) {
  FakeServer server;
  for (const PipelineOptions& window : {PipelineOptions{4, 1 << 20}, PipelineOptions{100, 4000}}) {
    std::atomic<int> open{0};
    Pipeline pipeline(Options({server.address()}), window);
    for (int i = 0; i < 100; ++i) {
      pipeline.Set(SetOf("k", std::string(1000, 'v')), [&](const SetResult&) { --open; });
      ASSERT_LE(++open, 4);
    }
  }
}

TEST(Pipeline, AnOperationThatEndsTheStreamFailsAlone) {
  FakeServer server;  // It takes messages of 4 MiB.
  ClientOptions options = Options({server.address()});
  options.limits.value_bytes_max = 0;
  Pipeline pipeline(options);
  absl::Status status;
  pipeline.Set(SetOf("large", std::string(5 << 20, 'v')),
               [&](const SetResult& result) { status = result.status(); });
  EXPECT_EQ(Create(&pipeline, 20), 20);
  EXPECT_EQ(ReasonOf(status), v1::ERROR_REASON_INVALID_ARGUMENT) << status;
}

TEST(Pipeline, KnowsWhatWasNeverSent) {
  ClientOptions options = Options({DeadAddress()});
  options.deadline = std::chrono::hours(1);
  options.connect_time_max = kShort;
  Pipeline pipeline(options);
  EXPECT_TRUE(absl::IsInvalidArgument(SetAndWait(&pipeline, std::string(9 << 10, 'k'))));
  EXPECT_EQ(ReasonOf(SetAndWait(&pipeline)), v1::ERROR_REASON_STORE_UNREACHABLE);
  options.ends_at = std::chrono::steady_clock::now();
  Pipeline late(options);
  EXPECT_EQ(ReasonOf(SetAndWait(&late)), v1::ERROR_REASON_DEADLINE_EXCEEDED);
}

TEST(Pipeline, PassesOverEndpointsAndLeadersThatItCannotReach) {
  const SilentListener silent;
  FakeServer server;
  server.SetLeader(silent.address());
  Pipeline pipeline(Options({DeadAddress(), silent.address(), server.address()}));
  while (server.Calls("LookupRange") < 2) ASSERT_TRUE(SetAndWait(&pipeline).ok());
}

TEST(Pipeline, FollowsASplitAndLeavesALeaderThatFallsSilent) {
  FakeServer left;
  FakeServer right;
  ClientOptions options = Options({left.address()});
  options.attempt_time_max = std::chrono::seconds(1);
  Pipeline pipeline(options);
  while (left.Calls("LookupRange") == 0) ASSERT_TRUE(SetAndWait(&pipeline, "z").ok());
  for (FakeServer* server : {&left, &right}) server->Split("m", right.address());
  while (right.Calls("Set") == 0) ASSERT_TRUE(SetAndWait(&pipeline, "z").ok());
  ASSERT_TRUE(SetAndWait(&pipeline, "a").ok());
  EXPECT_EQ(left.Value("a"), "v");

  right.Fail("Set", LostAnswer(/*hangs=*/true), kAlways);
  EXPECT_TRUE(SetAndWait(&pipeline, "y").ok());
  EXPECT_EQ(left.Value("y"), "v");
}

TEST(PipelineDeathTest, AFlushInACallbackIsReportedInsteadOfHanging) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  const auto flush_in_callback = [] {
    Pipeline pipeline(Options({DeadAddress()}));
    pipeline.Set(SetOf(std::string(9 << 10, 'k'), ""), [&](const SetResult&) { pipeline.Flush(); });
  };
  EXPECT_DEATH(flush_in_callback(), "would wait for itself");
}

TEST(Pipeline, CancellingEndsOpenAndLaterWritesWithAnUnknownOutcome) {
  FakeServer server;
  FakeFailure hang;
  hang.hangs = true;
  server.Fail("Set", hang);
  ClientOptions options;
  options.endpoints = {server.address()};
  options.deadline = options.attempt_time_max = std::chrono::hours(1);
  Cancellation stop;
  PipelineOptions window;
  window.cancellation = &stop;
  Pipeline pipeline(options, window);
  int cancelled = 0;
  const auto count = [&](const auto& response) {
    cancelled += absl::IsCancelled(response.status()) && OutcomeIsUnknown(response.status());
  };
  pipeline.Set({}, count);
  while (server.Calls("Set") == 0) WaitOptions().Pause(std::chrono::milliseconds(1));
  stop.Cancel();
  pipeline.Flush();
  pipeline.Set({}, count);
  pipeline.Flush();
  EXPECT_EQ(cancelled, 2);
}

}  // namespace

}  // namespace rasputin::client
