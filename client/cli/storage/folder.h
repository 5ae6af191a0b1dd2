// The Storage of a local folder, whose new files are private to their owner.
//
// The lock is flock(2) on the folder itself, which a paused process keeps and a dead one loses.
// On NFS it may hold only within one machine.

#ifndef RASPUTIN_CLIENT_CLI_STORAGE_FOLDER_H_
#define RASPUTIN_CLIENT_CLI_STORAGE_FOLDER_H_

#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "client/cli/storage/storage.h"

namespace rasputin::client::storage {

class Folder : public Storage {
 public:
  explicit Folder(std::string path) : path_(std::move(path)) {}
  ~Folder() override;

  std::string location() const override { return path_; }
  bool is_folder() const override { return true; }
  std::unique_ptr<Storage> Child(const std::string& name) const override;
  absl::Status Lock() override;
  std::string LockScope() const override { return lock_scope_; }
  absl::StatusOr<std::vector<std::string>> ListAfter(const std::string& prefix,
                                                     const std::string& after) override;
  absl::StatusOr<std::string> Read(const std::string& name, uint64_t offset,
                                   uint64_t bytes_max) override;
  absl::Status Write(const std::string& name, absl::string_view bytes) override;
  absl::Status Swap(const std::string& name, const std::optional<std::string>& expected,
                    absl::string_view bytes) override;
  absl::Status Remove(const std::vector<std::string>& names) override;

 private:
  std::string PathOf(const std::string& name) const;
  absl::Status CheckLock() const;

  const std::string path_;
  std::mutex mutex_;  // Lock and Swap hold it.
  int locked_descriptor_ = -1;
  std::string lock_scope_;
};

}  // namespace rasputin::client::storage

#endif  // RASPUTIN_CLIENT_CLI_STORAGE_FOLDER_H_
