// Hands operations from the callers of a pipeline to its thread, and bounds those without a result.
//
// Each Flush ends an epoch and waits for the operations up to that epoch, so other threads cannot
// prolong it. An operation that a callback starts inherits the epoch. Add, Flush, Close and
// Unfinished are thread-safe. The other methods belong to the pipeline's thread.

#ifndef RASPUTIN_CLIENT_INTERNAL_STREAMS_WINDOW_H_
#define RASPUTIN_CLIENT_INTERNAL_STREAMS_WINDOW_H_

#include <atomic>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <vector>

#include "absl/status/statusor.h"
#include "client/internal/streams/pending_operation.h"
#include "rasputin/kv/v1/kv.pb.h"

namespace rasputin::client {

class Window {
 public:
  // `wake` interrupts the sleep of the pipeline's thread. It is called once
  // until EndSleep(true) allows the next call.
  Window(size_t operations_max, size_t bytes_max, std::function<void()> wake);

  // Waits for room, unless the caller is a callback.
  void Add(OperationPtr operation, bool in_callback);
  void Flush();
  // Tells the pipeline's thread to end. The window must be empty (CHECK).
  void Close();
  // Counts the operations whose callback has not returned. It takes no lock.
  uint64_t Unfinished() const;

  // Frees the room of finished operations, and moves the new ones into `added`, which must be
  // empty. Returns false after Close.
  bool Exchange(std::vector<OperationPtr>* added);
  // Calls the callbacks of the operation and of those that share its result.
  void Finish(OperationPtr operation, const absl::StatusOr<kv::v1::PipelineResult*>& result);
  // Returns false if the thread must not sleep, because Exchange has work.
  bool BeginSleep();
  // `woken` says that the signal of `wake` has arrived.
  void EndSleep(bool woken);

 private:
  void WakeIfAsleep();  // The caller holds `mutex_`.
  void CallBack(PendingOperation* operation, const absl::StatusOr<kv::v1::PipelineResult*>& result);

  const size_t operations_max_;
  const size_t bytes_max_;
  const std::function<void()> wake_;

  std::mutex mutex_;
  std::condition_variable room_freed_;
  std::condition_variable epoch_finished_;
  std::vector<OperationPtr> added_;
  size_t operations_ = 0;
  size_t bytes_ = 0;
  uint64_t epoch_ = 0;
  std::map<uint64_t, size_t> open_by_epoch_;  // No count is 0.
  bool asleep_ = false;
  bool waking_ = false;
  bool closed_ = false;
  std::atomic<uint64_t> added_ever_{0};

  // Only the pipeline's thread changes these, so that a result takes no lock.
  uint64_t callback_epoch_ = 0;
  std::map<uint64_t, size_t> finished_by_epoch_;
  size_t finished_bytes_ = 0;
  std::atomic<uint64_t> finished_ever_{0};
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_STREAMS_WINDOW_H_
