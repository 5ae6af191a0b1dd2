// Notices files of an open store that somebody has deleted or moved.
//
// The node ends if its writes would go to a file that no restart finds. It only reports other
// files. It can still read them while they are open, and all replicas may have lost them alike, so
// ending could destroy the last copy. The class is thread-safe.

#ifndef RASPUTIN_SERVER_NODE_REPAIR_FILE_WATCH_H_
#define RASPUTIN_SERVER_NODE_REPAIR_FILE_WATCH_H_

#include <cstdint>
#include <functional>
#include <mutex>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "server/os/background/work_scheduler.h"

namespace rasputin::server {

class FileWatch {
 public:
  struct Ports {
    // Returns an error if further writes would be lost.
    std::function<absl::Status()> check_writes;
    // Returns the paths of the files that the store needs, and that do not exist.
    std::function<std::vector<std::string>()> list_missing;
    std::function<void(const absl::Status&)> fatal;
  };

  // The scheduler must outlive this object.
  FileWatch(WorkScheduler* scheduler, Ports ports);

  // Call it once, when the store is open.
  void Start();
  // Waits for a look that is under way. No port is called afterwards, so the store may be closed.
  void Stop();
  // Returns some of the missing files. It does not wait for the disk.
  std::vector<std::string> ListMissing() const;

 private:
  void Look();

  WorkScheduler* const scheduler_;
  const Ports ports_;

  std::mutex look_mutex_;  // It guards the next two, and is held while a port is called.
  bool stopped_ = false;
  uint64_t looks_ = 0;

  mutable std::mutex missing_mutex_;
  std::vector<std::string> missing_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_NODE_REPAIR_FILE_WATCH_H_
