// Programs with different rhythms, in virtual time.

#include "client/cli/etcd/activity.h"

#include <chrono>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"

namespace rasputin::client::etcd {
namespace {

using std::chrono::seconds;

Activity::Clock::time_point AtSecond(int second) {
  return Activity::Clock::time_point(seconds(1000 + second));
}

TEST(Activity, ABusyProgramDoesNotHideASlowOne) {
  Activity activity;
  for (int second = 0; second <= 40; ++second) {
    activity.AddWrite("/leader", AtSecond(second));
    if (second % 20 == 0) activity.AddWrite(absl::StrCat("/orders/", second), AtSecond(second));
  }
  EXPECT_EQ(activity.QuietAt(), AtSecond(70));
  EXPECT_EQ(activity.FindSlow(AtSecond(70)), "");
}

TEST(Activity, AVerySlowProgramIsNamed) {
  Activity activity;
  for (const int second : {0, 3600}) activity.AddWrite("hourly", AtSecond(second));
  EXPECT_EQ(activity.QuietAt(), AtSecond(3600));
  EXPECT_EQ(activity.FindSlow(AtSecond(4000)), "keys that begin with 'hourly'");
}

TEST(Activity, OnlyALeaseWhoseEndMovesIsRenewed) {
  Activity activity;
  const auto look = [&](int second, int left) {
    return activity.AddLease(7, seconds(30), seconds(left), AtSecond(second), AtSecond(second));
  };
  EXPECT_FALSE(look(2, 27));
  EXPECT_EQ(activity.QuietAt(), AtSecond(15));
  EXPECT_FALSE(look(4, 26));
  EXPECT_FALSE(look(9, 20));
  EXPECT_TRUE(look(12, 27));
  EXPECT_EQ(activity.QuietAt(), AtSecond(25));
}

}  // namespace

}  // namespace rasputin::client::etcd
