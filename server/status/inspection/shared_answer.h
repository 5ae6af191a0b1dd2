// Lets all who ask one question at about the same time share one answer.
//
// The answer is computed in the background, at most twice a second. So the cost does not grow with
// the number of consoles and scrapers. It is never kept, because a script may ask right after it
// has stopped a node. The class is thread-safe.

#ifndef RASPUTIN_SERVER_STATUS_INSPECTION_SHARED_ANSWER_H_
#define RASPUTIN_SERVER_STATUS_INSPECTION_SHARED_ANSWER_H_

#include <cstddef>
#include <functional>
#include <mutex>
#include <utility>
#include <vector>

#include "consensus/core/types.h"
#include "server/front/ports/ports.h"
#include "server/os/background/work_scheduler.h"

namespace rasputin::server {

class SharedAnswer {
 public:
  using Done = std::function<void(CallResult)>;
  using Clock = std::function<Instant()>;

  static constexpr size_t kWaitingMax = 1024;
  static constexpr Duration kPeriodMin = std::chrono::milliseconds(500);

  // The scheduler must outlive this object. `compute` runs on it, and may block.
  SharedAnswer(WorkScheduler* scheduler, Clock now, std::function<CallResult()> compute)
      : scheduler_(scheduler), now_(std::move(now)), compute_(std::move(compute)) {}

  // Calls `done` once, on the scheduler. Returns false instead if too many wait already.
  bool Get(Done done);
  // Has the answer computed anew.
  void Refresh();

 private:
  void BeginIfIdle();
  void Answer();

  WorkScheduler* const scheduler_;
  const Clock now_;
  const std::function<CallResult()> compute_;
  std::mutex mutex_;  // Guards the rest.
  bool running_ = false;
  std::vector<Done> waiting_;
  Instant next_at_ = Instant::min();
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_STATUS_INSPECTION_SHARED_ANSWER_H_
