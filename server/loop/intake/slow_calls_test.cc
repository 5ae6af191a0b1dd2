// Tests which slow calls are kept and logged, and who sees their keys.

#include "server/loop/intake/slow_calls.h"

#include <chrono>
#include <string>

#include "api/messages/message_text.h"
#include "api/route/full_key.h"
#include "gtest/gtest.h"
#include "server/loop/turn/log_lines.h"

namespace rasputin::server {
namespace {

using std::chrono::milliseconds;

struct EndedCall final : ServerCall {
  EndedCall(Instant started, CallShape call_shape) {
    started_ = started;
    shape_ = call_shape;
    deadline_ = started + milliseconds(2000);
    keeps_steps = true;
  }
  bool Page(absl::Cord) override { return false; }
  void Done(CallResult) override {}
};

class SlowCallsTest : public testing::Test {
 protected:
  SlowCallsTest() {
    type::v1::Collection orders;
    orders.set_id(5);
    orders.set_name("orders");
    orders.set_type(type::v1::COLLECTION_TYPE_KV);
    orders.set_ready(true);
    router_.LearnCollection(orders);
  }

  // The call spends `locked_ms` of `took_ms` on a lock.
  void Add(int took_ms, int locked_ms = 0, int limited_ms = 0,
           absl::StatusCode code = absl::StatusCode::kOk, CallShape shape = CallShape::kUnary) {
    EndedCall call(now_.boot - milliseconds(took_ms), shape);
    call.limited_for = milliseconds(limited_ms);
    call.labels.ReadTag("billing");
    const std::string key = api::FullKey(5, "secret");
    CallStep step = CallStep::Mark(now_.boot - milliseconds(locked_ms), range::Phase::kLocks);
    step.key = key;
    call.OnStep(step);
    calls_.Add(now_, call, "KvService/Set", code, &router_);
  }

  ClockReading now_;
  api::Router router_;
  LogLines log_;
  SlowCalls calls_;
};

TEST_F(SlowCallsTest, ACallIsListedWithItsKeyAndLoggedWithout) {
  Add(1990, 1900, 10, absl::StatusCode::kCancelled);
  EXPECT_EQ(api::MessageText(calls_.Newest().at(0)),
            R"(method: "KvService/Set" duration_us: 2000000 code: "DEADLINE_EXCEEDED" )"
            R"(tag: "billing" phases { phase: CALL_PHASE_LOCKS duration_us: 1900000 } )"
            R"(phases { phase: CALL_PHASE_OTHER duration_us: 90000 } )"
            R"(phases { phase: CALL_PHASE_LIMIT duration_us: 10000 } stuck_in: CALL_PHASE_LOCKS )"
            R"(collection_id: 5 collection: "orders" key: "secret")");
  EXPECT_EQ(log_.lines.at(0),
            "A call of KvService/Set took 2000 ms. code=DEADLINE_EXCEEDED locks_ms=1900 "
            "other_ms=90 limit_ms=10 stuck_in=locks tag=billing event=slow-call");
}

TEST_F(SlowCallsTest, TheListAndTheLogAreBounded) {
  for (int i = 1; i <= 300; ++i) Add(500 + i);
  EXPECT_EQ(calls_.Newest().size(), SlowCalls::kKeptMax);
  EXPECT_EQ(calls_.Newest(1).at(0).duration_us(), 800'000u);
  EXPECT_EQ(log_.lines.size(), 6u);
  now_.boot += std::chrono::minutes(1);
  Add(600);
  EXPECT_NE(log_.lines.back().find("earlier_unlogged=294"), std::string::npos);
}

TEST_F(SlowCallsTest, CallsThatOnlyWaitForTheirLimitPushNoOthersOut) {
  Add(600);
  for (int i = 0; i < 1000; ++i) {
    now_.boot += milliseconds(500);
    Add(1, 0, 900);
  }
  EXPECT_EQ(calls_.Newest().size(), SlowCalls::kLimitedKeptMax + 1);
  EXPECT_EQ(calls_.Newest().back().duration_us(), 600'000u);
  EXPECT_EQ(log_.lines.size(), 1u);
}

TEST_F(SlowCallsTest, OnlyItsWaitsMakeAStreamSlow) {
  Add(9000, 100, 0, absl::StatusCode::kOk, CallShape::kServerStream);
  EXPECT_TRUE(calls_.Newest().empty());
  Add(9000, 600, 0, absl::StatusCode::kOk, CallShape::kServerStream);
  EXPECT_EQ(calls_.Newest().size(), 1u);
}

struct ReaderOfOneKey final : Sight {
  bool ShowsCollection(const std::string&) const override { return true; }
  bool ShowsAllRanges() const override { return true; }
  bool Cut(const std::string&, range::RangeDescriptor*) const override { return true; }
  bool MayRead(const std::string& collection, const std::string& start,
               const std::string& end) const override {
    return collection == "orders" && start == "k" && end == start + '\0';
  }
  bool MayWrite(const std::string&, const std::string&, const std::string&) const override {
    return true;
  }
};

TEST(SlowCallKeys, AreWithheldUnlessAllThatTheyMayStandForCanBeRead) {
  admin::v1::GetOverviewResponse overview;
  overview.set_ranges(3);
  for (const char* key : {"k", "k", "other", ""}) {
    admin::v1::SlowCall* call = overview.add_slow_calls();
    call->set_collection("orders");
    call->set_key(key);
  }
  overview.mutable_slow_calls(1)->set_key_is_cut(true);
  ASSERT_TRUE(overview.ParseFromString(std::string(
      WithholdKeysOfSlowCalls(ReaderOfOneKey(), absl::Cord(overview.SerializeAsString())))));
  EXPECT_EQ(api::MessageText(overview),
            R"(ranges: 3 slow_calls { collection: "orders" key: "k" } )"
            "slow_calls { key_withheld: true } slow_calls { key_withheld: true } "
            "slow_calls { key_withheld: true }");
}

}  // namespace
}  // namespace rasputin::server
