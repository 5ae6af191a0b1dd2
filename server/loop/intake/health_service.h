// Answers gRPC's health service from the same source as /readyz.
//
// All services of a node have the same state. Like everything that touches a ServerCall, the
// methods must be called inside the event loop. Only NeedsReview is for any thread.

#ifndef RASPUTIN_SERVER_LOOP_INTAKE_HEALTH_SERVICE_H_
#define RASPUTIN_SERVER_LOOP_INTAKE_HEALTH_SERVICE_H_

#include <atomic>
#include <functional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "server/net/rpc/server_call.h"

namespace rasputin::server {

class HealthService {
 public:
  static constexpr char kListPath[] = "/grpc.health.v1.Health/List";
  static constexpr char kWatchPath[] = "/grpc.health.v1.Health/Watch";

  // `services` are the full names of what the port offers.
  explicit HealthService(const std::vector<std::string>& services);

  // `is_ready` must be thread-safe and must not wait for the event loop. Set it before the first
  // call.
  void SetSource(std::function<bool()> is_ready) { is_ready_ = std::move(is_ready); }
  // Takes a call of one of the three paths.
  void Serve(ServerCall* call);
  // Must be told of each call whose client has gone.
  void Forget(ServerCall* call) { watchers_.erase(call); }

  // Returns whether the source no longer says what the watchers were told.
  bool NeedsReview() const { return is_ready_() != serving_; }
  // Asks the source, and tells the watchers of a change.
  void Review();

 private:
  void List(ServerCall* call) const;

  std::set<std::string> names_;  // The empty name stands for the node as a whole.
  std::function<bool()> is_ready_;
  std::atomic<bool> serving_{false};
  std::set<ServerCall*> watchers_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_LOOP_INTAKE_HEALTH_SERVICE_H_
