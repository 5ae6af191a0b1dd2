// FakeCall records what a client would receive, so that a test can look at it afterwards.
// It is declared in fake_cluster.h, beside the cluster that makes such calls.
// It is not thread-safe.

#include <glog/logging.h>

#include <utility>

#include "google/rpc/status.pb.h"
#include "server/front/testing/fake_cluster.h"

namespace rasputin::server {

bool FakeCall::Page(absl::Cord response) {
  CHECK(!result.has_value()) << "a page after the end";
  page_waits = !takes_pages;
  if (announced_bytes != 0) {
    part_sizes.push_back(response.size());
    joined_parts.Append(std::move(response));
    CHECK_LE(joined_parts.size(), announced_bytes) << "more parts than announced";
    if (method != Rpc::kEtcdWatch || joined_parts.size() < announced_bytes) return takes_pages;
    announced_bytes = 0;
    response = std::exchange(joined_parts, {});
  }
  encoded_pages.emplace_back(response);
  kv::v1::ScanResponse page;
  if (page.ParseFromString(encoded_pages.back())) pages.push_back(std::move(page));
  return takes_pages;
}

void FakeCall::AnnounceResponse(uint64_t bytes) {
  CHECK_EQ(announced_bytes, 0u) << "an announcement within a response";
  announced_bytes = bytes;
}

void FakeCall::Done(CallResult call_result) {
  CHECK(!result.has_value()) << "a second answer";
  result = std::move(call_result);
  if (announced_bytes == 0 || !ok()) return;
  result->body.Prepend(std::exchange(joined_parts, {}));
  CHECK_EQ(result->body.size(), announced_bytes) << "fewer parts than announced";
}

rasputin::v1::ErrorDetail FakeCall::Detail() const {
  google::rpc::Status status;
  rasputin::v1::ErrorDetail detail;
  CHECK(status.ParseFromString(result.value().details));
  CHECK_EQ(status.details_size(), 1);
  CHECK(status.details(0).UnpackTo(&detail));
  return detail;
}

}  // namespace rasputin::server
