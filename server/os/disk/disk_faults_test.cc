// Fails each system call of a start, a flush, a copy and a compaction in turn, cuts the power
// before each of them, and compares all rows afterwards.

#include <glog/logging.h>
#include <gtest/gtest.h>
#include <pthread.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <functional>
#include <iostream>
#include <map>
#include <memory>
#include <random>
#include <sstream>
#include <string>
#include <thread>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "kv/engine/engine.h"
#include "kv/format/key.h"
#include "server/os/disk/disk_engine.h"
#include "server/os/disk/posix_directory.h"
#include "server/os/disk/testing/faulty_folder.h"

namespace rasputin::server {
namespace {

namespace fs = std::filesystem;
using Kind = FileCall::Kind;
using Rows = std::map<std::string, std::string>;

constexpr int kKeys = 200;
constexpr int kFirstKey = -60;  // Only a copy brings the keys below 0.
constexpr uint64_t kTableBytes = 16 << 10;
// With such tables, level 0 takes all those of a copy, and no compaction begins meanwhile.
constexpr uint64_t kRoomyTableBytes = 128 << 20;
constexpr size_t kSmallBytes = 120;
constexpr size_t kLargeBytes = 33'000;  // Such a value goes to a blob file.

// Keys are long, so that a record of RocksDB's manifest covers several sectors.
std::string Key(int number) {
  return kv::DataKey(11, absl::StrCat(std::string(400, 'k'), 2000 + number));
}

// Values cannot be compressed, so that tables have several blocks.
std::string Value(int seed, size_t bytes) {
  std::minstd_rand random(seed + 1);
  std::string value(bytes, '\0');
  for (char& byte : value) byte = static_cast<char>(random() >> 8);
  value[0] = 1;  // A row begins with its format.
  return value;
}

absl::Status RepeatUntil(const std::function<absl::StatusOr<bool>()>& done) {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(60);
  while (std::chrono::steady_clock::now() < deadline) {
    const absl::StatusOr<bool> result = done();
    if (!result.ok() || *result) return result.status();
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }
  ADD_FAILURE() << "the engine neither finished nor failed";
  return absl::DeadlineExceededError("stuck");
}

// An engine, and the rows that it should have.
class Subject {
 public:
  Subject(std::string path, Rows rows) : path_(std::move(path)), states_({std::move(rows)}) {}

  // Lists the rows after each change, oldest first. A crash must leave one of these states.
  const std::vector<Rows>& states() const { return states_; }
  bool is_open() const { return disk_ != nullptr; }
  DiskEngine* disk() const { return disk_.get(); }
  void Close() { disk_.reset(); }

  absl::Status Open(uint64_t table_bytes = kTableBytes) {
    kv::RocksOptions rocks;
    rocks.path = path_;
    rocks.table_bytes = table_bytes;
    rocks.flush_on_close = false;
    rocks.staging_leaves_free_bytes = 0;
    kv::BlobOptions blob;
    blob.reserve_bytes_max = 0;
    blob.staging_leaves_free_bytes = 0;
    absl::StatusOr<std::unique_ptr<DiskEngine>> disk = OpenDiskEngine(rocks, blob);
    if (!disk.ok()) return disk.status();
    disk_ = *std::move(disk);
    return absl::OkStatus();
  }

  // Changes every `step`-th key. A `mixed` batch also has a deleted span and a large value.
  absl::Status Change(int step, bool mixed) {
    Rows& rows = states_.emplace_back(Rows(states_.back()));
    const int round = 1000 * (step + 10 * static_cast<int>(states_.size()));
    kv::EngineBatch batch;
    for (int i = 0; i < kKeys; i += step) {
      batch.Put(Key(i),
                rows[Key(i)] = Value(round + i, mixed && i == 0 ? kLargeBytes : kSmallBytes));
    }
    batch.Delete(Key(kKeys - step));
    rows.erase(Key(kKeys - step));
    if (mixed) {
      batch.DeleteRange(Key(10 * step), Key(10 * step + 9));
      rows.erase(rows.lower_bound(Key(10 * step)), rows.lower_bound(Key(10 * step + 9)));
    }
    return disk_->engine->Write(batch);
  }

  absl::Status Flush() {
    return RepeatUntil([&]() -> absl::StatusOr<bool> {
      if (absl::Status status = disk_->engine->StartFlush(); !status.ok()) return status;
      return disk_->tables->UnflushedBytes() == 0;
    });
  }

  // Replaces two spans, and reacts to errors as a store does that receives a snapshot. The first
  // span overlaps no table.
  absl::Status Copy() {
    const std::vector<kv::KeySpan> spans = {{Key(kFirstKey), Key(-10)}, {Key(20), Key(90)}};
    Rows copied;
    Rows& rows = states_.emplace_back(Rows(states_.back()));
    for (const kv::KeySpan& span : spans) {
      rows.erase(rows.lower_bound(span.begin), rows.lower_bound(span.end));
    }
    for (int i = kFirstKey; i < 85; ++i) {
      if (i < -15 || i > 20) copied[Key(i)] = Value(100 + i, i == 50 ? kLargeBytes : kSmallBytes);
    }
    rows.insert(copied.begin(), copied.end());
    std::unique_ptr<kv::EngineIngest> staged;
    int attempts = 0;
    return RepeatUntil([&]() -> absl::StatusOr<bool> {
      if (staged == nullptr) {
        staged = disk_->engine->NewIngest(spans).value();
        for (const auto& [key, value] : copied) {
          const absl::Status status = staged->Put(key, value);
          if (status.ok()) continue;
          staged.reset();
          return ++attempts < 5 ? absl::StatusOr<bool>(false) : status;
        }
      }
      const absl::Status status = disk_->engine->Ingest(staged.get());
      if (absl::IsAborted(status)) staged.reset();
      if (absl::IsAborted(status) || absl::IsResourceExhausted(status)) return false;
      return status.ok() ? absl::StatusOr<bool>(true) : status;
    });
  }

  // Flushes the third table of level 0, and waits for the compaction that follows. Only RocksDB's
  // own notes tell of its end, and only a write tells of its failure.
  absl::Status Compact() {
    if (absl::Status status = Flush(); !status.ok()) return status;
    return RepeatUntil([&]() -> absl::StatusOr<bool> {
      kv::EngineBatch nothing;
      nothing.Delete(Key(kKeys));
      if (absl::Status status = disk_->engine->Write(nothing); !status.ok()) return status;
      std::stringstream notes;
      notes << std::ifstream(path_ + "/LOG").rdbuf();
      return absl::StrContains(notes.str(), " OK, records in");
    });
  }

  absl::StatusOr<Rows> Scan() const {
    Rows rows;
    const auto at = disk_->engine->NewIterator(Key(kFirstKey), Key(kKeys));
    for (at->Seek(Key(kFirstKey)); at->Valid(); at->Next()) {
      rows[std::string(at->key())] = at->TakeValue();
    }
    if (!at->status().ok()) return at->status();
    // A lookup trusts the bounds of tables in another way than a scan.
    for (int i = kFirstKey; i < kKeys; i += 7) {
      const auto value = disk_->engine->Get(Key(i));
      if (!value.ok()) return value.status();
      const auto scanned = rows.find(Key(i));
      if (scanned == rows.end() ? value->has_value() : *value != scanned->second) {
        return absl::InternalError(absl::StrCat("a lookup and a scan differ at key ", i));
      }
    }
    return rows;
  }

 private:
  const std::string path_;
  std::vector<Rows> states_;
  std::unique_ptr<DiskEngine> disk_;
};

absl::Status OpenWithTwoFreshTables(Subject* subject) {
  absl::Status status = subject->Open();
  for (const int step : {2, 3}) {
    if (status.ok()) status = subject->Change(step, /*mixed=*/step == 3);
    if (status.ok()) status = subject->Flush();
  }
  return status.ok() ? subject->Change(5, /*mixed=*/false) : status;
}

enum class Work { kFirstStart, kStart, kFlush, kMixedFlush, kCopy, kCompaction };

std::string NameOfWork(const testing::TestParamInfo<Work>& info) {
  constexpr const char* kNames[] = {"FirstStart", "Start", "Flush",
                                    "MixedFlush", "Copy",  "Compaction"};
  return kNames[static_cast<int>(info.param)];
}

class DiskFaultsTest : public testing::TestWithParam<Work> {
 protected:
  // The folder `base_` gets several tables in the last level.
  DiskFaultsTest() {
    fs::remove_all(root_);
    fs::create_directories(base_);
    if (GetParam() == Work::kFirstStart) return;
    const FaultyFolder folder(base_);
    Subject first(base_, {});
    CHECK(first.Open().ok() && first.Change(1, /*mixed=*/true).ok() && first.Flush().ok());
    first.Close();
    CHECK(OpenWithTwoFreshTables(&first).ok() && first.Compact().ok());
    rows_ = first.states().back();
  }
  ~DiskFaultsTest() override { fs::remove_all(root_); }

  bool Starts() const { return GetParam() == Work::kFirstStart || GetParam() == Work::kStart; }

  // Brings a fresh copy of the base to the point where the work begins.
  Subject Prepare() {
    fs::remove_all(path_);
    fs::copy(base_, path_, fs::copy_options::recursive);
    Subject subject(path_, rows_);
    if (GetParam() == Work::kCompaction) {
      CHECK(OpenWithTwoFreshTables(&subject).ok());
    } else if (!Starts()) {
      CHECK(subject.Open(GetParam() == Work::kCopy ? kRoomyTableBytes : kTableBytes).ok());
      CHECK(subject.Change(2, GetParam() == Work::kMixedFlush).ok());
    }
    return subject;
  }

  absl::Status Run(Subject* subject, FaultyFolder* folder, const FaultyFolder::Fault& fault) {
    folder->SetFault([&](const FileCall& call) {
      char thread[16] = "";
      pthread_getname_np(pthread_self(), thread, sizeof(thread));
      return GetParam() != Work::kCompaction || absl::StartsWith(thread, "rocksdb") ? fault(call)
                                                                                    : 0;
    });
    const absl::Status status = Starts()                          ? subject->Open()
                                : GetParam() == Work::kCopy       ? subject->Copy()
                                : GetParam() == Work::kCompaction ? subject->Compact()
                                                                  : subject->Flush();
    // Closing waits until the tables that a compaction has replaced are removed.
    if (GetParam() == Work::kCompaction) subject->Close();
    folder->SetFault(nullptr);
    return status;
  }

  // The rows must be the last of `states` if the work is `done`, and one of them otherwise.
  void ExpectRows(const Subject& subject, const std::vector<Rows>& states, bool done) {
    const absl::StatusOr<Rows> rows = subject.Scan();
    ASSERT_EQ(rows.status(), absl::OkStatus());
    // A compaction begins when all is flushed.
    const auto first = done || GetParam() == Work::kCompaction ? states.end() - 1 : states.begin();
    EXPECT_TRUE(std::find(first, states.end(), *rows) != states.end())
        << rows->size() << " rows are there, and " << states.back().size() << " in the last state";
  }

  void ExpectRowsAfterStart(const std::string& path, const std::vector<Rows>& states, bool done) {
    const FaultyFolder without_syncs(path);
    Subject restarted(path, {});
    ASSERT_EQ(restarted.Open(), absl::OkStatus());
    ExpectRows(restarted, states, done);
  }

  size_t CountTablesAndManifests() const {
    const fs::recursive_directory_iterator files(path_);
    return std::count_if(begin(files), end(files), [](const fs::directory_entry& entry) {
      return entry.path().extension() == ".sst" ||
             absl::StrContains(entry.path().string(), "MANIFEST");
    });
  }

  // Fails one of the calls that are `eligible` in each run, until each has had its turn. If the
  // error is a `lack`, the next such call of the same function fails too, and the work must
  // succeed.
  void FailEachCall(int error, bool lack, const std::function<bool(const FileCall&)>& eligible) {
    size_t files_max = 0;
    int turn = 0;  // In turn 0 nothing fails.
    for (bool reached = true; reached; ++turn) {
      auto folder = std::make_unique<FaultyFolder>(path_);
      Subject subject = Prepare();
      int seen = 0;
      FileCall failed;
      // RocksDB waits a second before it repeats a compaction.
      int repeats = lack && GetParam() != Work::kCompaction ? 1 : 0;
      absl::Status status = Run(&subject, folder.get(), [&](const FileCall& call) {
        if (!eligible(call)) return 0;
        if (++seen == turn) failed = call;
        return seen == turn || (call.name == failed.name && repeats-- > 0) ? error : 0;
      });
      reached = seen >= turn;
      SCOPED_TRACE(absl::StrCat("call ", turn, ", ", failed.name, " of ", failed.path, ": ",
                                status.ToString()));
      EXPECT_FALSE(absl::IsDataLoss(status));
      if (Starts() && !status.ok()) status = subject.Open();
      EXPECT_TRUE(status.ok() || (error == EIO && !Starts() && turn > 0)) << status;
      if (subject.is_open()) ExpectRows(subject, subject.states(), status.ok());
      subject.Close();
      if (turn == 0) files_max = CountTablesAndManifests();
      // If RocksDB cannot open a new table, it begins a new manifest and removes the old one later.
      if (lack) {
        EXPECT_LE(CountTablesAndManifests(), files_max + (error == EMFILE ? 1 : 0));
      }
      const bool cuts = folder->HasUnsyncedBytes();
      if (cuts) folder->CopyAfterPowerCut(Tear::kOnlyFirst, root_ + "/cut");
      folder.reset();
      ExpectRowsAfterStart(path_, subject.states(), status.ok());
      if (cuts) ExpectRowsAfterStart(root_ + "/cut", subject.states(), status.ok());
      fs::remove_all(root_ + "/cut");
    }
    std::cout << turn - 2 << " calls failed in turn\n";
    EXPECT_GT(turn, 3);
  }

  // Returns the folders that power cuts during the work leave. The last cut follows the work.
  std::vector<std::string> CutBeforeEachChange(std::vector<Rows>* states) {
    std::vector<std::string> copies;
    FaultyFolder folder(path_);
    const auto cut = [&](Tear tear, const std::string& when) {
      copies.push_back(absl::StrCat(root_, "/cut-", ++cuts_, "-", when));
      folder.CopyAfterPowerCut(tear, copies.back());
    };
    Subject subject = Prepare();
    const absl::Status status = Run(&subject, &folder, [&](const FileCall& call) {
      if (call.kind == Kind::kOther || call.kind == Kind::kOpens) return 0;
      const std::string when =
          absl::StrCat(call.name, "-", fs::path(call.path).filename().string());
      cut(Tear::kNone, when);
      if (call.kind != Kind::kSyncs || !folder.HasUnsyncedBytes()) return 0;
      for (const Tear tear : {Tear::kOnlyFirst, Tear::kAllButFirst}) cut(tear, when + "-torn");
      return 0;
    });
    EXPECT_EQ(status, absl::OkStatus());
    cut(Tear::kNone, "end");
    *states = subject.states();
    return copies;
  }

  const std::string root_ = fs::canonical(testing::TempDir()) / "faults";
  const std::string base_ = root_ + "/base";
  const std::string path_ = root_ + "/engine";
  Rows rows_;
  int cuts_ = 0;
};

// A failed sync of a folder or a blob file stops the store, whatever its cause [H-18].
bool MayWaitForSpace(const FileCall& call) {
  if (call.kind == Kind::kSyncs) {
    return !fs::is_directory(call.path) && !absl::StrContains(call.path, "/bulk/");
  }
  return call.kind == Kind::kCreates || call.kind == Kind::kAllocates || call.kind == Kind::kWrites;
}

TEST_P(DiskFaultsTest, AFailedCallLosesNoRowAndIsNoDamage) {
  FailEachCall(EIO, /*lack=*/false, [](const FileCall&) { return true; });
}

TEST_P(DiskFaultsTest, ALackOfSpaceOnlyDelaysTheWorkAndLeavesNoFile) {
  FailEachCall(EDQUOT, /*lack=*/true, MayWaitForSpace);
  if (GetParam() == Work::kFlush) FailEachCall(ENOSPC, /*lack=*/true, MayWaitForSpace);
}

TEST_P(DiskFaultsTest, ALackOfDescriptorsOnlyDelaysTheWork) {
  FailEachCall(EMFILE, /*lack=*/true, [](const FileCall& call) {
    return call.kind == Kind::kOpens || call.kind == Kind::kCreates;
  });
}

TEST_P(DiskFaultsTest, APowerCutLosesNothingThatWasDurableAndIsNoDamage) {
  std::vector<Rows> states;
  const std::vector<std::string> copies = CutBeforeEachChange(&states);
  std::cout << copies.size() << " power cuts\n";
  EXPECT_GT(copies.size(), 10u);
  for (const std::string& copy : copies) {
    SCOPED_TRACE(copy);
    ExpectRowsAfterStart(copy, states, /*done=*/copy == copies.back());
  }
}

INSTANTIATE_TEST_SUITE_P(Each, DiskFaultsTest,
                         testing::Values(Work::kFirstStart, Work::kStart, Work::kFlush,
                                         Work::kMixedFlush, Work::kCopy, Work::kCompaction),
                         NameOfWork);

using WrongReadTest = DiskFaultsTest;

TEST_P(WrongReadTest, OnlyDelaysTheWork) {
  FailEachCall(FaultyFolder::kFlipsABit, /*lack=*/false,
               [](const FileCall& call) { return call.name == "pread" || call.name == "fread"; });
}

INSTANTIATE_TEST_SUITE_P(Each, WrongReadTest,
                         testing::Values(Work::kStart, Work::kFlush, Work::kCopy,
                                         Work::kCompaction),
                         NameOfWork);

class NewTableTest : public DiskFaultsTest {
 protected:
  // `spoil` is the fault of the first call of `function` on a table that the work has written.
  void ExpectWrittenAnew(const std::string& function, const FaultyFolder::Fault& spoil) {
    auto folder = std::make_unique<FaultyFolder>(path_);
    Subject subject = Prepare();
    std::string written;
    bool spoilt = false;
    const absl::Status status = Run(&subject, folder.get(), [&](const FileCall& call) {
      if (GetParam() == Work::kCopy && absl::EndsWith(call.path, "flush.sst")) return 0;
      if (call.kind == Kind::kWrites && absl::EndsWith(call.path, ".sst")) written = call.path;
      if (spoilt || call.path != written || call.name != function) return 0;
      spoilt = true;
      return spoil(call);
    });
    EXPECT_TRUE(spoilt);
    EXPECT_EQ(status, absl::OkStatus());
    subject.Close();
    folder.reset();
    ExpectRowsAfterStart(path_, subject.states(), /*done=*/true);
  }
};

TEST_P(NewTableTest, IsWrittenAnewAfterAWrongWrite) {
  // The byte lies in the second block, which opening the table does not read.
  ExpectWrittenAnew("pwrite", [](const FileCall&) { return FaultyFolder::kFlipsABit - 4500; });
}

TEST_P(NewTableTest, IsWrittenAnewIfItIsCutShortOrGoneBeforeItsUse) {
  ExpectWrittenAnew("close", [](const FileCall& call) {
    fs::resize_file(call.path, 100);
    return 0;
  });
  ExpectWrittenAnew("close", [](const FileCall& call) {
    fs::remove(call.path);
    return 0;
  });
}

INSTANTIATE_TEST_SUITE_P(Each, NewTableTest,
                         testing::Values(Work::kFlush, Work::kCopy, Work::kCompaction), NameOfWork);

class ReaderTest : public DiskFaultsTest {
 protected:
  // Runs `read` on a fresh engine, once for each of its reads, which is then wrong.
  void FlipEachRead(const std::function<void(DiskEngine*)>& read) {
    FaultyFolder folder(base_);
    int turn = 0;
    for (int seen = 0; seen >= turn;) {
      Subject subject(base_, {});
      ASSERT_EQ(subject.Open(), absl::OkStatus());
      seen = 0;
      SCOPED_TRACE(++turn);
      folder.SetFault([&](const FileCall& call) {
        return call.name == "pread" && ++seen == turn ? FaultyFolder::kFlipsABit : 0;
      });
      read(subject.disk());
      folder.SetFault(nullptr);
      ExpectRows(subject, {rows_}, /*done=*/true);
    }
    EXPECT_GT(turn, 1);
  }
};

TEST_P(ReaderTest, ALookupOutlastsAGlitch) {
  FlipEachRead([&](DiskEngine* disk) {
    const auto value = disk->engine->Get(Key(1));
    ASSERT_EQ(value.status(), absl::OkStatus());
    EXPECT_EQ(*value, rows_.at(Key(1)));
  });
}

TEST_P(ReaderTest, AScanFailsAfterAGlitchButReportsNoDamage) {
  FlipEachRead([&](DiskEngine* disk) {
    Rows rows;
    const auto at = disk->engine->NewIterator(Key(0), Key(kKeys));
    for (at->Seek(""); at->Valid(); at->Next()) rows[std::string(at->key())] = at->TakeValue();
    EXPECT_TRUE(at->status().ok() ? rows == rows_ : absl::IsInternal(at->status())) << at->status();
  });
}

TEST_P(ReaderTest, AScrubOutlastsAGlitch) {
  FlipEachRead([](DiskEngine* disk) {
    std::string last;
    EXPECT_EQ(kv::VerifyNextTable(*disk->tables, &last).status(), absl::OkStatus());
  });
}

TEST_P(ReaderTest, AScrubFindsDamageInEachPartOfATable) {
  Subject subject(base_, {});
  ASSERT_EQ(subject.Open(), absl::OkStatus());
  std::string name;
  const uint64_t bytes = kv::VerifyNextTable(*subject.disk()->tables, &name).value();
  std::fstream table(base_ + name, std::ios::in | std::ios::out | std::ios::binary);
  // No partition of a filter is smaller than a step. The footer has padding.
  for (int at = static_cast<int>(bytes) - 60; at >= 0; at -= 64) {
    const int byte = table.seekg(at).get();
    table.seekp(at).put(static_cast<char>(byte ^ 1)).flush();
    std::string last;
    EXPECT_TRUE(absl::IsDataLoss(kv::VerifyNextTable(*subject.disk()->tables, &last).status()))
        << "byte " << at << " of " << bytes;
    table.seekp(at).put(static_cast<char>(byte)).flush();
  }
}

TEST_P(ReaderTest, AWrongLengthInTheManifestDropsNoRecord) {
  std::string name;
  std::ifstream(base_ + "/CURRENT") >> name;
  std::ifstream manifest(base_ + "/" + name, std::ios::binary);
  int last = 0;
  for (int at = 0; at < static_cast<int>(fs::file_size(base_ + "/" + name));) {
    last = at;
    const int low = manifest.seekg(at + 4).get();
    at += 7 + low + 256 * manifest.get();
  }
  // The start reads the manifest twice. A greater length makes its last record seem torn.
  for (const int turn : {2, 1}) {
    for (const int byte : {last + 4, last + 5}) {
      FaultyFolder folder(path_);
      Subject subject = Prepare();
      int seen = 0;
      const absl::Status status = Run(&subject, &folder, [&](const FileCall& call) {
        const bool reads = call.name == "fread" && absl::EndsWith(call.path, name);
        return reads && ++seen == turn ? FaultyFolder::kFlipsABit - byte : 0;
      });
      ASSERT_EQ(status, absl::OkStatus());
      EXPECT_GE(seen, turn);
      ExpectRows(subject, {rows_}, /*done=*/true);
    }
  }
}

INSTANTIATE_TEST_SUITE_P(Each, ReaderTest, testing::Values(Work::kStart), NameOfWork);

using SecondPowerCutTest = DiskFaultsTest;

TEST_P(SecondPowerCutTest, ATornManifestIsNoDamageIfThePowerFailsAgainDuringTheStart) {
  for (const fs::directory_entry& entry : fs::directory_iterator(base_)) {
    if (!absl::StartsWith(entry.path().filename().string(), "MANIFEST-")) continue;
    // This is the header of a record of 256 bytes, of which only the first were written.
    std::ofstream(entry.path(), std::ios::app | std::ios::binary)
        << std::string("sum!\0\1\1edit", 11) << std::string(252, '\0');
  }
  std::vector<Rows> states;
  for (const std::string& copy : CutBeforeEachChange(&states)) {
    SCOPED_TRACE(copy);
    ExpectRowsAfterStart(copy, states, /*done=*/true);
  }
}

INSTANTIATE_TEST_SUITE_P(Each, SecondPowerCutTest, testing::Values(Work::kStart), NameOfWork);

TEST(LogFolder, AWrongReadChangesNoSmallFile) {
  const std::string path = fs::canonical(testing::TempDir()) / "small";
  FaultyFolder folder(path);
  const std::unique_ptr<PosixDirectory> log = PosixDirectory::At(path).value();
  ASSERT_TRUE(log->ReplaceFile("MANIFEST", "content").ok());
  for (int left : {1, 2}) {
    folder.SetFault([&](const FileCall& call) {
      return call.name == "pread" && --left == 0 ? FaultyFolder::kFlipsABit : 0;
    });
    EXPECT_EQ(log->ReadFile("MANIFEST").value(), "content");
    folder.SetFault(nullptr);
  }
}

TEST(LogFolder, AFailedCallHidesNoFile) {
  const std::string path = fs::canonical(testing::TempDir()) / "log";
  FaultyFolder folder(path);
  const std::unique_ptr<PosixDirectory> log = PosixDirectory::At(path).value();
  const std::vector<std::string> names = {"segment-1", "segment-2"};
  for (const std::string& name : names) ASSERT_TRUE(log->ReplaceFile(name, "frames").ok());
  int turn = 0;
  for (bool reached = true; reached;) {
    int seen = 0;
    ++turn;
    folder.SetFault([&](const FileCall&) { return ++seen == turn ? EIO : 0; });
    EXPECT_EQ(log->List().value_or(names), names) << "call " << turn;
    folder.SetFault(nullptr);
    reached = seen >= turn;
  }
  EXPECT_GT(turn, 6);
}

}  // namespace
}  // namespace rasputin::server
