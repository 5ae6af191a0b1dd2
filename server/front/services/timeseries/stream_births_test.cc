// Which first totals with an old start count in full.

#include "server/front/services/timeseries/stream_births.h"

#include <cstdint>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace rasputin::server {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

class StreamBirthsTest : public testing::Test {
 protected:
  // Returns the streams that count from zero.
  std::vector<uint64_t> Send(uint64_t minute, const std::vector<uint64_t>& streams,
                             uint64_t family = 1) {
    CellPortion portion;
    portion.exports.push_back({resource_, minute * 60'000});
    for (const uint64_t stream : streams) {
      portion.started.push_back({portion.cells.size(), family, resource_, proof_});
      storage::v1::RecordedCell& cell = portion.cells.emplace_back();
      cell.set_stream(stream);
      cell.set_time_ms(minute * 60'000);
      cell.set_may_be_counted(true);
    }
    births_.Judge(Instant(), collection_, &portion);
    std::vector<uint64_t> young;
    for (const auto& cell : portion.cells) {
      if (!cell.may_be_counted()) young.push_back(cell.stream());
    }
    return young;
  }

  StreamBirths births_;
  uint64_t collection_ = 100;
  uint64_t resource_ = 1;
  StartedPoint::Proof proof_ = StartedPoint::Proof::kFamily;
};

TEST_F(StreamBirthsTest, AStreamBesideKnownOnesIsYoungForAWhileAlsoInARetry) {
  EXPECT_THAT(Send(10, {1, 2}), IsEmpty());
  EXPECT_THAT(Send(11, {3, 1, 2}), ElementsAre(3));
  EXPECT_THAT(Send(11, {3, 1, 2}), ElementsAre(3));
  EXPECT_THAT(Send(10, {1, 2}), IsEmpty());
  EXPECT_THAT(Send(12, {3, 1, 2}), ElementsAre(3));
  EXPECT_THAT(Send(17, {3, 1, 2}), IsEmpty());
  EXPECT_THAT(Send(17, {1, 4}, /*family=*/2), IsEmpty());
}

TEST_F(StreamBirthsTest, AStreamInThePlaceOfAnotherIsNot) {
  Send(10, {1, 2});
  EXPECT_THAT(Send(11, {1, 3, 4}), IsEmpty());
  EXPECT_THAT(Send(12, {5, 6, 7, 8}), IsEmpty());
}

TEST_F(StreamBirthsTest, NorIsOneAfterAPartOfAnExportOrAfterAPause) {
  Send(10, {1, 2});
  EXPECT_THAT(Send(10, {3, 4}), IsEmpty());
  EXPECT_THAT(Send(11, {3, 4, 5, 6}), IsEmpty());
  EXPECT_THAT(Send(17, {3, 4, 5, 6, 7}), IsEmpty());
  collection_ = 200;
  EXPECT_THAT(Send(18, {3, 4, 5, 6, 7, 8}), IsEmpty());
}

TEST_F(StreamBirthsTest, InAnSdksHourAStreamIsYoungIfAnEarlierExportOfItsResourceLackedIt) {
  proof_ = StartedPoint::Proof::kResource;
  EXPECT_THAT(Send(10, {1}), IsEmpty());
  EXPECT_THAT(Send(10, {2}, /*family=*/2), IsEmpty());
  EXPECT_THAT(Send(11, {1}), IsEmpty());
  EXPECT_THAT(Send(11, {3}, /*family=*/3), ElementsAre(3));
  resource_ = 2;
  EXPECT_THAT(Send(12, {4}, /*family=*/4), IsEmpty());
}

TEST_F(StreamBirthsTest, ALatePartOfThatEarlierExportIsNotYoung) {
  proof_ = StartedPoint::Proof::kResource;
  Send(10, {1});
  EXPECT_THAT(Send(11, {2}, /*family=*/2), ElementsAre(2));
  EXPECT_THAT(Send(10, {2}, /*family=*/2), IsEmpty());
}

TEST_F(StreamBirthsTest, NothingMakesAStreamYoungWhosePastIsKnown) {
  proof_ = StartedPoint::Proof::kNone;
  Send(10, {1});
  EXPECT_THAT(Send(11, {1, 2}), IsEmpty());
}

}  // namespace
}  // namespace rasputin::server
