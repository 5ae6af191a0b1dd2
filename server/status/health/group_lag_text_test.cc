// Tests the labels of the lag of groups.

#include "server/status/health/group_lag_text.h"

#include <gtest/gtest.h>

#include <string>

namespace rasputin::server {
namespace {

std::string SeriesOfGroup(const std::string& group, bool shows_names) {
  inspection::v1::StoreHealth health;
  inspection::v1::LogGroupLag* lag = health.add_log_lags();
  lag->set_collection_id(5);
  lag->set_group(group);
  lag->set_records(7);
  const std::string text = RenderGroupLags(health, shows_names);
  return text.substr(text.find('{'));
}

TEST(GroupLagText, EscapesOrHidesTheName) {
  EXPECT_EQ(SeriesOfGroup("a\"\\\n", true), R"({collection="5",group="a\"\\\n"} 7)"
                                            "\n");
  EXPECT_EQ(SeriesOfGroup("123456789", false), "{collection=\"5\",group=\"3421780262\"} 7\n");
}

}  // namespace
}  // namespace rasputin::server
