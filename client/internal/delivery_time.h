// Says how long a producer tries a batch, and a pipeline an operation [L-19].
//
// A range knows a request id for ten minutes, so each repeat within the default time is recognised.

#ifndef RASPUTIN_CLIENT_INTERNAL_DELIVERY_TIME_H_
#define RASPUTIN_CLIENT_INTERNAL_DELIVERY_TIME_H_

#include <chrono>

#include "client/client_options.h"

namespace rasputin::client {

// A program that has changed the deadline of its client keeps that one.
inline std::chrono::milliseconds DeliveryTimeOf(const ClientOptions& options) {
  return options.deadline == ClientOptions().deadline ? std::chrono::minutes(5) : options.deadline;
}

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_DELIVERY_TIME_H_
