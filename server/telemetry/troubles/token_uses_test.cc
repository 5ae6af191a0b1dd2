// Tests which tokens are worth a warning.

#include "server/telemetry/troubles/token_uses.h"

#include "gtest/gtest.h"

namespace rasputin::server {
namespace {

bool Warns(int64_t life_days, int64_t used_on_day, int64_t today, const char* used_id = "id") {
  constexpr int64_t kDay = 86400;
  storage::v1::AccessBook book;
  type::v1::Token* token = book.add_tokens()->mutable_token();
  token->set_id("id");
  token->set_expires_at_seconds(life_days * kDay);
  TokenUses uses;
  uses.Note(used_id, used_on_day * kDay);
  return !uses.ListExpiring(Permissions(book), today * kDay).empty();
}

TEST(TokenUses, WarnsInTheLastTenthOfALifeAndAtMostTwoWeeksAhead) {
  EXPECT_FALSE(Warns(90, 80, 80));
  EXPECT_TRUE(Warns(90, 81, 81));
  EXPECT_TRUE(Warns(90, 75, 81)) << "a weekly job";
  EXPECT_FALSE(Warns(365, 350, 350));
  EXPECT_TRUE(Warns(365, 351, 351));
}

TEST(TokenUses, IsSilentAboutRotatedRevokedAndUnusedTokens) {
  EXPECT_FALSE(Warns(90, 70, 81));
  EXPECT_FALSE(Warns(90, 89, 89, "revoked"));
}

TEST(TokenUses, NamesAnExpiredTokenOnlyWhileItIsTried) {
  EXPECT_FALSE(Warns(90, 89, 90));
  EXPECT_TRUE(Warns(90, 91, 91));
  EXPECT_FALSE(Warns(90, 91, 92));
}

}  // namespace

}  // namespace rasputin::server
