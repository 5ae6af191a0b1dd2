// Checks how Rasputin's own refusals reach the clients of etcd's API.

#include "server/front/services/etcd/link/etcd_errors.h"

#include <gtest/gtest.h>

#include "etcd/rpc.pb.h"
#include "google/rpc/status.pb.h"
#include "rasputin/v1/error.pb.h"
#include "server/front/calls/call_status.h"

namespace rasputin::server {
namespace {

CallResult Translated(range::Outcome outcome, const char* message = "") {
  RangeAnswer answer;
  answer.response.outcome = outcome;
  answer.response.message = message;
  return ToEtcdResult(ToCallResult(answer, api::Router()));
}

TEST(EtcdErrors, EachHasATextAndSurvivesTranslation) {
  for (int i = 0; i <= static_cast<int>(EtcdError::kCorrupt); ++i) {
    const CallResult refusal = EtcdRefusal(static_cast<EtcdError>(i));
    EXPECT_NE(refusal.code, absl::StatusCode::kOk);
    // etcd passes on two errors of passwords as they are. Only their handlers make them.
    if (refusal.code == absl::StatusCode::kUnknown &&
        refusal.message.find("password") != std::string::npos)
      continue;
    EXPECT_EQ(ToEtcdResult(refusal).message, refusal.message);
  }
}

TEST(EtcdErrors, OnlyWhatWasNotExecutedSaysSo) {
  using range::Outcome;
  EXPECT_EQ(Translated(Outcome::kNotLeader).message, "etcdserver: no leader");
  EXPECT_EQ(Translated(Outcome::kOutcomeUnknown).message, "etcdserver: request timed out");
  EXPECT_EQ(Translated(Outcome::kSessionExpired).message, "etcdserver: request timed out");
  EXPECT_EQ(Translated(Outcome::kOverloaded).message, "etcdserver: too many requests");
  EXPECT_EQ(Translated(Outcome::kOverloaded, "the disk of store 1 is full").message,
            "etcdserver: mvcc: database space exceeded");
}

TEST(EtcdErrors, DetailsHaveEtcdsTextAndOurReason) {
  google::rpc::Status status;
  ASSERT_TRUE(status.ParseFromString(Translated(range::Outcome::kSessionExpired).details));
  EXPECT_EQ(status.code(), static_cast<int>(absl::StatusCode::kUnavailable));
  EXPECT_EQ(status.message(), "etcdserver: request timed out");
  rasputin::v1::ErrorDetail detail;
  ASSERT_TRUE(status.details().at(0).UnpackTo(&detail));
  EXPECT_EQ(detail.reason(), rasputin::v1::ERROR_REASON_SESSION_EXPIRED);
}

TEST(EtcdErrors, OnlyOverloadThatPassesIsWordedForARetry) {
  const CallResult retried = ToRetriedEtcdResult(Translated(range::Outcome::kOverloaded));
  EXPECT_EQ(retried.code, absl::StatusCode::kUnavailable);
  EXPECT_EQ(retried.message, "etcdserver: too many requests for now; try again");
  google::rpc::Status status;
  ASSERT_TRUE(status.ParseFromString(retried.details));
  EXPECT_EQ(status.code(), static_cast<int>(retried.code));
  EXPECT_EQ(status.message(), retried.message);
  for (const EtcdError lasting : {EtcdError::kTooManyLeases, EtcdError::kNoSpace}) {
    EXPECT_TRUE(IsEtcdRefusal(ToRetriedEtcdResult(EtcdRefusal(lasting)), lasting));
  }
}

TEST(EtcdErrors, AValueDoesNotPassForTheDenialOfAWatch) {
  const std::string text = EtcdRefusal(EtcdError::kPermissionDenied).message;
  etcdserverpb::WatchResponse denial, event;
  denial.set_cancel_reason("rpc error: code = PermissionDenied desc = " + text);
  event.add_events()->mutable_kv()->set_value(text);
  EXPECT_TRUE(IsDeniedEtcdWatch(absl::Cord(denial.SerializeAsString())));
  EXPECT_FALSE(IsDeniedEtcdWatch(absl::Cord(event.SerializeAsString())));
}

}  // namespace
}  // namespace rasputin::server
