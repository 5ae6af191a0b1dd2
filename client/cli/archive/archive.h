// The files of one backup: a storage, the key, and patience with the storage's outages.
//
// Errors are those of storage.h, and DATA_LOSS for a file that is missing or was changed. The class
// is thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_ARCHIVE_ARCHIVE_H_
#define RASPUTIN_CLIENT_CLI_ARCHIVE_ARCHIVE_H_

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <semaphore>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "client/cancellation.h"
#include "client/cli/archive/codec.h"
#include "client/cli/archive/manifest.h"
#include "client/cli/storage/storage.h"

namespace rasputin::client::backup {

class Archive {
 public:
  struct Options {
    Codec codec;
    // An outage of this length is waited out.
    std::chrono::milliseconds patience{0};
    // This applies instead until the storage has first answered, because its address may be wrong.
    std::chrono::milliseconds first_patience{0};
    // Any thread may call these two. The second gets the cause of an outage, and OK at its end.
    std::function<bool()> should_stop = [] { return false; };
    std::function<void(const absl::Status&)> on_outage = [](const absl::Status&) {};
  };

  Archive(std::unique_ptr<storage::Storage> storage, Options options)
      : storage_(std::move(storage)), options_(std::move(options)) {}

  std::unique_ptr<Archive> Child(const std::string& name) const {
    return std::make_unique<Archive>(storage_->Child(name), options_);
  }
  // Calls of the storage itself do not wait for the end of an outage.
  storage::Storage* storage() const { return storage_.get(); }
  const Codec& codec() const { return options_.codec; }
  Codec* mutable_codec() { return &options_.codec; }
  const std::function<bool()>& should_stop() const { return options_.should_stop; }
  // All writers of pieces share these permits, one for each file under way, to bound their memory.
  std::counting_semaphore<>& uploads() { return uploads_; }
  std::string PathOf(const std::string& name) const { return storage_->location() + "/" + name; }
  // From now on, no call waits for the end of an outage.
  void StopWaiting() { impatient_.Cancel(); }

  // Repeats a call of the storage while that has an outage.
  absl::Status Insist(const std::function<absl::Status()>& attempt);
  // These two are for the files that never change.
  absl::Status Put(const std::string& name, absl::string_view content);
  absl::StatusOr<std::string> Get(const std::string& name);

  // See storage.h for these.
  absl::Status Lock();
  absl::StatusOr<std::vector<std::string>> List(const std::string& prefix = "");
  absl::StatusOr<std::string> ReadBytes(const std::string& name, uint64_t offset = 0,
                                        uint64_t bytes_max = storage::kFileBytesMax);
  absl::StatusOr<std::optional<std::string>> ReadIfThere(const std::string& name);
  absl::Status Swap(const std::string& name, const std::optional<std::string>& expected,
                    absl::string_view bytes);
  absl::Status Remove(const std::vector<std::string>& names);

 private:
  const std::unique_ptr<storage::Storage> storage_;
  Options options_;
  std::counting_semaphore<> uploads_{6};
  Cancellation impatient_;
  std::atomic<bool> has_answered_ = false;
  std::atomic<int> waiting_ = 0;  // This many calls are in an outage.
};

// Returns the error of a writer that has found the work of another.
absl::Status TakenOverError(const Archive& archive);

// If `status` tells of damage, adds that the backup can still be restored up to `checkpoint`.
absl::Status WithLastGoodCheckpoint(const absl::Status& status, uint64_t checkpoint);

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_ARCHIVE_ARCHIVE_H_
