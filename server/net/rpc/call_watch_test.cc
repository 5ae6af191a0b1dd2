// Tests which ends and waits of calls count as troubles.

#include "server/net/rpc/call_watch.h"

#include <chrono>
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "etcd/rpc.pb.h"
#include "gtest/gtest.h"
#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/txn/v1/txn.pb.h"
#include "server/front/calls/call_status.h"
#include "server/front/ports/otlp_envelope.h"
#include "server/front/services/etcd/link/etcd_errors.h"
#include "server/os/clock/clock.h"

namespace rasputin::server {
namespace {

class CallWatchTest : public ::testing::Test {
 protected:
  using Outcome = range::Outcome;
  static constexpr char kSetPath[] = "/rasputin.kv.v1.KvService/Set";

  // Makes a call that has waited for this long.
  CallWatch& Call(const char* path, int waited_ms, bool endless = false) {
    method_ = WatchedMethod::Of(path, endless, &tally_.emplace());
    watch_.emplace(method_).BeginWait(now_ - std::chrono::milliseconds(waited_ms));
    return *watch_;
  }
  std::string Noted() {
    std::string text;
    for (const auto& entry : tally_->Summarize(now_).entries) {
      absl::StrAppend(&text, entry.count, " ", entry.last.reason, "(", entry.last.collection, ")");
    }
    return text;
  }
  static CallResult ErrorOf(Outcome outcome) {
    return ToCallResult(RefusedAnswer(outcome, "raise --flag"), api::Router());
  }
  std::string Judged(const CallResult& error, int waited_ms) {
    Call(kSetPath, waited_ms).OnError(now_, error);
    return Noted();
  }
  static absl::Cord Encoded(const google::protobuf::Message& message) {
    return absl::Cord(message.SerializeAsString());
  }

  const Instant now_ = Now();
  std::optional<TroubleTally> tally_;
  WatchedMethod method_;
  std::optional<CallWatch> watch_;
};

TEST_F(CallWatchTest, MistakesOfTheCallerDoNotCount) {
  for (const Outcome outcome :
       {Outcome::kInvalidArgument, Outcome::kNotFound, Outcome::kAlreadyExists,
        Outcome::kFailedPrecondition, Outcome::kSessionExpired}) {
    EXPECT_EQ(Judged(ErrorOf(outcome), 2000), "");
    EXPECT_EQ(Judged(ToEtcdResult(ErrorOf(outcome)), 2000), "");
  }
  CallResult ahead = ErrorOf(Outcome::kClocksDiffer);
  ahead.message = "version 9 lies in the future: if the cluster gave this version, try again";
  EXPECT_EQ(Judged(ahead, 2000), "");
  for (const EtcdError error : {EtcdError::kCompacted, EtcdError::kRequestTooLarge,
                                EtcdError::kPermissionDenied, EtcdError::kInvalidAuthToken}) {
    EXPECT_EQ(Judged(EtcdRefusal(error), 2000), "");
  }
}

TEST_F(CallWatchTest, FaultsAndLimitsCountEvenBehindTheWordsOfEtcd) {
  EXPECT_EQ(Judged(ErrorOf(Outcome::kNotLeader), 0), "1 unavailable()");
  EXPECT_EQ(Judged(ErrorOf(Outcome::kDataLoss), 0), "1 error()");
  EXPECT_EQ(Judged(EtcdRefusal(storage::v1::KEYSPACE_REFUSAL_TOO_LARGE), 0), "1 limit()");
  ASSERT_EQ(Judged(ToEtcdResult(ErrorOf(Outcome::kOverloaded)), 0), "1 limit()");
  EXPECT_EQ(tally_->Summarize(now_).entries[0].last.text,
            "etcdserver: too many requests: raise --flag");
}

TEST_F(CallWatchTest, TimeoutsCountUnlessTheCallerIsImpatient) {
  for (const Outcome outcome :
       {Outcome::kDeadlineExceeded, Outcome::kOutcomeUnknown, Outcome::kLocked}) {
    EXPECT_EQ(Judged(ErrorOf(outcome), 100), "");
    EXPECT_EQ(Judged(ErrorOf(outcome), 180), "1 timeout()");
  }
  Call(kSetPath, 200).OnGone(now_, Instant::max());
  EXPECT_EQ(Noted(), "");
  watch_->OnGone(now_, /*deadline=*/now_);
  EXPECT_EQ(Noted(), "1 timeout()");
  Call(kSetPath, 500).OnGone(now_, Instant::max());
  EXPECT_EQ(Noted(), "1 timeout()");
}

TEST_F(CallWatchTest, AHangingCallCountsOnceUnlessItWaitsForItsClient) {
  Call("/rasputin.kv.v1.KvService/Scan", 14000).Review(now_);
  EXPECT_EQ(Noted(), "");
  Call(kSetPath, 3000).Review(now_);
  watch_->Review(now_);
  EXPECT_EQ(Noted(), "1 waiting()");
  Call(kSetPath, 3000).EndWait();
  watch_->Review(now_);
  watch_->OnGone(now_, now_);
  EXPECT_EQ(Noted(), "");
}

TEST_F(CallWatchTest, WhoWaitsOnPurposeSuffersOnlyFromErrors) {
  Call("/rasputin.lock.v1.LockService/Acquire", 60000, /*endless=*/true).Review(now_);
  watch_->OnGone(now_, now_);
  watch_->OnError(now_, ErrorOf(Outcome::kDeadlineExceeded));
  EXPECT_EQ(Noted(), "");
  watch_->OnError(now_, ErrorOf(Outcome::kOverloaded));
  EXPECT_EQ(Noted(), "1 limit()");
}

TEST_F(CallWatchTest, FindsTheCollectionOfEachKindOfRequest) {
  const auto named = [this](const char* path, const absl::Cord& request) {
    Call(path, 3000).ReadCollection(request);
    watch_->Review(now_);
    return Noted();
  };
  txn::v1::CommitRequest commit;
  commit.mutable_request_id()->set_client_id(1);
  commit.add_operations()->set_collection("orders");
  EXPECT_EQ(named("/rasputin.txn.v1.TxnService/Commit", Encoded(commit)), "1 waiting(orders)");
  EXPECT_EQ(named("/prometheus.RemoteStorage/Write", SealOtlp("", {})), "1 waiting(metrics)");
  EXPECT_EQ(named(kSetPath, absl::Cord("\x12\x03key")), "1 waiting(default)");
  EXPECT_EQ(named(kSetPath, absl::Cord("\x0a\x7ftorn")), "1 waiting(default)");
  EXPECT_EQ(named("/etcdserverpb.KV/Put", absl::Cord("\x0a\x03key")), "1 waiting()");
}

TEST_F(CallWatchTest, FindsFailuresInsideBatchesAndPipelines) {
  kv::v1::BatchResponse batch;
  kv::v1::PipelineRequest request;
  kv::v1::PipelineResponse page;
  for (const int code : {3, 14, 14}) {
    batch.add_results()->mutable_set();
    batch.add_results()->mutable_error()->set_code(code);
    auto* operation = request.add_operations();
    operation->set_id(request.operations_size());
    operation->mutable_get()->set_collection(code == 3 ? "typo" : "orders");
    auto* result = page.add_results();
    result->set_id(operation->id());
    result->mutable_error()->set_code(code);
  }
  Call(kSetPath, 0).OnBatchResponse(now_, Encoded(batch));
  EXPECT_EQ(Noted(), "2 unavailable()");
  Call(kSetPath, 0).OnPipelinePage(now_, Encoded(page), request.SerializeAsString());
  EXPECT_EQ(Noted(), "2 unavailable(orders)");
}

TEST_F(CallWatchTest, FindsAWatchThatALimitHasEnded) {
  Call("/etcdserverpb.Watch/Watch", 0, /*endless=*/true);
  etcdserverpb::WatchResponse response;
  response.mutable_header()->set_revision(1);
  response.add_events();
  for (const char* reason : {"", "mvcc: watcher range is empty", "too many watches"}) {
    EXPECT_EQ(Noted(), "");
    response.set_cancel_reason(reason);
    watch_->OnEtcdWatchResponse(Encoded(response));
  }
  EXPECT_EQ(Noted(), "1 limit()");
}

}  // namespace

}  // namespace rasputin::server
