// See version_recorder.h.

#include "server/node/membership/version_recorder.h"

#include <glog/logging.h>

#include <algorithm>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "api/version/version.h"
#include "range/startup/manifest.h"
#include "range/types/file_checksum.h"
#include "range/types/formats.h"

namespace rasputin::server {

namespace {

constexpr char kPauseFile[] = "HOLD";
constexpr char kReleaseFile[] = "RELEASE";

// A file that cannot be read counts as a pause at `prepared`, since a raise cannot be undone.
uint32_t LoadPause(consensus::log::SegmentDirectory* log, uint32_t prepared) {
  const absl::StatusOr<std::string> content = log->ReadFile(kPauseFile);
  if (absl::IsNotFound(content.status())) return 0;
  if (content.ok() && content->size() > range::kFileChecksumBytes) {
    const std::string digits = content->substr(range::kFileChecksumBytes);
    uint32_t version = 0;
    if (absl::StartsWith(*content, range::FileChecksum(digits)) &&
        absl::SimpleAtoi(digits, &version)) {
      return version;
    }
  }
  LOG(WARNING) << "The file log/HOLD is damaged, and counts as a hold. `rasputin cluster upgrade "
                  "--release` removes it. event=upgrade-hold-damaged";
  return prepared;
}

// A release removes the file, because that works on a full disk too.
absl::Status SavePause(consensus::log::SegmentDirectory* log, uint32_t version) {
  if (version == 0) {
    const absl::Status removed = log->Remove(kPauseFile);
    return absl::IsNotFound(removed) ? absl::OkStatus() : removed;
  }
  const std::string digits = absl::StrCat(version);
  return log->ReplaceFile(kPauseFile, absl::StrCat(range::FileChecksum(digits), digits));
}

// The first release that finds a format stays in the file. Only an error message depends on it.
void NoteRelease(consensus::log::SegmentDirectory* log, uint32_t format) {
  const std::string prefix = absl::StrCat(format, " ");
  if (absl::StartsWith(log->ReadFile(kReleaseFile).value_or(""), prefix)) return;
  log->ReplaceFile(kReleaseFile, absl::StrCat(prefix, api::Version())).IgnoreError();
}

}  // namespace

void VersionRecorder::Open(const storage::v1::StoreManifest& manifest,
                           consensus::log::SegmentDirectory* log) {
  RecordedVersions found;
  found.prepared = range::VersionOrFirst(manifest.format());
  found.in_force = range::VersionOrFirst(manifest.cluster_version());
  found.held_at = LoadPause(log, found.prepared);
  NoteRelease(log, found.prepared);
  LOG_IF(INFO, found.prepared < range::kNewestClusterVersion)
      << "The store has cluster version " << found.in_force << ", and this program knows "
      << range::kNewestClusterVersion
      << ". `rasputin cluster upgrade` shows when the way back closes. event=upgrade-unfinished";
  const std::lock_guard<std::mutex> lock(mutex_);
  log_ = log;
  recorded_ = found;
}

void VersionRecorder::Record(uint32_t prepared, uint32_t in_force) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (writing_) return;
  writing_ = scheduler_->Add([this, prepared, in_force] { Write(prepared, in_force); });
}

void VersionRecorder::Hold(uint32_t version) {
  const std::lock_guard<std::mutex> lock(mutex_);
  wanted_pause_ = version;
  if (!writing_) BeginWantedPause();
}

void VersionRecorder::BeginWantedPause() {
  writing_ = wanted_pause_.has_value() &&
             scheduler_->Add([this, version = *wanted_pause_] { WritePause(version); });
  wanted_pause_.reset();
}

RecordedVersions VersionRecorder::recorded() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return recorded_;
}

void VersionRecorder::Write(uint32_t prepared, uint32_t in_force) {
  const RecordedVersions before = recorded();
  const absl::Status status = range::RecordVersions(log_, prepared, in_force);
  RecordedVersions after = before;
  // The error travels as UTF-8, which the path in it may not be.
  after.write_error = absl::CHexEscape(status.message());
  if (status.ok()) {
    after.prepared = std::max(before.prepared, prepared);
    after.in_force = std::max(before.in_force, in_force);
    NoteRelease(log_, after.prepared);
    const bool raised = after.in_force == after.prepared;
    LOG(INFO) << "The cluster version " << after.prepared
              << (raised ? " is in force" : " is prepared")
              << ". Older programs refuse this directory. "
              << (raised ? "event=upgrade-finished" : "event=upgrade-prepared");
  } else if (after.write_error != before.write_error) {
    LOG(WARNING) << "The cluster version " << prepared
                 << " cannot be recorded: " << status.message() << ". event=upgrade-not-recorded";
  }
  EndWrite(after);
}

void VersionRecorder::WritePause(uint32_t version) {
  const RecordedVersions before = recorded();
  const absl::Status status = version == before.held_at && before.write_error.empty()
                                  ? absl::OkStatus()
                                  : SavePause(log_, version);
  RecordedVersions after = before;
  after.write_error = absl::CHexEscape(status.message());
  if (status.ok()) after.held_at = version;
  if (after.held_at != before.held_at) {
    LOG_IF(INFO, version != 0) << "An operator holds the cluster at version " << version
                               << ". event=upgrade-held";
    LOG_IF(INFO, version == 0) << "Upgrades may finish by themselves again. event=upgrade-released";
  } else if (!status.ok() && after.write_error != before.write_error) {
    LOG(WARNING) << "The hold of upgrades cannot be changed: " << status.message()
                 << ". event=upgrade-hold-not-saved";
  }
  EndWrite(after);
}

void VersionRecorder::EndWrite(const RecordedVersions& after) {
  const std::lock_guard<std::mutex> lock(mutex_);
  recorded_ = after;
  BeginWantedPause();
}

}  // namespace rasputin::server
