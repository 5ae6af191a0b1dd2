// A reader of the changes of an interval, which can also store the position of a named subscriber.
//
// With a `name`, changes come again in the next subscription unless the program acknowledges them
// [L-45]. The cluster learns of that about once a second, and when the object is destroyed. Not
// thread-safe.

#ifndef RASPUTIN_CLIENT_SUBSCRIPTION_H_
#define RASPUTIN_CLIENT_SUBSCRIPTION_H_

#include <string>

#include "absl/status/status.h"
#include "client/reader.h"
#include "rasputin/change/v1/change.pb.h"

namespace rasputin::client {

class Subscription : public Reader<change::v1::SubscribeResponse> {
 public:
  // Names the batch that Next gave last. Keep it with the batch until that is processed. A position
  // would not do, because batches that are ordered by key can share one.
  virtual std::string Receipt() const = 0;
  // Marks that batch and all earlier ones as processed. It needs a `name`. FAILED_PRECONDITION
  // means that another subscription has taken the name over.
  virtual absl::Status Acknowledge(const std::string& receipt) = 0;
  // Stores a mark that is left, as the destructor does, but reports a failure.
  virtual absl::Status Flush() = 0;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_SUBSCRIPTION_H_
