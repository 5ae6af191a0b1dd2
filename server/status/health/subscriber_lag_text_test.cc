// Tests the series of the lag of named subscribers.

#include "server/status/health/subscriber_lag_text.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace rasputin::server {
namespace {

TEST(SubscriberLagText, HasSecondsAndShowsNamesOnlyIfAllowed) {
  EXPECT_EQ(RenderSubscriberLags({}, true), "");
  inspection::v1::SubscriberLag lag;
  lag.set_collection("orders");
  lag.set_user("ann");
  lag.set_name("mailer");
  lag.set_lag_ms(2500);
  EXPECT_THAT(RenderSubscriberLags({lag}, true),
              ::testing::EndsWith("\nrasputin_subscriber_lag_seconds{collection=\"orders\","
                                  "user=\"ann\",subscriber=\"mailer\"} 2\n"));
  EXPECT_THAT(RenderSubscriberLags({lag}, false),
              ::testing::Not(::testing::ContainsRegex("orders|ann|mailer")));
}

}  // namespace
}  // namespace rasputin::server
