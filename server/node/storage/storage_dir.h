// Creates and locks a storage directory, and checks it before anything in it is changed.
//
// The directory holds LOCK, AUDIT (see server/node/recovery/audit_file.h), INITIALIZED (only on the
// node that initialised the cluster), STORES (the addresses of the stores), SECURED (see
// security_marker.h), ORIGIN (see node_folders.h), log/ (the shared log and the manifest) and
// state/ (the engine). The object holds the lock until it is destroyed. Each error is one sentence
// for the user. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_NODE_STORAGE_STORAGE_DIR_H_
#define RASPUTIN_SERVER_NODE_STORAGE_STORAGE_DIR_H_

#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"

namespace rasputin::server {

class PosixDirectory;

class StorageDir {
 public:
  // Creates the directory if it is missing. Returns UNAVAILABLE if another process has locked it.
  static absl::StatusOr<std::unique_ptr<StorageDir>> Open(const std::string& path);
  ~StorageDir();

  std::string log_path() const { return path_ + "/log"; }
  std::string state_path() const { return path_ + "/state"; }

  // Returns FAILED_PRECONDITION if a store's files exist without a manifest. No crash causes that,
  // because the manifest is written first. Call it before log_path() is created.
  absl::Status CheckManifestIsThere() const;

  // Returns FAILED_PRECONDITION if the log exists without state/, for example because a disk is not
  // mounted. No crash causes that, because the engine is created before the log. Call it before
  // state_path() is created.
  absl::Status CheckStateIsThere() const;

  // Returns FAILED_PRECONDITION if the log or the state of an open store was deleted or moved. Its
  // open files would still take writes, which no restart finds. Any thread may call this.
  absl::Status CheckNothingHasVanished(const PosixDirectory& log) const;

  // Creates state_path() and makes it accessible to its owner only.
  absl::Status PrepareState() const;

  // These read and durably set the marker that all founding stores have received their identity.
  bool IsInitializationComplete() const;
  absl::Status MarkInitializationComplete();

  // These read and atomically replace the file STORES, an encoded storage.v1.StoreBook. A file that
  // is missing or unreadable reads as an empty string.
  std::string ReadStores() const;
  absl::Status WriteStores(const std::string& book);

 private:
  StorageDir(std::string path, int lock_fd) : path_(std::move(path)), lock_fds_{lock_fd} {}

  const std::string path_;
  std::vector<int> lock_fds_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_STORAGE_STORAGE_DIR_H_
