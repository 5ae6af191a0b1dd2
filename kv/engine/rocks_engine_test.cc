// Tests behaviour specific to the RocksDB engine: unusable directories, stalls and reopening.

#include "kv/engine/rocks_engine.h"

#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <rocksdb/env.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <filesystem>
#include <fstream>
#include <random>
#include <set>
#include <thread>

#include "kv/engine/no_wait.h"
#include "kv/engine/rocks_version.h"
#include "kv/engine/testing/memory_engine.h"
#include "kv/engine/transient_space.h"

namespace rasputin::kv {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;

class RocksEngineTest : public ::testing::Test {
 protected:
  RocksEngineTest() {
    std::string parent = ::testing::TempDir() + "/rocks_XXXXXX";
    EXPECT_NE(mkdtemp(parent.data()), nullptr);
    options_.path = parent + "/engine";
  }

  std::unique_ptr<Engine> Open() {
    absl::StatusOr<std::unique_ptr<Engine>> engine = OpenRocksEngine(options_);
    EXPECT_TRUE(engine.ok()) << engine.status();
    return *std::move(engine);
  }
  absl::Status OpenError() { return OpenRocksEngine(options_).status(); }
  void WriteFile(const std::string& name, const std::string& text) {
    std::ofstream(options_.path + "/" + name) << text;
  }

  // Makes tables small, so that a test has to write little data.
  void ReclaimSoon() {
    options_.memtable_bytes = 1 << 20;
    options_.table_bytes = 1 << 20;
    options_.reclaim_bytes_min = 1 << 20;
  }

  uint64_t BytesOnDisk() const {
    uint64_t bytes = 0;
    std::error_code error;  // A compaction may remove a file during the loop.
    for (const auto& entry : std::filesystem::directory_iterator(options_.path)) {
      const uint64_t size = entry.is_regular_file(error) ? entry.file_size(error) : 0;
      if (!error) bytes += size;
    }
    return bytes;
  }

  void AwaitBytesOnDisk(uint64_t most) const {
    while (BytesOnDisk() > most) std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }

  RocksOptions options_;
};

void MustWrite(const EngineBatch& batch, Engine* engine) {
  absl::Status status = engine->Write(batch);
  while (absl::IsResourceExhausted(status)) status = engine->Write(batch);
  ASSERT_TRUE(status.ok()) << status;
}

TEST_F(RocksEngineTest, KeepsEverythingAcrossACleanRestart) {
  EngineBatch batch;
  batch.Put("a", "1");
  ASSERT_TRUE(Open()->Write(batch).ok());
  EXPECT_EQ(Open()->Get("a")->value_or("(none)"), "1");
}

TEST_F(RocksEngineTest, RefusesADirectoryThatHoldsSomethingElseAndLeavesItAlone) {
  ASSERT_EQ(mkdir(options_.path.c_str(), 0700), 0);
  WriteFile("letter.txt", "dear");
  const absl::Status status = OpenError();
  EXPECT_EQ(status.code(), absl::StatusCode::kFailedPrecondition);
  EXPECT_THAT(std::string(status.message()), AllOf(HasSubstr("letter.txt"), HasSubstr("empty")));
  EXPECT_NE(access((options_.path + "/CURRENT").c_str(), F_OK), 0);
  EXPECT_NE(access((options_.path + "/FORMAT").c_str(), F_OK), 0);
}

TEST_F(RocksEngineTest, RefusesLargeValuesWithoutTheirState) {
  for (const char* folder : {"", "/bulk", "/bulk/2"})
    ASSERT_EQ(mkdir((options_.path + folder).c_str(), 0700), 0);
  EXPECT_EQ(OpenError().code(), absl::StatusCode::kFailedPrecondition);
  EXPECT_NE(access((options_.path + "/FORMAT").c_str(), F_OK), 0);
}

TEST_F(RocksEngineTest, BeginsBesideTheFilesOfOthersOnTheVolumeOfLargeValues) {
  for (const char* folder : {"", "/bulk", "/bulk/2026-photos"})
    ASSERT_EQ(mkdir((options_.path + folder).c_str(), 0700), 0);
  Open();
  EXPECT_EQ(access((options_.path + "/FORMAT").c_str(), F_OK), 0);
}

TEST_F(RocksEngineTest, RefusesANewerFormatAndNamesBoth) {
  Open();
  WriteFile("FORMAT", "rasputin engine, format 4\n");
  const absl::Status status = OpenError();
  EXPECT_EQ(status.code(), absl::StatusCode::kFailedPrecondition);
  EXPECT_THAT(std::string(status.message()), AllOf(HasSubstr("format 4"), HasSubstr("format 2")));
}

TEST_F(RocksEngineTest, RefusesADirectoryInUse) {
  const std::unique_ptr<Engine> first = Open();
  const absl::Status status = OpenError();
  EXPECT_EQ(status.code(), absl::StatusCode::kUnavailable);
  EXPECT_THAT(std::string(status.message()), HasSubstr("in use by another process"));
}

TEST_F(RocksEngineTest, RefusesADirectoryThatAnotherProcessUses) {
  Open();
  int ready[2];
  int done[2];
  ASSERT_EQ(pipe(ready), 0);
  ASSERT_EQ(pipe(done), 0);
  const pid_t other = fork();
  ASSERT_GE(other, 0);
  char byte = 0;
  if (other == 0) {
    struct flock lock {};
    lock.l_type = F_WRLCK;
    const int file = open((options_.path + "/LOCK").c_str(), O_RDWR | O_CLOEXEC);
    const bool locked = fcntl(file, F_SETLK, &lock) == 0 && write(ready[1], "r", 1) == 1;
    close(done[1]);
    _exit(locked && read(done[0], &byte, 1) == 0 ? 0 : 1);
  }
  ASSERT_EQ(read(ready[0], &byte, 1), 1);
  const absl::Status status = OpenError();
  EXPECT_EQ(status.code(), absl::StatusCode::kUnavailable) << status;
  close(done[1]);
  int exit_status = 0;
  ASSERT_EQ(waitpid(other, &exit_status, 0), other);
  EXPECT_EQ(exit_status, 0);
  Open();
}

TEST_F(RocksEngineTest, APathThatSpeaksOfLocksAndPermissionsChangesNoError) {
  options_.path += " lock, Permission denied";
  Open();
  ASSERT_EQ(remove((options_.path + "/LOCK").c_str()), 0);
  ASSERT_EQ(mkdir((options_.path + "/LOCK").c_str(), 0700), 0);
  const absl::Status status = OpenError();
  EXPECT_EQ(status.code(), absl::StatusCode::kInternal) << status;
  EXPECT_THAT(std::string(status.message()), HasSubstr("Is a directory"));
}

TEST_F(RocksEngineTest, SaysWhyADirectoryCannotBeMade) {
  options_.path += "/missing/parent";
  const absl::Status status = OpenError();
  EXPECT_FALSE(status.ok());
  EXPECT_THAT(std::string(status.message()), HasSubstr(options_.path));
}

TEST_F(RocksEngineTest, SaysWhyAFileIsNotADirectory) {
  std::ofstream(options_.path) << "a file";
  const absl::Status status = OpenError();
  EXPECT_FALSE(status.ok());
  EXPECT_THAT(std::string(status.message()), HasSubstr("writable directory"));
}

// [H-18] A missing, truncated or altered file is damage. It is never mistaken for a new directory.
TEST_F(RocksEngineTest, DamageIsToldFromWhatAnOperatorHasToMend) {
  EngineBatch batch;
  for (int i = 0; i < 100; ++i) batch.Put("key" + std::to_string(i), std::string(1000, 'x'));
  ASSERT_TRUE(Open()->Write(batch).ok());
  namespace fs = std::filesystem;
  const std::string whole = options_.path + ".whole";
  fs::rename(options_.path, whole);
  const auto damaged = [&](const std::string& prefix, const std::string& text, bool removed) {
    fs::remove_all(options_.path);
    fs::copy(whole, options_.path, fs::copy_options::recursive);
    for (const auto& entry : fs::directory_iterator(options_.path)) {
      const std::string name = entry.path().filename().string();
      const bool sst = prefix == "sst" && entry.path().extension() == ".sst";
      if (name.rfind(prefix, 0) != 0 && !sst) continue;
      if (removed) {
        fs::remove(entry.path());
      } else if (text.empty()) {
        fs::resize_file(entry.path(), fs::file_size(entry.path()) / 2);
      } else {
        WriteFile(name, text);
      }
    }
    return OpenError();
  };
  for (const char* name : {"CURRENT", "MANIFEST-", "sst"}) {
    for (const bool removed : {false, true}) {
      const absl::Status status = damaged(name, "", removed);
      EXPECT_TRUE(absl::IsDataLoss(status)) << name << " removed: " << removed << ", " << status;
    }
  }
  for (const char* current : {"MANIFEST-999999\n", "MANIFEST-000005", "\n"}) {
    EXPECT_TRUE(absl::IsDataLoss(damaged("CURRENT", current, false))) << current;
  }
  for (const char* format : {"rasputin engine, format 3\n", "rasputin engina, format 1\n", "r"}) {
    EXPECT_TRUE(absl::IsDataLoss(damaged("FORMAT", format, false))) << format;
  }
  for (const char* format : {"rasputin engine, format 4\n", "rasputin engine, format 11\n"}) {
    EXPECT_TRUE(absl::IsFailedPrecondition(damaged("FORMAT", format, false))) << format;
  }
}

TEST_F(RocksEngineTest, AFlippedBitOfARowIsDamageWhenItIsRead) {
  EngineBatch batch;
  batch.Put("key", std::string(3000, 'x'));
  ASSERT_TRUE(Open()->Write(batch).ok());
  for (const auto& entry : std::filesystem::directory_iterator(options_.path)) {
    if (entry.path().extension() != ".sst") continue;
    std::fstream file(entry.path(), std::ios::in | std::ios::out | std::ios::binary);
    file.seekp(20);
    file.put('?');
  }
  EXPECT_TRUE(absl::IsDataLoss(Open()->Get("key").status()));
}

// Verification finds damage in data that nobody reads.
TEST_F(RocksEngineTest, EachTableIsVerifiedInTurnAndADamagedOneIsFound) {
  for (int i = 0; i < 3; ++i) {
    EngineBatch batch;
    batch.Put("key" + std::to_string(i), std::string(3000, 'x'));
    ASSERT_TRUE(Open()->Write(batch).ok());
  }
  std::unique_ptr<Engine> engine = Open();
  absl::StatusOr<std::unique_ptr<EngineIngest>> staged = engine->NewIngest({{"s", "t"}});
  ASSERT_TRUE(staged.ok() && (*staged)->Put("ss", "1").ok());
  ASSERT_TRUE(engine->Ingest(staged->get()).ok());
  std::string last;
  int tables = 0;
  do {
    const absl::StatusOr<uint64_t> bytes = VerifyNextTable(*engine, &last);
    ASSERT_TRUE(bytes.ok()) << bytes.status();
    tables += *bytes > 0;
  } while (!last.empty());
  EXPECT_GE(tables, 2);
  // A compaction that is under way may replace the damaged tables by a sound one.
  absl::Status found;
  for (int attempt = 0; attempt < 10 && found.ok(); ++attempt) {
    for (const auto& entry : std::filesystem::directory_iterator(options_.path)) {
      if (entry.path().extension() != ".sst") continue;
      std::fstream file(entry.path(), std::ios::in | std::ios::out | std::ios::binary);
      file.seekp(20);
      file.put('?');
    }
    last.clear();
    found = VerifyNextTable(*engine, &last).status();
  }
  EXPECT_TRUE(absl::IsDataLoss(found)) << found;
  EXPECT_THAT(std::string(found.message()), HasSubstr(last));
}

TEST_F(RocksEngineTest, RefusesWritesInsteadOfStalling) {
  options_.memtable_bytes = 64 << 10;
  options_.background_bytes_per_second_max = 200 << 10;  // This is slower than the writes below.
  options_.flush_on_close = false;
  const std::unique_ptr<Engine> engine = Open();
  absl::Status status;
  int written = 0;
  for (; written < 1000 && status.ok(); ++written) {
    EngineBatch batch;
    batch.Put("key" + std::to_string(written), std::string(10000, 'x'));
    status = engine->Write(batch);
  }
  EXPECT_EQ(status.code(), absl::StatusCode::kResourceExhausted) << status;
  // The refused batch was not written, but the one before it was.
  EXPECT_FALSE(engine->Get("key" + std::to_string(written - 1))->has_value());
  EXPECT_TRUE(engine->Get("key" + std::to_string(written - 2))->has_value());
}

TEST_F(RocksEngineTest, RemovesAtOpenWhatAnEarlierProcessHadStaged) {
  Open();
  const std::string left = options_.path + "/staged/7-0.sst";
  WriteFile("staged/7-0.sst", "half a file");
  ASSERT_EQ(access(left.c_str(), F_OK), 0);
  Open();
  EXPECT_NE(access(left.c_str(), F_OK), 0);
}

TEST_F(RocksEngineTest, LeavesNoStagedFileBehindAnIngest) {
  const std::unique_ptr<Engine> engine = Open();
  absl::StatusOr<std::unique_ptr<EngineIngest>> staged = engine->NewIngest({{"a", "b"}});
  ASSERT_TRUE(staged.ok());
  ASSERT_TRUE((*staged)->Put("aa", "1").ok());
  ASSERT_TRUE(engine->Ingest(staged->get()).ok());
  staged->reset();
  EXPECT_EQ(rmdir((options_.path + "/staged").c_str()), 0) << "it is not empty";
  EXPECT_EQ(engine->Get("aa")->value_or("(none)"), "1");
}

TEST_F(RocksEngineTest, ALargeSpanIsStagedInSeveralFilesThatReplaceAllItsRows) {
  options_.table_bytes = 16 << 10;
  const std::unique_ptr<Engine> engine = Open();
  std::mt19937 random(1);
  for (const int parity : {0, 1}) {
    const std::unique_ptr<EngineIngest> staged = engine->NewIngest({{"a", "b"}}).value();
    for (int i = 1000 + parity; i < 1200; i += 2) {
      std::string value(8 << 10, 0);
      for (char& byte : value) byte = static_cast<char>(random());
      ASSERT_TRUE(staged->Put("a" + std::to_string(i), value).ok());
    }
    const std::filesystem::directory_iterator files(options_.path + "/staged");
    EXPECT_EQ(std::distance(files, {}) > 3, kRocksDbIngestsSeveralTables);
    ASSERT_TRUE(engine->Ingest(staged.get()).ok());
  }
  for (int i = 1000; i < 1200; ++i) {
    EXPECT_EQ(engine->Get("a" + std::to_string(i))->has_value(), i % 2 == 1) << i;
  }
}

// Returns an I/O counter of this process. "rchar:" counts all bytes read from files, and
// "read_bytes:" only those that came from the disk instead of the page cache.
uint64_t IoCounter(const std::string& wanted) {
  std::ifstream file("/proc/self/io");
  std::string name;
  uint64_t number = 0;
  while (file >> name >> number) {
    if (name == wanted) return number;
  }
  ADD_FAILURE() << "no " << wanted;
  return 0;
}

uint64_t BytesRead() { return IoCounter("rchar:"); }

// Rows that compress well make tables with millions of rows and an index of megabytes. Unless the
// index is partitioned, it does not fit its cache shard and every lookup reads all of it.
TEST_F(RocksEngineTest, ALookupReadsNotTheWholeIndexOfATableThatIsLargerThanTheCache) {
  options_.block_cache_bytes = 1 << 20;
  constexpr int kRows = 300'000;
  const auto key = [](int n) { return "key" + std::to_string(1'000'000 + n); };
  {
    auto engine = Open();
    EngineBatch batch;
    for (int n = 0; n < kRows; ++n) {
      batch.Put(key(n), std::string(200, 'v'));
      if (batch.edits().size() < 10'000) continue;
      MustWrite(batch, engine.get());
      batch.Clear();
    }
  }
  auto engine = Open();
  constexpr int kLookups = 200;
  const uint64_t before = BytesRead();
  for (int i = 0; i < kLookups; ++i) {
    ASSERT_TRUE(engine->Get(key(i * 7919 % kRows))->has_value());
  }
  EXPECT_LT((BytesRead() - before) / kLookups, 64u << 10);
}

// Returns a value that does not compress.
std::string RandomValue(size_t bytes, std::mt19937_64* random) {
  std::string value(bytes, '\0');
  for (char& c : value) c = static_cast<char>((*random)());
  return value;
}

TEST_F(RocksEngineTest, ATableIsVerifiedFromTheDiskAndNotFromThePageCache) {
  std::mt19937_64 random(1);
  EngineBatch batch;
  for (int i = 0; i < 100; ++i) batch.Put("key" + std::to_string(i), RandomValue(30'000, &random));
  ASSERT_TRUE(Open()->Write(batch).ok());
  const int direct = open((options_.path + "/FORMAT").c_str(), O_RDONLY | O_DIRECT | O_CLOEXEC);
  if (direct < 0) GTEST_SKIP() << "SKIPPED: this file system only reads through the page cache";
  close(direct);
  const std::unique_ptr<Engine> engine = Open();
  const uint64_t before = IoCounter("read_bytes:");
  std::string last;
  const absl::StatusOr<uint64_t> bytes = VerifyNextTable(*engine, &last);
  ASSERT_TRUE(bytes.ok()) << bytes.status();
  EXPECT_GT(*bytes, 3'000'000u);
  EXPECT_GE(IoCounter("read_bytes:") - before, *bytes);
}

// The deleted span shares its tables with rows that must stay.
TEST_F(RocksEngineTest, TheSpaceOfADeletedSpanComesBackWithoutFurtherWrites) {
  ReclaimSoon();
  std::mt19937_64 random(1);
  const std::unique_ptr<Engine> engine = Open();
  const auto key = [](char key_space, int n) { return key_space + std::to_string(10'000 + n); };
  for (int i = 0; i < 1000; ++i) {
    EngineBatch batch;
    batch.Put(key('d', i), RandomValue(20'000, &random));
    batch.Put(key('e', i), RandomValue(1000, &random));
    MustWrite(batch, engine.get());
  }
  ASSERT_GT(BytesOnDisk(), 15'000'000u);
  EngineBatch batch;
  batch.DeleteRange(key('d', 0), key('d', 500));  // A drop also deletes range by range.
  batch.DeleteRange(key('d', 500), "e");
  MustWrite(batch, engine.get());
  AwaitBytesOnDisk(4'000'000);
  int left = 0;
  const std::unique_ptr<EngineIterator> rows = engine->NewIterator("", "");
  for (rows->Seek(""); rows->Valid(); rows->Next()) ++left;
  EXPECT_EQ(left, 1000);
}

TEST_F(RocksEngineTest, TheSpaceOfDeletedKeysComesBackWithoutFurtherWrites) {
  ReclaimSoon();
  std::mt19937_64 random(1);
  const std::unique_ptr<Engine> engine = Open();
  const auto key = [](int n) { return "collection" + std::to_string(10'000 + n); };
  for (int i = 0; i < 200; ++i) {
    EngineBatch batch;
    batch.Put(key(i), RandomValue(100'000, &random));
    MustWrite(batch, engine.get());
  }
  ASSERT_GT(BytesOnDisk(), 15'000'000u);
  // Only a few keys are deleted, but their values take most of the space.
  EngineBatch batch;
  for (int i = 20; i < 180; ++i) batch.Delete(key(i));
  batch.Delete("another space");
  MustWrite(batch, engine.get());
  AwaitBytesOnDisk(6'000'000);
  for (const int left : {0, 19, 180, 199}) EXPECT_TRUE(engine->Get(key(left))->has_value());
}

TEST_F(RocksEngineTest, AFlushWritesOnlyTheTombstonesOfLocksThatHideARow) {
  constexpr int kLocks = 2000;
  const auto key = [](int n) { return kTransientSpace + std::to_string(10'000 + n); };
  // Closing flushes. Of each hundred, the tables then have one that goes and one that stays.
  EngineBatch older;
  for (int n = 0; n < kLocks; n += 50) older.Put(key(n), "older");
  MustWrite(older, Open().get());
  EngineBatch newer;
  for (int n = 0; n < kLocks; ++n) {
    if (n % 100 == 50) continue;
    newer.Put(key(n), "newer");
    newer.Delete(key(n));
  }
  MustWrite(newer, Open().get());

  const std::unique_ptr<Engine> engine = Open();
  const std::unique_ptr<EngineIterator> rows = engine->NewIterator(key(0), key(kLocks));
  int next = 50;
  for (rows->Seek(key(0)); rows->Valid(); rows->Next(), next += 100) {
    ASSERT_EQ(rows->key(), key(next));
  }
  EXPECT_EQ(next, kLocks + 50);
  EXPECT_LT(rows->passed(), kLocks / 10u);
}

TEST_F(RocksEngineTest, ManyDeletionsInOnePlaceAreSoonNotPassedAnyMore) {
  constexpr int kRows = 120'000;
  const auto key = [](int n) { return "job" + std::to_string(1'000'000 + n); };
  const std::unique_ptr<Engine> engine = Open();
  for (const bool deletes : {false, true}) {
    EngineBatch batch;
    for (int n = 0; n < kRows; ++n) {
      if (deletes) {
        batch.Delete(key(n));
      } else {
        batch.Put(key(n), "do it");
      }
      if (batch.edits().size() < 1000) continue;
      absl::Status status = engine->Write(batch);
      while (absl::IsResourceExhausted(status)) status = engine->Write(batch);
      ASSERT_TRUE(status.ok()) << status;
      batch.Clear();
    }
  }
  uint64_t passed = kRows;
  while (passed > kRows / 2) {
    EngineBatch others;
    others.Put("another", "row");
    ASSERT_TRUE(engine->Write(others).ok());
    const std::unique_ptr<EngineIterator> rows = engine->NewIterator("j", "");
    rows->Seek("j");
    EXPECT_FALSE(rows->Valid());
    passed = rows->passed();
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
}

// Returns all rows of the iterator as text, and resumes it whenever it pauses.
std::string Drain(EngineIterator* rows) {
  std::string text;
  std::string from;
  do {
    for (rows->Seek(from); rows->Valid(); rows->Next()) {
      text += std::string(rows->key()) + "=" + std::string(rows->value()) + " ";
    }
    from = rows->paused_at();
  } while (!from.empty());
  EXPECT_TRUE(rows->status().ok()) << rows->status();
  return text;
}

std::string NumberedKey(uint64_t n) { return std::to_string(10'000 + n); }

EngineBatch RandomBatch(uint64_t keys, std::mt19937_64& random) {
  EngineBatch batch;
  for (uint64_t edits = random() % 20; edits > 0; --edits) {
    const uint64_t n = random() % keys;
    const uint64_t kind = random() % 300;
    if (kind < 5) {
      batch.DeleteRange(NumberedKey(n), NumberedKey(n + random() % 40));
    } else if (kind == 5) {
      for (uint64_t i = 0; i < 100; ++i) batch.Delete(NumberedKey(n + i));
    } else if (kind < 50) {
      batch.Delete(NumberedKey(n));
    } else {
      const size_t bytes = kind == 50 ? 10'000 : random() % 600;
      batch.Put(NumberedKey(n), std::string(bytes, static_cast<char>('a' + random() % 26)));
    }
  }
  return batch;
}

void ExpectSameRows(const Engine& engine, const Engine& model, uint64_t first) {
  std::vector<std::string> keys;
  for (uint64_t i = 0; i < 40; ++i) keys.push_back(NumberedKey((first + i * i) % 400));
  const auto rows = engine.GetMany(std::vector<absl::string_view>(keys.begin(), keys.end()));
  for (size_t i = 0; i < keys.size(); ++i) ASSERT_EQ(rows.at(i), model.Get(keys[i])) << keys[i];
}

// Flushes and compactions run meanwhile, and views are read long after their creation.
// --gtest_random_seed gives other runs.
TEST_F(RocksEngineTest, AgreesWithTheMemoryEngineUnderRandomUse) {
  constexpr uint64_t kKeys = 400;
  options_.memtable_bytes = 256 << 10;
  options_.table_bytes = 16 << 10;
  options_.block_cache_bytes = 512 << 10;
  std::mt19937_64 random(GTEST_FLAG_GET(random_seed));
  MemoryEngine model;
  std::unique_ptr<Engine> engine = Open();
  std::unique_ptr<EngineIterator> views[16];
  std::string expected[16];
  std::pair<std::shared_ptr<const Engine>, std::shared_ptr<const Engine>> pasts[64];
  for (int step = 1; step <= 4000; ++step) {
    const EngineBatch batch = RandomBatch(kKeys, random);
    const uint64_t n = random() % kKeys;
    const KeySpan span{NumberedKey(n), NumberedKey(n + 1 + random() % 200)};
    const uint64_t action = random() % 300;
    for (Engine* each : {engine.get(), static_cast<Engine*>(&model)}) {
      MustWrite(batch, each);
      if (action == 0) {
        const std::unique_ptr<EngineIngest> staged = each->NewIngest({span}).value();
        ASSERT_TRUE(staged->Put(span.begin, std::to_string(step)).ok());
        ASSERT_EQ(each->Ingest(staged.get()), absl::OkStatus());
      } else if (action < 5) {
        ASSERT_EQ(each->StartFlush(), absl::OkStatus());
      }
    }
    for (int i = 0; i < 10; ++i) {
      const std::string key = NumberedKey(random() % kKeys);
      ASSERT_EQ(engine->Get(key).value(), model.Get(key).value()) << key << " at step " << step;
    }
    ASSERT_NO_FATAL_FAILURE(ExpectSameRows(*engine, model, n)) << "step " << step;
    auto& [past, past_model] = pasts[random() % std::size(pasts)];
    if (past != nullptr) {
      ASSERT_NO_FATAL_FAILURE(ExpectSameRows(*past, *past_model, n)) << "step " << step;
      ASSERT_EQ(Drain(past->NewPausingIterator(span.begin, span.end, 64).get()),
                Drain(past_model->NewIterator(span.begin, span.end).get()));
    }
    past = engine->NewView();
    past_model = model.NewView();
    const size_t slot = random() % std::size(views);
    if (views[slot] != nullptr) {
      ASSERT_EQ(Drain(views[slot].get()), expected[slot]) << "step " << step;
    }
    views[slot] = engine->NewPausingIterator(span.begin, span.end, 1 + random() % 100);
    expected[slot] = Drain(model.NewIterator(span.begin, span.end).get());
    if (step % 1500 != 0) continue;
    for (std::unique_ptr<EngineIterator>& view : views) view.reset();
    for (auto& each : pasts) each = {};
    engine.reset();
    engine = Open();
  }
}

// With the small cache, the partitions of indexes and filters are refused too.
TEST_F(RocksEngineTest, AReadThatMustNotWaitIsRightOrRefusedAndLeavesNoTrace) {
  constexpr uint64_t kKeys = 4000;
  options_.table_bytes = 256 << 10;
  options_.memtable_bytes = 1 << 20;
  std::mt19937_64 random(1);
  MemoryEngine model;
  for (int round = 0; round < 4; ++round) {
    EngineBatch batch;
    for (uint64_t n = round; n < kKeys; n += 3)
      batch.Put(NumberedKey(n), RandomValue(500, &random));
    batch.DeleteRange(NumberedKey(round * 500), NumberedKey(round * 500 + 100));
    MustWrite(batch, &model);
    MustWrite(batch, Open().get());
  }
  int refusals = 0;
  for (const uint64_t cache_bytes : {16 << 10, 16 << 20}) {
    options_.block_cache_bytes = cache_bytes;
    const std::unique_ptr<Engine> engine = Open();
    for (int step = 0; step < 100; ++step) {
      for (const auto& entry : std::filesystem::directory_iterator(options_.path)) {
        const int file = open(entry.path().c_str(), O_RDONLY | O_CLOEXEC);
        if (random() % 2 == 0) posix_fadvise(file, 0, 0, POSIX_FADV_DONTNEED);
        close(file);
      }
      const std::vector<std::string> keys = {NumberedKey(random() % kKeys),
                                             NumberedKey(random() % kKeys),
                                             NumberedKey(random() % kKeys)};
      {
        const NoWait no_wait;
        auto rows = engine->GetMany({keys[0], keys[1]});
        rows.push_back(engine->Get(keys[2]));
        for (size_t i = 0; i < keys.size(); ++i) {
          if (no_wait.refused() && absl::IsUnavailable(rows[i].status())) continue;
          ASSERT_EQ(rows[i], model.Get(keys[i]));
        }
        const std::unique_ptr<EngineIterator> at = engine->NewIterator("", "");
        for (at->Seek(keys[0]); at->Valid();) at->Next();
        ASSERT_TRUE(at->status().ok() || (no_wait.refused() && absl::IsUnavailable(at->status())));
        refusals += no_wait.refused();
      }
      for (const std::string& key : keys) ASSERT_EQ(engine->Get(key), model.Get(key));
    }
  }
  if (refusals == 0) GTEST_SKIP() << "SKIPPED: this file system keeps all files in memory";
}

// RocksDB itself takes ingested files however many wait for a compaction.
TEST_F(RocksEngineTest, ReportsPressureAndThenStopsWritesWhileCompactionsAreBehind) {
  const std::unique_ptr<Engine> engine = Open();
  rocksdb::Env::Default()->SetBackgroundThreads(0, rocksdb::Env::LOW);
  EngineBatch batch;
  batch.Put("key", "value");
  bool was_slowed = false;
  absl::Status status;
  for (int flushes = 0; flushes < 100 && status.ok(); ++flushes) {
    was_slowed = was_slowed || (engine->Debt().pressure > 0 && engine->Debt().pressure < 1);
    status = engine->Write(batch);
    while (engine->StartFlush().ok() && engine->UnflushedBytes() > 0) std::this_thread::yield();
  }
  EXPECT_TRUE(was_slowed);
  EXPECT_TRUE(absl::IsResourceExhausted(status)) << status;
  rocksdb::Env::Default()->SetBackgroundThreads(1, rocksdb::Env::LOW);
  MustWrite(batch, engine.get());
}

// The copy lies over a row of level 0, so every version of RocksDB leaves tables there.
TEST_F(RocksEngineTest, TheManyTablesOfALargeCopyNeitherSlowNorStopWrites) {
  options_.table_bytes = 4 << 10;
  options_.staging_leaves_free_bytes = 0;
  std::unique_ptr<Engine> engine = Open();
  rocksdb::Env::Default()->SetBackgroundThreads(0, rocksdb::Env::LOW);
  EngineBatch batch;
  for (int number = 1000; number < 1200; ++number) batch.Put(std::to_string(number), "old");
  for (int flushes = 0; flushes < 2; ++flushes) {
    MustWrite(batch, engine.get());
    while (engine->StartFlush().ok() && engine->UnflushedBytes() > 0) std::this_thread::yield();
  }
  const auto staged = engine->NewIngest({{"1", "2"}}).value();
  std::mt19937 random(1);
  std::string value(4 << 10, ' ');
  for (int number = 1000; number < 1200; ++number) {
    for (char& byte : value) byte = static_cast<char>(random());
    EXPECT_EQ(staged->Put(std::to_string(number), value), absl::OkStatus());
  }
  EXPECT_EQ(engine->Ingest(staged.get()), absl::OkStatus());
  EXPECT_GT(engine->Debt().level0_tables, kRocksDbIngestsSeveralTables ? 60u : 0u);
  EXPECT_EQ(engine->Debt().pressure, 0);
  EXPECT_EQ(engine->Write(batch), absl::OkStatus());
  rocksdb::Env::Default()->SetBackgroundThreads(1, rocksdb::Env::LOW);
}

TEST_F(RocksEngineTest, ABlockingEngineTakesEveryWriteWhileCompactionsAreBehind) {
  options_.blocking = true;
  options_.memtable_bytes = 64 << 10;
  const std::unique_ptr<Engine> engine = Open();
  rocksdb::Env::Default()->SetBackgroundThreads(0, rocksdb::Env::LOW);
  EngineBatch batch;
  batch.Put("key", std::string(options_.memtable_bytes, 'v'));
  for (int i = 0; i < 200; ++i) EXPECT_EQ(engine->Write(batch), absl::OkStatus());
  EXPECT_EQ(engine->Debt().pressure, 1);
  rocksdb::Env::Default()->SetBackgroundThreads(1, rocksdb::Env::LOW);
}

TEST_F(RocksEngineTest, RunsOfDeletionsOnAFullDiskSpareTheRowsBetweenThem) {
  std::mt19937 random(1);
  std::set<std::string> model;
  for (int round = 0; round < 20; ++round) {
    const std::unique_ptr<Engine> engine = Open();  // Closing it flushes.
    std::set<std::string> found;
    const auto rows = engine->NewIterator("", "");
    for (rows->Seek(""); rows->Valid(); rows->Next()) found.emplace(rows->key());
    ASSERT_TRUE(found == model) << round;
    engine->SetDiskRoom(DiskRoom::kFull);
    EngineBatch batch;
    for (int number = 1000; number < 3000; ++number) {
      for (const std::string& key : {std::to_string(number), std::to_string(number) + '\0'}) {
        const auto choice = random() % 100;
        if (round % 3 == 0 || choice == 0) {
          batch.Put(*model.insert(key).first, "value");
        } else if (choice > 1) {
          batch.Delete(key);
          model.erase(key);
        }
      }
    }
    const std::string begin = std::to_string(100 + random() % 200);
    batch.DeleteRange(begin, begin + "~");
    model.erase(model.lower_bound(begin), model.lower_bound(begin + "~"));
    MustWrite(batch, engine.get());
  }
}

}  // namespace
}  // namespace rasputin::kv
