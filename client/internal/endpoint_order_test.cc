// Tests which endpoint a client takes after failures [L-1].

#include "client/internal/endpoint_order.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>

namespace rasputin::client {
namespace {

using ::testing::ElementsAre;

EndpointOrder::Clock::time_point At(int seconds) {
  return EndpointOrder::Clock::time_point(std::chrono::seconds(seconds));
}

TEST(EndpointOrder, ALateReportDoesNotLeadBackToANodeThatHasFailedSince) {
  EndpointOrder order(3, 0);
  order.MoveOnFrom(0, At(1));
  order.MoveOnFrom(0, At(1));
  EXPECT_THAT(order.order(), ElementsAre(1, 2, 0));
  order.MoveOnFrom(1, At(2));
  order.MoveOnFrom(0, At(3));
  EXPECT_THAT(order.order(), ElementsAre(2, 1, 0));
}

TEST(EndpointOrder, AvoidsANodeForTenSeconds) {
  for (const int later : {10, 11}) {
    EndpointOrder order(3, 0);
    order.MoveOnFrom(1, At(1));
    order.MoveOnFrom(0, At(later));
    EXPECT_EQ(order.order().front(), later == 10 ? 2u : 1u);
  }
}

TEST(EndpointOrder, TakesTurnsIfAllAreAvoided) {
  EndpointOrder order(3, 4);
  for (int i = 1; i < 8; ++i) {
    EXPECT_EQ(order.order().front(), static_cast<size_t>(i % 3));
    order.MoveOnFrom(order.order().front(), At(i));
  }
}

TEST(EndpointOrder, StaysWithTheNodeThatGaveAConnection) {
  EndpointOrder order(3, 0);
  order.PassOverTo(2, At(1));
  EXPECT_THAT(order.order(), ElementsAre(2, 0, 1));
}

}  // namespace
}  // namespace rasputin::client
