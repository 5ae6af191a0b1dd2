// See permissions_keeper.h.

#include "server/node/permissions/permissions_keeper.h"

#include <glog/logging.h>
#include <pthread.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "range/meta/access_keys.h"
#include "server/node/permissions/access_file.h"
#include "server/os/clock/clock.h"

namespace rasputin::server {
namespace {

constexpr int64_t kMicrosPerSecond = 1'000'000;
constexpr std::chrono::seconds kRetryPause(1);
constexpr char kOnlyRoot[] = "; this node admits no user but root until it has read the meta range";

// After a restart the copy seems older than it is, by at most this much.
int64_t RefreshMicros(uint64_t age_max_seconds) {
  constexpr uint64_t kHour = 3600;
  const uint64_t seconds =
      age_max_seconds == 0 ? kHour : std::clamp<uint64_t>(age_max_seconds / 4, 2, kHour);
  return static_cast<int64_t>(seconds) * kMicrosPerSecond;
}

}  // namespace

PermissionsKeeper::PermissionsKeeper(const Flags& flags, PermissionsHolder* holder,
                                     MetricsRegistry* registry)
    : folder_(flags.storage_dir),
      is_secured_(flags.is_secured()),
      refresh_us_(RefreshMicros(flags.permissions_age_max_seconds)),
      holder_(holder),
      save_failures_(registry->AddCounter("rasputin_rights_save_failures_total",
                                          "Failed attempts to write the file ACCESS.")),
      enforcer_([this] { EnforceUntilStopped(); }),
      saver_([this] { SaveUntilStopped(); }) {
  registry->AddGauge("rasputin_rights_revision",
                     "Revision of the permissions that this node enforces.", [this] {
                       const std::lock_guard<std::mutex> lock(mutex_);
                       return static_cast<double>(enforced_.position.revision());
                     });
  registry->AddGauge(
      "rasputin_rights_age_seconds",
      "Time since this node's copy of the permissions was last confirmed, or -1 without a copy.",
      [this] {
        const std::lock_guard<std::mutex> lock(mutex_);
        if (permissions_ == nullptr) return -1.0;
        return static_cast<double>(std::abs(ReadClocks().wall_us - enforced_.read_at_us)) / 1e6;
      });
}

PermissionsKeeper::~PermissionsKeeper() {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    stopping_ = true;
  }
  wake_enforcer_.notify_one();
  wake_saver_.notify_one();
  enforcer_.join();
  saver_.join();
}

void PermissionsKeeper::Load(const storage::v1::StoreManifest& manifest) {
  if (manifest.cluster_id() == cluster_id_ && manifest.store_id() == store_id_) return;
  cluster_id_ = manifest.cluster_id();
  store_id_ = manifest.store_id();
  absl::StatusOr<SavedRights> saved = ReadAccessFile(folder_);
  if (saved.ok() && saved->file.book().cluster_id() != cluster_id_) {
    saved = absl::FailedPreconditionError("the file ACCESS belongs to another cluster");
  }
  // Nobody waits for a replaced store to confirm a revocation, so its copy proves nothing.
  const bool whole = saved.ok() && !saved->outdated && saved->file.store_id() == store_id_;
  const bool unusable = !whole && !absl::IsNotFound(saved.status());
  LOG_IF(WARNING, unusable) << "The rights cannot be loaded: "
                            << (saved.ok() ? "the saved rights are outdated"
                                           : saved.status().message())
                            << kOnlyRoot << ". event=rights-unusable";
  copy_ = whole ? PermissionsCopy(saved->file) : PermissionsCopy();
  State state;
  if (whole) {
    // A time in the future shows that the clock was set back, so the age is unknown.
    const int64_t read_at_us = saved->file.read_at_us();
    state = {copy_.position(), read_at_us <= ReadClocks().wall_us ? read_at_us : 0};
    holder_->Set(std::move(*saved->file.mutable_book()));
    holder_->Confirm(state.read_at_us / kMicrosPerSecond);
  } else if (saved.ok() || absl::IsDataLoss(saved.status()) || holder_->Get() != nullptr) {
    storage::v1::AccessBook book;
    if (saved.ok()) *book.mutable_refused() = saved->file.book().refused();
    holder_->Confirm(-1);  // This says that the users are not known.
    holder_->Set(std::move(book));
  }
  const std::lock_guard<std::mutex> lock(mutex_);
  permissions_ = whole ? holder_->Get() : nullptr;
  enforced_ = saved_ = state;
  needs_file_ = unusable || (!whole && is_secured_);
}

void PermissionsKeeper::LoadAtRestart(const storage::v1::StoreManifest& manifest) {
  Load(manifest);
  if (holder_->Get() != nullptr) return;
  holder_->Confirm(-1);
  holder_->Set(storage::v1::AccessBook());
}

void PermissionsKeeper::OnPermissions(PermissionsUpdate update) {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    updates_.push_back(std::move(update));
  }
  wake_enforcer_.notify_one();
}

storage::v1::AccessPosition PermissionsKeeper::Confirmed() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return saved_.position;
}

std::string PermissionsKeeper::Trouble() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (!is_secured_ || permissions_ != nullptr) return "";
  return "the node has no copy of the rights yet: it must reach the leader of the meta range";
}

void PermissionsKeeper::EnforceUntilStopped() {
  pthread_setname_np(pthread_self(), "rights");
  while (true) {
    std::unique_lock<std::mutex> lock(mutex_);
    wake_enforcer_.wait(lock, [this] { return stopping_ || !updates_.empty(); });
    if (stopping_) return;
    std::vector<PermissionsUpdate> updates = std::exchange(updates_, {});
    lock.unlock();
    Enforce(std::move(updates));
  }
}

// Only this thread changes `rights_` after Load, so it may read it without the mutex.
void PermissionsKeeper::Enforce(std::vector<PermissionsUpdate> updates) {
  const storage::v1::AccessPosition before = copy_.position();
  const State state = {updates.back().position, updates.back().read_at.wall_us};
  for (PermissionsUpdate& update : updates) copy_.Apply(std::move(update));
  LOG_IF(WARNING, before.history() != 0 && !range::Includes(state.position, before))
      << "The meta range was recovered, and may have lost changes of the rights up to revision "
      << before.revision()
      << ": check users, roles, tokens and refused keys, and revoke again. "
         "event=rights-rolled-back";
  if (permissions_ == nullptr || !range::IsSame(before, state.position)) {
    holder_->Set(copy_.ToBook(cluster_id_));
  }
  holder_->Confirm(state.read_at_us / kMicrosPerSecond);
  std::shared_ptr<const Permissions> permissions = holder_->Get();
  const std::lock_guard<std::mutex> lock(mutex_);
  permissions_.swap(permissions);  // The old table is freed outside the lock.
  enforced_ = state;
  if (MustSave()) wake_saver_.notify_one();
}

// A node in plaintext writes no file as long as the cluster has never had permissions.
bool PermissionsKeeper::MustSave() const {
  if (permissions_ == nullptr) return false;
  if (needs_file_ || !range::IsSame(enforced_.position, saved_.position)) return true;
  return enforced_.position.revision() > 0 &&
         std::abs(enforced_.read_at_us - saved_.read_at_us) >= refresh_us_;
}

void PermissionsKeeper::SaveUntilStopped() {
  pthread_setname_np(pthread_self(), "rights-file");
  std::unique_lock<std::mutex> lock(mutex_);
  while (true) {
    wake_saver_.wait(lock, [this] { return stopping_ || MustSave(); });
    if (stopping_) return;
    const State state = enforced_;
    std::shared_ptr<const Permissions> permissions = permissions_;
    lock.unlock();
    const bool written = Save(state, *permissions);
    permissions.reset();
    lock.lock();
    if (written) {
      saved_ = state;
      needs_file_ = false;
    } else {
      wake_saver_.wait_for(lock, kRetryPause, [&] {
        return stopping_ || !range::IsSame(enforced_.position, state.position);
      });
    }
  }
}

bool PermissionsKeeper::Save(const State& state, const Permissions& permissions) {
  storage::v1::AccessFile file;
  *file.mutable_book() = permissions.book();
  file.set_history(state.position.history());
  file.set_store_id(store_id_);
  file.set_read_at_us(state.read_at_us);
  const absl::Status status = WriteAccessFile(folder_, file);
  const bool failed_before = std::exchange(failing_, !status.ok());
  if (status.ok()) {
    LOG_IF(INFO, failed_before) << "The rights are saved again. event=rights-saved";
    return true;
  }
  // The old file would bring revoked permissions back at the next start. If this fails too, the
  // store has at least not confirmed the revocation.
  if (!range::IsSame(state.position, Confirmed())) MarkAccessFileOutdated(folder_).IgnoreError();
  LOG_IF(WARNING, !failed_before) << "The rights are in force but cannot be saved ("
                                  << status.message()
                                  << "): this store confirms no change until you have freed or "
                                     "repaired its disk. event=rights-not-saved";
  save_failures_->Increment();
  return false;
}

}  // namespace rasputin::server
