// See change_recorder.h.

#include "client/backup/change_recorder.h"

#include <pthread.h>

#include <algorithm>
#include <chrono>
#include <utility>

namespace rasputin::client::backup {
namespace {

using Clock = std::chrono::steady_clock;

// A stream that is not read loses its hold. So a snapshot takes over while large objects are saved,
// and a new stream follows if that has taken long.
constexpr uint64_t kHoldMs = 300'000;
constexpr auto kUnreadMax = std::chrono::seconds(60);

}  // namespace

bool MayPassWithTime(const absl::Status& status) {
  return absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status) ||
         absl::IsUnknown(status) || absl::IsAborted(status) || absl::IsResourceExhausted(status) ||
         absl::IsInternal(status);
}

ChangeRecorder::ChangeRecorder(Client* client, const std::string& folder,
                               const SavedCollection& saved,
                               std::shared_ptr<SnapshotKeeper> snapshot)
    : client_(client),
      name_(saved.collection.name()),
      snapshot_(std::move(snapshot)),
      writer_(saved.ChangesPath(folder), saved.changes) {
  if (const auto make = CopierOf(saved.collection.type())) copier_ = make(client->options(), name_);
  position_.complete_to = saved.complete_to;
  thread_ = std::thread(&ChangeRecorder::Run, this, folder, saved);
}

ChangeRecorder::~ChangeRecorder() {
  ended_.Cancel();
  thread_.join();
}

void ChangeRecorder::Run(const std::string& folder, const SavedCollection& saved) {
  pthread_setname_np(pthread_self(), "backup-stream");
  WaitOptions wait;
  wait.cancellation = &ended_;
  change::v1::SubscribeRequest request;
  request.set_collection(name_);
  if (saved.collection.type() == type::v1::COLLECTION_TYPE_ETCD) {
    // Only the item `c` has changes [E-1], so the stream need not pass over the keys and values.
    request.set_start("c");
    request.set_end("d");
    request.set_keys_only(true);
  }
  absl::Status status = copier_ == nullptr ? absl::OkStatus() : copier_->Continue(folder, saved);
  if (!status.ok()) {
    const std::lock_guard<std::mutex> lock(mutex_);
    position_.stream = status;
    return;
  }
  do {
    request.set_after(position_.complete_to);  // Only this thread writes it.
    status = client_->Subscribe(
        request,
        [this](const auto& response) {
          return copier_ == nullptr ? Take(response) : TakeItems(response);
        },
        wait);
    status.Update(std::exchange(copied_, absl::OkStatus()));
    // A node may still take the name for a former collection. The follower finds real drops.
    if (absl::IsNotFound(status)) status = absl::UnavailableError(status.message());
    const std::lock_guard<std::mutex> lock(mutex_);
    position_.stream = status;
  } while ((status.ok() || MayPassWithTime(status)) && wait.Pause(std::chrono::seconds(1)));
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

bool ChangeRecorder::TakeItems(const change::v1::SubscribeResponse& response) {
  const Clock::time_point began = Clock::now();
  const uint64_t after = position_.complete_to;
  const uint64_t to =
      std::max(response.complete_to(),
               response.changes().empty() ? after : response.changes().rbegin()->version());
  const AddRecord add = [&](Record record) {
    if (ended_.cancelled()) return absl::CancelledError();
    if (snapshot_ == nullptr && Clock::now() > began + std::chrono::seconds(1)) {
      txn::v1::SnapshotRequest request;
      request.add_intervals()->set_collection(name_);
      request.set_at(position_.complete_to);
      request.set_hold_ms(kHoldMs);
      client_->Snapshot(request).IgnoreError();  // The keeper tries again.
      snapshot_ = std::make_shared<SnapshotKeeper>(client_, request);
    }
    const std::lock_guard<std::mutex> lock(mutex_);
    // A manifest may now list a part of this version. A later stream then saves all of it again.
    position_.complete_to = record.version() - 1;
    position_.stream = absl::OkStatus();
    return writer_.Add(std::move(record));
  };
  for (const Record& change : response.changes()) {
    copied_ = copier_->SaveChange(change, add);
    if (!copied_.ok()) return false;
  }
  copied_ = copier_->SaveBetween(after, to, add);
  if (!copied_.ok()) return false;
  const bool goes_on = Clock::now() < began + kUnreadMax;
  if (goes_on) snapshot_.reset();
  const std::lock_guard<std::mutex> lock(mutex_);
  position_.complete_to = std::max(position_.complete_to, to);
  position_.stream = absl::OkStatus();
  if (std::string note = copier_->TakeNote(); !note.empty()) position_.note = std::move(note);
  return goes_on;
}

absl::StatusOr<ChangeRecorder::Position> ChangeRecorder::Sync() {
  const std::lock_guard<std::mutex> lock(mutex_);
  const absl::StatusOr<Extent> changes = writer_.Sync();
  if (!changes.ok()) return changes.status();
  position_.changes = *changes;
  Position position = position_;
  position_.note.clear();
  return position;
}

}  // namespace rasputin::client::backup
