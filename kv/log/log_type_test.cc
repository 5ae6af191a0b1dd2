// Tests the rows of one partition: their bytes, packing, split keys, pages and searches.

#include "kv/log/log_type.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/escaping.h"
#include "api/text/hex.h"
#include "kv/engine/testing/memory_engine.h"
#include "kv/log/log_keys.h"
#include "kv/log/log_rows.h"
#include "rasputin/log/v1/log.pb.h"
#include "rasputin/storage/v1/log.pb.h"

namespace rasputin::kv {
namespace {

using storage::v1::LogRead;
using storage::v1::LogResult;
using Offsets = std::vector<uint64_t>;

// Append number n, from 1, has the time n. Each record holds its offset.
class Partition : public testing::Test {
 protected:
  void Append(int count, size_t key_bytes = 0) {
    log::v1::Batch batch;
    for (int i = 0; i < count; ++i) batch.add_records()->set_value(std::to_string(end_++));
    batch.mutable_records(0)->set_key(std::string(key_bytes, 'k'));
    storage::v1::LogAppendCommand body;
    body.set_partition_key(key_);
    body.set_pack_bytes(2000);
    body.add_appends()->set_count(count);
    body.mutable_appends(0)->set_records(batch.SerializeAsString());
    Command command;
    command.operation = Operation::kLogAppend;
    command.version = scope_.floor += 1 << 16;
    command.body = body.SerializeAsString();
    ASSERT_EQ(LogType().Apply(scope_, command, &edits_).value().code, OutcomeCode::kOk);
  }

  LogResult Read(LogRead::Kind kind, uint64_t low, uint64_t high, LogRead read) {
    EXPECT_TRUE(edits_.Commit().ok());
    read.set_kind(kind);
    read.set_key(key_);
    read.set_low(low);
    read.set_high(high);
    const auto outcome =
        LogType().Read(scope_, Operation::kLogRead, absl::Cord(read.SerializeAsString()), engine_);
    LogResult result;
    EXPECT_TRUE(result.ParseFromString(std::string(outcome.value().response)));
    return result;
  }

  Offsets Rows() const {
    Offsets rows;
    const auto add = [&](absl::string_view key, absl::string_view) {
      rows.push_back(LastOffsetOf(key));
    };
    EXPECT_TRUE(edits_.ForEach(DataKey(1, key_), DataKey(1, LogHeadKey(key_)), add).ok());
    return rows;
  }

  uint64_t SplitNear(uint64_t offset) const {
    const std::string wanted = LogOffsetKey(std::string(2, '\0'), offset);
    return ParseLogPosition(LogType().SplitPosition(scope_, "s", wanted, edits_).value()).offset;
  }

  const std::string key_ = LogPartitionKey("s", 0);
  MemoryEngine engine_;
  IndexedBatch edits_{&engine_};
  RangeScope scope_{1, 1};
  uint64_t end_ = 0;
};

TEST_F(Partition, IsListedAtOnceWhenItsRemovedRowsWerePassedBefore) {
  Append(1);
  const std::string earlier = LogPartitionKey("r", 0);
  for (uint64_t i = 0; i < 20'000; ++i) edits_.Put(DataKey(1, LogOffsetKey(earlier, i)), "");
  ASSERT_TRUE(edits_.Commit().ok());
  for (uint64_t i = 0; i < 20'000; ++i) edits_.Delete(DataKey(1, LogOffsetKey(earlier, i)));
  ASSERT_TRUE(edits_.Commit().ok());
  scope_.empty_spans = edits_.empty_spans();
  const auto reads_until_listed = [this] {
    LogRead read;
    read.set_kind(LogRead::KIND_LIST);
    read.set_steps_max(10);
    for (int reads = 1; reads < 100; ++reads) {
      const auto outcome = LogType().Read(scope_, Operation::kLogRead,
                                          absl::Cord(read.SerializeAsString()), engine_);
      LogResult result;
      EXPECT_TRUE(result.ParseFromString(std::string(outcome.value().response)));
      if (result.names_size() == 1) return reads;
      read.set_key(result.resume_key());
    }
    return 0;
  };
  EXPECT_GE(reads_until_listed(), 4);
  EXPECT_EQ(reads_until_listed(), 1);
}

TEST_F(Partition, HasTheBytesOfTheReadme) {
  Append(1);
  const std::string key = DataKey(1, api::BytesOfHex("73000100000000000000000000").value());
  EXPECT_EQ(absl::BytesToHexString(edits_.Get(key).value().value()),
            "01000000000000010000"
            "0000000000000000000000000000000100000000000000010000000000000000000000000000000d"
            "0a0b1080800418012a03120130");
}

TEST_F(Partition, PacksSmallRowsWhenTheyAddUpOrALargeOneFollows) {
  do Append(1);
  while (Rows().size() == end_ && end_ < 1000);
  const uint64_t packed = end_;
  EXPECT_EQ(Rows(), Offsets{packed - 1});
  const size_t bytes =
      edits_.Get(DataKey(1, LogOffsetKey(key_, packed - 1))).value().value().size();
  EXPECT_NEAR(bytes - kLogBatchesAt, 2010, 10);
  Append(2);
  Append(1, 250);
  Append(1, 250);
  EXPECT_EQ(Rows(), (Offsets{packed - 1, packed + 2, packed + 3}));
}

TEST_F(Partition, PacksNoRowOfAnotherRange) {
  Append(2);
  Append(2);
  const std::string start = LogOffsetKey(key_, 2);
  scope_.start = start;
  Append(1, 250);
  EXPECT_EQ(Rows(), (Offsets{1, 4}));
}

TEST_F(Partition, SplitsOnlyBetweenRowsAndNotBeyondTheEnd) {
  Append(2, 250);
  Append(2);
  Append(1, 250);
  Offsets splits;
  for (const uint64_t offset : Offsets{1, 2, 4, 5, 6, kLogTailOffset})
    splits.push_back(SplitNear(offset));
  EXPECT_EQ(splits, (Offsets{0, 2, 2, 5, 5, 0}));
}

TEST_F(Partition, ReadsAndSearchesBetweenAnyTwoOffsets) {
  for (int i = 1; i <= 10; ++i) Append(2, i % 4 == 0 ? 250 : 0);
  for (uint64_t low = 0; low <= end_; ++low) {
    for (uint64_t high = low; high <= end_; ++high) {
      LogRead read;
      for (uint64_t time = 1; time <= 12; ++time) {
        read.set_time_ms(time);
        ASSERT_EQ(Read(LogRead::KIND_FIND, low, high, read).found().offset(),
                  std::clamp(2 * time - 2, low, high));
      }
      read.set_size_bytes(1 << 20);
      log::v1::ReadResponse page;
      ASSERT_TRUE(page.ParseFromString(Read(LogRead::KIND_PAGE, low, high, read).response()));
      uint64_t next = low;
      for (const log::v1::Batch& batch : page.batches()) {
        ASSERT_EQ(batch.first_offset(), next);
        ASSERT_EQ(batch.version(), (next / 2 + 1) << 16);
        for (const auto& record : batch.records())
          ASSERT_EQ(record.value(), std::to_string(next++));
      }
      ASSERT_EQ(next, high);
    }
  }
}

}  // namespace
}  // namespace rasputin::kv
