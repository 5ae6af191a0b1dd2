// Checks that commands without `by_identity` write the same bytes as on 0.5.0 [C-57] [C-58].

#include <cstdint>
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
#include "kv/timeseries/series_commands.h"
#include "kv/timeseries/series_rows.h"
#include "rasputin/storage/v1/timeseries.pb.h"

namespace rasputin::kv {
namespace {

// Applies random commands of 0.4.0 and 0.5.0 to one series, and hashes all outcomes and rows.
class ReplayedLog {
 public:
  ReplayedLog(uint32_t seed, uint64_t* hash) : random_(seed), hash_(hash) {
    EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(
        "new_format: true packs: true series_max: 9 levels { interval_ms: 10000 keep_ms: 60000 "
        "buckets_joined: 1 } levels { interval_ms: 60000 keep_ms: 400000 buckets_joined: 1 }",
        &blank_));
    is_histogram_ = Below(3) == 0;
    senders_ = 1 + Below(2);
    const uint64_t upgraded_at = Below(2) == 0 ? 0 : Below(30);
    for (uint64_t step = 0; step < 60; ++step) {
      now_ms_ += 1000 * Below(20);
      blank_.set_keeps_points(step >= upgraded_at && Below(30) != 0);
      Step();
      for (const auto& [key, payload] : Rows(series_, SeriesEnd(series_))) Mix(key + payload);
    }
  }

 private:
  using RowList = std::vector<std::pair<std::string, std::string>>;

  uint64_t Below(uint64_t end) { return random_() % end; }

  void Mix(const std::string& bytes) {
    for (const char byte : bytes) *hash_ = (*hash_ ^ static_cast<uint8_t>(byte)) * 0x100000001b3;
  }

  template <typename Apply, typename Body>
  void Execute(Apply apply, const Body& body) {
    Command command;
    command.version = now_ms_ << 16;
    command.body = absl::Cord(body.SerializeAsString());
    Mix(std::string(apply(scope_, command, &batch_).value().response));
    EXPECT_TRUE(batch_.Commit().ok());
  }

  RowList Rows(const std::string& from, const std::string& end) {
    RowList rows;
    const auto add = [&](absl::string_view key, const RowView& row) {
      Mix({static_cast<char>(row.is_filled), static_cast<char>(row.is_shared)});
      rows.emplace_back(key, row.payload);
      return true;
    };
    EXPECT_TRUE(ForEachRow(scope_, from, end, now_ms_ << 16, batch_, add).ok());
    return rows;
  }

  void Step() {
    const uint64_t choice = Below(40);
    if (choice < 4) {
      storage::v1::RollUpCommand roll_up;
      *roll_up.mutable_levels() = blank_.levels();
      roll_up.add_series(series_);
      roll_up.set_rows_max(static_cast<uint32_t>(1 + Below(30)));
      roll_up.set_packs(true);
      roll_up.set_levels_confirmed(Below(2) * (now_ms_ << 16));
      Execute(ApplyRollUp, roll_up);
    } else if (choice < 6) {
      saved_ = Rows(CellKey(series_, 0, 0), CellsEnd(series_));
      scope_ = {scope_.range_id + 1, scope_.collection_id + 1};
    } else if (choice < 10) {
      WriteBack();
    } else {
      storage::v1::RecordCommand command = blank_;
      for (uint64_t left = 1 + Below(3); left > 0; --left) AddCell(&command);
      Execute(ApplyRecord, command);
    }
  }

  void WriteBack() {
    storage::v1::RecordCommand command = blank_;
    command.set_replace(true);
    command.set_keeps_samples(Below(4) != 0);
    command.set_keeps_recorded(command.keeps_samples() && Below(3) != 0);
    for (const auto& [key, payload] : saved_) {
      storage::v1::RecordedCell* const cell = command.add_cells();
      cell->set_place(command.cells_size());
      cell->set_series(series_);
      cell->set_time_ms(PlaceOfCell(series_, key)->start_ms);
      cell->set_level(PlaceOfCell(series_, key)->level);
      if (Below(20) != 0) cell->set_histogram(payload);
    }
    Execute(ApplyRecord, command);
  }

  void AddCell(storage::v1::RecordCommand* command) {
    storage::v1::RecordedCell* const cell = command->add_cells();
    cell->set_place(command->cells_size());
    cell->set_series(series_);
    const uint64_t age_ms = Below(4) == 0 ? 1000 * Below(90) : 0;
    cell->set_time_ms(now_ms_ - age_ms);
    if (Below(30) == 0) {
      api::Histogram value;
      value.Add(3, cell->time_ms());
      return cell->set_histogram(value.Encode());
    }
    const uint64_t sender = Below(senders_);
    const uint64_t count = Below(40) == 0 ? 1 : (cell->time_ms() - kFirstMs) / 5000 + 70 * sender;
    storage::v1::RunningTotal total;
    total.set_sum(static_cast<double>(count));
    if (is_histogram_) {
      total.set_shape(storage::v1::RunningTotal::SHAPE_EXPLICIT);
      total.set_count(count);
      total.add_counts(count);
    }
    cell->set_stream(1 + 10 * sender + Below(3));
    total.set_lineage(cell->stream() == 3 ? 0 : 5);
    cell->set_total(total.SerializeAsString());
    cell->set_may_be_counted(Below(2) == 0);
    cell->set_is_of_sdk(Below(10) != 0);
  }

  static constexpr uint64_t kFirstMs = 1'700'000'040'000;
  const std::string series_{"hits\0\1\0\1", 8};
  std::mt19937 random_;
  uint64_t* const hash_;
  MemoryEngine engine_;
  IndexedBatch batch_{&engine_};
  RangeScope scope_{/*range_id=*/5, /*collection_id=*/11};
  storage::v1::RecordCommand blank_;
  RowList saved_;
  uint64_t now_ms_ = kFirstMs + 100'000;
  uint64_t senders_ = 1;
  bool is_histogram_ = false;
};

// The sources of 0.5.0 give this number. With another one, the replicas of a range would differ
// during an upgrade.
TEST(ReplayedCommands, WriteWhatTheyDidOnTheirRelease) {
  uint64_t hash = 0xcbf29ce484222325;
  for (uint32_t seed = 0; seed < 500; ++seed) ReplayedLog(seed, &hash);
  EXPECT_EQ(hash, 15635556792148518966u);
}

}  // namespace
}  // namespace rasputin::kv
