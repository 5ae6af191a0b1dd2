// The real directory keeps the promises of its port, and carries a shared log across a restart.

#include "server/os/disk/posix_directory.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <chrono>
#include <cstdlib>
#include <fstream>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "consensus/log/shared_log.h"

namespace {

int folders_synced = 0;
std::atomic<int> file_syncs{0};
std::atomic<bool> fail_next_sync{false};
bool write_short = false;
int fallocate_error = 0;  // 0: the system's own answer.

}  // namespace

// In place of libc's, so that the test sees what the system is asked for.
extern "C" int fsync(int descriptor) {
  struct stat about;
  if (fstat(descriptor, &about) == 0 && S_ISDIR(about.st_mode)) {
    ++folders_synced;
  } else {
    ++file_syncs;
  }
  errno = EIO;
  if (fail_next_sync.exchange(false)) return -1;
  return static_cast<int>(syscall(SYS_fsync, descriptor));
}
extern "C" ssize_t pwritev(int descriptor, const iovec* parts, int count, off_t offset) {
  if (write_short) return pwrite(descriptor, parts->iov_base, parts->iov_len / 2, offset);
  return syscall(SYS_pwritev, descriptor, parts, count, offset, 0);
}
extern "C" int fallocate(int descriptor, int mode, off_t offset, off_t length) {
  errno = fallocate_error;
  if (fallocate_error != 0) return -1;
  return static_cast<int>(syscall(SYS_fallocate, descriptor, mode, offset, length));
}

namespace rasputin::server {
namespace {

namespace clog = consensus::log;

class PosixDirectoryTest : public ::testing::Test {
 protected:
  PosixDirectoryTest() {
    std::string path = ::testing::TempDir() + "/disk-XXXXXX";
    EXPECT_NE(mkdtemp(&path[0]), nullptr);
    path_ = path + "/log";
  }
  std::unique_ptr<PosixDirectory> At() {
    auto directory = PosixDirectory::At(path_);
    EXPECT_TRUE(directory.ok()) << directory.status();
    return directory.ok() ? *std::move(directory) : nullptr;
  }
  std::string path_;
};

TEST_F(PosixDirectoryTest, CreatedFilesHaveTheirSizeAndHoldZeros) {
  auto directory = At();
  auto file = directory->Create("segment", (1 << 20) + 5);
  ASSERT_TRUE(file.ok()) << file.status();
  EXPECT_EQ((*file)->Size(), (1u << 20) + 5);
  std::string bytes;
  ASSERT_TRUE((*file)->Read(0, (*file)->Size(), &bytes).ok());
  EXPECT_EQ(bytes, std::string((1 << 20) + 5, '\0'));
  struct stat about;
  ASSERT_EQ(stat((path_ + "/segment").c_str(), &about), 0);
  EXPECT_GE(about.st_blocks * 512, 1 << 20) << "the blocks must exist before the first sync";
  EXPECT_EQ(directory->Create("segment", 1).status().code(), absl::StatusCode::kAlreadyExists);
}

TEST_F(PosixDirectoryTest, ReadsFailBehindTheEnd) {
  auto directory = At();
  auto file = directory->Create("segment", 100);
  ASSERT_TRUE(file.ok());
  std::string bytes;
  EXPECT_EQ((*file)->Read(90, 11, &bytes).code(), absl::StatusCode::kOutOfRange);
  ASSERT_TRUE((*file)->Write(90, "0123456789").ok());
  ASSERT_TRUE((*file)->Sync().ok());
  ASSERT_TRUE((*file)->Read(95, 5, &bytes).ok());
  EXPECT_EQ(bytes, "56789");
}

TEST_F(PosixDirectoryTest, AnOpenFileSurvivesItsRename) {
  auto directory = At();
  auto file = directory->Create("a", 10);
  ASSERT_TRUE(file.ok());
  ASSERT_TRUE(directory->Rename("a", "b").ok());
  ASSERT_TRUE((*file)->Write(0, "x").ok());
  EXPECT_EQ(*directory->List(), std::vector<std::string>{"b"});
  EXPECT_EQ((*directory->ReadFile("b"))[0], 'x');
  EXPECT_EQ(directory->Open("a").status().code(), absl::StatusCode::kNotFound);
}

TEST_F(PosixDirectoryTest, ReplacedFilesHoldTheNewContentWhole) {
  auto directory = At();
  EXPECT_EQ(directory->ReadFile("manifest").status().code(), absl::StatusCode::kNotFound);
  ASSERT_TRUE(directory->ReplaceFile("manifest", "a longer first content").ok());
  ASSERT_TRUE(directory->ReplaceFile("manifest", "second").ok());
  EXPECT_EQ(*directory->ReadFile("manifest"), "second");
}

TEST_F(PosixDirectoryTest, LeftoversOfACrashStayUntilTheyAreRemoved) {
  At();
  std::ofstream(path_ + "/segment-1.unfinished") << "half";
  const auto directory = At();
  EXPECT_EQ(*directory->List(), std::vector<std::string>{"segment-1.unfinished"});
  ASSERT_TRUE(directory->RemoveLeftovers([](const std::string&) { return false; }).ok());
  EXPECT_EQ(directory->List()->size(), 1u);
  ASSERT_TRUE(directory->RemoveLeftovers([](const std::string&) { return true; }).ok());
  EXPECT_EQ(*directory->List(), std::vector<std::string>());
}

// Whoever died after a rename and before the sync that was to follow left a name in memory only.
TEST_F(PosixDirectoryTest, NamesThatAreFoundAtStartAreDurable) {
  At()->ReplaceFile("manifest", "content").IgnoreError();
  const int before = folders_synced;
  auto directory = At();
  EXPECT_GT(folders_synced, before);
}

TEST_F(PosixDirectoryTest, AQuotaIsAFullDiskAndIsNotFilledForNothing) {
  auto directory = At();
  for (const int error : {ENOSPC, EDQUOT}) {
    fallocate_error = error;
    EXPECT_EQ(directory->Create("segment", 1 << 20).status().code(),
              absl::StatusCode::kResourceExhausted);
  }
  EXPECT_EQ(*directory->List(), std::vector<std::string>());
  fallocate_error = EOPNOTSUPP;
  auto file = directory->Create("segment", 1 << 20);
  fallocate_error = 0;
  ASSERT_TRUE(file.ok()) << file.status();
  struct stat about;
  ASSERT_EQ(stat((path_ + "/segment").c_str(), &about), 0);
  EXPECT_GE(about.st_blocks * 512, 1 << 20);
}

TEST_F(PosixDirectoryTest, APathThatIsNoFolderIsRefusedWithItsName) {
  std::ofstream(path_) << "a file";
  auto directory = PosixDirectory::At(path_);
  ASSERT_FALSE(directory.ok());
  EXPECT_NE(directory.status().message().find(path_), absl::string_view::npos);
  EXPECT_EQ(PosixDirectory::At(path_ + "/x/y").status().code(),
            absl::StatusCode::kFailedPrecondition);
}

TEST_F(PosixDirectoryTest, ASharedLogIsFoundAgain) {
  clog::LogOptions options;
  options.store = consensus::StoreId(3);
  options.segment_bytes = 1 << 20;
  options.reserve_bytes = 2 << 20;
  for (uint64_t round = 0; round < 3; ++round) {
    auto directory = At();
    clog::Recovered recovered;
    auto log = clog::SharedLog::Open(options, directory.get(), &recovered);
    ASSERT_TRUE(log.ok()) << log.status();
    EXPECT_EQ(recovered.created, round == 0);
    const consensus::RangeId range(9);
    EXPECT_EQ((*log)->Last(range).index, consensus::Index(round * 100));
    for (uint64_t i = 1; i <= 100; ++i) {
      clog::RangeAppend append;
      append.range = range;
      append.entries.push_back({consensus::Term(1), consensus::Index(round * 100 + i),
                                consensus::EntryType::kCommand,
                                absl::Cord(std::string(10000, 'v'))});
      (*log)->Append({append});
      if (i % 10 != 0) continue;
      auto job = (*log)->TakeWrite();
      ASSERT_TRUE((*log)->Execute(job.get()).ok());
      (*log)->FinishWrite(std::move(job));
    }
  }
}

TEST_F(PosixDirectoryTest, WritesMorePartsThanOneCallTakesAlsoIfCallsFallShort) {
  auto directory = At();
  std::string text;
  for (int i = 1000; i < 3500; ++i) absl::StrAppend(&text, i);
  std::vector<absl::string_view> parts;
  for (size_t at = 0; at < text.size(); at += 4) parts.emplace_back(&text[at], 4);
  for (const bool falls_short : {true, false}) {
    write_short = falls_short;
    const auto file = directory->Create(falls_short ? "short" : "whole", 3).value();
    ASSERT_TRUE(file->WriteParts(3, parts).ok());
    std::string read;
    ASSERT_TRUE(file->Read(3, file->Size() - 3, &read).ok());
    EXPECT_EQ(read, text);
  }
}

TEST_F(PosixDirectoryTest, APreparedFileIsUsedUnlessItsSyncFailed) {
  constexpr size_t kBytes = (1 << 20) + 5;
  auto directory = At();
  for (const bool fails : {false, true}) {
    file_syncs = folders_synced = 0;
    fail_next_sync = fails;
    directory->PrepareCreate(kBytes);
    ASSERT_TRUE(directory->Create("segment", kBytes).ok());
    EXPECT_EQ(file_syncs.load(), fails ? 2 : 1);
    EXPECT_EQ(folders_synced, 1);
    EXPECT_EQ(directory->ReadFile("segment").value(), std::string(kBytes, '\0'));
    EXPECT_EQ(directory->List().value(), std::vector<std::string>{"segment"});
    ASSERT_TRUE(directory->Remove("segment").ok());
  }
}

// Returns how many bytes this process has passed to calls that write.
uint64_t BytesWrittenByProcess() {
  std::ifstream counts("/proc/self/io");
  std::string name;
  uint64_t bytes = 0;
  while (counts >> name >> bytes && name != "wchar:") continue;
  return bytes;
}

TEST_F(PosixDirectoryTest, APreparedFileIsFilledUnlessTheLogHasLargeWrites) {
  constexpr size_t kBytes = 1 << 20;
  auto directory = At();
  const auto active = directory->Create("active", kBytes).value();
  if (BytesWrittenByProcess() == 0) GTEST_SKIP() << "the kernel does not count writes";
  const auto prepare_after = [&](size_t write_bytes, int allocation_error) {
    EXPECT_TRUE(active->WriteParts(0, {std::string(write_bytes, 'x')}).ok());
    const uint64_t before = BytesWrittenByProcess();
    file_syncs = 0;
    fallocate_error = allocation_error;
    directory->PrepareCreate(kBytes);
    while (file_syncs == 0) std::this_thread::sleep_for(std::chrono::milliseconds(1));
    fallocate_error = 0;
    EXPECT_TRUE(directory->Create("next", kBytes).ok());
    const uint64_t written = BytesWrittenByProcess() - before;
    EXPECT_EQ(directory->ReadFile("next").value(), std::string(kBytes, '\0'));
    EXPECT_TRUE(directory->Remove("next").ok());
    return written;
  };
  EXPECT_GE(prepare_after(1000, 0), kBytes);
  EXPECT_LT(prepare_after(kBytes, 0), kBytes);
  EXPECT_GE(prepare_after(kBytes, EOPNOTSUPP), kBytes);
}

TEST_F(PosixDirectoryTest, APreparedFileThatIsNotWantedIsRemoved) {
  auto directory = At();
  directory->PrepareCreate(1 << 20);
  EXPECT_EQ(directory->Create("small", 10).value()->Size(), 10u);
  directory->PrepareCreate(1 << 20);
  directory.reset();
  EXPECT_NE(access((path_ + "/spare.unfinished").c_str(), F_OK), 0);
}

}  // namespace
}  // namespace rasputin::server
