// See file_watch.h.

#include "server/node/repair/file_watch.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <utility>

namespace rasputin::server {
namespace {

constexpr std::chrono::milliseconds kFileLookPeriod = std::chrono::seconds(1);
// A large store has tens of thousands of files.
constexpr uint64_t kLooksPerListing = 10;
constexpr size_t kMissingFilesKept = 3;

}  // namespace

FileWatch::FileWatch(WorkScheduler* scheduler, Ports ports)
    : scheduler_(scheduler), ports_(std::move(ports)) {}

void FileWatch::Start() {
  scheduler_->AddAfter(kFileLookPeriod, [this] { Look(); });
}

void FileWatch::Stop() {
  const std::lock_guard<std::mutex> lock(look_mutex_);
  stopped_ = true;
}

std::vector<std::string> FileWatch::ListMissing() const {
  const std::lock_guard<std::mutex> lock(missing_mutex_);
  return missing_;
}

void FileWatch::Look() {
  const std::lock_guard<std::mutex> lock(look_mutex_);
  if (scheduler_->shutting_down() || stopped_) return;
  if (const absl::Status status = ports_.check_writes(); !status.ok()) return ports_.fatal(status);
  if (++looks_ % kLooksPerListing == 0) {
    std::vector<std::string> missing = ports_.list_missing();
    LOG_IF(ERROR, !missing.empty() && ListMissing().empty())
        << "The store's file " << missing.front() << " has vanished. Do not restart the node "
        << "before you have run `rasputin doctor`. event=file-vanished";
    missing.resize(std::min(missing.size(), kMissingFilesKept));
    const std::lock_guard<std::mutex> missing_lock(missing_mutex_);
    missing_ = std::move(missing);
  }
  scheduler_->AddAfter(kFileLookPeriod, [this] { Look(); });
}

}  // namespace rasputin::server
