// Tests calls of Init, calls to a retired store, and calls that are held until there is a store.

#include "server/loop/intake/call_dispatch.h"

#include <gtest/gtest.h>

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "google/rpc/status.pb.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "server/os/clock/clock.h"

namespace rasputin::server {
namespace {

class AnyCall final : public ServerCall {
 public:
  explicit AnyCall(const std::string& method = "admin.v1.ClusterService/Init") {
    path_ = "/rasputin." + method;
  }
  AnyCall(const std::string& method, consensus::Duration time) : AnyCall(method) {
    started_ = Now();
    deadline_ = started_ + time;
  }
  bool Page(absl::Cord) override { return false; }
  void Done(CallResult answer) override { result = std::move(answer); }

  std::optional<CallResult> result;
};

class CallDispatchTest : public ::testing::Test {
 protected:
  MetricsRegistry registry_;
  EventRecorder recorder_{&registry_};
  Catalog catalog_;
  EventLoop loop_{&registry_, &recorder_, [](const absl::Status&) {}};
  int started_ = 0;
  bool accepts_ = true;
  CallDispatch dispatch_{&catalog_, &registry_, &loop_, [this] {
                           ++started_;
                           return accepts_;
                         }};
};

TEST_F(CallDispatchTest, AnInitThatCannotBeStartedIsAnsweredAndMayBeRepeated) {
  accepts_ = false;
  AnyCall refused;
  dispatch_.OnCall(&refused);
  ASSERT_TRUE(refused.result.has_value());
  EXPECT_EQ(refused.result->code, absl::StatusCode::kUnavailable);
  accepts_ = true;
  AnyCall second;
  dispatch_.OnCall(&second);
  EXPECT_EQ(started_, 2);
  EXPECT_FALSE(second.result.has_value());
  dispatch_.FinishInit({});
  EXPECT_TRUE(second.result.has_value());
}

// Each attempt occupies a background thread. Callers that give up must not occupy all of them.
TEST_F(CallDispatchTest, ACallerThatLeavesDoesNotLetASecondInitStart) {
  AnyCall gone;
  dispatch_.OnCall(&gone);
  dispatch_.OnGone(&gone);
  AnyCall waiting;
  dispatch_.OnCall(&waiting);
  EXPECT_EQ(started_, 1);
  dispatch_.FinishInit({});
  EXPECT_TRUE(waiting.result.has_value());
  EXPECT_FALSE(gone.result.has_value());
  AnyCall later;
  dispatch_.OnCall(&later);
  EXPECT_EQ(started_, 2);
}

TEST_F(CallDispatchTest, AStoreThatWasTakenOffTheListRefusesEveryCallAtOnceWithTheReason) {
  dispatch_.SetRetired("store 3 was taken off the list");
  for (const char* method : {"kv.v1.KvService/Get", "admin.v1.ClusterService/GetStatus",
                             "admin.v1.ClusterService/ListAudit"}) {
    AnyCall call(method);
    dispatch_.OnCall(&call);
    ASSERT_TRUE(call.result.has_value()) << method;
    EXPECT_EQ(call.result->code, absl::StatusCode::kFailedPrecondition);
    EXPECT_EQ(call.result->message, "store 3 was taken off the list");
  }
}

constexpr char kGet[] = "kv.v1.KvService/Get";
constexpr consensus::Duration kTime = std::chrono::minutes(1);

class HeldCallsTest : public CallDispatchTest {
 protected:
  HeldCallsTest() {
    dispatch_.SetWakeForHeld([this](consensus::Instant at) { wakes_.push_back(at); });
  }
  std::vector<consensus::Instant> wakes_;
};

TEST_F(HeldCallsTest, ACallWaitsForTheStoreForHalfOfItsTimeAndForAllOfItIfNobodyElseCanAnswer) {
  for (const bool alone : {false, true}) {
    dispatch_.ExpectStore(alone);
    AnyCall call(kGet, kTime);
    AnyCall slow("admin.v1.ClusterService/ListAudit", 2 * kTime);
    dispatch_.OnCall(&call);
    dispatch_.OnCall(&slow);
    ASSERT_FALSE(call.result.has_value()) << call.result->message;
    ASSERT_EQ(wakes_.size(), 1u) << "the next one to end is enough";
    const consensus::Duration held = wakes_[0] - call.started();
    EXPECT_EQ(held, alone ? kTime - std::chrono::milliseconds(50) : kTime / 2);
    dispatch_.ExpireHeld(wakes_[0] - consensus::Duration(1));
    EXPECT_FALSE(call.result.has_value());
    wakes_.clear();
    dispatch_.ExpireHeld(call.started() + held);
    ASSERT_TRUE(call.result.has_value());
    EXPECT_EQ(call.result->code, absl::StatusCode::kUnavailable) << "as safe to repeat";
    EXPECT_FALSE(slow.result.has_value());
    EXPECT_EQ(wakes_.size(), 1u) << "for the other one";
    dispatch_.OnGone(&slow);
    wakes_.clear();
    dispatch_.ExpireHeld(consensus::Instant::max());
    EXPECT_FALSE(slow.result.has_value());
    EXPECT_TRUE(wakes_.empty());
  }
}

TEST_F(HeldCallsTest, AHeldCallEndsWhenItsRightIsGoneOrItsKeyTurnsOutToBeRefused) {
  PermissionsHolder permissions;
  dispatch_.SetPermissions(&permissions);
  dispatch_.ExpectStore(/*alone=*/false);
  AnyCall withdrawn(kGet, kTime);
  AnyCall stolen(kGet, kTime);
  stolen.principal =
      std::make_shared<Principal>(Principal::Proof::kCertificate, Caller{"root", "key"}, nullptr);
  stolen.caller = &stolen.principal->caller();
  dispatch_.OnCall(&withdrawn);
  dispatch_.OnCall(&stolen);
  dispatch_.OnWithdrawn(&withdrawn, {absl::StatusCode::kPermissionDenied, {}, {}, {}});
  EXPECT_EQ(withdrawn.result.value().code, absl::StatusCode::kPermissionDenied);
  EXPECT_FALSE(stolen.result.has_value());
  storage::v1::AccessBook book;
  book.add_refused()->set_key_id("key");
  permissions.Set(book);
  dispatch_.ReconsiderHeld();
  EXPECT_EQ(stolen.result.value().code, absl::StatusCode::kUnauthenticated);
}

TEST_F(CallDispatchTest, WithoutAGuardOnlyWhoAmIOfAuthServiceIsAnswered) {
  for (const std::string method : {"WhoAmI", "PutUser", "ListRoles", "CreateToken"}) {
    AnyCall call("auth.v1.AuthService/" + method);
    dispatch_.OnCall(&call);
    EXPECT_EQ(call.result.value().code,
              method == "WhoAmI" ? absl::StatusCode::kOk : absl::StatusCode::kPermissionDenied);
  }
}

TEST_F(HeldCallsTest, ANodeThatJoinsHoldsCallsUntilOnlyAnOperatorCanHelp) {
  dispatch_.SetAwaited("joins", /*soon=*/true);
  AnyCall call(kGet, kTime);
  dispatch_.OnCall(&call);
  EXPECT_FALSE(call.result.has_value());
  dispatch_.SetAwaited("run `rasputin cluster init`", /*soon=*/false);
  ASSERT_TRUE(call.result.has_value());
  EXPECT_EQ(call.result->code, absl::StatusCode::kFailedPrecondition);
  EXPECT_EQ(call.result->message, "run `rasputin cluster init`");
  dispatch_.SetAwaited("joins", /*soon=*/true);
  AnyCall second(kGet, kTime);
  dispatch_.OnCall(&second);
  dispatch_.SetLost("restore m\xfcnchen");
  ASSERT_TRUE(second.result.has_value());
  google::rpc::Status status;
  EXPECT_TRUE(status.ParseFromString(second.result->details)) << "no client could read the reason";
}

TEST_F(HeldCallsTest, HeldCallsCountAmongAllCalls) {
  dispatch_.SetLimits(1, 1 << 20, 1 << 20);
  dispatch_.ExpectStore(false);
  AnyCall held(kGet, kTime);
  AnyCall refused(kGet, kTime);
  dispatch_.OnCall(&held);
  dispatch_.OnCall(&refused);
  ASSERT_TRUE(refused.result.has_value());
  EXPECT_EQ(refused.result->code, absl::StatusCode::kResourceExhausted);
  dispatch_.OnGone(&held);
  AnyCall next(kGet, kTime);
  dispatch_.OnCall(&next);
  EXPECT_FALSE(next.result.has_value());
}

TEST_F(HeldCallsTest, AFullNodeStillTakesSomeRenewalsOfLeases) {
  dispatch_.SetLimits(1, 1 << 20, 1 << 20);
  dispatch_.ExpectStore(false);
  AnyCall held(kGet, kTime);
  dispatch_.OnCall(&held);
  std::vector<std::unique_ptr<AnyCall>> renewals;
  for (int i = 0; i <= 4096; ++i) {
    renewals.push_back(std::make_unique<AnyCall>("lease.v1.LeaseService/KeepAlive", kTime));
    dispatch_.OnCall(renewals.back().get());
    ASSERT_EQ(renewals.back()->result.has_value(), i == 4096) << i;
  }
  EXPECT_EQ(renewals.back()->result->code, absl::StatusCode::kResourceExhausted);
}

// A message of a pipeline with so many sets, whose ids count from 0.
class SetsMessage final : public ServerCall {
 public:
  SetsMessage(CallSink* sink, uint64_t sets) : sink_(sink) {
    kv::v1::PipelineRequest request;
    request.set_timeout_ms(50'000);
    for (uint64_t id = 0; id < sets; ++id) {
      kv::v1::PipelineOperation* operation = request.add_operations();
      operation->set_id(id);
      operation->mutable_set()->set_key("k");
    }
    path_ = "/rasputin.kv.v1.KvService/Pipeline";
    shape_ = CallShape::kPipeline;
    started_ = Now();
    request_ = request.SerializeAsString();
    sink->OnCall(this);
  }
  bool Page(absl::Cord page) override {
    EXPECT_TRUE(response.MergeFromString(std::string(page)));
    return true;
  }
  void Done(CallResult result) override {
    code = result.code;
    sink_->OnFinished(this, static_cast<int>(result.code));
  }

  kv::v1::PipelineResponse response;
  std::optional<absl::StatusCode> code;

 private:
  CallSink* const sink_;
};

TEST_F(HeldCallsTest, ARefusalOfTheNodeAnswersEachOperationAndKeepsTheStream) {
  dispatch_.SetAwaited("joins", /*soon=*/true);
  SetsMessage message(&dispatch_, 3);
  ASSERT_EQ(wakes_.size(), 1u);
  EXPECT_EQ(wakes_[0] - message.started(), std::chrono::seconds(25)) << "half of its timeout";
  dispatch_.SetLost("restore m\xfcnchen");
  EXPECT_EQ(message.code, absl::StatusCode::kOk);
  ASSERT_EQ(message.response.results_size(), 3);
  for (const auto& result : message.response.results()) {
    EXPECT_EQ(result.error().detail().reason(), v1::ERROR_REASON_NOT_INITIALIZED);
    EXPECT_EQ(result.error().message(), "restore m?nchen");
  }
  const std::string metrics = registry_.Render();
  EXPECT_NE(metrics.find("{method=\"KvService/Set\",code=\"9\"} 3\n"), std::string::npos);
  EXPECT_NE(metrics.find("rasputin_calls_under_way 0\n"), std::string::npos);
  EXPECT_EQ(SetsMessage(&dispatch_, 1025).code, absl::StatusCode::kInvalidArgument);
}

TEST_F(HeldCallsTest, EachOperationCountsAsACall) {
  dispatch_.SetLimits(5, 1 << 20, 1 << 20);
  dispatch_.ExpectStore(false);
  SetsMessage whole(&dispatch_, 3);
  SetsMessage partly(&dispatch_, 3);
  EXPECT_EQ(whole.response.results_size(), 0);
  ASSERT_EQ(partly.response.results_size(), 1);
  EXPECT_EQ(partly.response.results(0).id(), 2u);
  EXPECT_EQ(partly.response.results(0).error().detail().reason(), v1::ERROR_REASON_OVERLOADED);
  EXPECT_EQ(SetsMessage(&dispatch_, 3).response.results_size(), 3);
  dispatch_.OnGone(&whole);
  EXPECT_NE(registry_.Render().find("rasputin_calls_under_way 2\n"), std::string::npos);
  dispatch_.ExpireHeld(consensus::Instant::max());
  EXPECT_EQ(partly.response.results_size(), 3);
  EXPECT_FALSE(whole.code.has_value());
}

}  // namespace
}  // namespace rasputin::server
