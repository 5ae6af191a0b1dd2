// See change_recorder.h.

#include "client/backup/change_recorder.h"

#include <pthread.h>

#include <algorithm>
#include <chrono>
#include <utility>

namespace rasputin::client::backup {

bool MayPassWithTime(const absl::Status& status) {
  return absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status) ||
         absl::IsUnknown(status) || absl::IsAborted(status) || absl::IsResourceExhausted(status) ||
         absl::IsInternal(status);
}

ChangeRecorder::ChangeRecorder(Client* client, const std::string& folder,
                               const SavedCollection& saved,
                               std::shared_ptr<SnapshotKeeper> snapshot)
    : snapshot_(std::move(snapshot)), writer_(saved.ChangesPath(folder), saved.changes) {
  position_.complete_to = saved.complete_to;
  thread_ = std::thread(&ChangeRecorder::Run, this, client, saved.collection.name());
}

ChangeRecorder::~ChangeRecorder() {
  ended_.Cancel();
  thread_.join();
}

void ChangeRecorder::Run(Client* client, const std::string& name) {
  pthread_setname_np(pthread_self(), "backup-stream");
  WaitOptions wait;
  wait.cancellation = &ended_;
  change::v1::SubscribeRequest request;
  request.set_collection(name);
  absl::Status status;
  do {
    request.set_after(position_.complete_to);  // Only this thread writes it.
    status = client->Subscribe(
        request, [this](const auto& response) { return Take(response); }, wait);
    // A node may still take the name for a former collection. The follower finds real drops.
    if (absl::IsNotFound(status)) status = absl::UnavailableError(status.message());
    const std::lock_guard<std::mutex> lock(mutex_);
    position_.stream = status;
  } while (MayPassWithTime(status) && wait.Pause(std::chrono::seconds(1)));
}

bool ChangeRecorder::Take(const change::v1::SubscribeResponse& response) {
  snapshot_.reset();
  const std::lock_guard<std::mutex> lock(mutex_);
  for (const Record& change : response.changes()) {
    if (!writer_.Add(change).ok()) return false;
    // The stream is ordered and its versions come whole, so it is complete up to its last change.
    position_.complete_to = change.version();
  }
  position_.complete_to = std::max(position_.complete_to, response.complete_to());
  position_.stream = absl::OkStatus();
  return true;
}

absl::StatusOr<ChangeRecorder::Position> ChangeRecorder::Sync() {
  const std::lock_guard<std::mutex> lock(mutex_);
  const absl::StatusOr<Extent> changes = writer_.Sync();
  if (!changes.ok()) return changes.status();
  position_.changes = *changes;
  return position_;
}

}  // namespace rasputin::client::backup
