// Brings one call of a Client to the node that suits it best, with all its attempts.
//
// Copies share the client's connections and routes. Every call must be safe to repeat: a read by
// its nature, and a mutation by its request id. Thread-safe.

#ifndef RASPUTIN_CLIENT_INTERNAL_CALLER_H_
#define RASPUTIN_CLIENT_INTERNAL_CALLER_H_

#include <google/protobuf/message_lite.h>
#include <grpcpp/channel.h>
#include <grpcpp/client_context.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "client/call_options.h"
#include "client/cancellation.h"
#include "client/client_options.h"
#include "client/internal/leader_cache.h"

namespace rasputin::client {

struct CallPlan {
  // The call goes to the leader of this key. Without one, it goes to any node.
  const std::string* collection = nullptr;
  const std::string* key = nullptr;
  bool mutation = false;
  // The first attempt goes to a follower.
  bool follower = false;
  // It replaces the option of the same name.
  std::optional<std::chrono::nanoseconds> attempt_time_max{};
  // The call and each of its attempts get this much more time than the options give.
  std::chrono::nanoseconds time_added{0};
  // It may end the call before its deadline.
  WaitOptions wait{};
  // The first attempt prefers this channel, and the call does not look its key up before that.
  const std::shared_ptr<grpc::Channel>* first_choice = nullptr;
  // A refused attempt may have executed a part of the call, as with a batch.
  bool divisible = false;
  // The call waits at the node, and must not take the place of other calls [L-12].
  bool waiting = false;
  // Refusals for overload end the call only at its deadline [L-16].
  bool outlasts_overload = false;
  // It is a read with a bound on its staleness, for which a near endpoint pays [L-25].
  bool stale = false;
  // It is a commit that waits in the client while many others are under way.
  bool queues = false;
  // The call makes a single attempt.
  bool once = false;
  // Caller::Exchange sets it. Any other call counts as a transfer [L-35].
  std::optional<size_t> request_bytes{};
};

CallPlan PlanOfSnapshot(const ClientOptions& options);

class Caller {
 public:
  using Clock = std::chrono::steady_clock;
  using Channel = std::shared_ptr<grpc::Channel>;
  using Attempt = std::function<grpc::Status(const Channel&, grpc::ClientContext*)>;

  explicit Caller(const ClientOptions& options);

  Caller With(const CallOptions& options) const;
  // Returns a copy that can clean up after a cancelled call.
  Caller WithoutCancellation() const;

  // Repeats `attempt` until it succeeds or fails for good, or the deadline passes.
  absl::Status Call(const CallPlan& plan, const Attempt& attempt) const;
  // Does the same for a call with this request and one response.
  absl::Status Exchange(CallPlan plan, const google::protobuf::MessageLite& request,
                        const Attempt& attempt) const;
  // Makes the calls for any node prefer another one than this, on which a call has failed.
  void MoveOnFrom(const Channel& channel) const;
  // Returns the number of endpoints, with each address of a name. It may wait for the lookups.
  size_t EndpointCount() const;
  // Returns the id of a collection, or 0 if it is not known yet.
  uint64_t CollectionId(const std::string& name) const;
  const ClientOptions& options() const { return *options_; }
  const Cancellation* cancellation() const { return cancellation_; }

 private:
  struct Shared;

  absl::Status CallUntil(Clock::time_point end, const CallPlan& plan, const Attempt& attempt) const;
  // Waits for the directory only if the key's range is unknown.
  LeaderCache::Route RouteFor(const CallPlan& plan, bool follower, const WaitOptions& wait) const;
  void LookUp(const std::string& collection, const std::string& key, const WaitOptions& wait) const;

  std::shared_ptr<const ClientOptions> options_;
  const Cancellation* cancellation_ = nullptr;
  std::shared_ptr<Shared> shared_;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_CALLER_H_
