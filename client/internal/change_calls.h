// Carries out Subscribe and Watch of a Client, which outlast connections and nodes.
//
// client/client.h describes both calls. They block, and start no thread. Thread-safe.

#ifndef RASPUTIN_CLIENT_INTERNAL_CHANGE_CALLS_H_
#define RASPUTIN_CLIENT_INTERNAL_CHANGE_CALLS_H_

#include <memory>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "client/cancellation.h"
#include "client/internal/caller.h"
#include "client/subscription.h"
#include "rasputin/change/v1/change.pb.h"

namespace rasputin::client {

// Refuses a number, which a program may have saved in place of a position [L-44].
absl::Status CheckPositionText(const std::string& position);

std::unique_ptr<Subscription> OpenChanges(const Caller& caller,
                                          change::v1::SubscribeRequest request,
                                          const WaitOptions& wait);

absl::StatusOr<change::v1::WatchResponse> RunWatch(const Caller& caller,
                                                   change::v1::WatchRequest request,
                                                   WaitOptions wait);

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_CHANGE_CALLS_H_
