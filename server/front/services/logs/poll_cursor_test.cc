// Tests how a cursor divides partitions, and what it makes of bytes that it did not write.

#include "server/front/services/logs/poll_cursor.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <numeric>
#include <string>
#include <vector>

namespace rasputin::server {
namespace {

TEST(PollCursor, HasFewSpansAndEndsEachWithItsRange) {
  std::vector<uint32_t> all(1024);
  std::iota(all.begin(), all.end(), 0);
  PollCursor cursor;
  cursor.Divide(all, [](uint32_t) { return 1; });
  EXPECT_EQ(cursor.spans.size(), 16u);
  cursor.Divide(all, [](uint32_t partition) { return partition < 10 ? 1 : 2; });
  EXPECT_EQ(cursor.spans.front().end, 10u);
  EXPECT_EQ(cursor.spans.back().end, 1024u);
  cursor.Divide({3, 4, 900}, [](uint32_t) { return 1; });
  EXPECT_EQ(cursor.spans.size(), 3u);
  EXPECT_EQ(cursor.claims, 3u);
}

TEST(PollCursor, IsDroppedIfItIsDamagedForeignOrOutOfBounds) {
  const PollCursor good{7, 2, 1, {{0, 1, 5}, {2, 4, 0}}};
  const std::string bytes = good.Encode("me");
  EXPECT_EQ(PollCursor::Decode(bytes, "me", 4).Encode("me"), bytes);
  const auto is_dropped = [](const std::string& encoded) {
    return PollCursor::Decode(encoded, "me", 4).Encode("") == PollCursor().Encode("");
  };
  for (size_t i = 0; i < bytes.size(); ++i) {
    std::string flipped = bytes;
    flipped[i] ^= 1;
    EXPECT_TRUE(is_dropped(flipped) && is_dropped(bytes.substr(0, i))) << i;
  }
  EXPECT_TRUE(is_dropped(good.Encode("you")));
  for (const PollCursor& forged :
       {PollCursor{7, 2, 4, {}}, PollCursor{7, 2, 0, {{0, 5, 0}}}, PollCursor{7, 2, 0, {{1, 1, 0}}},
        PollCursor{7, 2, 0, {{0, 2, 0}, {1, 3, 0}}}}) {
    EXPECT_TRUE(is_dropped(forged.Encode("me")));
  }
}

}  // namespace
}  // namespace rasputin::server
