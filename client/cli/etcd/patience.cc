// See patience.h.

#include "client/cli/etcd/patience.h"

#include <chrono>
#include <thread>

#include "absl/strings/str_cat.h"
#include "client/cli/backup/cluster.h"
#include "client/status.h"

namespace rasputin::client::etcd {
namespace {

constexpr auto kOutageMax = std::chrono::minutes(10);
// An election takes less, and is not worth a note.
constexpr auto kSilentOutageMax = std::chrono::seconds(3);
constexpr auto kPauseBetweenAttempts = std::chrono::milliseconds(100);

}  // namespace

absl::Status Patience::Insist(const char* who, const std::function<absl::Status()>& attempt) const {
  const auto began = std::chrono::steady_clock::now();
  for (bool noted = false; !options_->should_stop();) {
    absl::Status status = attempt();
    if (status.ok() && noted) options_->on_note(absl::StrCat(who, " answers again"));
    const auto waited = std::chrono::steady_clock::now() - began;
    if (!waits_ || !backup::MayPassWithTime(status) || waited > kOutageMax ||
        ReasonOf(status) == v1::ERROR_REASON_QUOTA_EXCEEDED) {
      return status;
    }
    if (!noted && waited > kSilentOutageMax) {
      options_->on_note(absl::StrCat("waiting for ", who, ": ", status.message()));
      noted = true;
    }
    std::this_thread::sleep_for(kPauseBetweenAttempts);
  }
  return absl::CancelledError("the import was stopped");
}

}  // namespace rasputin::client::etcd
