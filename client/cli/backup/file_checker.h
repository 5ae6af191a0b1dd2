// Reads the files of a followed backup again and again, beside the follower.
//
// Between these checks it lists the files, and so misses a deleted one within a minute. A check
// that could not run has failed, whatever the cause. The class is not thread-safe.

#ifndef RASPUTIN_CLIENT_CLI_BACKUP_FILE_CHECKER_H_
#define RASPUTIN_CLIENT_CLI_BACKUP_FILE_CHECKER_H_

#include <chrono>
#include <cstdint>
#include <future>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "client/cli/archive/archive.h"
#include "client/cli/archive/record.h"

namespace rasputin::client::backup {

class FileChecker {
 public:
  // `take` gets all records on another thread, and ends a check with CANCELLED.
  FileChecker(Archive* archive, TakeRecord take) : archive_(archive), take_(std::move(take)) {}

  // Begins a check of the durable manifest if one is due. Returns why the last restore point
  // cannot be read, at least once.
  absl::Status Tend(const Manifest& manifest);
  void CheckSoon() { next_check_ = {}; }
  // Says why some restore points cannot be read.
  const absl::Status& problem() const { return missing_.ok() ? problem_ : missing_; }

 private:
  struct Findings {
    absl::Status of_last;
    absl::Status of_any;
  };

  struct Census {
    std::set<std::string> needed;  // The backup has listed these files at some time.
    std::vector<std::string> missing;
  };

  absl::Status TendCheck(const Manifest& manifest);
  absl::Status TendCensus(const Manifest& manifest);
  void TakeCensus(const Manifest& manifest, Census* census) const;

  Archive* const archive_;
  const TakeRecord take_;
  std::chrono::steady_clock::time_point next_check_;
  uint64_t checks_ = 0;
  // The running check has begun with these bases.
  uint64_t oldest_base_ = 0;
  uint64_t newest_base_ = 0;
  absl::Status problem_;
  std::future<Findings> checking_;

  std::chrono::steady_clock::time_point next_census_;
  Census census_;  // A running count has it for itself.
  absl::Status missing_;
  std::future<Census> counting_;
};

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_BACKUP_FILE_CHECKER_H_
