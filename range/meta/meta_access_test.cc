// Tests the commands and rows of the permissions. server/front/services/users/auth_calls_test.cc
// covers what users see.

#include "range/meta/meta_access.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>

#include "absl/strings/str_cat.h"
#include "kv/engine/testing/memory_engine.h"
#include "range/meta/access_rows.h"
#include "range/meta/meta_version.h"
#include "rasputin/storage/v1/storage.pb.h"

namespace rasputin::range::meta {
namespace {

using kv::OutcomeCode;
using storage::v1::AccessCommand;
using storage::v1::AccessEntry;
using storage::v1::AccessPage;

constexpr uint64_t kNow = 1'000'000;

AccessEntry Deleted(const std::string& key) {
  AccessEntry entry;
  entry.set_key(key);
  return entry;
}

AccessEntry User(const std::string& name) {
  AccessEntry entry = Deleted("u" + name);
  entry.mutable_user()->mutable_user()->set_name(name);
  return entry;
}

AccessEntry Token(const std::string& id, uint64_t expires_at = kNow + 10) {
  AccessEntry entry = Deleted("t" + id);
  entry.mutable_token()->mutable_token()->set_user("web");
  entry.mutable_token()->mutable_token()->set_expires_at_seconds(expires_at);
  return entry;
}

class MetaAccessTest : public ::testing::Test {
 protected:
  void SetUp() override {
    WriteClusterVersion(2, &batch_);
    ASSERT_EQ(Change(User("web")), OutcomeCode::kOk);
  }

  AccessPage Read(const storage::v1::AccessQuery& query = {}, uint32_t limit = 10'000) {
    EXPECT_TRUE(batch_.Commit().ok());
    AccessPage page;
    EXPECT_TRUE(QueryAccess(query, limit, engine_, &page).ok());
    return page;
  }
  int Count(const std::string& kind) {
    storage::v1::AccessQuery query;
    query.mutable_list()->set_after_key(kind);
    return Read(query).entries_size();
  }
  AccessPage Changes(const storage::v1::AccessPosition& after, uint32_t limit = 10'000) {
    storage::v1::AccessQuery query;
    *query.mutable_changes()->mutable_after() = after;
    return Read(query, limit);
  }
  AccessCommand Prepare(const AccessEntry& entry) {
    AccessCommand command;
    command.set_id(++last_id_);
    *command.mutable_seen() = Read().head();
    *command.mutable_entry() = entry;
    command.set_now_seconds(sender_now_);
    return command;
  }
  OutcomeCode Apply(const AccessCommand& command) {
    const kv::Outcome outcome = ApplyAccess(command, leader_now_, &batch_).value();
    EXPECT_TRUE(result_.ParseFromString(std::string(outcome.response)));
    return outcome.code;
  }
  OutcomeCode Change(const AccessEntry& entry) { return Apply(Prepare(entry)); }
  int CountRows() {
    int rows = 0;
    EXPECT_TRUE(batch_.ForEach("", "\xff", [&](auto, auto) { ++rows; }).ok());
    return rows;
  }

  kv::MemoryEngine engine_;
  kv::IndexedBatch batch_{&engine_};
  uint64_t last_id_ = 0;
  uint64_t sender_now_ = kNow;
  uint64_t leader_now_ = kNow;
  storage::v1::MetaResult result_;
};

TEST_F(MetaAccessTest, NothingIsWrittenAtClusterVersionOne) {
  kv::MemoryEngine old_engine;
  kv::IndexedBatch batch(&old_engine);
  EXPECT_EQ(ApplyAccess(Prepare(User("a")), kNow, &batch)->code, OutcomeCode::kFailedPrecondition);
  EXPECT_TRUE(SkipAccessRevisions(1000, &batch).ok());
  EXPECT_TRUE(batch.Empty());
}

TEST_F(MetaAccessTest, ARepeatGetsTheFirstAnswerAndRevivesNothing) {
  const AccessCommand create = Prepare(Token("a"));
  Apply(create);
  const AccessCommand revoke = Prepare(Deleted("ta"));
  Apply(revoke);
  EXPECT_EQ(Apply(revoke), OutcomeCode::kOk);
  EXPECT_EQ(result_.access().position().revision(), 3u);
  EXPECT_EQ(Apply(create), OutcomeCode::kOk);
  EXPECT_EQ(result_.access().position().revision(), 2u);
  EXPECT_EQ(Count("t"), 0);
}

TEST_F(MetaAccessTest, ARefusedCommandStaysRefused) {
  AccessEntry user = User("new");
  user.mutable_user()->mutable_user()->add_roles("shop");
  const AccessCommand early = Prepare(user);
  EXPECT_EQ(Apply(early), OutcomeCode::kNotFound);
  AccessEntry role = Deleted("rshop");
  role.mutable_role();
  Change(role);
  EXPECT_EQ(Apply(early), OutcomeCode::kNotFound);
  EXPECT_EQ(Change(user), OutcomeCode::kOk);
}

TEST_F(MetaAccessTest, ALateCommandUndoesNoLaterChange) {
  const AccessCommand update = Prepare(User("web"));
  const AccessCommand token = Prepare(Token("a"));
  Change(Deleted("uweb"));
  Apply(update);
  EXPECT_TRUE(result_.access().overtaken());
  EXPECT_EQ(Count("u"), 0);
  Change(User("web"));
  Apply(token);
  EXPECT_EQ(Count("t"), 0);
}

TEST_F(MetaAccessTest, OldReceiptsAndDeletionsAreForgottenSafely) {
  const AccessCommand create = Prepare(Token("a"));
  Apply(create);
  const storage::v1::AccessPosition before = result_.access().position();
  Change(Deleted("ta"));
  const auto churn = [&](uint64_t changes) {
    for (uint64_t i = 0; i < changes / 2; ++i) {
      const std::string id = absl::StrCat(last_id_);
      Change(Token(id));
      Change(Deleted("t" + id));
    }
  };
  churn(kAccessChangesKept - 2);
  EXPECT_EQ(Changes(before).entries(0).key(), "ta");
  EXPECT_FALSE(Changes(before).from_start());
  churn(2);
  EXPECT_TRUE(Changes(before).from_start());
  EXPECT_EQ(Apply(create), OutcomeCode::kSessionExpired);
  EXPECT_EQ(Count("t"), 0);
  const int rows = CountRows();
  churn(100);
  EXPECT_EQ(CountRows(), rows);
}

TEST_F(MetaAccessTest, APageOfChangesEndsBetweenRevisions) {
  for (const char* id : {"a", "b", "c"}) Change(Token(id));
  const storage::v1::AccessPosition before = result_.access().position();
  Change(Deleted("uweb"));
  EXPECT_EQ(Read().head().size_bytes(), 0u);
  Change(User("next"));
  EXPECT_EQ(Changes(before, 2).entries_size(), 4);
  EXPECT_TRUE(Changes(before, 2).more());
  EXPECT_EQ(Changes(result_.access().position()).entries_size(), 0);
}

TEST_F(MetaAccessTest, ExpiredTokensAreClearedOnlyIfBothClocksAgree) {
  Change(Token("a"));
  const uint64_t late = kNow + 11 + kExpiredTokenSeconds;
  for (uint64_t* clock : {&sender_now_, &leader_now_}) {
    *clock = late;
    Change(User("other"));
    EXPECT_EQ(Count("t"), 1);
    *clock = kNow;
  }
  sender_now_ = leader_now_ = late;
  Change(User("other"));
  EXPECT_EQ(Count("t"), 0);
}

TEST_F(MetaAccessTest, OnlyValidTokensCountAgainstAUsersLimit) {
  for (size_t i = 0; i < kTokensPerUserMax; ++i) {
    ASSERT_EQ(Change(Token(absl::StrCat(i), kNow + 1 + i)), OutcomeCode::kOk);
  }
  EXPECT_EQ(Change(Token("more")), OutcomeCode::kFailedPrecondition);
  sender_now_ = leader_now_ = kNow + 1;
  EXPECT_EQ(Change(Token("more")), OutcomeCode::kOk);
  EXPECT_EQ(Change(Token("yet-more")), OutcomeCode::kFailedPrecondition);
}

TEST_F(MetaAccessTest, PermissionsCanBeTakenAwayAtTheLimitOfSize) {
  AccessEntry role;
  role.mutable_role()->add_grants()->set_start(std::string(1 << 20, 'x'));
  for (uint64_t i = 0; i < kAccessBytesMax >> 20; ++i) {
    role.set_key(absl::StrCat("r", i));
    ASSERT_EQ(Change(role), OutcomeCode::kOk);
  }
  EXPECT_EQ(Change(User("more")), OutcomeCode::kFailedPrecondition);
  AccessEntry refused = Deleted("kab");
  refused.mutable_refused();
  EXPECT_EQ(Change(refused), OutcomeCode::kOk);
  role.mutable_role()->clear_grants();
  EXPECT_EQ(Change(role), OutcomeCode::kOk);
  EXPECT_EQ(Change(User("more")), OutcomeCode::kOk);
}

TEST_F(MetaAccessTest, ARecoveryMakesEveryReaderStartAgain) {
  storage::v1::AccessPosition lost = result_.access().position();
  lost.set_revision(1'000'001);
  const AccessCommand late = Prepare(Token("a"));
  ASSERT_TRUE(SkipAccessRevisions(1'000'000, &batch_).ok());
  EXPECT_TRUE(Changes(lost).from_start());
  EXPECT_EQ(Apply(late), OutcomeCode::kSessionExpired);
  Change(User("other"));
  EXPECT_TRUE(Changes(lost).from_start());
  EXPECT_EQ(Changes(lost).entries_size(), 2);
}

}  // namespace
}  // namespace rasputin::range::meta
