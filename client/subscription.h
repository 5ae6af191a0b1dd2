// A reader of the changes of an interval, which can also store the position of a named subscriber.
//
// Asking for a batch marks the former one as processed [L-45]. With a `name`, the cluster learns of
// that about once a second, and when the object is destroyed. So the batch in hand comes again
// unless it is acknowledged. Not thread-safe.

#ifndef RASPUTIN_CLIENT_SUBSCRIPTION_H_
#define RASPUTIN_CLIENT_SUBSCRIPTION_H_

#include "absl/status/status.h"
#include "client/reader.h"
#include "rasputin/change/v1/change.pb.h"

namespace rasputin::client {

class Subscription : public Reader<change::v1::SubscribeResponse> {
 public:
  // Marks the last batch of Next as processed, and waits until its position is stored. It needs a
  // `name`. FAILED_PRECONDITION means that another subscription has taken the name over.
  virtual absl::Status Acknowledge() = 0;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_SUBSCRIPTION_H_
