// Tracks the open calls of clients, and delivers their results.
//
// Results are held until Deliver, so that no completion is called from within the start of its
// call. The class executes nothing, and is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CALLS_CALL_TABLE_H_
#define RASPUTIN_SERVER_FRONT_CALLS_CALL_TABLE_H_

#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "client/route/router.h"
#include "server/front/ports/ports.h"

namespace rasputin::server {

class CallTable {
 public:
  explicit CallTable(const client::Router* router) : router_(router) {}

  // Returns the id of the new call. Ids are never 0 and never reused.
  CallId Add(CallCompletion* completion, const Caller* caller = nullptr);
  // Returns null if the caller is anonymous, or if the call has gone.
  const Caller* CallerOf(CallId call) const;
  // Makes a client id the caller's own, so that no other user can repeat his requests. Different
  // ids stay different, and none becomes 0.
  void MaskClientId(CallId call, kv::RequestId* id) const;
  // Returns true if the client still waits for the call.
  bool Contains(CallId call) const { return calls_.count(call) != 0; }
  // Passes one page to CallCompletion::Page and returns its result, or false if the call has gone.
  bool Page(CallId call, absl::Cord response);
  // Sets the call's result; does nothing if nobody waits any more. An error loses the keys
  // that the caller may not see.
  void Finish(CallId call, CallResult result);
  // Forgets the call; its completion is not called any more.
  void Cancel(CallId call);
  // Calls the completions of finished calls; returns how many.
  size_t Deliver();
  bool HasFinished() const { return !finished_.empty(); }

 private:
  struct Finished {
    CallId call;
    CallResult result;
  };

  const client::Router* const router_;
  CallId next_call_ = 1;
  absl::flat_hash_map<CallId, CallCompletion*> calls_;  // This map is never iterated.
  absl::flat_hash_map<CallId, const Caller*> callers_;  // It leaves anonymous callers out.
  std::vector<Finished> finished_;
  std::vector<Finished> spare_;  // It is empty, and keeps memory from one Deliver to the next.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_CALL_TABLE_H_
