// See vacancy.h.

#include "client/cli/storage/vacancy.h"

#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <thread>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/escaping.h"

namespace rasputin::client::storage {

absl::Status AwaitVacancy(const std::string& place, const LookForWriter& look,
                          const std::function<bool()>& should_stop) {
  // Looks are counted instead of the time, so that an outage does not count as silence.
  constexpr std::chrono::milliseconds kLookPause{500};
  constexpr std::chrono::seconds kSilence{10};
  std::optional<std::string> last;
  for (int signs = 0, silent_looks = 0;; std::this_thread::sleep_for(kLookPause)) {
    const absl::StatusOr<std::optional<std::string>> sign = look();
    if (!sign.ok() || !sign->has_value()) return sign.status();
    if (should_stop())
      return absl::CancelledError("stopped while waiting for the lock of " +
                                  absl::Utf8SafeCEscape(place));
    if (std::exchange(last, *sign) != *sign) {
      // One change may be the last write of a command that has just died.
      if (++signs == 3) return OccupiedError(place);
      silent_looks = 0;
    } else if (++silent_looks == kSilence / kLookPause) {
      return absl::OkStatus();
    }
  }
}

absl::Status OccupiedError(const std::string& place) {
  return absl::FailedPreconditionError(absl::Utf8SafeCEscape(place) +
                                       " is being written by another backup; stop that first");
}

}  // namespace rasputin::client::storage
