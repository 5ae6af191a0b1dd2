// Implements the inspection of a storage directory and the adoption of a store.

#include "server/node/storage/local_store.h"

#include <glog/logging.h>

#include <utility>

#include "absl/strings/str_cat.h"
#include "range/store.h"
#include "server/node/storage/owner_markers.h"
#include "server/node/storage/store_files.h"

namespace rasputin::server {

using storage::v1::StoreManifest;

LocalStore::LocalStore(const std::string& path, Ports ports)
    : path_(path), ports_(std::move(ports)), quarantine_(path) {}

absl::Status LocalStore::Lock() {
  absl::StatusOr<std::unique_ptr<StorageDir>> directory = StorageDir::Open(path_);
  if (!directory.ok()) return directory.status();
  storage_dir_ = *std::move(directory);
  return quarantine_.FinishSetAside();
}

absl::StatusOr<LocalStore::Contents> LocalStore::Inspect() {
  if (absl::Status status = OpenLogDirectory(); !status.ok()) return status;
  const absl::StatusOr<StoreManifest> read = ReadManifest();
  Contents contents;
  contents.damage = quarantine_.Damage().value_or("");
  if (read.ok()) {
    absl::Status owned = CheckOwner(*storage_dir_, *read);
    if (!owned.ok() && !absl::IsDataLoss(owned)) return owned;
    if (contents.damage.empty()) contents.damage = std::string(owned.message());
    contents.manifest = *read;
  } else if (absl::IsDataLoss(read.status())) {
    if (contents.damage.empty()) contents.damage = std::string(read.status().message());
  } else if (!absl::IsNotFound(read.status())) {
    return read.status();
  }
  const absl::StatusOr<std::optional<Replacement>> replacement = quarantine_.ReadReplacement();
  contents.set_aside = !read.ok() && replacement.ok() && replacement->has_value();
  // The ports open before the repair begins, and a Bootstrap call must not open the store then.
  if (contents.MustRejoin()) BlockUntilReplaced();
  return contents;
}

absl::Status LocalStore::OpenLogDirectory() {
  if (quarantine_.Damage().has_value()) {
    if (quarantine_.IsSetAside()) return absl::OkStatus();
  } else {
    absl::Status status = storage_dir_->CheckManifestIsThere();
    if (status.ok()) status = storage_dir_->CheckStateIsThere();
    if (status.ok()) status = CheckMarkersAreThere(*storage_dir_);
    if (!status.ok()) return status;
  }
  absl::StatusOr<std::unique_ptr<PosixDirectory>> log =
      PosixDirectory::At(storage_dir_->log_path());
  if (!log.ok()) {
    return absl::Status(log.status().code(),
                        absl::StrCat("--storage-dir cannot be used: ", log.status().message()));
  }
  log_directory_ = *std::move(log);
  return absl::OkStatus();
}

absl::StatusOr<StoreManifest> LocalStore::ReadManifest() {
  if (log_directory_ == nullptr) return absl::NotFoundError("the store was set aside");
  absl::StatusOr<StoreManifest> manifest = range::Store::ReadManifest(log_directory_.get());
  if (manifest.ok() || absl::IsNotFound(manifest.status())) return manifest;
  // A message about damage begins with the file's path within the directory.
  const char* separator = absl::IsDataLoss(manifest.status()) ? "/" : ": ";
  return absl::Status(manifest.status().code(), absl::StrCat("--storage-dir ", path_, separator,
                                                             manifest.status().message()));
}

absl::Status LocalStore::Publish(const std::optional<StoreManifest>& manifest,
                                 const std::function<absl::Status()>& check) {
  const std::lock_guard<std::mutex> lock(adopt_mutex_);
  SetManifest(manifest);
  return check();
}

absl::Status LocalStore::Adopt(const StoreManifest& manifest) {
  const std::lock_guard<std::mutex> lock(adopt_mutex_);
  if (blocked_) {
    return absl::FailedPreconditionError(
        absl::StrCat("the store of this node in ", path_,
                     " is damaged: it is replaced, or restored, before the node serves again"));
  }
  const auto is_own = [this](const std::string& name) {
    return IsStoreFile(storage_dir_->log_path(), name);
  };
  absl::Status status = open_ ? absl::OkStatus() : log_directory_->RemoveLeftovers(is_own);
  if (status.ok()) status = range::Store::Bootstrap(log_directory_.get(), manifest);
  if (!status.ok() || open_) return status;
  const absl::StatusOr<StoreManifest> written = range::Store::ReadManifest(log_directory_.get());
  if (!written.ok()) return written.status();
  // From now on this node belongs to the cluster, whether the store can be opened or not.
  SetManifest(*written);
  status = quarantine_.NoteOpened(written->store_id(), ports_.new_join_token());
  if (status.ok()) status = ports_.open(*written, log_directory_.get());
  if (!status.ok()) return status;
  // A full disk must not keep the node from starting.
  const absl::Status marked = MarkOwner(*storage_dir_, *written);
  LOG_IF(WARNING, !marked.ok()) << "The store cannot mark its folders until its next start: "
                                << marked.message() << ". Check the disk. event=owner-not-marked";
  open_ = true;
  ports_.opened(*written);
  return absl::OkStatus();
}

absl::Status LocalStore::AdoptReplacement(const StoreManifest& manifest, uint64_t damaged_store,
                                          const std::function<void()>& replaced) {
  std::unique_lock<std::mutex> lock(adopt_mutex_);
  if (manifest.store_id() == damaged_store) {
    return absl::InternalError("the cluster gave the id of the damaged store again");
  }
  if (quarantine_.Damage().has_value()) {
    log_directory_.reset();
    const absl::StatusOr<std::string> folder = quarantine_.SetAside(damaged_store);
    if (!folder.ok()) return folder.status();
    LOG(WARNING) << "The damaged store was set aside: " << *folder << " ("
                 << Quarantine::BytesOf(*folder) << " bytes); this node is store "
                 << manifest.store_id() << " from now on. event=store-set-aside";
  } else if (absl::Status named = quarantine_.FinishSetAside(); !named.ok()) {
    // An earlier attempt left the folder under its temporary name. Unless it is renamed, the next
    // damaged store would be moved into the same folder.
    return named;
  }
  absl::StatusOr<std::unique_ptr<PosixDirectory>> log =
      PosixDirectory::At(storage_dir_->log_path());
  if (!log.ok()) return log.status();
  log_directory_ = *std::move(log);
  absl::Status written = range::Store::Bootstrap(log_directory_.get(), manifest);
  if (!written.ok()) return written;
  // The old identity is gone and the new one is durable, so this is now an ordinary joined store.
  blocked_ = false;
  replaced();
  lock.unlock();
  return Adopt(manifest);
}

// A full disk is asked again the next time.
void LocalStore::MarkNewestSegment() {
  const std::string name = log_directory_->NewestSegment();
  if (name > marked_segment_ && server::MarkNewestSegment(*storage_dir_, name).ok())
    marked_segment_ = name;
}

absl::Status LocalStore::MarkIfDamaged(const absl::Status& error) const {
  if (!absl::IsDataLoss(error) || storage_dir_ == nullptr) return error;
  const absl::Status marked = quarantine_.MarkDamaged(std::string(error.message()));
  return absl::DataLossError(absl::StrCat(
      error.message(), marked.ok() ? "; the store is marked as damaged: the next start sets it "
                                     "aside and has it replaced, if other stores have its data; "
                                     "`rasputind verify` checks it before that"
                                   : absl::StrCat("; it cannot be marked: ", marked.message())));
}

std::optional<StoreManifest> LocalStore::manifest() const {
  const std::lock_guard<std::mutex> lock(manifest_mutex_);
  return manifest_;
}

void LocalStore::SetManifest(const std::optional<StoreManifest>& manifest) {
  const std::lock_guard<std::mutex> lock(manifest_mutex_);
  manifest_ = manifest;
}

storage::v1::StoreBook LocalStore::ReadBook(const StoreManifest& manifest) const {
  storage::v1::StoreBook book;
  const bool read = book.ParseFromString(storage_dir_->ReadStores());
  if (read && book.cluster_id() == manifest.cluster_id() && book.stores_size() > 0) return book;
  book.Clear();
  book.set_cluster_id(manifest.cluster_id());
  *book.mutable_stores() = manifest.bootstrap().stores();
  return book;
}

}  // namespace rasputin::server
