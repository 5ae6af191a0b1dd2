// Knows which store this node is, and is the only place where that changes.
//
// A node starts without a store, or with the one that its manifest names. It adopts a store by
// writing the manifest and having the store opened. Once a store is blocked as damaged, only a
// replacement with another id can be adopted. Opening itself is left to a port.
//
// The starting thread calls Lock, Inspect and Publish, in this order. The other methods are
// thread-safe, and those that use files need Lock first. One adoption runs at a time.

#ifndef RASPUTIN_SERVER_NODE_STORAGE_LOCAL_STORE_H_
#define RASPUTIN_SERVER_NODE_STORAGE_LOCAL_STORE_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "consensus/log/segment_file.h"
#include "rasputin/storage/v1/storage.pb.h"
#include "server/node/storage/quarantine.h"
#include "server/node/storage/storage_dir.h"
#include "server/os/disk/posix_directory.h"

namespace rasputin::server {

class LocalStore {
 public:
  // The functions are called while the adoption lock is held.
  struct Ports {
    // Opens the store whose log is in `log`. After an error, the next adoption calls it again.
    std::function<absl::Status(const storage::v1::StoreManifest&,
                               consensus::log::SegmentDirectory* log)>
        open;
    // Is called once, after is_open() has become true.
    std::function<void(const storage::v1::StoreManifest&)> opened;
    // Returns a random number other than 0.
    std::function<uint64_t()> new_join_token;
  };
  // What the storage directory holds when the node starts.
  struct Contents {
    std::optional<storage::v1::StoreManifest> manifest;  // It is absent if missing or damaged.
    std::string damage;      // It describes the damage, and is empty if none is known.
    bool set_aside = false;  // A damaged store was set aside and has no successor yet.

    bool MustRejoin() const { return !damage.empty() || set_aside; }
  };

  // The constructor touches no file.
  LocalStore(const std::string& path, Ports ports);

  // Creates and locks the storage directory, and finishes an interrupted quarantine.
  absl::Status Lock();
  // Reads the manifest and the markers. Damage is reported in the result and is not an error.
  absl::StatusOr<Contents> Inspect();
  // Makes `manifest` visible through manifest(), and returns the result of `check`. Adoptions wait
  // until `check` returns, so no call can open the store while it is being checked.
  absl::Status Publish(const std::optional<storage::v1::StoreManifest>& manifest,
                       const std::function<absl::Status()>& check);

  // Makes this node the store of `manifest` and opens it. Repeating the call is harmless. Returns
  // FAILED_PRECONDITION if the directory belongs to another store or is blocked.
  absl::Status Adopt(const storage::v1::StoreManifest& manifest);
  // Makes Adopt fail until AdoptReplacement has written a new manifest.
  void BlockUntilReplaced() { blocked_ = true; }
  // Sets the damaged store aside and adopts `manifest` instead. `replaced` is called when the new
  // manifest is durable, before the new store is opened.
  absl::Status AdoptReplacement(const storage::v1::StoreManifest& manifest, uint64_t damaged_store,
                                const std::function<void()>& replaced);
  // Marks the store as damaged if `error` is DATA_LOSS. Returns the error to show to the user.
  absl::Status MarkIfDamaged(const absl::Status& error) const;
  // Keeps log/NEWEST up to date. One thread at a time may call it, once the store is open.
  void MarkNewestSegment();

  // Returns the manifest even if the store is not open. It does not wait for an adoption.
  std::optional<storage::v1::StoreManifest> manifest() const;
  bool is_open() const { return open_; }
  bool is_blocked() const { return blocked_; }
  // Returns the saved list of stores, or the list in `manifest` if the saved one is unusable.
  storage::v1::StoreBook ReadBook(const storage::v1::StoreManifest& manifest) const;

  StorageDir* storage_dir() const { return storage_dir_.get(); }
  // The store must be open.
  const PosixDirectory& log_directory() const { return *log_directory_; }
  const Quarantine& quarantine() const { return quarantine_; }

 private:
  absl::Status OpenLogDirectory();
  // Returns NOT_FOUND if there is no manifest.
  absl::StatusOr<storage::v1::StoreManifest> ReadManifest();
  void SetManifest(const std::optional<storage::v1::StoreManifest>& manifest);

  const std::string path_;
  const Ports ports_;
  const Quarantine quarantine_;
  std::unique_ptr<StorageDir> storage_dir_;

  std::mutex
      adopt_mutex_;  // It is taken before `manifest_mutex_` and before entering the event loop.
  std::unique_ptr<PosixDirectory> log_directory_;
  std::string marked_segment_;
  std::atomic<bool> open_{false};
  std::atomic<bool> blocked_{false};

  mutable std::mutex manifest_mutex_;
  std::optional<storage::v1::StoreManifest> manifest_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_STORAGE_LOCAL_STORE_H_
