// See endpoint_order.h.

#include "client/internal/endpoint_order.h"

#include <algorithm>
#include <utility>

namespace rasputin::client {
namespace {

constexpr auto kEndpointAvoidTime = std::chrono::seconds(10);

}  // namespace

EndpointOrder::EndpointOrder(size_t endpoints, size_t first) : avoided_until_(endpoints) {
  for (size_t i = 0; i < endpoints; ++i) order_.push_back((first % endpoints + i) % endpoints);
}

void EndpointOrder::MoveOnFrom(size_t failed, Clock::time_point now) {
  avoided_until_[failed] = now + kEndpointAvoidTime;
  const size_t present = order_.front();
  // If all are avoided, the one that has failed longest ago comes first.
  const auto rank = [&](size_t endpoint) {
    const size_t distance = (endpoint + order_.size() - present - 1) % order_.size();
    return std::make_pair(std::max(avoided_until_[endpoint], now), distance);
  };
  std::sort(order_.begin() + (failed == present ? 0 : 1), order_.end(),
            [&](size_t a, size_t b) { return rank(a) < rank(b); });
}

void EndpointOrder::PassOverTo(size_t chosen, Clock::time_point now) {
  const auto place = std::find(order_.begin(), order_.end(), chosen);
  std::for_each(order_.begin(), place,
                [&](size_t passed) { avoided_until_[passed] = now + kEndpointAvoidTime; });
  std::rotate(order_.begin(), place, order_.end());
}

}  // namespace rasputin::client
