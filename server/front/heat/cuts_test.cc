// Tests where groups of pieces begin.

#include "server/front/heat/cuts.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <random>
#include <vector>

namespace rasputin::server::heat_map {
namespace {

using ::testing::ElementsAre;

TEST(ChooseCuts, FewPiecesStayApart) {
  EXPECT_THAT(ChooseCuts(std::vector<Piece>(3), 3), ElementsAre(0, 1, 2));
  EXPECT_THAT(ChooseCuts({}, 3), ElementsAre());
}

TEST(ChooseCuts, ContrastsThatAreAlikeGiveEvenGroups) {
  std::vector<Piece> pieces(100, {1, 5});
  pieces[3].contrast = 6;
  EXPECT_THAT(ChooseCuts(pieces, 4), ElementsAre(0, 25, 50, 75));
}

TEST(ChooseCuts, AnOutstandingPieceIsAGroup) {
  std::vector<Piece> pieces(100, {1, 1});
  pieces[20].contrast = pieces[21].contrast = 3;
  EXPECT_THAT(ChooseCuts(pieces, 4), ElementsAre(0, 20, 21, 61));
}

TEST(ChooseCuts, KeepsDemandsAndTheLimitForAnyPieces) {
  std::mt19937 random(1);
  for (int round = 0; round < 2000; ++round) {
    std::vector<Piece> pieces(1 + random() % 40);
    const size_t groups_max = 1 + random() % 20;
    std::vector<size_t> demanded = {0};
    for (size_t i = 0; i < pieces.size(); ++i) {
      pieces[i].mass = random() % 3 == 0 ? 0 : 1 << random() % 12;
      pieces[i].contrast = random() % 3 == 0 ? 0 : 1 << random() % 12;
      pieces[i].begins_group = i > 0 && demanded.size() < groups_max && random() % 8 == 0;
      if (pieces[i].begins_group) demanded.push_back(i);
    }
    const std::vector<size_t> cuts = ChooseCuts(pieces, groups_max);
    ASSERT_LE(cuts.size(), groups_max);
    ASSERT_LT(cuts.back(), pieces.size());
    for (size_t i = 1; i < cuts.size(); ++i) ASSERT_LT(cuts[i - 1], cuts[i]);
    ASSERT_TRUE(std::includes(cuts.begin(), cuts.end(), demanded.begin(), demanded.end()));
  }
}

}  // namespace
}  // namespace rasputin::server::heat_map
