// Hands the records of a restore to several threads, in bounded memory.
//
// Records with the same lane number keep their order. One thread adds them.

#ifndef RASPUTIN_CLIENT_CLI_BACKUP_RECORD_LANES_H_
#define RASPUTIN_CLIENT_CLI_BACKUP_RECORD_LANES_H_

#include <condition_variable>
#include <cstdint>
#include <deque>
#include <functional>
#include <mutex>
#include <optional>
#include <thread>
#include <vector>

#include "absl/status/status.h"
#include "client/cli/archive/record.h"

namespace rasputin::client::backup {

// Waits for the next record. Returns nullopt from the end on, or once the restore has failed.
using NextRecord = std::function<std::optional<Record>()>;

class RecordLanes {
 public:
  // Each thread calls `load` once, which must take all of its records or fail.
  explicit RecordLanes(const std::function<absl::Status(const NextRecord&)>& load);
  ~RecordLanes();

  // Waits while the lane is full. Returns the first error of any thread.
  absl::Status Add(uint64_t number, Record record);
  // Waits for the threads. If `added` is an error, they stop early. Returns the first error.
  absl::Status Finish(const absl::Status& added);

 private:
  struct Lane {
    std::deque<Record> records;
    uint64_t bytes = 0;
    std::condition_variable changed;
    std::thread thread;
  };

  std::optional<Record> Take(Lane* lane);
  void End(const absl::Status& status);

  std::mutex mutex_;
  std::vector<Lane> lanes_;
  bool ended_ = false;
  absl::Status status_;
};

}  // namespace rasputin::client::backup

#endif  // RASPUTIN_CLIENT_CLI_BACKUP_RECORD_LANES_H_
