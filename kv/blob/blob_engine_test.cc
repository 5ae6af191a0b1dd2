// Tests the blob engine on rows and files in memory, by cases and by random histories.

#include "kv/blob/blob_engine.h"

#include <glog/logging.h>
#include <gtest/gtest.h>

#include <cstdint>
#include <map>
#include <memory>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "kv/blob/place.h"
#include "kv/blob/size_sample.h"
#include "kv/blob/testing/memory_blob_files.h"
#include "kv/engine/blob_values.h"
#include "kv/engine/indexed_batch.h"
#include "kv/engine/testing/memory_engine.h"
#include "kv/engine/value_watch.h"
#include "kv/format/item_key.h"
#include "kv/format/key.h"

namespace rasputin::kv {
namespace {

using Rows = std::map<std::string, std::string>;

std::string Key(uint64_t number) { return DataKey(11, absl::StrCat("k", number)); }
std::string Value(uint64_t number, size_t size = 200) {
  std::string value = absl::StrCat(number, ":");
  value.resize(size, static_cast<char>(number));
  return value;
}

Rows ReadAll(EngineIterator* at) {
  Rows rows;
  for (at->Seek(""); at->Valid(); at->Next()) rows.emplace(at->key(), at->TakeValue());
  EXPECT_EQ(at->status(), absl::OkStatus());
  return rows;
}

struct Bench {
  Bench() {
    options.store_id = 7;
    options.value_bytes_min = 100;
    options.block_bytes = 16;
    options.file_bytes = 1000;
    options.reserve_bytes_max = 4000;
    options.queue_bytes = 0;
    Restart();
  }
  void Restart() {
    engine.reset();
    rows.Crash();
    files->RenewQueue(options.queue_bytes, options.block_bytes);
    engine = BlobEngine::Open(options, &rows, files).value();
  }
  absl::Status Put(const std::string& key, const std::string& value) {
    EngineBatch batch;
    batch.Put(key, value);
    return engine->Write(batch);
  }
  void Fill(int values) {
    for (int i = 0; i < values; ++i) CHECK(Put(Key(i), Value(i)).ok());
  }
  void Delete(int number) {
    EngineBatch batch;
    batch.Delete(Key(number));
    CHECK(engine->Write(batch).ok());
  }
  void Sweep() { CHECK(engine->blob()->Run(now += options.sweep_interval).ok()); }
  void Settle(int intervals = 10) {
    for (int i = 0; i < intervals; ++i) {
      Sweep();
      rows.CompleteFlush();
    }
  }
  void Flip(const std::string& key) {
    const Extent payload = PayloadOf(key, ReadPlace(rows, key)->value().location);
    CHECK(files->FlipBit(payload.file, payload.end() - 1));
  }

  BlobOptions options;
  MemoryEngine rows;
  std::shared_ptr<MemoryBlobFiles> files = std::make_shared<MemoryBlobFiles>();
  std::unique_ptr<BlobEngine> engine;
  BlobValues::Time now{};
};

class BlobEngineTest : public testing::Test, public Bench {};

TEST(BlobFormats, HaveTheBytesOfTheReadme) {
  EXPECT_EQ(absl::BytesToHexString(EncodeFileHeader(7, {11, 3})),
            "5241535042554c4b00000001b965b8600000000000000007000000000000000b0000000000000003");
  Place place = {{3, 4096, 9}, NameOf("123456789")};
  std::string row = EncodePlace(place);
  EXPECT_EQ(absl::BytesToHexString(row),
            "fe0100000000000000030000100000000009e3069283313233343536373839");
  EXPECT_EQ(absl::BytesToHexString(EncodeValueHeader("k", place)).substr(8),
            "00000009e3069283000000016b");
  const LedgerRow listed = {"k", place.location};
  EXPECT_EQ(absl::BytesToHexString(LedgerKey(listed) + LedgerValue(listed)),
            "766b00010000000000000003000010000100000009");
  row[1] = 2;
  EXPECT_FALSE(DecodePlace(row, &place).ok());
}

TEST_F(BlobEngineTest, SeparatesOnlyUsersLargeValuesAndOnlyWhenItMay) {
  options.may_separate = false;
  Restart();
  Fill(1);
  ASSERT_TRUE(rows.StartFlush().ok());
  rows.CompleteFlush();
  options.may_separate = true;
  Restart();
  for (const std::string& key : {DataKey(1, "meta"), RangeRowKey(5, 1)}) {
    ASSERT_TRUE(Put(key, "\xfe" + Value(1)).ok());
    EXPECT_EQ(*engine->Get(key), "\xfe" + Value(1));
  }
  ASSERT_TRUE(Put(Key(1), Value(1, 99)).ok());
  EXPECT_TRUE(files->List()->empty());
  ASSERT_TRUE(Put(HistoryKey(11, "k", 5), Value(1, 100)).ok());
  EXPECT_EQ(files->Values().size(), 1u);
  EXPECT_EQ(*engine->Get(Key(0)), Value(0));
}

TEST_F(BlobEngineTest, SeparatesTheValuesOfKeyspacesAtAQuarterOfTheSize) {
  const auto value_key = [](char revision) {
    return DataKey(11, ItemKey("va", std::string(8, '\0') + revision));
  };
  ASSERT_TRUE(Put(value_key(1), Value(1, 24)).ok());
  ASSERT_TRUE(Put(DataKey(11, "value of a plain key"), Value(1, 25)).ok());
  EXPECT_TRUE(files->List()->empty());
  ASSERT_TRUE(Put(value_key(2), Value(2, 25)).ok());
  EXPECT_EQ(files->Values().size(), 1u);
  EXPECT_EQ(*engine->Get(value_key(2)), Value(2, 25));
}

TEST_F(BlobEngineTest, KnowsHeadsAndSizesWithoutReadingAFile) {
  ASSERT_TRUE(Put(Key(1), Value(1, 50'000)).ok());
  IndexedBatch batch(engine.get());
  batch.Put(Key(2), Value(1, 50'000));
  const size_t kept = batch.edit_count();
  batch.DeleteRange(Key(0), Key(9));
  batch.RollBack(kept);
  int seen = 0;
  const auto visit = [&](absl::string_view key, absl::string_view head, uint64_t size) {
    seen += head == Value(1, 64) && size == 50'000 && *batch.GetHead(key) == HeadOf(Value(1, size));
    return true;
  };
  ASSERT_TRUE(batch.ForEachHeadWhile("", "", visit).ok());
  EXPECT_EQ(seen, 2);
  EXPECT_NEAR(engine->ApproximateBytes(Key(1), Key(2)), 50'000, 200);
  EXPECT_EQ(engine->ApproximateBytes(Key(0), Key(1)), 0u);
  EXPECT_GT(engine->BytesAwaitingFlush(), 50'000u);
  ASSERT_TRUE(engine->StartFlush().ok());
  rows.CompleteFlush();
  EXPECT_EQ(engine->BytesAwaitingFlush(), 0u);
  Restart();
  EXPECT_NEAR(engine->ApproximateBytes(Key(1), Key(2)), 50'000, 200);
  Delete(1);
  EXPECT_EQ(engine->ApproximateBytes(Key(1), Key(2)), 0u);
  EXPECT_EQ(files->reads(), 0u);
}

TEST(SizeSampleTest, StaysNearTheTruthWhenMostKeysDoNotFit) {
  SizeSample sample(100'000);
  for (int i = 10'000; i < 30'000; ++i) sample.Set(Key(i), i < 20'000 ? 1000 : 3000);
  EXPECT_NEAR(sample.Sum(Key(1), Key(2)), 10e6, 2e6);
  EXPECT_NEAR(sample.Sum(Key(2), ""), 30e6, 4e6);
  for (int i = 10'000; i < 30'000; ++i) ASSERT_TRUE(sample.Remove(Key(i)));
  EXPECT_EQ(sample.total(), 0u);
}

TEST(SizeSampleTest, AbsorbsACoarserOneWithTheKeysThatItHasLeftOut) {
  SizeSample sample(100'000);
  SizeSample staged(100'000);
  for (int i = 10'000; i < 30'000; ++i) (i < 11'000 ? sample : staged).Set(Key(i), 1000);
  sample.Absorb(staged);
  EXPECT_NEAR(sample.total(), 20e6, 3e6);
  for (int i = 10'000; i < 30'000; ++i) ASSERT_TRUE(sample.Remove(Key(i)));
  EXPECT_EQ(sample.total(), 0u);
}

TEST_F(BlobEngineTest, SweepsOnlyTheKeysThatLostAValue) {
  Fill(50);
  ASSERT_TRUE(Put(Key(99), "small").ok());
  Settle();
  EXPECT_EQ(engine->counts().checked_values, 0u);
  const auto elsewhere = engine->NewIterator(Key(8), Key(9));
  Delete(7);
  Settle(100);
  EXPECT_EQ(engine->counts().checked_values, 1u);
  EXPECT_EQ(files->Values().size(), 49u);
  EXPECT_EQ(files->reads(), 0u);
}

TEST_F(BlobEngineTest, EndsAFileBySizeByAgeAndWithTheProcess) {
  Fill(5);
  EXPECT_EQ(engine->counts().files, 2u);
  now += options.file_age_max;
  Sweep();
  ASSERT_TRUE(Put(Key(5), Value(5)).ok() && engine->StartFlush().ok());
  rows.CompleteFlush();
  Restart();
  ASSERT_TRUE(Put(Key(6), Value(6)).ok());
  EXPECT_EQ(engine->counts().files, 4u);
}

TEST_F(BlobEngineTest, WritesTheValuesOfARefusedBatchOnce) {
  rows.FailWrites(absl::ResourceExhaustedError("stalled"));
  for (int i = 0; i < 3; ++i) EXPECT_TRUE(absl::IsResourceExhausted(Put(Key(0), Value(0))));
  rows.FailWrites(absl::OkStatus());
  Fill(1);
  EXPECT_EQ(files->Values().size(), 1u);
}

TEST_F(BlobEngineTest, ReadsQueuedValuesAndWritesThemBeforeTheirRowsAreFlushed) {
  options.queue_bytes = 1024;
  Restart();
  Fill(2);
  EXPECT_FALSE(engine->blob()->IsBehind());
  ASSERT_TRUE(Put(Key(2), Value(2)).ok());
  EXPECT_TRUE(engine->blob()->IsBehind());
  EXPECT_EQ(*engine->Get(Key(2)), Value(2));
  ASSERT_TRUE(engine->StartFlush().ok());
  rows.CompleteFlush();
  EXPECT_FALSE(engine->blob()->IsBehind());
  ASSERT_TRUE(Put(Key(2), Value(3)).ok());
  Restart();
  EXPECT_EQ(*engine->Get(Key(2)), Value(2));
  EXPECT_EQ(files->Values().size(), 3u);
}

TEST_F(BlobEngineTest, NeverReturnsADamagedValueAndTakesOnlyTheSameOneBack) {
  Fill(9);
  Flip(Key(1));
  Flip(Key(8));
  const auto older = engine->NewIterator("", "");
  ValueWatch watch;
  older->Seek(Key(1));
  EXPECT_EQ(older->value(), "");
  EXPECT_TRUE(absl::IsDataLoss(older->status()));
  EXPECT_EQ(watch.key(), Key(1));
  EXPECT_TRUE(absl::IsDataLoss(engine->Get(Key(1)).status()));
  EXPECT_FALSE(*(*engine->NewIngest({{Key(0), Key(9)}}))->Hold(Key(1), NameOf(Value(1))));
  std::string last;
  do {
    ASSERT_TRUE(engine->blob()->VerifyNext(&last).ok());
  } while (!last.empty());
  EXPECT_EQ(engine->blob()->damaged_total(), 2u);
  EXPECT_EQ(engine->blob()->ListDamaged().size(), 2u);
  EXPECT_FALSE(*engine->blob()->Rewrite(Key(1), Value(1, 199) + "x"));
  for (const int i : {1, 8}) EXPECT_TRUE(*engine->blob()->Rewrite(Key(i), Value(i)));
  EXPECT_TRUE(engine->blob()->ListDamaged().empty());
  EXPECT_EQ(ReadAll(older.get())[Key(1)], Value(1));
}

TEST_F(BlobEngineTest, NoticesDamageAgainThatASnapshotBringsBackAfterItsRepair) {
  Fill(2);
  const std::unique_ptr<EngineIngest> staged = *engine->NewIngest({{Key(1), Key(2)}});
  ASSERT_TRUE(*staged->Hold(Key(1), NameOf(Value(1))) && staged->PutHeld(Key(1)).ok());
  Flip(Key(1));
  EXPECT_FALSE(engine->Get(Key(1)).ok());
  ASSERT_TRUE(*engine->blob()->Rewrite(Key(1), Value(1)));
  ASSERT_TRUE(engine->Ingest(staged.get()).ok());
  EXPECT_FALSE(engine->Get(Key(1)).ok());
  EXPECT_EQ(engine->blob()->damaged_total(), 2u);
}

// A store that counts no missing value looks whole, and may take the place of the files' owner.
TEST_F(BlobEngineTest, CountsAMissingValueThatAReaderMeetsBeforeTheSearch) {
  const std::unique_ptr<EngineIngest> staged = *engine->NewIngest({{Key(1), Key(2)}});
  ASSERT_TRUE(staged->PutLost(Key(1), NameOf(Value(1))).ok());
  ASSERT_TRUE(engine->Ingest(staged.get()).ok());
  EXPECT_FALSE(engine->Get(Key(1)).ok());
  Sweep();
  EXPECT_FALSE(engine->blob()->SeeksMissing());
  EXPECT_EQ(engine->blob()->missing_total(), 1u);
  ASSERT_TRUE(engine->Ingest(engine->NewIngest({{Key(3), Key(4)}})->get()).ok());
  Sweep();
  EXPECT_EQ(engine->blob()->missing_total(), 1u) << "another search counts it no second time";
}

TEST_F(BlobEngineTest, StillListsAMissingValueAfterPassingOverAFullList) {
  constexpr int kListed = 512;
  ASSERT_TRUE(Put(Key(2), Value(2)).ok());  // The search stalls before this intact value.
  const std::unique_ptr<EngineIngest> staged = *engine->NewIngest({{Key(1), Key(2)}});
  for (int i = 0; i < kListed; ++i) {
    ASSERT_TRUE(staged->PutLost(Key(10'000 + i), NameOf(Value(i))).ok());
  }
  ASSERT_TRUE(engine->Ingest(staged.get()).ok());
  Settle(200);
  EXPECT_FALSE(engine->blob()->SeeksMissing());
  const std::vector<DamagedValue> listed = engine->blob()->ListDamaged();
  ASSERT_EQ(listed.size(), 1u);
  for (const DamagedValue& value : listed) ASSERT_TRUE(Put(value.key, "replaced").ok());
  EXPECT_TRUE(engine->blob()->ListDamaged().empty());
  EXPECT_TRUE(engine->blob()->SeeksMissing());
  Settle(200);
  EXPECT_EQ(engine->blob()->ListDamaged().size(), kListed - listed.size());
}

TEST_F(BlobEngineTest, NoticesNewDamageAfterAFullListOfItWasRepaired) {
  constexpr int kListed = 1024;
  Fill(kListed + 1);
  const auto meet_damage = [&](int i) {
    Flip(Key(i));
    EXPECT_FALSE(engine->Get(Key(i)).ok());
  };
  for (int i = 0; i < kListed; ++i) meet_damage(i);
  for (int i = 0; i < kListed; ++i) ASSERT_TRUE(*engine->blob()->Rewrite(Key(i), Value(i)));
  Sweep();
  meet_damage(kListed);
  EXPECT_EQ(engine->blob()->damaged_total(), kListed + 1u);
}

TEST_F(BlobEngineTest, TakesCommittedValuesOnAFullDiskAndRecoversByDeletions) {
  Fill(20);
  Settle();
  ASSERT_EQ(files->ReserveBytes(), 4000u);
  files->SetFreeBytes(100);
  EXPECT_EQ(engine->blob()->Room(/*for_piece=*/true), DiskRoom::kScarce);
  EXPECT_EQ(engine->blob()->Room(/*for_piece=*/false), DiskRoom::kAmple);
  ASSERT_TRUE(Put(Key(20), Value(20)).ok() && Put(Key(21), Value(21, 9000)).ok());
  EXPECT_EQ(*engine->Get(Key(21)), Value(21, 9000));
  Settle();
  EXPECT_EQ(engine->blob()->Room(false), DiskRoom::kFull);
  EXPECT_GT(files->Space().free_bytes, 3000u);
  for (int i = 0; i < 5; ++i) Delete(i);
  Settle(4);
  EXPECT_EQ(engine->blob()->Room(false), DiskRoom::kAmple);
  EXPECT_EQ(files->ReserveBytes(), 4000u);
}

TEST_F(BlobEngineTest, ARestartDoesNotGiveTheSpentReserveToNewData) {
  Fill(20);
  ASSERT_TRUE(engine->StartFlush().ok());
  Settle();
  files->SetFreeBytes(0);
  engine->blob()->SpendReserve();
  Restart();
  Settle();
  EXPECT_EQ(engine->blob()->Room(false), DiskRoom::kFull);
  EXPECT_FALSE(engine->blob()->ReserveIsLow());
  files->SetFreeBytes(1999);
  EXPECT_TRUE(engine->blob()->ReserveIsLow());
  files->SetFreeBytes(4500);
  Settle();
  EXPECT_EQ(engine->blob()->Room(false), DiskRoom::kAmple);
  EXPECT_EQ(files->ReserveBytes(), 4000u);
}

TEST_F(BlobEngineTest, TombstonesLeaveAThirdOfTheSpentReserve) {
  Fill(20);
  Settle();
  engine->blob()->SpendReserve();
  files->SetFreeBytes(1300);
  EXPECT_TRUE(engine->blob()->HasRoomForTombstones());
  EngineBatch batch;
  for (int i = 0; i < 1100; ++i) batch.Delete(Key(i) + std::string(1000, 'k'));
  ASSERT_TRUE(engine->Write(batch).ok() && engine->StartFlush().ok());
  rows.CompleteFlush();
  EXPECT_FALSE(engine->blob()->HasRoomForTombstones());
  files->SetFreeBytes(2000);
  EXPECT_TRUE(engine->blob()->HasRoomForTombstones());
  files->SetFreeBytes(0);  // A compaction makes an attempt.
  EXPECT_TRUE(engine->blob()->HasRoomForTombstones());
}

// Mixes writes, stalls, flushes, views, snapshots, repairs, sweeps, kills and power losses.
class History : private Bench {
 public:
  explicit History(uint64_t seed) : random_(seed) {
    options.sweep_values = 1 << Below(6);
    options.sweep_flush_bytes = 1 << Below(12);
    options.sweep_memory_bytes = 400 << Below(6);
    options.sample_bytes_max = seed % 2 == 0 ? 10'000 : 200;
    options.queue_bytes = seed % 3 == 0 ? 0 : 256 << Below(5);
    Restart();
  }

  void Step() {
    const uint64_t choice = Below(100);
    if (choice < 30) return Write();
    if (choice < 35) return files->WriteQueued();
    if (choice < 60) return Sweep();
    if (choice < 72) return rows.CompleteFlush();
    if (choice < 76) return engine->StartFlush().IgnoreError();
    if (choice < 84) return OpenOrReadView();
    if (choice < 93) return StageOrInstall();
    if (choice < 95) return Repair();
    if (choice < 97) return files->SetFreeBytes(Below(4) == 0 ? 100 : 1 << 30);
    Crash();
  }

  void Finish() {
    view_.reset();
    staged_.reset();
    for (int i = 0; i < 100 && files->Values().size() > Places().first; ++i) Settle();
    EXPECT_EQ(ReadAll(engine->NewIterator("", "").get()), model_);
    EXPECT_EQ(files->Values().size(), Places().first);
    EXPECT_EQ(files->reads_of_nothing(), 0u);
    EngineBatch all;
    all.DeleteRange(Key(0), Key(9));
    Settle(60);
    // Right after a crash, the ledger may still list a file that was removed.
    EXPECT_EQ(files->List()->size(), engine->counts().files);
    if (options.sample_bytes_max > 200) {
      EXPECT_EQ(engine->counts().live_bytes, Places().second);
    }
    ASSERT_TRUE(engine->Write(all).ok());
    Settle(60);
    EXPECT_TRUE(files->List()->empty());
    EXPECT_EQ(rows.ApproximateBytes(LedgerBound(""), ""), 0u);
    EXPECT_EQ(engine->blob()->NextRun(), BlobValues::Time::max());
  }

 private:
  uint64_t Below(uint64_t limit) { return random_() % limit; }
  std::string NewValue() { return Value(++values_, 50 + Below(250)); }
  // Returns the number and the size of the separated values.
  std::pair<size_t, uint64_t> Places() {
    std::pair<size_t, uint64_t> sum;
    for (const auto& [key, value] : model_) {
      if (ReadPlace(rows, key)->has_value()) sum = {sum.first + 1, sum.second + value.size()};
    }
    return sum;
  }
  // Each state has its number in a row, which says after a crash what must be there.
  std::string NumberState() {
    model_["r"] = absl::StrCat(states_.size());
    states_.push_back(model_);
    return model_["r"];
  }

  void Write() {
    EngineBatch batch;
    for (uint64_t edits = 1 + Below(3); edits > 0; --edits) {
      const uint64_t key = Below(6);
      if (const uint64_t kind = Below(10); kind < 7) {
        batch.Put(Key(key), model_[Key(key)] = NewValue());
      } else if (kind < 9) {
        batch.Delete(Key(key));
        model_.erase(Key(key));
      } else {
        batch.DeleteRange(Key(key), Key(key + 2));
        model_.erase(model_.lower_bound(Key(key)), model_.lower_bound(Key(key + 2)));
      }
    }
    batch.Put("r", NumberState());
    if (Below(8) == 0) {
      rows.FailWrites(absl::ResourceExhaustedError("stalled"));
      ASSERT_FALSE(engine->Write(batch).ok());
      Sweep();
      rows.FailWrites(absl::OkStatus());
      Settle(static_cast<int>(Below(3)));
    }
    ASSERT_TRUE(engine->Write(batch).ok());
  }

  void OpenOrReadView() {
    if (view_ != nullptr) {
      EXPECT_EQ(ReadAll(std::exchange(view_, nullptr).get()), viewed_);
      return;
    }
    view_ = engine->NewIterator("", "");
    viewed_ = model_;
  }

  void StageOrInstall() {
    if (staged_ == nullptr) return Stage();
    const std::unique_ptr<EngineIngest> staged = std::move(staged_);
    if (Below(4) == 0) return;
    for (const auto& [key, value] : arriving_) model_[key] = value;
    ASSERT_TRUE(staged->Put("r", NumberState()).ok() && engine->Ingest(staged.get()).ok());
  }

  void Stage() {
    staged_ = engine->NewIngest({{Key(1), Key(4)}, {"r", "s"}}).value();
    for (const std::string& key : {Key(1), Key(2), Key(3)}) {
      const std::string value = model_.count(key) > 0 && Below(2) ? model_[key] : NewValue();
      const bool held = *staged_->Hold(key, NameOf(value));
      arriving_[key] = value;
      if (!(held ? staged_->PutHeld(key) : staged_->Put(key, value)).ok()) return staged_.reset();
    }
  }

  void Repair() {
    for (const auto& [key, value] : model_) ASSERT_TRUE(engine->blob()->Rewrite(key, value).ok());
  }

  void Crash() {
    view_.reset();
    staged_.reset();
    if (Below(3) > 0) files->LosePower(random_());
    Restart();
    model_ = states_.at(std::stoul(engine->Get("r")->value_or("0")));
    EXPECT_EQ(ReadAll(engine->NewIterator("", "").get()), model_);
  }

  std::mt19937_64 random_;
  uint64_t values_ = 0;
  Rows model_;
  std::vector<Rows> states_ = {Rows()};
  std::unique_ptr<EngineIterator> view_;
  Rows viewed_;
  std::unique_ptr<EngineIngest> staged_;
  Rows arriving_;
};

TEST(BlobHistories, LeaveNoRowWithoutItsValueAndNoValueWithoutItsRow) {
  for (uint64_t seed = 1; seed <= 200 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    History history(seed);
    for (int step = 0; step < 300 && !HasFailure(); ++step) history.Step();
    history.Finish();
  }
}

}  // namespace

}  // namespace rasputin::kv
