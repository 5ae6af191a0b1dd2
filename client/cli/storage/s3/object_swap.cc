// See object_swap.h.

#include "client/cli/storage/s3/object_swap.h"

#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"
#include "client/cli/storage/s3/attempts.h"

namespace rasputin::client::storage {
namespace {

// A server that refuses a condition so often while it holds does not understand it.
constexpr int kFalseRefusalsMax = 2;

}  // namespace

absl::Status SwapObject(Bucket* bucket, const std::string& key,
                        const std::optional<std::string>& expected, absl::string_view bytes) {
  Attempts attempts;
  for (int refusals = 0;;) {
    const absl::StatusOr<BucketAnswer> found = bucket->Send(BucketRequest("GET", "read", key));
    if (!found.ok() && !absl::IsNotFound(found.status())) return found.status();
    if (found.ok() && found->body == bytes) return absl::OkStatus();
    if (found.ok() ? found->body != expected : expected.has_value())
      return absl::AlreadyExistsError(bucket->UrlOf(key));

    BucketRequest request("PUT", "write", key);
    request.body = bytes;
    // A proxy may have marked the tag as weak, or dropped it.
    const std::string tag = found.ok() ? FieldOf(found->headers, "etag") : "*";
    const bool is_conditional = !tag.empty() && refusals < kFalseRefusalsMax;
    if (is_conditional)
      request.headers.emplace(found.ok() ? "if-match" : "if-none-match",
                              absl::StripPrefix(tag, "W/"));
    absl::Status status = bucket->SendOnce(request).status();
    // Amazon answers 404 to If-Match for an object that was deleted.
    if (is_conditional &&
        (absl::IsAborted(status) || absl::IsNotFound(status) || absl::IsUnimplemented(status))) {
      ++refusals;
    } else if (!absl::IsUnavailable(status) || !attempts.AwaitNext()) {
      return status;
    }
  }
}

}  // namespace rasputin::client::storage
