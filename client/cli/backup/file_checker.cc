// See file_checker.h.

#include "client/cli/backup/file_checker.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <iterator>
#include <optional>

#include "absl/status/status.h"
#include "client/cli/archive/backup_reader.h"
#include "client/cli/archive/file_name.h"
#include "client/cli/archive/pruning.h"
#include "client/cli/archive/threads.h"

namespace rasputin::client::backup {
namespace {

// One of these reads all files, and the others those of the last restore point.
constexpr uint64_t kChecksPerWindow = 7;
// This also applies without a window.
constexpr std::chrono::milliseconds kCheckPauseMax = std::chrono::days(7);
constexpr std::chrono::milliseconds kRecheckPauseMax = std::chrono::days(1);
// A bucket lists a thousand files in one request, and charges for each request.
constexpr std::chrono::milliseconds kCensusPausePerFile{10};
constexpr std::chrono::milliseconds kCensusPauseMin = std::chrono::seconds(5);
constexpr std::chrono::milliseconds kCensusPauseMax = std::chrono::seconds(60);

uint64_t EpochOfFile(const std::string& name) {
  return FileName::Parse(name).value_or(FileName()).epoch;
}

}  // namespace

absl::Status FileChecker::Tend(const Manifest& manifest) {
  absl::Status status = TendCensus(manifest);
  status.Update(TendCheck(manifest));
  return status;
}

// The manifest does not name the files of large pieces, so those are known from earlier lists.
void FileChecker::TakeCensus(const Manifest& manifest, Census* census) const {
  const absl::StatusOr<std::vector<std::string>> names = archive_->storage()->List("");
  if (!names.ok()) return;  // The follower meets an outage too.
  const std::vector<std::string> orphans = FindOrphans(*names, manifest);
  for (const std::string& name : *names) {
    const std::optional<FileName> file = FileName::Parse(name);
    if (file.has_value() && file->kind != FileName::Kind::kReader &&
        !std::ranges::binary_search(orphans, name))
      census->needed.insert(name);
  }
  if (const std::string name = FindMissing(*names, manifest); !name.empty())
    census->needed.insert(name);
  const uint64_t oldest = EpochOfRun(manifest.bases(0).run().name());
  std::erase_if(census->needed,
                [&](const std::string& name) { return EpochOfFile(name) < oldest; });
  census->missing.clear();
  std::ranges::set_difference(census->needed, *names, std::back_inserter(census->missing));
}

absl::Status FileChecker::TendCensus(const Manifest& manifest) {
  const auto now = std::chrono::steady_clock::now();
  if (!counting_.valid() && now >= next_census_) {
    counting_ = Spawn("backup-census", [this, manifest, census = std::move(census_)]() mutable {
      TakeCensus(manifest, &census);
      return std::move(census);
    });
  }
  if (!IsReady(counting_)) return absl::OkStatus();
  census_ = counting_.get();
  const std::chrono::milliseconds pause = kCensusPausePerFile * std::ssize(census_.needed);
  next_census_ = now + std::clamp(pause, kCensusPauseMin, kCensusPauseMax);
  missing_ = absl::OkStatus();
  for (const std::string& name : census_.missing) {
    // The file may have been pruned meanwhile.
    if (EpochOfFile(name) < EpochOfRun(manifest.bases(0).run().name())) continue;
    missing_ = DamageError(archive_->PathOf(name), "is missing");
    if (EpochOfFile(name) >= EpochOfRun(manifest.bases().rbegin()->run().name())) return missing_;
  }
  return absl::OkStatus();
}

absl::Status FileChecker::TendCheck(const Manifest& manifest) {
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
      found.of_last = BackupReader::CheckLastCheckpoint(archive_, manifest, take_);
    found.of_any.Update(found.of_last);
    return found;
  });
  return absl::OkStatus();
}

}  // namespace rasputin::client::backup
