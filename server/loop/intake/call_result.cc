// Builds the error details that call_result.h describes.

#include "server/loop/intake/call_result.h"

#include <glog/logging.h>

#include "google/rpc/status.pb.h"
#include "rasputin/v1/error.pb.h"
#include "server/os/flags/text.h"

namespace rasputin::server {
namespace {

rasputin::v1::ErrorReason ReasonFor(const absl::Status& status) {
  if (absl::IsUnavailable(status)) return rasputin::v1::ERROR_REASON_STORE_UNREACHABLE;
  if (absl::IsInvalidArgument(status)) return rasputin::v1::ERROR_REASON_INVALID_ARGUMENT;
  if (absl::IsNotFound(status)) return rasputin::v1::ERROR_REASON_NOT_FOUND;
  return rasputin::v1::ERROR_REASON_FAILED_PRECONDITION;
}

}  // namespace

CallResult ToResult(const absl::Status& status) {
  CallResult result;
  if (status.ok()) return result;
  result.code = status.code();
  result.message = std::string(status.message());
  rasputin::v1::ErrorDetail detail;
  detail.set_reason(ReasonFor(status));
  google::rpc::Status rpc;
  rpc.set_code(static_cast<int>(status.code()));
  rpc.set_message(ToUtf8(result.message));  // A path in it may be invalid UTF-8.
  CHECK(rpc.add_details()->PackFrom(detail));
  result.details = rpc.SerializeAsString();
  return result;
}

CallResult ToResult(const google::protobuf::MessageLite& message) {
  CallResult result;
  result.body = absl::Cord(message.SerializeAsString());
  return result;
}

}  // namespace rasputin::server
