// See seeded_ports.h.

#include "range/testing/seeded_ports.h"

#include <algorithm>

namespace rasputin::range {

void DelayedReaders::Start(uint64_t /*queue*/, std::unique_ptr<Job> job) {
  waiting_.emplace(draw_end_(), Waiting{std::move(job), ++started_, false});
}

void DelayedReaders::Drain() {
  counters_.dropped += waiting_.size() + done_.size();
  waiting_.clear();
  done_.clear();
}

bool DelayedReaders::RunDue(int64_t now) {
  while (!waiting_.empty() && waiting_.begin()->first <= now) {
    Waiting due = std::move(waiting_.begin()->second);
    waiting_.erase(waiting_.begin());
    if (std::exchange(due.has_run, true)) {
      counters_.overtaken += due.number < highest_done_;
      highest_done_ = std::max(highest_done_, due.number);
      done_.push_back(std::move(due.job));
    } else {
      due.job->Run();
      waiting_.emplace(draw_end_(), std::move(due));
    }
  }
  return !done_.empty();
}

}  // namespace rasputin::range
