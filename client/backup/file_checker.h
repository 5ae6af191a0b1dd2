// Reads the files of a followed backup again and again, beside the follower.
//
// A check that could not run has failed, whatever the cause. The class is not thread-safe.

#ifndef RASPUTIN_CLIENT_BACKUP_FILE_CHECKER_H_
#define RASPUTIN_CLIENT_BACKUP_FILE_CHECKER_H_

#include <chrono>
#include <cstdint>
#include <future>
#include <utility>

#include "absl/status/status.h"
#include "client/archive/archive.h"
#include "client/archive/record.h"

namespace rasputin::client::backup {

class FileChecker {
 public:
  // `take` gets all records on another thread, and ends a check with CANCELLED.
  FileChecker(Archive* archive, TakeRecord take) : archive_(archive), take_(std::move(take)) {}

  // Begins a check of the durable manifest if one is due. Returns once why a check has not been
  // able to read the last restore point.
  absl::Status Tend(const Manifest& manifest);
  void CheckSoon() { next_check_ = {}; }
  // Says why some restore points cannot be read.
  const absl::Status& problem() const { return problem_; }

 private:
  struct Findings {
    absl::Status of_last;
    absl::Status of_any;
  };

  Archive* const archive_;
  const TakeRecord take_;
  std::chrono::steady_clock::time_point next_check_;
  uint64_t checks_ = 0;
  // The running check has begun with these bases.
  uint64_t oldest_base_ = 0;
  uint64_t newest_base_ = 0;
  absl::Status problem_;
  std::future<Findings> checking_;
};

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_BACKUP_FILE_CHECKER_H_
