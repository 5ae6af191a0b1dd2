// Tests the owners and limits of the list of backups.

#include "range/meta/meta_backups.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

#include "absl/strings/str_cat.h"
#include "kv/engine/testing/memory_engine.h"
#include "range/meta/meta_version.h"
#include "range/types/former_versions.h"

namespace rasputin::range::meta {
namespace {

using kv::OutcomeCode;

class MetaBackups : public ::testing::Test {
 protected:
  MetaBackups() { WriteClusterVersion(former::kBackupsVersion, &batch_); }

  OutcomeCode Put(const std::string& name, const std::string& user) {
    report_.set_name(name);
    report_.set_user(user);
    report_.set_first_report_ms(++now_ms_);
    report_.set_last_report_ms(now_ms_);
    command_.set_operates(user == "root");
    return PutBackup(command_, &batch_).value().code;
  }
  std::map<std::string, backup::v1::Backup> List() {
    EXPECT_TRUE(batch_.Commit().ok());
    std::map<std::string, backup::v1::Backup> all;
    for (bool more = true; more;) {
      storage::v1::MetaQueryResult page;
      EXPECT_TRUE(QueryBackups(all.empty() ? "" : all.rbegin()->first, 7, engine_, &page).ok());
      for (const auto& one : page.backups()) EXPECT_TRUE(all.emplace(one.name(), one).second);
      more = page.more();
    }
    return all;
  }

  kv::MemoryEngine engine_;
  kv::IndexedBatch batch_{&engine_};
  storage::v1::PutBackup command_;
  backup::v1::Backup& report_ = *command_.mutable_record()->mutable_backup();
  uint64_t now_ms_ = 0;
};

TEST_F(MetaBackups, AReportWithoutAMarkKeepsTheMarksOfItsOwnUser) {
  report_.set_last_mark(9);
  ASSERT_EQ(Put("b", "ann"), OutcomeCode::kOk);
  report_.clear_last_mark();
  ASSERT_EQ(Put("b", "ann"), OutcomeCode::kOk);
  EXPECT_EQ(Put("b", "bob"), OutcomeCode::kAlreadyExists);
  EXPECT_EQ(List()["b"].last_mark(), 9u);
  EXPECT_EQ(List()["b"].first_report_ms(), 1u);
  ASSERT_EQ(Put("b", "root"), OutcomeCode::kOk);
  EXPECT_EQ(List()["b"].last_mark(), 0u);
}

TEST_F(MetaBackups, AUserEvictsHisOwnOldestBackupThatNobodyExpects) {
  Put("of bob", "bob");
  for (size_t i = 0; i <= kBackupsPerUserMax; ++i) {
    report_.set_running(i == 0);
    report_.set_overdue_after_ms(i == 1 ? 1000 : 0);
    ASSERT_EQ(Put(absl::StrCat(i), "ann"), OutcomeCode::kOk);
  }
  EXPECT_EQ(List().size(), kBackupsPerUserMax + 1);
  EXPECT_FALSE(List().contains("2"));
  now_ms_ += 3'600'000;
  ASSERT_EQ(Put("later", "ann"), OutcomeCode::kOk);
  EXPECT_FALSE(List().contains("0"));
}

TEST_F(MetaBackups, UsersLeaveRoomForOperators) {
  report_.set_overdue_after_ms(1000);
  for (size_t i = 0; i <= kBackupsMax; ++i) Put(absl::StrCat(i), absl::StrCat("user", i % 100));
  EXPECT_EQ(List().size(), kBackupsUnreservedMax);
  for (size_t i = kBackupsUnreservedMax; i < kBackupsMax; ++i) Put(absl::StrCat(i), "root");
  EXPECT_EQ(Put("one more", "root"), OutcomeCode::kFailedPrecondition);
  EXPECT_EQ(Put("0", "user0"), OutcomeCode::kOk);
  EXPECT_EQ(List().size(), kBackupsMax);
}

}  // namespace
}  // namespace rasputin::range::meta
