// Tells the cluster how far a named subscriber has come [L-45].
//
// It numbers the batches, and stores no position behind a change that the program has not
// acknowledged. It works on its caller's thread. Not thread-safe.

#ifndef RASPUTIN_CLIENT_INTERNAL_ACKNOWLEDGER_H_
#define RASPUTIN_CLIENT_INTERNAL_ACKNOWLEDGER_H_

#include <grpcpp/support/status.h>

#include <cstdint>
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
  // Flushes, even after a cancellation.
  ~Acknowledger();
  Acknowledger(const Acknowledger&) = delete;
  Acknowledger& operator=(const Acknowledger&) = delete;

  // Notes a batch that the program is about to get.
  void Deliver(const change::v1::SubscribeResponse& batch);
  // Names the last of these.
  const std::string& receipt() const { return receipt_; }
  // Marks a batch and all earlier ones, and calls SendIfDue.
  absl::Status Mark(const std::string& receipt, const WaitOptions& wait);
  // Makes one attempt for a new mark, at most once a second. It fails only if a repeat would not
  // help, and then for good.
  absl::Status SendIfDue(const WaitOptions& wait);
  // Stores a new mark like any other write. A failure is for good.
  absl::Status Flush();

 private:
  // `last` gets the answer to the last attempt, if there is one.
  absl::Status Send(const Caller& caller, const CallPlan& plan, grpc::Status* last);

  const Caller caller_;
  const std::string id_;  // Each receipt begins with it.
  std::string receipt_;
  // These are numbers of batches, which count from 1.
  uint64_t last_delivered_ = 0;
  uint64_t last_with_changes_ = 0;
  uint64_t last_marked_ = 0;
  change::v1::AcknowledgeRequest marked_;
  std::string stored_;
  std::optional<Caller::Clock::time_point> last_began_;
  absl::Status failure_;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_ACKNOWLEDGER_H_
