// See run_snapshot.h.

#include "client/internal/run_snapshot.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/status.h"

namespace rasputin::client {

RunSnapshot::RunSnapshot(Send send, const std::vector<std::string>& collections,
                         std::chrono::milliseconds timeout)
    : send_(std::move(send)),
      hold_(std::clamp<std::chrono::milliseconds>(timeout, std::chrono::minutes(1),
                                                  std::chrono::minutes(10))) {
  request_.set_hold_ms(static_cast<uint64_t>(hold_.count()));
  for (const std::string& name : collections) {
    if (!Covers(name)) request_.add_intervals()->set_collection(name);
  }
}

absl::Status RunSnapshot::Hold(Time now) {
  const absl::StatusOr<txn::v1::SnapshotResponse> response = send_(request_);
  if (!response.ok()) return response.status();
  if (request_.at() == 0) request_.set_at(response->version());
  held_at_ = now;
  return absl::OkStatus();
}

absl::StatusOr<uint64_t> RunSnapshot::VersionFor(const std::string& collection, Time now) {
  if (!Covers(collection)) {
    return InvalidRequestError(absl::StrCat("the read-only transaction has no snapshot of '",
                                            collection, "'; name it among its collections"));
  }
  // If a failure to prolong matters, the read will tell.
  if (now - held_at_ >= hold_ / 3) Hold(now).IgnoreError();
  return version();
}

bool RunSnapshot::Covers(const std::string& collection) const {
  return std::any_of(request_.intervals().begin(), request_.intervals().end(),
                     [&](const txn::v1::Interval& one) { return one.collection() == collection; });
}

}  // namespace rasputin::client
