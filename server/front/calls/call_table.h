// Tracks the open calls of clients, owns the tasks that serve them, and delivers their results.
//
// Results are held until Deliver, so that no completion is called from within the start of its
// call. A call's tasks are cancelled when its result is delivered or its client goes. The class is
// not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CALLS_CALL_TABLE_H_
#define RASPUTIN_SERVER_FRONT_CALLS_CALL_TABLE_H_

#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "api/route/router.h"
#include "server/front/ports/ports.h"
#include "server/front/tasks/task_group.h"

namespace rasputin::server {

// What the part that serves a call gets to know of it.
struct OpenCall {
  CallId id = 0;
  Rpc rpc = Rpc::kKvGet;
  absl::Cord request;  // The encoded message. It is empty if the part gets the decoded one.
  // The answer is due then. It is max() only if the call's row in rpc_table.cc allows that.
  Instant deadline;
  // These four are those of ClientCall. The pointers are valid while the call is open.
  CallCompletion* completion = nullptr;
  uint64_t keyspace = 0;
  bool needs_leader = false;
  const EtcdUser* etcd_user = nullptr;
};

// Sees the results of a call before its client does, and may have the call served once more.
class CallReview {
 public:
  virtual ~CallReview() = default;
  // Returns whether the client gets the result, which this may change. It runs outside of any task.
  virtual bool Accepts(CallResult* result) = 0;
  // Follows a result that was not accepted. The call is still open, and its tasks are cancelled.
  virtual void Repeat() = 0;
};

class CallTable {
 public:
  CallTable(const api::Router* router, Scheduler* scheduler)
      : router_(router), scheduler_(scheduler) {}

  // Returns the id of the new call. Ids are never 0 and never reused.
  CallId Add(CallCompletion* completion, const Caller* caller = nullptr);
  // Returns null if the caller is anonymous, or if the call has gone.
  const Caller* CallerOf(CallId call) const;
  // The call must be open and have no review yet. It keeps the review until it ends.
  void AddReview(CallId call, std::unique_ptr<CallReview> review);
  // Returns null if the call has none, or has gone.
  CallReview* ReviewOf(CallId call) const;
  // Makes a client id the caller's own, so that no other user can repeat his requests. Different
  // ids stay different, and none becomes 0.
  void MaskClientId(CallId call, kv::RequestId* id) const;
  // Returns true if the client still waits for the call.
  bool Contains(CallId call) const { return calls_.count(call) != 0; }
  // Passes one page to CallCompletion::Page and returns its result, or false if the call has gone.
  bool Page(CallId call, absl::Cord response);
  // See CallCompletion::AnnounceResponse. It does nothing if the call has gone.
  void AnnounceResponse(CallId call, uint64_t bytes);
  // See CallCompletion::OnStep. It does nothing if the call has gone.
  void ReportStep(CallId call, const CallStep& step) const;
  // Passes one page, and waits until the client is ready for the next.
  Task<> Write(CallId call, absl::Cord response);
  // Waits for FrontEnd::Resume, unless one has come since the last wait. Returns false if the
  // deadline came first. Only one of the call's own tasks may use this or Write at a time.
  Task<bool> AwaitResume(CallId call, Instant deadline = Instant::max());
  // Wakes that task. It also serves as a wake-up for other reasons that the task checks.
  void Resume(CallId call);

  // Runs a task for as long as the call is open, and finishes the call with its result.
  void Serve(CallId call, Task<CallResult> task);
  // Does the same with a task that leaves it to others to finish the call.
  void Spawn(CallId call, Task<> task);
  // Sets the call's result; does nothing if nobody waits any more. An error loses the keys
  // that the caller may not see.
  void Finish(CallId call, CallResult result);
  // Makes the call's result wait until then. Its tasks are cancelled when it has one, as always.
  void HoldResultBack(CallId call, Instant until);
  size_t held_back() const { return held_back_.size(); }
  // Forgets the call; its completion is not called any more.
  void Cancel(CallId call);
  void CancelAll();
  // Calls the completions of finished calls; returns how many.
  size_t Deliver();
  bool HasFinished() const { return !finished_.empty(); }

 private:
  struct Finished {
    CallId call;
    CallResult result;
  };

  struct Work {
    Work(Scheduler* scheduler, CallId call)
        : resumed(scheduler), tasks(scheduler, /*is_of_call=*/true, call) {}
    Wakeup resumed;
    TaskGroup tasks;
  };

  Task<> FinishAfter(CallId call, Task<CallResult> task);
  // Returns true if it has taken the result, which will be finished again later.
  bool Postpone(Finished* finished, CallCompletion* completion);
  Task<> FinishAt(Instant at, Finished finished);

  const api::Router* const router_;
  Scheduler* const scheduler_;
  CallId next_call_ = 1;
  absl::flat_hash_map<CallId, CallCompletion*> calls_;  // This map is never iterated.
  absl::flat_hash_map<CallId, const Caller*> callers_;  // It leaves anonymous callers out.
  std::map<CallId, Work> work_;                         // It has the calls that have tasks.
  absl::flat_hash_map<CallId, std::unique_ptr<CallReview>> reviews_;
  // The time is Instant::min() once the result is kept by a task. This map is never iterated.
  absl::flat_hash_map<CallId, Instant> held_back_;
  std::vector<Finished> finished_;
  std::vector<Finished> spare_;  // It is empty, and keeps memory from one Deliver to the next.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_CALL_TABLE_H_
