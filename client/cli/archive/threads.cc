// See threads.h.

#include "client/cli/archive/threads.h"

#include <algorithm>
#include <mutex>
#include <vector>

namespace rasputin::client::backup {

absl::Status InParallel(size_t count, size_t threads,
                        const std::function<absl::Status(size_t)>& work) {
  std::mutex mutex;
  size_t next = 0;
  absl::Status first_error;
  const auto run = [&] {
    std::unique_lock<std::mutex> lock(mutex);
    while (first_error.ok() && next < count) {
      const size_t index = next++;
      lock.unlock();
      const absl::Status status = work(index);
      lock.lock();
      first_error.Update(status);
    }
  };
  std::vector<std::future<void>> others;
  while (others.size() + 1 < std::min(count, threads)) others.push_back(Spawn("backup-work", run));
  run();
  others.clear();
  return first_error;
}

}  // namespace rasputin::client::backup
