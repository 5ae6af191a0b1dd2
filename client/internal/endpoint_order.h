// Says in which order a client tries its endpoints [L-1].
//
// The client stays with one endpoint until it is told to move on. Endpoints that have failed within
// the last ten seconds come last. Endpoints are indexes, and the time is an argument.
// Not thread-safe.

#ifndef RASPUTIN_CLIENT_INTERNAL_ENDPOINT_ORDER_H_
#define RASPUTIN_CLIENT_INTERNAL_ENDPOINT_ORDER_H_

#include <chrono>
#include <cstddef>
#include <vector>

namespace rasputin::client {

class EndpointOrder {
 public:
  using Clock = std::chrono::steady_clock;

  // There must be at least one endpoint.
  EndpointOrder(size_t endpoints, size_t first);

  // Returns all endpoints, beginning with the present one.
  const std::vector<size_t>& order() const { return order_; }
  // Avoids an endpoint. Calls that fail together at the present one move on once.
  void MoveOnFrom(size_t failed, Clock::time_point now);
  // Moves on from all that come before an endpoint, because they have given no connection.
  void PassOverTo(size_t chosen, Clock::time_point now);

 private:
  std::vector<size_t> order_;
  std::vector<Clock::time_point> avoided_until_;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_ENDPOINT_ORDER_H_
