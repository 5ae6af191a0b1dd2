// See file_checker.h.

#include "client/backup/file_checker.h"

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "absl/status/status.h"
#include "client/archive/backup_reader.h"
#include "client/archive/threads.h"

namespace rasputin::client::backup {
namespace {

// One of these reads all files, and the others those of the last restore point.
constexpr uint64_t kChecksPerWindow = 7;
// This also applies without a window.
constexpr std::chrono::milliseconds kCheckPauseMax = std::chrono::days(7);
constexpr std::chrono::milliseconds kRecheckPauseMax = std::chrono::days(1);

}  // namespace

absl::Status FileChecker::Tend(const Manifest& manifest) {
  const auto now = std::chrono::steady_clock::now();
  const uint64_t oldest = manifest.bases(0).version();
  const uint64_t newest = manifest.bases().rbegin()->version();
  if (IsReady(checking_)) {
    const Findings found = checking_.get();
    if (absl::IsCancelled(found.of_any)) return absl::OkStatus();
    // The files may have been pruned under the check, which then begins again.
    if (!found.of_any.ok() && oldest != oldest_base_) {
      checks_ = 0;
      return absl::OkStatus();
    }
    problem_ = found.of_any;
    const auto pause_max = problem_.ok() ? kCheckPauseMax : kRecheckPauseMax;
    const std::chrono::milliseconds pause(manifest.window_ms() / kChecksPerWindow);
    next_check_ = now + (manifest.window_ms() == 0 ? pause_max : std::min(pause, pause_max));
    return newest == newest_base_ ? found.of_last : absl::OkStatus();
  }
  if (checking_.valid() || now < next_check_) return absl::OkStatus();
  oldest_base_ = oldest;
  newest_base_ = newest;
  const bool reads_all = checks_++ % kChecksPerWindow == 0 || !problem_.ok();
  checking_ = Spawn("backup-check", [this, manifest, reads_all] {
    Findings found;
    if (reads_all) found.of_any = BackupReader::CheckAll(archive_, manifest, take_);
    if (!reads_all || !found.of_any.ok())
      found.of_last = BackupReader::CheckLastMark(archive_, manifest, take_);
    found.of_any.Update(found.of_last);
    return found;
  });
  return absl::OkStatus();
}

}  // namespace rasputin::client::backup
