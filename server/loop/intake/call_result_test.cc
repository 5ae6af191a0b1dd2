// Errors of calls that a node answers by itself carry the reasons of docs/reference/errors.md.

#include "server/loop/intake/call_result.h"

#include "google/rpc/status.pb.h"
#include "gtest/gtest.h"
#include "rasputin/v1/error.pb.h"

namespace rasputin::server {
namespace {

TEST(CallResult, HasTheReasonOfItsCode) {
  const struct {
    absl::Status status;
    rasputin::v1::ErrorReason reason;
  } kCases[] = {
      {absl::UnavailableError("text"), rasputin::v1::ERROR_REASON_STORE_UNREACHABLE},
      {absl::InvalidArgumentError("text"), rasputin::v1::ERROR_REASON_INVALID_ARGUMENT},
      {absl::NotFoundError("text"), rasputin::v1::ERROR_REASON_NOT_FOUND},
      {absl::FailedPreconditionError("text"), rasputin::v1::ERROR_REASON_FAILED_PRECONDITION},
  };
  for (const auto& c : kCases) {
    const CallResult result = ToResult(c.status);
    EXPECT_EQ(result.code, c.status.code());
    google::rpc::Status status;
    ASSERT_TRUE(status.ParseFromString(result.details));
    EXPECT_EQ(status.code(), static_cast<int>(c.status.code()));
    rasputin::v1::ErrorDetail detail;
    ASSERT_TRUE(status.details(0).UnpackTo(&detail));
    EXPECT_EQ(detail.reason(), c.reason) << c.status;
  }
}

}  // namespace
}  // namespace rasputin::server
