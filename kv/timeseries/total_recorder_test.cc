// Checks the rules for running totals [C-21] [C-24], also after those of earlier releases [C-58].

#include "kv/timeseries/total_recorder.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/cord.h"
#include "absl/strings/string_view.h"
#include "api/timeseries/histogram.h"
#include "google/protobuf/text_format.h"
#include "gtest/gtest.h"
#include "kv/engine/testing/memory_engine.h"
#include "kv/history/row_reader.h"
#include "kv/timeseries/point_chain.h"
#include "kv/timeseries/receipt.h"
#include "kv/timeseries/series_commands.h"
#include "kv/timeseries/series_page.h"
#include "kv/timeseries/series_rows.h"
#include "rasputin/storage/v1/timeseries.pb.h"

namespace rasputin::kv {
namespace {

// One series, whose cells of 10 s last a minute. Those of a minute stay. The parameter says whether
// it is a histogram.
class DeclaredTest : public testing::TestWithParam<bool> {
 protected:
  using Cells = std::map<std::pair<uint64_t, int>, std::string>;
  // The nodes of this release have sent the commands.
  enum class Release : uint8_t { k040, k050, k060 };
  struct Export {
    uint64_t second;
    uint64_t total;
    uint64_t resource = 1;
  };

  DeclaredTest() {
    EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(
        "new_format: true packs: true series_max: 9 levels { interval_ms: 10000 keep_ms: 60000 "
        "buckets_joined: 1 } levels { interval_ms: 60000 buckets_joined: 1 }",
        &blank_));
  }

  template <typename Apply, typename Body>
  std::string Execute(Apply apply, const Body& body) {
    Command command;
    command.version = now_ms_ << 16;
    command.body = absl::Cord(body.SerializeAsString());
    const Outcome outcome = apply(scope_, command, &batch_).value();
    EXPECT_TRUE(outcome.code == OutcomeCode::kOk && batch_.Commit().ok());
    return std::string(outcome.response);
  }

  CellFate Deliver(storage::v1::RecordCommand command, storage::v1::RecordedCell cell) {
    command.set_keeps_points(release_ != Release::k040);
    command.set_by_identity(release_ == Release::k060);
    cell.set_series(series_);
    *command.add_cells() = std::move(cell);
    storage::v1::RecordResult result;
    EXPECT_TRUE(result.ParseFromString(Execute(ApplyRecord, command)));
    baselines_ += result.baselines_size();
    return FateAt(result.receipt(), 0);
  }

  storage::v1::RecordedCell CellOf(const Export& one) const {
    storage::v1::RunningTotal total = extras_;
    total.set_sum(static_cast<double>(one.total));
    if (GetParam()) {
      total.set_shape(storage::v1::RunningTotal::SHAPE_EXPLICIT);
      total.set_count(one.total);
      total.add_bounds(1);
      for (const uint64_t count : {one.total, uint64_t{0}}) total.add_counts(count);
    }
    storage::v1::RecordedCell cell;
    cell.set_time_ms(kStartMs + one.second * 1000);
    cell.set_stream(one.resource);
    cell.set_may_be_counted(!is_young_);
    cell.set_is_of_sdk(true);
    if (release_ != Release::k060) {
      total.set_lineage(sender_identity_);
    } else {
      cell.set_lineage(sender_identity_);
      if (has_instance_id_) cell.set_former_stream(one.resource);
      if (has_instance_id_) cell.set_stream(100);
    }
    cell.set_total(total.SerializeAsString());
    return cell;
  }

  // Returns a character for each point: `.` if it is recorded, `f` if fallen, `x` if left out.
  std::string Send(const std::vector<Export>& exports) {
    std::string fates;
    for (const Export& one : exports) {
      now_ms_ = std::max(now_ms_, kStartMs + one.second * 1000);
      const CellFate fate = Deliver(blank_, CellOf(one));
      fates += fate == CellFate::kRecorded ? '.' : fate == CellFate::kFallen ? 'f' : 'x';
    }
    return fates;
  }

  // The source has restarted after 1000, and then counts one in each second.
  std::string SendRestarted(uint64_t from_second, uint64_t to_second, uint64_t step = 60) {
    std::string fates;
    for (uint64_t second = from_second; second <= to_second; second += step)
      fates += Send({{second, second}});
    return fates;
  }

  void RollUp() {
    storage::v1::RollUpCommand roll_up;
    *roll_up.mutable_levels() = blank_.levels();
    roll_up.add_series(series_);
    roll_up.set_rows_max(100'000);
    roll_up.set_packs(true);
    Execute(ApplyRollUp, roll_up);
  }

  void DeleteAll() {
    storage::v1::DeleteSeriesCommand deletion;
    deletion.add_series(series_);
    deletion.set_rows_max(1000);
    Execute(ApplyDeleteSeries, deletion);
  }

  Cells Save() {
    Cells cells;
    const auto add = [&](absl::string_view key, const RowView& row) {
      const CellPlace place = PlaceOfCell(series_, key).value();
      cells[{place.start_ms, place.level}] = std::string(row.payload);
      return true;
    };
    EXPECT_TRUE(
        ForEachRow(scope_, CellKey(series_, 0, 0), CellsEnd(series_), now_ms_ << 16, batch_, add)
            .ok());
    return cells;
  }

  void Begin(Release release) {
    scope_ = {scope_.range_id + 1, scope_.collection_id + 1};
    release_ = release;
  }

  // Writes the cells in a random order. Returns how many were refused.
  int WriteBack(const Cells& cells, bool joins = false, bool fills = false) {
    storage::v1::RecordCommand command = blank_;
    command.set_replace(true);
    command.set_keeps_samples(joins);
    command.set_keeps_recorded(fills);
    std::vector<std::pair<std::pair<uint64_t, int>, std::string>> all(cells.begin(), cells.end());
    std::shuffle(all.begin(), all.end(), random_);
    int refused = 0;
    for (const auto& [place, bytes] : all) {
      storage::v1::RecordedCell cell;
      cell.set_time_ms(place.first);
      cell.set_level(place.second);
      cell.set_histogram(bytes);
      refused += Deliver(command, cell) != CellFate::kRecorded;
    }
    return refused;
  }

  void Restore() {
    const Cells saved = Save();
    Begin(Release::k060);
    EXPECT_EQ(WriteBack(saved, /*joins=*/random_() % 2 == 0), 0);
  }

  // Runs the scenario with and without a restore in its upgrade, and an instance id.
  template <typename Scenario>
  void ForEachUpgrade(Release from, Scenario scenario) {
    for (int variant = 0; variant < 4; ++variant) {
      SCOPED_TRACE(variant);
      Begin(from);
      now_ms_ = kStartMs;
      baselines_ = 0;
      has_instance_id_ = variant % 2 == 1;
      scenario([&] {
        release_ = Release::k060;
        if (variant >= 2) Restore();
      });
    }
  }

  // A query and the cells, as other readers take them, must agree.
  double Sum() {
    double sum = 0;
    for (const auto& [place, bytes] : Save()) {
      api::Histogram cell;
      EXPECT_TRUE(HasSoundPoints(bytes) && cell.AddEncoded(bytes) && CountPoints(&cell));
      sum += cell.summary().sum;
    }
    storage::v1::TimeseriesRead read;
    read.set_kind(storage::v1::TimeseriesRead::KIND_POINTS);
    *read.mutable_levels() = blank_.levels();
    read.set_steps_max(1'000'000);
    storage::v1::TimeseriesPage page;
    const auto outcome = ReadSeriesPage(scope_, absl::Cord(read.SerializeAsString()), engine_);
    EXPECT_TRUE(page.ParseFromString(std::string(outcome.value().response)));
    api::Histogram values;
    for (const auto& row : page.rows()) EXPECT_TRUE(values.AddValues(row.histogram()));
    EXPECT_EQ(values.summary().sum, sum);
    return sum;
  }

  // Other streams take all room in the cell of this second, with totals of 0.
  void FillCell(uint64_t second) {
    now_ms_ = std::max(now_ms_, kStartMs + second * 1000);
    uint64_t stream = 1000;
    for (const size_t bytes : {30'000, 2000, 100, 1}) {
      storage::v1::RunningTotal total;
      total.set_sum(0);
      if (GetParam()) total.set_shape(storage::v1::RunningTotal::SHAPE_EXPONENTIAL);
      total.set_native(std::string(bytes, 'x'));
      storage::v1::RecordedCell cell;
      cell.set_time_ms(kStartMs + second * 1000);
      cell.set_total(total.SerializeAsString());
      do {
        cell.set_stream(++stream + 1000 * second);
      } while (Deliver(blank_, cell) == CellFate::kRecorded);
    }
  }

  static constexpr uint64_t kStartMs = 1'700'000'040'000;
  const std::string series_{"hits\0\1\0\1", 8};
  MemoryEngine engine_;
  IndexedBatch batch_{&engine_};
  RangeScope scope_{/*range_id=*/5, /*collection_id=*/11};
  storage::v1::RecordCommand blank_;
  storage::v1::RunningTotal extras_;
  std::mt19937 random_;
  uint64_t now_ms_ = kStartMs;
  Release release_ = Release::k060;
  uint32_t sender_identity_ = 5;
  bool is_young_ = true;
  bool has_instance_id_ = false;
  int baselines_ = 0;
};
INSTANTIATE_TEST_SUITE_P(Kinds, DeclaredTest, testing::Bool());

TEST_P(DeclaredTest, StreamsWithOneStartCountApartEvenInStep) {
  EXPECT_EQ(Send({{1, 10, 1}, {2, 10, 2}, {11, 20, 1}, {12, 20, 2}}), "....");
  EXPECT_EQ(Sum(), 40);
}

TEST_P(DeclaredTest, AGreaterTotalForAStoredTimeCountsAndALowerOneHasFallen) {
  EXPECT_EQ(Send({{1, 5}, {1, 7}, {1, 5}, {1, 7}, {1, 4}, {1, 6}, {2, 9}, {1, 10}}), "....ff.f");
  EXPECT_EQ(Sum(), 9);
}

TEST_P(DeclaredTest, ATotalMustLieBetweenItsNeighbours) {
  EXPECT_EQ(Send({{10, 100}, {20, 0}, {30, 300}, {15, 99}, {15, 301}, {5, 101}}), ".f.fff");
  EXPECT_EQ(Send({{15, 100}, {25, 300}, {5, 100}}), "...");
  EXPECT_EQ(Sum(), 300);
}

TEST_P(DeclaredTest, ABucketThatFallsIsAFallAlthoughTheCountRises) {
  const auto send = [this](uint64_t second, uint64_t low, uint64_t high) {
    storage::v1::RunningTotal total;
    total.set_shape(storage::v1::RunningTotal::SHAPE_EXPLICIT);
    total.set_count(low + high);
    total.add_bounds(1);
    for (const uint64_t count : {low, high}) total.add_counts(count);
    storage::v1::RecordedCell cell = CellOf({second, 0});
    cell.set_total(total.SerializeAsString());
    return Deliver(blank_, cell);
  };
  EXPECT_EQ(send(1, 5, 5), CellFate::kRecorded);
  EXPECT_EQ(send(2, 4, 50), CellFate::kFallen);
  EXPECT_EQ(send(2, 5, 50), CellFate::kRecorded);
}

TEST_P(DeclaredTest, ForkedWorkersCountAsTheirHighestDoesAlsoAcrossAnOutage) {
  for (const uint64_t minute : {1, 2, 3, 4, 5, 6, 7, 60, 61, 62, 63, 64, 65, 66}) {
    const uint64_t at = 60 * minute;
    EXPECT_EQ(Send({{at, 1}, {at + 1, 10 * minute}, {at + 2, 5 * minute}, {at + 3, 1}}),
              minute == 1 ? "..ff" : "f.ff");
  }
  EXPECT_EQ(Sum(), 660);
}

TEST_P(DeclaredTest, AFallThatLastsFiveMinutesBecomesABaseline) {
  Send({{1, 1000}});
  EXPECT_EQ(SendRestarted(60, 300), "fffff");
  EXPECT_EQ(Send({{359, 359}, {359, 359}, {90, 90}}), "fff");
  EXPECT_EQ(Sum(), 1000);
  EXPECT_EQ(SendRestarted(360, 420), "..");
  EXPECT_EQ(Sum(), 1000 + 420 - 60);
  // Late points fit in on either side of the baseline, which never adds anything.
  EXPECT_EQ(Send({{60, 60}, {120, 120}, {30, 1010}, {40, 40}, {130, 1020}}), "...ff");
  EXPECT_EQ(Sum(), 1010 + 420 - 60);
  now_ms_ += 3'600'000;
  RollUp();
  Restore();
  EXPECT_EQ(Send({{50, 1015}, {61, 61}, {480, 480}}), "...");
  EXPECT_EQ(Sum(), 1015 + 480 - 60);
}

TEST_P(DeclaredTest, ALaterPointMakesAFallBeginAgainButALateOneDoesNot) {
  Send({{1, 900}, {5, 1000}});
  EXPECT_EQ(SendRestarted(60, 300), "fffff");
  EXPECT_EQ(Send({{301, 1000}}), ".");
  EXPECT_EQ(SendRestarted(360, 600), "fffff");
  EXPECT_EQ(Send({{3, 950}, {660, 660}}), "..");
  EXPECT_EQ(Sum(), 1000 + 660 - 360);
}

TEST_P(DeclaredTest, ASlowSenderGetsItsBaselineToo) {
  Send({{1, 100'000}});
  EXPECT_EQ(SendRestarted(3600, 4 * 3600, 3600), "fff.");
  EXPECT_EQ(Sum(), 100'000 + 3 * 3600);
}

TEST_P(DeclaredTest, AFallBelowTheNewBaselineBeginsAgain) {
  Send({{1, 1000}});
  EXPECT_EQ(SendRestarted(60, 300), "fffff");
  EXPECT_EQ(Send({{360, 3}, {420, 70}}), "f.");
  EXPECT_EQ(Sum(), 1000 + 70 - 60);
}

TEST_P(DeclaredTest, AFallIsKeptInARowAndBesideTheLargestTotal) {
  const auto send = [this](uint64_t second, uint64_t sum) {
    storage::v1::RecordedCell cell = CellOf({second, sum});
    storage::v1::RunningTotal padding;
    for (int i = 0; i < 3000; ++i) padding.add_bounds(2 + i);
    for (int i = 0; i < 3000; ++i) padding.add_counts(0);
    cell.mutable_total()->append(padding.SerializeAsString());
    now_ms_ = kStartMs + second * 1000;
    return Deliver(blank_, cell);
  };
  EXPECT_EQ(send(1, 1000), CellFate::kRecorded);
  for (uint64_t second = 60; second < 360; second += 60) {
    EXPECT_EQ(send(second, second), CellFate::kFallen);
    Send({{second, 0, /*resource=*/second}});  // Its last point takes the place in the head.
    RollUp();
  }
  EXPECT_EQ(send(360, 360), CellFate::kRecorded);
  EXPECT_EQ(Sum(), 1300);
}

TEST_P(DeclaredTest, AFallOutlastsADeletionAndGoesWithItsSeries) {
  blank_.mutable_levels(1)->set_keep_ms(120'000);
  Send({{1, 1000}});
  EXPECT_EQ(SendRestarted(60, 120), "ff");
  DeleteAll();
  EXPECT_EQ(Send({{1, 1000}}), "x");
  EXPECT_EQ(SendRestarted(180, 360), "fff.");
  EXPECT_EQ(Send({{361, 0}}), "f");
  EXPECT_EQ(Sum(), 300);
  now_ms_ += 3'600'000;
  RollUp();
  const auto fail = [](absl::string_view, const RowView&) {
    ADD_FAILURE() << "a row is left";
    return true;
  };
  EXPECT_TRUE(ForEachRow(scope_, series_, SeriesEnd(series_), now_ms_ << 16, batch_, fail).ok());
}

TEST_P(DeclaredTest, WithoutAStartTimeAFallIsAResetUnlessItComesLate) {
  sender_identity_ = 0;
  EXPECT_EQ(Send({{10, 100}, {20, 5}, {20, 4}, {40, 50}, {30, 1}}), "....x");
  EXPECT_EQ(Sum(), 150);
}

TEST_P(DeclaredTest, ANativeHistogramMayBringAResetLate) {
  sender_identity_ = 0;
  extras_.set_native("layout");
  EXPECT_EQ(Send({{10, 100}, {30, 150}, {20, 5}, {20, 6}}), "....");
  EXPECT_EQ(Sum(), 250);
}

TEST_P(DeclaredTest, AnOlderPointTakesAFirstTotalBackUnlessTheStreamHadJustBegun) {
  extras_.set_born_after_ms(kStartMs + 2000);
  Send({{5, 700}});
  extras_.Clear();
  is_young_ = false;
  Send({{3, 680}});
  EXPECT_EQ(std::pair(Sum(), baselines_), std::pair(700.0, 0));
  Send({{1, 600}});
  EXPECT_EQ(std::pair(Sum(), baselines_), std::pair(100.0, 1));
}

TEST_P(DeclaredTest, AFullCellCountsNoFallAndNoLatePointAgain) {
  Send({{1, 100}});
  FillCell(20);
  EXPECT_EQ(Send({{21, 5}, {22, 200}, {23, 7}, {24, 210}}), "f.f.");
  EXPECT_EQ(Send({{5, 150}, {23, 205}, {6, 3}}), "..f");
  EXPECT_EQ(Sum(), 210);
  Restore();
  EXPECT_EQ(Send({{31, 220}}), ".");
  EXPECT_EQ(Sum(), 220);
}

TEST_P(DeclaredTest, ALastingFallNeedsNoRoomInItsCells) {
  Send({{1, 1000}});
  FillCell(60);
  EXPECT_EQ(SendRestarted(60, 300), "fffff");
  FillCell(360);
  EXPECT_EQ(SendRestarted(360, 420), "..");
  EXPECT_EQ(Sum(), 1000 + 420 - 60);
}

TEST_P(DeclaredTest, RisingTotalsAreExactInAnyOrderThroughRollUpsAndRestores) {
  for (uint32_t seed = 0; seed < 100; ++seed) {
    Begin(Release::k060);
    random_.seed(seed);
    now_ms_ = kStartMs;
    std::vector<Export> exports;
    uint64_t wanted = 0;
    for (const uint64_t resource : {1, 2}) {
      uint64_t total = 0;
      for (uint64_t second = 1; second < 400; second += 1 + random_() % 40) {
        total += random_() % 9;
        exports.insert(exports.end(), 1 + random_() % 2, {second, total, resource});
      }
      wanted += total;
    }
    std::shuffle(exports.begin(), exports.end(), random_);
    for (const Export& one : exports) {
      ASSERT_EQ(Send({one}), ".") << seed;
      if (random_() % 8 == 0) RollUp();
      if (random_() % 16 == 0) Restore();
    }
    ASSERT_EQ(Sum(), wanted) << seed;
  }
}

TEST_P(DeclaredTest, ARestoreThatRepeatsARollUpKeepsANewBaseline) {
  for (uint32_t seed = 0; seed < 20; ++seed) {
    Begin(Release::k060);
    random_.seed(seed);
    now_ms_ = kStartMs;
    Send({{1, 1000}, {61, 1010}});
    SendRestarted(62, 362, 30);
    const Cells base = Save();
    Send({{363, 363}, {63, 63}, {30, 1005}, {500, 500}});
    RollUp();
    Cells changes = Save();
    for (const auto& [place, bytes] : base) changes.try_emplace(place, "");
    Begin(Release::k060);
    EXPECT_EQ(WriteBack(base, /*joins=*/true), 0);
    EXPECT_EQ(WriteBack(changes, /*joins=*/true), 0);
    EXPECT_EQ(Send({{510, 510}}), ".");
    EXPECT_EQ(Sum(), 1010 + 510 - 62) << seed;
  }
}

TEST_P(DeclaredTest, AReplacedCellKeepsItsSamplesOnlyIfItIsJoined) {
  const auto write = [this](uint64_t offset_ms, bool joins) {
    api::Histogram cell;
    cell.AddPacked({api::Sample{kStartMs + offset_ms, 0}});
    EXPECT_EQ(WriteBack({{{kStartMs, 1}, cell.Encode()}}, joins), 0);
    cell.Clear();
    EXPECT_TRUE(cell.AddEncoded(Save().begin()->second));
    return cell.samples().size();
  };
  EXPECT_EQ(write(1, /*joins=*/true), 1u);
  EXPECT_EQ(write(2, /*joins=*/true), 2u);
  EXPECT_EQ(write(3, /*joins=*/false), 1u);
}

TEST_P(DeclaredTest, AStreamOfAnEarlierReleaseGoesOn) {
  for (const Release from : {Release::k040, Release::k050}) {
    ForEachUpgrade(from, [this](auto upgrade) {
      Send({{10, 100}, {20, 200}});
      upgrade();
      EXPECT_EQ(Send({{30, 5}, {50, 500}, {40, 400}}), "f..");
      Send({{20, 200}, {15, 150}, {5, 50}});
      EXPECT_EQ(std::pair(Sum(), baselines_), std::pair(500.0, 0));
      // Now the copies are too old to be taken for those of deleted points.
      now_ms_ += 48 * 3'600'000;
      RollUp();
      Restore();
      Send({{20, 200}, {15, 150}, {5, 50}, {60, 600}});
      EXPECT_EQ(Sum(), 600);
    });
  }
}

TEST_P(DeclaredTest, AStreamThatAnotherHasFollowedBeginsWithABaseline) {
  for (const Release from : {Release::k040, Release::k050}) {
    ForEachUpgrade(from, [this](auto upgrade) {
      Send({{10, 100, 1}, {20, 200, 2}});
      upgrade();
      Send({{15, 150, 1}});
      EXPECT_EQ(Send({{30, 300, 1}, {40, 400, 1}}), "..");
      Send({{15, 150, 1}, {17, 170, 1}});
      now_ms_ += 3'600'000;
      RollUp();
      EXPECT_EQ(std::pair(Sum(), baselines_), std::pair(200.0 + 100, 1));
    });
  }
}

TEST_P(DeclaredTest, AStreamGoesOnFromASharedChainToWhichItHasReturned) {
  ForEachUpgrade(Release::k040, [this](auto upgrade) {
    Send({{1, 10, 1}});
    release_ = Release::k050;
    Send({{2, 20, 1}, {3, 30, 2}, {5, 50, 1}});
    upgrade();
    EXPECT_EQ(Send({{4, 40, 1}, {7, 70, 1}, {6, 60, 1}}), "x..");
    EXPECT_EQ(Sum(), 70);
  });
}

TEST_P(DeclaredTest, ANewStreamOfASharedChainsLineageBeginsWithABaseline) {
  ForEachUpgrade(Release::k050, [this](auto upgrade) {
    Send({{10, 100, 1}});
    upgrade();
    EXPECT_EQ(Send({{10, 100, 2}, {20, 200, 2}, {30, 300, 2}}), "x..");
    EXPECT_EQ(Sum(), 200);
  });
}

TEST_P(DeclaredTest, WritersThatWereCountedApartGoOnFromTheirOwnLastPoints) {
  for (const Release from : {Release::k040, Release::k050}) {
    ForEachUpgrade(from, [this](auto upgrade) {
      Send({{1, 9000, 2}, {2, 10, 1}, {3, 9001, 2}, {4, 11, 1}});
      upgrade();
      EXPECT_EQ(Send({{5, 12, 1}, {6, 9005, 2}, {7, 13, 1}, {8, 9007, 2}}), "....");
      EXPECT_EQ(Sum(), 9020);
    });
  }
}

TEST_P(DeclaredTest, AFallBelowTheLastPointOfAnEarlierReleaseBecomesABaselineToo) {
  for (const Release from : {Release::k040, Release::k050}) {
    ForEachUpgrade(from, [this](auto upgrade) {
      Send({{1, 1000}});
      upgrade();
      EXPECT_EQ(SendRestarted(60, 420), "fffff..");
      EXPECT_EQ(Sum(), 1000 + 420 - 60);
    });
  }
}

TEST_P(DeclaredTest, AStoredFallStaysAReset) {
  ForEachUpgrade(Release::k050, [this](auto upgrade) {
    Send({{10, 100}, {20, 5}});
    upgrade();
    Send({{30, 8}});
    EXPECT_EQ(Sum(), 108);
  });
}

TEST_P(DeclaredTest, ANodeThatHasMissedTheUpgradeCountsNothingTwice) {
  for (const bool has_past : {false, true}) {
    ForEachUpgrade(Release::k050, [&](auto upgrade) {
      if (has_past) Send({{10, 100}});
      release_ = Release::k060;
      Send({{20, 200}});
      upgrade();
      RollUp();
      release_ = Release::k050;
      EXPECT_EQ(Send({{30, 300}}), "x");
      sender_identity_ = 0;
      EXPECT_EQ(Send({{30, 7, 9}}), ".");
      sender_identity_ = 5;
      release_ = Release::k060;
      Send({{40, 400}});
      EXPECT_EQ(Sum(), 407);
    });
  }
}

TEST_P(DeclaredTest, JoinedCellsGiveALiveFirstPointItsPredecessor) {
  for (const bool fills : {false, true}) {
    Begin(Release::k060);
    Send({{10, 100}, {20, 200}});
    const Cells saved = Save();
    Begin(Release::k060);
    Send({{30, 300}});
    EXPECT_EQ(WriteBack(saved, /*joins=*/true, fills), 0);
    EXPECT_EQ(Sum(), 300);
  }
}

TEST_P(DeclaredTest, AFillLeavesOutOldTotalsThatALiveStreamMayHaveCounted) {
  has_instance_id_ = true;
  for (const bool counts_from_zero : {false, true}) {
    Begin(Release::k050);
    is_young_ = true;
    Send({{10, 100}, {20, 200}});
    const Cells saved = Save();
    Begin(Release::k060);
    is_young_ = counts_from_zero;
    Send({{30, 300}, {40, 400}});
    EXPECT_EQ(WriteBack(saved, /*joins=*/true, /*fills=*/true) > 0, counts_from_zero);
    Send({{50, 500}});
    EXPECT_EQ(Sum(), counts_from_zero ? 500 : 400);
  }
}

TEST(StreamLastPoints, AFallComesBackAndNoShortenedOneIsRead) {
  SeriesHead head;
  head.oldest_ms[0] = head.newest_ms = 1000;
  head.is_by_identity = true;
  head.last_point = {1, 2, "total", StreamFall{3, 4, 5, "lower"}};
  const SeriesHead copy = SeriesHead::Decode(head.Encode()).value();
  EXPECT_TRUE(copy.is_by_identity && copy.last_point.total == "total");
  EXPECT_EQ(copy.Encode(), head.Encode());
  std::string bytes;
  head.last_point.AppendTo(&bytes);
  for (size_t size = 0; size < bytes.size() - head.last_point.total.size(); ++size)
    EXPECT_FALSE(StreamLastPoint::Decode(bytes.substr(0, size)).has_value()) << size;
}

}  // namespace
}  // namespace rasputin::kv
