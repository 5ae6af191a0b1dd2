// Checks that the streams of one sender identity count either as one sender, or each on its
// own [C-58].

#include "kv/timeseries/replay_totals.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "api/timeseries/histogram.h"
#include "google/protobuf/text_format.h"
#include "gtest/gtest.h"
#include "kv/engine/testing/memory_engine.h"
#include "kv/history/row_reader.h"
#include "kv/timeseries/point_chain.h"
#include "kv/timeseries/selected_series.h"
#include "kv/timeseries/series_deletion.h"
#include "kv/timeseries/series_editor.h"
#include "kv/timeseries/series_roll_up.h"
#include "kv/timeseries/series_rows.h"
#include "rasputin/storage/v1/timeseries.pb.h"

namespace rasputin::kv {
namespace {

struct Sent {
  uint64_t stream;
  uint64_t second;
  double total;
};

// One series, whose cells of 10 s last a minute. Those of a minute stay.
class SharedChainTest : public testing::Test {
 protected:
  using Cells = std::map<std::pair<uint64_t, int>, std::string>;

  SharedChainTest() {
    EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(
        "new_format: true series_max: 9 levels { interval_ms: 10000 keep_ms: 60000 "
        "buckets_joined: 1 } levels { interval_ms: 60000 buckets_joined: 1 }",
        &command_));
  }

  template <typename Edit>
  void WithRows(Edit edit) {
    {
      SelectedSeries rows(scope_, now_ms_ << 16, command_.levels(),
                          keeps_points_ ? SeriesFormat::kPoints : SeriesFormat::kPacked, &batch_);
      rows.Select(series_);
      edit(&rows);
      EXPECT_TRUE(rows.Finish().ok());
    }
    EXPECT_TRUE(batch_.Commit().ok());
  }

  template <typename Edit>
  void WithEditor(Edit edit) {
    WithRows([&](SelectedSeries* rows) {
      SeriesEditor editor(rows);
      edit(&editor);
    });
  }

  // Sends one command, and returns how many points were refused.
  int SendTogether(const std::vector<Sent>& points) {
    int refused = 0;
    for (const Sent& one : points) now_ms_ = std::max(now_ms_, kStartMs + one.second * 1000);
    std::vector<storage::v1::RecordedCell> cells;
    for (const Sent& one : points) {
      storage::v1::RunningTotal total;
      total.set_sum(one.total);
      total.set_lineage(kSenderIdentity);
      if (is_histogram_) {
        total.set_shape(storage::v1::RunningTotal::SHAPE_EXPLICIT);
        total.set_count(static_cast<uint64_t>(one.total));
        total.add_counts(total.count());
      }
      storage::v1::RecordedCell& cell = cells.emplace_back();
      cell.set_series(series_);
      cell.set_time_ms(kStartMs + one.second * 1000);
      cell.set_stream(one.stream);
      cell.set_total(total.SerializeAsString());
      cell.set_may_be_counted(!is_young_);
      cell.set_is_of_sdk(is_of_sdk_);
    }
    WithEditor([&](SeriesEditor* editor) {
      for (const auto& cell : cells)
        refused += editor->Record(command_, cell) != CellFate::kRecorded;
    });
    return refused;
  }

  int Send(const std::vector<Sent>& points) {
    int refused = 0;
    for (const Sent& one : points) refused += SendTogether({one});
    return refused;
  }

  void RollUp() {
    WithRows([&](SelectedSeries* rows) {
      int64_t rows_left = 100'000;
      storage::v1::RollUpResult result;
      SeriesRollUp(rows, ~uint64_t{0}).Run(&rows_left, &result);
    });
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

  void LoseAll() { scope_ = {scope_.range_id + 1, scope_.collection_id + 1}; }

  // Returns how many cells were refused.
  int WriteBack(const Cells& cells, bool fills) {
    storage::v1::RecordCommand command = command_;
    command.set_replace(true);
    command.set_keeps_samples(fills);
    command.set_keeps_recorded(fills);
    int refused = 0;
    for (const auto& [place, bytes] : cells) {
      storage::v1::RecordedCell cell;
      cell.set_series(series_);
      cell.set_time_ms(place.first);
      cell.set_level(place.second);
      cell.set_histogram(bytes);
      WithEditor([&](SeriesEditor* editor) {
        refused += editor->Record(command, cell) != CellFate::kRecorded;
      });
    }
    return refused;
  }

  double Sum() {
    double sum = 0;
    for (const auto& [place, bytes] : Save()) {
      api::Histogram cell;
      EXPECT_TRUE(HasSoundPoints(bytes) && cell.AddEncoded(bytes) && CountPoints(&cell));
      sum += cell.summary().sum;
    }
    return sum;
  }

  // This is OTLP's reading, in which each resource is a sender.
  double SumOfStreams(const std::vector<Sent>& points) const {
    std::map<uint64_t, std::pair<double, double>> spans;
    for (const Sent& one : points) {
      auto& [low, high] = spans.try_emplace(one.stream, one.total, one.total).first->second;
      low = std::min(low, one.total);
      high = std::max(high, one.total);
    }
    double sum = 0;
    for (const auto& [stream, span] : spans) sum += span.second - (is_young_ ? 0 : span.first);
    return sum;
  }

  double SumOfOne(std::vector<Sent> points) const {
    for (Sent& one : points) one.stream = 1;
    return SumOfStreams(points);
  }

  static bool RisesAsOne(const std::vector<Sent>& points) {
    return std::ranges::all_of(points, [&](const Sent& a) {
      return std::ranges::none_of(
          points, [&](const Sent& b) { return a.second <= b.second && a.total > b.total; });
    });
  }

  static std::string Text(const std::vector<Sent>& points) {
    std::string text;
    for (const Sent& one : points)
      absl::StrAppend(&text, " ", one.stream, "@", one.second, "=", one.total);
    return text;
  }

  void BeginScenario(uint32_t seed) {
    LoseAll();
    random_.seed(seed);
    now_ms_ = kStartMs;
    is_young_ = seed % 2 == 0;
    is_histogram_ = seed % 3 == 0;
  }

  // The senders export every ten seconds, and some are idle or nearly in step.
  std::vector<Sent> MakeSenders(uint64_t seconds) {
    std::vector<Sent> points;
    for (uint64_t stream = 2 + random_() % 3; stream > 0; --stream) {
      const uint64_t rate = std::vector<uint64_t>{0, 3, 40}[random_() % 3];
      auto total = static_cast<double>(random_() % 2 == 0 ? random_() % 4 : random_() % 9000);
      for (uint64_t second = 1 + random_() % 25; second < seconds; second += 10) {
        total += static_cast<double>(random_() % (rate + 1));
        points.push_back({stream, second, total});
      }
    }
    std::ranges::stable_sort(points, {}, &Sent::second);
    return points;
  }

  // Delays and repeats some points. Returns those that were not refused.
  std::vector<Sent> SendInDisorder(std::vector<Sent> points, bool rolls_up) {
    for (size_t left = random_() % (points.size() + 1); left > 0; --left) {
      const size_t from = random_() % points.size();
      const Sent one = points[from];
      const size_t to = std::min<size_t>(from + 1 + random_() % 12, points.size());
      points.insert(points.begin() + static_cast<ptrdiff_t>(to), one);
      if (random_() % 2 == 0) points.erase(points.begin() + static_cast<ptrdiff_t>(from));
    }
    std::erase_if(points, [&](const Sent& one) {
      if (rolls_up && random_() % 16 == 0) RollUp();
      return SendTogether({one}) != 0;
    });
    return points;
  }

  static constexpr uint64_t kStartMs = 1'700'000'040'000;
  static constexpr uint32_t kSenderIdentity = 5;
  const std::string series_{"hits\0\1\0\1", 8};
  MemoryEngine engine_;
  IndexedBatch batch_{&engine_};
  RangeScope scope_{/*range_id=*/5, /*collection_id=*/11};
  storage::v1::RecordCommand command_;
  std::mt19937 random_;
  uint64_t now_ms_ = kStartMs;
  bool keeps_points_ = true;
  bool is_young_ = false;
  bool is_histogram_ = false;
  bool is_of_sdk_ = true;
};

TEST_F(SharedChainTest, SeveralSendersGetTheSumOfTheirStreamsOnceTheirTotalsContradict) {
  size_t sent = 0;
  size_t taken = 0;
  for (uint32_t seed = 0; seed < 1500; ++seed) {
    BeginScenario(seed);
    const std::vector<Sent> points = MakeSenders(150);
    const std::vector<Sent> stored = SendInDisorder(points, /*rolls_up=*/true);
    ASSERT_EQ(Sum(), RisesAsOne(stored) ? SumOfOne(stored) : SumOfStreams(stored)) << seed;
    sent += points.size();
    taken += std::ranges::count_if(points, [&stored](const Sent& one) {
      return std::ranges::any_of(stored, [&one](const Sent& other) {
        return other.stream == one.stream && other.second == one.second;
      });
    });
  }
  EXPECT_GT(taken, sent / 100 * 99);
}

TEST_F(SharedChainTest, OneSenderBehindGatewaysCountsOnceInAnyOrder) {
  for (uint32_t seed = 0; seed < 300; ++seed) {
    BeginScenario(seed);
    std::vector<Sent> points;
    double total = 100;
    for (uint64_t second = 1; second < 150; second += 1 + random_() % 10) {
      total += static_cast<double>(random_() % 5);
      for (uint32_t copies = 1 + random_() % 4 / 3; copies > 0; --copies)
        points.push_back({1 + random_() % 3, second, total});
    }
    const std::vector<Sent> stored = SendInDisorder(points, /*rolls_up=*/true);
    ASSERT_GE(stored.size(), points.size()) << seed;
    ASSERT_EQ(Sum(), SumOfOne(points)) << seed;
  }
}

TEST_F(SharedChainTest, ARestoreOrAFillLeavesTheSumAsIfNothingHadBeenLost) {
  size_t incomplete = 0;
  for (uint32_t seed = 0; seed < 1500; ++seed) {
    BeginScenario(seed);
    const std::vector<Sent> points = MakeSenders(200);
    const uint64_t lost_at = 20 + random_() % 60;
    const uint64_t filled_at = lost_at + (seed % 5 == 0 ? 0 : random_() % 60);
    std::vector<Sent> stored;
    const auto send = [&](uint64_t from, uint64_t to) {
      for (const Sent& one : points) {
        if (one.second >= from && one.second < to && Send({one}) == 0) stored.push_back(one);
      }
    };
    // A continuous backup has earlier states of the cells too.
    send(0, lost_at / 2);
    const Cells base = Save();
    send(lost_at / 2, lost_at);
    const Cells changed = Save();
    LoseAll();
    send(lost_at, filled_at);
    const bool fills = seed % 5 != 0;
    // A cell may be refused if it has live points too, or the first step between two senders.
    if (const int refused = WriteBack(base, fills) + WriteBack(changed, fills); refused != 0) {
      EXPECT_TRUE(fills && refused <= 4) << seed;
      ++incomplete;
      continue;
    }
    send(filled_at, 200);
    EXPECT_EQ(Sum(), RisesAsOne(stored) ? SumOfOne(stored) : SumOfStreams(stored))
        << seed << ": lost at " << lost_at << ", filled at " << filled_at << "," << Text(stored);
  }
  EXPECT_LT(incomplete, 75u);
}

TEST_F(SharedChainTest, AFillCountsOneSenderOnceWhateverWasSavedAndWhateverComesLate) {
  size_t exact = 0;
  for (uint32_t seed = 0; seed < 1200; ++seed) {
    BeginScenario(seed);
    std::vector<Sent> points;
    double total = 100;
    for (uint64_t second = 1; second < 300; second += 5 + random_() % 20) {
      total += static_cast<double>(random_() % 9);
      points.push_back({1 + random_() % (1 + seed % 7 / 2), second, total});
    }
    const auto lost_at = points.begin() + 2 + static_cast<ptrdiff_t>(random_() % 5);
    std::vector<Sent> before(points.begin(), lost_at);
    const auto filled_at = lost_at + static_cast<ptrdiff_t>(random_() % 4);
    std::vector<Sent> since(lost_at, filled_at);
    if (random_() % 2 == 0) {
      const auto late = before.begin() + static_cast<ptrdiff_t>(random_() % before.size());
      since.insert(since.begin(), *late);
      if (random_() % 2 == 0) before.erase(late);
    }
    const size_t upgraded_at = random_() % 2 == 0 ? 0 : random_() % (before.size() + 1);
    for (size_t i = 0; i < before.size(); ++i) {
      keeps_points_ = i >= upgraded_at;
      Send({before[i]});
    }
    const Cells saved = Save();
    LoseAll();
    keeps_points_ = true;
    Send(since);
    const int refused = WriteBack(saved, /*fills=*/true);
    Send({filled_at, points.end()});
    ASSERT_LE(Sum(), SumOfOne(points)) << seed << Text(before) << " and then" << Text(since);
    exact += refused == 0;
    if (refused != 0) continue;
    ASSERT_EQ(Sum(), SumOfOne(points)) << seed << Text(before) << " and then" << Text(since);
  }
  EXPECT_GT(exact, 900u);
}

TEST_F(SharedChainTest, AFillBesideADelayedPointCountsNoDifferenceOfTwoSenders) {
  Send({{1, 1, 12}, {1, 17, 46}, {1, 21, 47}, {1, 29, 54}, {2, 31, 2021}});
  const Cells saved = Save();
  LoseAll();
  Send({{2, 27, 2020}, {1, 33, 61}, {2, 35, 2041}});
  EXPECT_EQ(WriteBack(saved, /*fills=*/true), 1);
  EXPECT_EQ(Sum(), 49 + 21);
}

TEST_F(SharedChainTest, AResetInTheBackupDoesNotPartGateways) {
  is_young_ = true;
  Send({{1, 1, 5000}, {2, 61, 5010}, {1, 121, 5020}, {2, 181, 10}, {3, 241, 20}});
  const Cells saved = Save();
  LoseAll();
  Send({{4, 301, 30}, {1, 361, 40}});
  EXPECT_EQ(WriteBack(saved, /*fills=*/true), 0);
  Send({{2, 421, 50}, {3, 481, 60}, {1, 541, 70}});
  EXPECT_EQ(Sum(), 5020 + 70);
}

TEST_F(SharedChainTest, AFillLeavesOneLivingLastPointOfASenderThatResumedBeforeTheUpgrade) {
  keeps_points_ = false;
  Send({{1, 1, 1000}, {2, 61, 1010}});
  const Cells saved = Save();
  LoseAll();
  Send({{1, 121, 1020}});
  keeps_points_ = true;
  EXPECT_EQ(WriteBack(saved, /*fills=*/true), 0);
  Send({{2, 181, 1030}, {1, 241, 1040}, {3, 301, 1050}, {2, 361, 1060}});
  EXPECT_EQ(Sum(), 10 + 40);
}

TEST_F(SharedChainTest, AFillPartsSendersThatAnOlderVersionHasCountedApart) {
  is_young_ = true;
  keeps_points_ = false;
  Send({{2, 1, 7000}, {1, 12, 10}});
  const Cells saved = Save();
  LoseAll();
  keeps_points_ = true;
  Send({{1, 61, 20}, {2, 72, 7100}});
  EXPECT_EQ(WriteBack(saved, /*fills=*/true), 0);
  EXPECT_EQ(Sum(), 7120);
}

TEST_F(SharedChainTest, ASenderThatIsFarBehindTakesBackWhatAnotherHasCountedFromIt) {
  std::vector<Sent> points = {{1, 1, 10}};
  for (uint64_t second = 2; second < 30'000; second += 4)
    points.push_back({2, second, 9e4 + second});
  points.push_back({1, 30'001, 12});
  EXPECT_EQ(Send(points), 0);
  EXPECT_EQ(Sum(), SumOfStreams(points));
}

TEST_F(SharedChainTest, ABacklogShowsASecondSenderAfterAnyNumberOfHours) {
  std::vector<Sent> points = {{1, 1, 10}};
  for (uint64_t second = 2; second < 30'000; second += 60)
    points.push_back({2, second, 9e4 + second});
  points.push_back({1, 61, 12});
  EXPECT_EQ(Send(points), 0);
  EXPECT_EQ(Sum(), SumOfStreams(points));
}

TEST_F(SharedChainTest, AnOldRenameStaysAlsoForItsLatePoints) {
  EXPECT_EQ(Send({{1, 1, 10}, {1, 21, 20}, {2, 61, 30}, {2, 4000, 40}, {2, 8000, 50}}), 0);
  EXPECT_EQ(Send({{3, 8001, 1}, {3, 8002, 3}, {2, 8003, 60}, {1, 11, 15}, {1, 1, 10}}), 0);
  EXPECT_EQ(Send({{1, 41, 25}}), 1);
  EXPECT_EQ(Sum(), 50 + 2);
}

TEST_F(SharedChainTest, ADeletedTotalDoesNotReturnWhenItsStreamParts) {
  is_young_ = true;
  Send({{1, 1, 10}});
  storage::v1::DeleteSeriesCommand deletion;
  deletion.add_series(series_);
  deletion.set_rows_max(100);
  EXPECT_TRUE(DeleteSeries(scope_, now_ms_ << 16, deletion, &batch_).ok());
  EXPECT_EQ(Send({{2, 2, 500}, {1, 3, 11}}), 0);
  EXPECT_EQ(Send({{1, 1, 10}}), 1);
  EXPECT_EQ(Sum(), 500 + 1);
}

TEST_F(SharedChainTest, SendersThatAreRenamedAtOnceDoNotCountTheirDifference) {
  EXPECT_EQ(Send({{1, 1, 10}, {2, 2, 9000}, {1, 3, 11}}), 0);
  EXPECT_EQ(Send({{12, 4, 9002}, {11, 5, 12}, {12, 6, 9003}, {11, 7, 13}}), 0);
  EXPECT_EQ(Sum(), 3);
}

TEST_F(SharedChainTest, AClockThatIsSetBackBehindGatewaysIsRefusedUntilItCatchesUp) {
  EXPECT_EQ(Send({{3, 5, 10}, {1, 10, 10}, {2, 20, 20}, {1, 30, 30}, {2, 40, 40}}), 0);
  EXPECT_EQ(Send({{3, 12, 50}, {2, 15, 60}, {3, 25, 70}, {1, 28, 72}, {1, 35, 75}}), 5);
  EXPECT_EQ(Send({{1, 45, 80}, {2, 55, 90}, {3, 65, 100}}), 0);
  EXPECT_EQ(Sum(), 90);
}

TEST_F(SharedChainTest, AHigherSenderThatAlwaysArrivesSecondIsRefusedOnlyOnce) {
  std::vector<Sent> points;
  for (uint64_t minute = 0; minute < 9; ++minute)
    points.insert(points.end(), {{1, 60 * minute + 2, 0}, {2, 60 * minute + 1, 10.0 * minute}});
  EXPECT_EQ(Send(points), 1);
  EXPECT_EQ(Sum(), 80);
}

TEST_F(SharedChainTest, AResetBehindGatewaysCountsOnce) {
  EXPECT_EQ(Send({{1, 10, 10}, {2, 20, 20}, {1, 30, 30}, {2, 50, 2}, {1, 60, 3}, {3, 70, 4}}), 0);
  EXPECT_EQ(Sum(), 20 + 4);
}

TEST_F(SharedChainTest, AResetBehindGatewaysCountsOnceAfterARestoreToo) {
  Send({{1, 10, 10}, {2, 20, 20}, {3, 21, 30}, {1, 30, 40}});
  const Cells saved = Save();
  LoseAll();
  WriteBack(saved, /*fills=*/false);
  EXPECT_EQ(Send({{2, 50, 2}, {3, 60, 3}, {1, 70, 4}, {2, 80, 5}}), 0);
  EXPECT_EQ(Sum(), 30 + 5);
}

TEST_F(SharedChainTest, ALateResetBehindGatewaysIsRefused) {
  EXPECT_EQ(Send({{1, 1, 10}, {2, 60, 20}, {1, 120, 30}, {1, 240, 40}, {2, 180, 5}}), 1);
  EXPECT_EQ(Send({{2, 300, 50}, {1, 360, 60}}), 0);
  EXPECT_EQ(Sum(), 50);
}

TEST_F(SharedChainTest, ACopyOfTheFirstOfTwoPointsWithOneTimeIsNoReset) {
  EXPECT_EQ(Send({{1, 1, 900}, {1, 10, 910}, {1, 10, 911}, {2, 10, 910}, {1, 20, 912}}), 0);
  EXPECT_EQ(Sum(), 12);
}

TEST_F(SharedChainTest, ASenderThatReturnsAfterHoursKeepsItsGrowth) {
  for (const bool leaves_again : {false, true}) {
    LoseAll();
    std::vector<Sent> points = {{1, 1, 10}};
    for (uint64_t second = 60; second < 7200; second += 60) points.push_back({2, second, 10});
    points.push_back({1, 7200, 50});
    if (leaves_again) points.push_back({3, 7210, 50});
    points.push_back({2, 7260, 10});
    EXPECT_EQ(Send(points), 0);
    EXPECT_EQ(Sum(), 40);
  }
}

TEST_F(SharedChainTest, TheLastPointsOfStreamsThatHaveLeftExpireWithTheirCells) {
  command_.mutable_levels(1)->set_keep_ms(600'000);
  Send({{1, 1, 10}, {2, 2, 20}, {3, 3, 30}, {3, 900, 40}});
  const auto count_last_points = [this] {
    int count = 0;
    const auto add = [&count](absl::string_view, const RowView&) { return ++count > 0; };
    EXPECT_TRUE(
        ForEachRow(scope_, CellsEnd(series_), SeriesEnd(series_), now_ms_ << 16, batch_, add).ok());
    return count;
  };
  EXPECT_EQ(count_last_points(), 2);
  RollUp();
  EXPECT_EQ(count_last_points(), 0);
}

TEST_F(SharedChainTest, ScrapedThingsInStepCountApartButNotTheCopiesOfAnExport) {
  for (const bool is_of_sdk : {false, true}) {
    LoseAll();
    is_of_sdk_ = is_of_sdk;
    for (uint64_t second = 1; second <= 3; ++second)
      EXPECT_EQ(SendTogether({{1, second, 10.0 * second}, {2, second, 10.0 * second}}), 0);
    EXPECT_EQ(Sum(), is_of_sdk ? 20 : 40);
  }
}

TEST_F(SharedChainTest, ANodeThatHasMissedTheUpgradeGoesOnInTheSharedChain) {
  Send({{1, 1, 10}});
  keeps_points_ = false;
  Send({{2, 2, 20}});
  keeps_points_ = true;
  Send({{1, 3, 30}, {2, 4, 40}});
  EXPECT_EQ(Sum(), 30);
}

TEST_F(SharedChainTest, StreamsOfAnOlderVersionGoOnAsItHasCountedThem) {
  keeps_points_ = false;
  Send({{1, 1, 10}, {2, 2, 20}});
  keeps_points_ = true;
  EXPECT_EQ(Send({{2, 3, 30}, {1, 5, 50}, {2, 4, 40}, {2, 6, 60}}), 0);
  Send({{2, 2, 20}});
  EXPECT_EQ(Sum(), 50);
  LoseAll();
  keeps_points_ = false;
  Send({{2, 1, 9000}, {1, 2, 10}});
  keeps_points_ = true;
  EXPECT_EQ(Send({{1, 3, 11}, {2, 4, 9002}, {3, 5, 500}, {1, 6, 12}, {2, 7, 9004}, {3, 8, 504}}),
            0);
  EXPECT_EQ(Sum(), 2 + 4 + 4);
}

}  // namespace
}  // namespace rasputin::kv
