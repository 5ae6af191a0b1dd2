// Tells the cluster how far a named subscriber has come [L-45].
//
// It works on its caller's thread, so it never stores more than the program has got past. Not
// thread-safe.

#ifndef RASPUTIN_CLIENT_INTERNAL_ACKNOWLEDGER_H_
#define RASPUTIN_CLIENT_INTERNAL_ACKNOWLEDGER_H_

#include <grpcpp/support/status.h>

#include <optional>
#include <string>

#include "absl/status/status.h"
#include "client/cancellation.h"
#include "client/internal/caller.h"
#include "rasputin/change/v1/change.pb.h"

namespace rasputin::client {

class Acknowledger {
 public:
  Acknowledger(Caller caller, const std::string& collection, const std::string& name);
  // Makes one attempt for a marked position that is not stored yet, even after a cancellation.
  ~Acknowledger();
  Acknowledger(const Acknowledger&) = delete;
  Acknowledger& operator=(const Acknowledger&) = delete;

  // Notes that all up to `position` is processed, and makes one attempt if that is due. It fails
  // only if a repeat would not help.
  absl::Status Mark(const std::string& position, const WaitOptions& wait);
  // Marks `position`, and stores it like any other write.
  absl::Status Store(const std::string& position);

 private:
  absl::Status TryOnce(const Caller& caller, const WaitOptions& wait);
  // `last` gets the answer to the last attempt, if there is one.
  absl::Status Send(const Caller& caller, const CallPlan& plan, grpc::Status* last);

  const Caller caller_;
  change::v1::AcknowledgeRequest marked_;
  std::string stored_;
  std::optional<Caller::Clock::time_point> last_began_;
  bool refused_ = false;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_ACKNOWLEDGER_H_
