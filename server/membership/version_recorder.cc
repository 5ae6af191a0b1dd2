// See version_recorder.h.

#include "server/membership/version_recorder.h"

#include <glog/logging.h>

#include <algorithm>

#include "absl/status/status.h"
#include "absl/strings/escaping.h"
#include "range/startup/manifest.h"
#include "range/types/formats.h"

namespace rasputin::server {

void VersionRecorder::Open(const storage::v1::StoreManifest& manifest,
                           consensus::log::SegmentDirectory* log) {
  const std::lock_guard<std::mutex> lock(mutex_);
  log_ = log;
  recorded_.prepared = range::VersionOrFirst(manifest.format());
  recorded_.in_force = range::VersionOrFirst(manifest.cluster_version());
  LOG_IF(INFO, recorded_.in_force < range::kNewestClusterVersion)
      << "the store has cluster version " << recorded_.in_force << " and this program knows "
      << range::kNewestClusterVersion
      << "; `rasputin cluster upgrade` shows when the way back closes";
}

void VersionRecorder::Record(uint32_t prepared, uint32_t in_force) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (writing_) return;
  writing_ = scheduler_->Add([this, prepared, in_force] { Write(prepared, in_force); });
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
    LOG(INFO) << "cluster version " << after.prepared
              << (after.in_force == after.prepared ? " is in force" : " is prepared")
              << "; older programs refuse this directory";
  } else if (after.write_error != before.write_error) {
    LOG(WARNING) << "cluster version " << prepared << " cannot be recorded: " << status.message();
  }
  const std::lock_guard<std::mutex> lock(mutex_);
  recorded_ = after;
  writing_ = false;
}

}  // namespace rasputin::server
