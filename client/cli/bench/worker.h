// Runs one thread's share of a loop: it decides when operations start, and counts their results.
//
// Each operation under way occupies a slot. After an error the slot rests for 20 ms. gRPC can wait
// only for whole milliseconds, so an open loop has a second thread, which sleeps until the next
// intended start and makes the call itself. The object belongs to the thread that calls Run.

#ifndef RASPUTIN_CLIENT_CLI_BENCH_WORKER_H_
#define RASPUTIN_CLIENT_CLI_BENCH_WORKER_H_

#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "client/cli/bench/call_dispatcher.h"
#include "client/cli/bench/link.h"
#include "client/cli/bench/loop.h"
#include "client/cli/bench/operation_source.h"
#include "client/cli/bench/protocol.h"
#include "client/cli/bench/routes.h"
#include "client/internal/session.h"

namespace rasputin::client {

class Worker {
 public:
  // This is worker `index` of `workers`. The pointers must outlive the object.
  // It uses the `sessions` of earlier loops, and adds those that it lacks.
  Worker(LoopState* state, const Protocol* protocol, Link* link, std::deque<Session>* sessions,
         uint32_t index, uint32_t workers);

  // Takes the newest routes, and connects to their leaders. Run does so too whenever they change.
  absl::Status FollowRoutes();
  // Returns when the loop is over and all calls have ended.
  void Run();
  const LoopResult& result() const { return result_; }

 private:
  struct Slot {
    LoopClock::time_point started;
    uint32_t connection = 0;  // It counts among the connections to one address.
    Session* session = nullptr;
  };

  bool IsOpenLoop() const { return state_->loop.operations_per_second != 0; }
  bool AwaitsSubscribers() const;
  LoopClock::time_point NextIntendedStart() const;
  void Pace();
  void StartWhatIsDue(LoopClock::time_point now);
  // Chooses the next operation for a slot. Returns false if none is due.
  bool Plan(uint32_t place, LoopClock::time_point now);
  void Send(uint32_t place, LoopClock::time_point now);
  void Finish(uint32_t place, LoopClock::time_point now, absl::string_view error);
  void OnConflict(uint32_t place, LoopClock::time_point now);
  void Fail(uint32_t place, LoopClock::time_point now, absl::string_view error);
  void RecordLatency(LoopClock::time_point started, LoopClock::time_point now);
  void CountUnsent();

  LoopState* const state_;
  const Protocol* const protocol_;
  Link* const link_;
  const uint32_t index_;
  const uint32_t workers_;
  const uint32_t connections_;  // To each address.

  std::mutex mutex_;  // It guards the link and all that follows.
  std::vector<BenchRequest> requests_;
  std::vector<Slot> slots_;
  OperationSource source_;
  CallDispatcher dispatcher_;
  std::shared_ptr<const Routes> routes_;
  std::vector<bool> connected_;  // By address.
  // A slot that is not with the dispatcher is in one of these three lists.
  std::deque<uint32_t> free_;
  std::vector<uint32_t> continued_;  // Their operations go on with another call.
  std::deque<std::pair<LoopClock::time_point, uint32_t>> resting_;
  bool over_ = false;     // No further operation starts.
  bool gave_up_ = false;  // Failed sets of the first load are no longer repeated.
  uint64_t started_ = 0;
  uint64_t unreported_ = 0;  // These successes are missing from the shared progress.
  LoopResult result_;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_BENCH_WORKER_H_
