// Tests when a backup counts as overdue or failing, and its series.

#include "server/telemetry/metrics/backup_state.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace rasputin::server {
namespace {

TEST(BackupState, OnlyABackupWithALimitBecomesOverdue) {
  backup::v1::Backup one;
  one.set_age_ms(5000);
  EXPECT_FALSE(IsBackupOverdue(one));
  one.set_overdue_after_ms(5001);
  EXPECT_FALSE(IsBackupOverdue(one));
  one.set_overdue_after_ms(5000);
  EXPECT_TRUE(IsBackupOverdue(one));
}

TEST(BackupState, AProblemOutlastsAKilledCommandOnlyIfTheBackupIsExpected) {
  backup::v1::Backup one;
  one.set_running(true);
  EXPECT_FALSE(IsBackupFailing(one, 1000));
  one.set_problem("the disk is full");
  EXPECT_TRUE(IsBackupFailing(one, 1000));
  EXPECT_FALSE(IsBackupFailing(one, 100'000));
  one.set_running(false);
  EXPECT_TRUE(IsBackupFailing(one, 100'000));
  one.set_running(true);
  one.set_overdue_after_ms(5000);
  EXPECT_TRUE(IsBackupFailing(one, 100'000));
}

TEST(BackupState, TheNoteOfAFillHasNoSeries) {
  backup::v1::Backup one;
  one.set_name("orders");
  one.set_overdue_after_ms(5000);
  EXPECT_THAT(RenderBackups({one}, 0, true), ::testing::Not(::testing::HasSubstr("orders")));
  one.set_age_ms(5000);
  EXPECT_THAT(RenderBackups({one}, 0, true), ::testing::HasSubstr("orders"));
}

TEST(BackupState, EscapesOrHidesTheName) {
  backup::v1::Backup one;
  one.set_name("a\"} 1\n\\");
  one.set_last_mark(uint64_t{1'800'000'000'999} << 16);
  EXPECT_THAT(RenderBackups({one}, 0, /*shows_names=*/true),
              ::testing::HasSubstr(R"(_last_mark_seconds{backup="a\"} 1\n\\"} 1800000000)"));
  one.set_name("123456789");
  EXPECT_THAT(RenderBackups({one}, 0, /*shows_names=*/false),
              ::testing::HasSubstr("_overdue{backup=\"3421780262\"} 0\n"));
  EXPECT_EQ(RenderBackups({}, 0, /*shows_names=*/true), "");
}

}  // namespace
}  // namespace rasputin::server
