// Tests RocksDB's files on a fake file system that runs out of quota or of file descriptors.

#include "kv/engine/rocks_files.h"

#include <errno.h>
#include <gtest/gtest.h>
#include <rocksdb/db.h>
#include <rocksdb/sst_file_writer.h>
#include <stdlib.h>

#include <string>
#include <system_error>
#include <thread>
#include <utility>

#include "kv/engine/rocks_read_watch.h"
#include "kv/engine/rocks_version.h"

namespace rasputin::kv {
namespace {

using rocksdb::FileOptions;
using rocksdb::FSWritableFile;
using rocksdb::IODebugContext;
using rocksdb::IOOptions;
using rocksdb::IOStatus;

class FullFile : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  FullFile(std::unique_ptr<FSWritableFile> file, const std::atomic<bool>* full,
           const std::atomic<bool>* fails_sync)
      : FSWritableFileOwnerWrapper(std::move(file)), full_(full), fails_sync_(fails_sync) {}
  IOStatus Allocate(uint64_t, uint64_t, const IOOptions&, IODebugContext*) override {
    // RocksDB has no code for an exhausted quota. It only keeps the system's message.
    const std::string quota = std::generic_category().message(EDQUOT);
    return *full_ ? IOStatus::IOError("While fallocate", quota) : IOStatus::OK();
  }
  IOStatus Sync(const IOOptions& options, IODebugContext* debug) override {
    return *fails_sync_ ? IOStatus::IOError("While fdatasync") : target()->Sync(options, debug);
  }

 private:
  const std::atomic<bool>* const full_;
  const std::atomic<bool>* const fails_sync_;
};

class FullDisk : public rocksdb::FileSystemWrapper {
 public:
  FullDisk() : FileSystemWrapper(rocksdb::FileSystem::Default()) {}
  const char* Name() const override { return "FullDisk"; }
  IOStatus NewWritableFile(const std::string& path, const FileOptions& options,
                           std::unique_ptr<FSWritableFile>* file, IODebugContext* debug) override {
    if (without_descriptors) {
      return IOStatus::IOError("While open", std::generic_category().message(EMFILE));
    }
    std::unique_ptr<FSWritableFile> made;
    const IOStatus status = target()->NewWritableFile(path, options, &made, debug);
    const bool manifest = path.find("/MANIFEST-") != std::string::npos;
    if (status.ok()) {
      *file = std::make_unique<FullFile>(std::move(made), &full,
                                         manifest ? &fails_manifest_sync : &never);
    }
    return status;
  }
  IOStatus LinkFile(const std::string& from, const std::string& to, const IOOptions& options,
                    IODebugContext* debug) override {
    fails_manifest_sync = fails_after_link;
    return target()->LinkFile(from, to, options, debug);
  }
  bool fails_after_link = false;
  const std::atomic<bool> never{false};
  std::atomic<bool> fails_manifest_sync{false};
  std::atomic<bool> full{false};
  std::atomic<bool> without_descriptors{false};
};

class RocksFilesTest : public ::testing::Test {
 protected:
  RocksFilesTest() {
    std::string directory = ::testing::TempDir() + "/files_XXXXXX";
    EXPECT_NE(mkdtemp(directory.data()), nullptr);
    path_ = directory + "/file";
    EXPECT_TRUE(files_->NewWritableFile(path_, FileOptions(), &file_, nullptr).ok());
  }
  IOStatus Append(const std::string& data) { return file_->Append(data, IOOptions(), nullptr); }

  const std::shared_ptr<FullDisk> disk_ = std::make_shared<FullDisk>();
  const std::shared_ptr<FileWaits> waits_ = std::make_shared<FileWaits>();
  const std::shared_ptr<rocksdb::FileSystem> files_ = NewWaitingFileSystem(disk_, waits_);
  std::string path_;
  std::unique_ptr<FSWritableFile> file_;
};

TEST_F(RocksFilesTest, ADatabaseOpensAgainAfterTheManifestFailedDuringAnIngestion) {
  const std::unique_ptr<rocksdb::Env> env = rocksdb::NewCompositeEnv(files_);
  rocksdb::Options options;
  options.env = env.get();
  options.create_if_missing = true;
  rocksdb::SstFileWriter writer(rocksdb::EnvOptions(), options);
  ASSERT_TRUE(writer.Open(path_ + ".sst").ok() && writer.Put("k", "v").ok() &&
              writer.Finish().ok());
  std::unique_ptr<rocksdb::DB> db;
  ASSERT_TRUE(OpenDatabase(options, path_ + "_db", &db).ok());
  disk_->fails_after_link = true;
  rocksdb::IngestExternalFileOptions by_link;
  by_link.move_files = true;
  EXPECT_FALSE(db->IngestExternalFile({path_ + ".sst"}, by_link).ok());
  db.reset();

  disk_->fails_manifest_sync = false;
  const rocksdb::Status opened = OpenDatabase(options, path_ + "_db", &db);
  EXPECT_TRUE(opened.ok()) << opened.ToString();
  db.reset();
}

TEST_F(RocksFilesTest, TheManifestInUseIsNeverRemoved) {
  rocksdb::Env* const env = rocksdb::Env::Default();
  const std::string folder = path_.substr(0, path_.rfind('/'));
  for (const char* name : {"/MANIFEST-000005", "/MANIFEST-000009"}) {
    ASSERT_TRUE(files_->NewWritableFile(folder + name, FileOptions(), &file_, nullptr).ok());
  }
  ASSERT_TRUE(rocksdb::WriteStringToFile(env, "MANIFEST-000005\n", folder + "/CURRENT").ok());
  if constexpr (kIsRocksDb7) {  // Later versions never ask for that.
    EXPECT_FALSE(files_->DeleteFile(folder + "/MANIFEST-000005", IOOptions(), nullptr).ok());
  }
  EXPECT_TRUE(files_->DeleteFile(folder + "/MANIFEST-000009", IOOptions(), nullptr).ok());
  EXPECT_TRUE(env->FileExists(folder + "/SYNCED-000005").ok());
  EXPECT_TRUE(env->FileExists(folder + "/SYNCED-000009").IsNotFound());
}

TEST_F(RocksFilesTest, AnAppendWaitsForSpaceAndLosesNothing) {
  waits_->may_wait = true;
  ASSERT_TRUE(Append("before ").ok());
  disk_->full = true;
  IOStatus status = IOStatus::Aborted();
  std::thread writer([&] { status = Append("after"); });
  while (waits_->waiting == 0) std::this_thread::yield();
  disk_->full = false;
  writer.join();
  EXPECT_TRUE(status.ok()) << status.ToString();
  EXPECT_EQ(waits_->waiting, 0);
  ASSERT_TRUE(file_->Close(IOOptions(), nullptr).ok());
  std::string content;
  ASSERT_TRUE(rocksdb::ReadFileToString(rocksdb::Env::Default(), path_, &content).ok());
  EXPECT_EQ(content, "before after");
}

TEST_F(RocksFilesTest, AFullDiskFailsTheSyncWhereWaitingIsNotAllowed) {
  disk_->full = true;
  const ReadWatch watch;
  EXPECT_TRUE(Append("data").ok());
  EXPECT_TRUE(watch.failure().IsNoSpace());
  disk_->full = false;
  EXPECT_TRUE(file_->Sync(IOOptions(), nullptr).IsNoSpace());
  EXPECT_TRUE(file_->Close(IOOptions(), nullptr).IsNoSpace());
  EXPECT_EQ(waits_->waiting, 0);
}

TEST_F(RocksFilesTest, AFileThatIsToBeMadeWaitsForADescriptorAndNoDiskIsCalledFull) {
  waits_->may_wait = true;
  disk_->without_descriptors = true;
  IOStatus status = IOStatus::Aborted();
  std::unique_ptr<FSWritableFile> other;
  std::thread maker(
      [&] { status = files_->NewWritableFile(path_ + "2", FileOptions(), &other, nullptr); });
  while (waits_->waiting_to_open == 0) std::this_thread::yield();
  EXPECT_EQ(waits_->waiting, 0);
  disk_->without_descriptors = false;
  maker.join();
  EXPECT_TRUE(status.ok()) << status.ToString();
  EXPECT_EQ(waits_->waiting_to_open, 0);
}

TEST_F(RocksFilesTest, MessagesOfTheLastRunAreKept) {
  const std::string log = path_ + ".LOG";
  rocksdb::Info(NewInfoLog(log), "first %d\n", 1);
  rocksdb::Info(NewInfoLog(log), "second");
  std::string content;
  ASSERT_TRUE(rocksdb::ReadFileToString(rocksdb::Env::Default(), log + ".old", &content).ok());
  EXPECT_NE(content.find("first 1\n"), std::string::npos) << content;
  EXPECT_EQ(content.find("\n\n"), std::string::npos) << content;
  ASSERT_TRUE(rocksdb::ReadFileToString(rocksdb::Env::Default(), log, &content).ok());
  EXPECT_NE(content.find("second\n"), std::string::npos) << content;
}

}  // namespace
}  // namespace rasputin::kv
