// Tests that the engine writes only what RocksDB 7.8.3 reads, whichever version it has [C-36].

#include <gtest/gtest.h>
#include <rocksdb/db.h>
#include <stdlib.h>

#include <chrono>
#include <map>
#include <memory>
#include <random>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "api/checksum/crc32c.h"
#include "kv/engine/rocks_engine.h"
#include "kv/engine/rocks_manifest.h"
#include "kv/engine/rocks_version.h"

namespace rasputin::kv {
namespace {

class RocksPortableTest : public ::testing::Test {
 protected:
  // These are types of keys. The last has this number in RocksDB 9.10 and 11.8.
  static constexpr char kValue = 1;
  static constexpr char kRangeDeletion = 15;
  static constexpr char kMaxValid = 26;
  static constexpr size_t kBlockBytes = 32 << 10;

  void SetUp() override {
    options_.path = ::testing::TempDir() + "/portable_XXXXXX";
    ASSERT_NE(mkdtemp(options_.path.data()), nullptr);
    options_.staging_leaves_free_bytes = 0;
  }

  static std::string ContentOf(const std::string& path) {
    std::string content;
    EXPECT_TRUE(rocksdb::ReadFileToString(rocksdb::Env::Default(), path, &content).ok()) << path;
    return content;
  }

  static std::string WithLength(const std::string& bytes) {
    std::string out;
    size_t length = bytes.size();
    for (; length >= 128; length >>= 7) out += static_cast<char>(length | 128);
    return out + static_cast<char>(length) + bytes;
  }

  // Returns an edit that adds a table. Its keys and numbers look like the type in question.
  static std::string NewTable(char lower, char upper = kValue, char extra_field = 13) {
    const auto bound = [](char type) {
      return WithLength(std::string(3, kMaxValid) + type + std::string(7, kMaxValid));
    };
    return "\x67\x05\x1a\x1a" + bound(lower) + bound(upper) + "\x1a\x1a" + extra_field +
           WithLength("\x1a") + '\x01';
  }

  static void AddRecords(std::string edit, std::string* manifest) {
    for (bool first = true; !edit.empty(); first = false) {
      while (kBlockBytes - manifest->size() % kBlockBytes < 7) *manifest += '\0';
      std::string part = edit.substr(0, kBlockBytes - manifest->size() % kBlockBytes - 7);
      const uint64_t length = part.size();
      edit.erase(0, length);
      part.insert(0, 1, (edit.empty() ? "\4\1" : "\3\2")[first]);
      const uint32_t crc = api::Crc32c(part);
      const uint64_t header = length << 32 | ((crc >> 15 | crc << 17) + 0xa282ead8);
      for (int i = 0; i < 6; ++i) *manifest += static_cast<char>(header >> (8 * i));
      *manifest += part;
    }
  }

  // Writes and syncs each edit. Returns the last status and what has reached the file.
  static std::pair<rocksdb::Status, std::string> Pass(const std::vector<std::string>& edits) {
    const std::unique_ptr<rocksdb::Env> memory(rocksdb::NewMemEnv(rocksdb::Env::Default()));
    std::unique_ptr<rocksdb::FSWritableFile> file;
    rocksdb::Status status = memory->GetFileSystem()->NewWritableFile("/m", {}, &file, nullptr);
    file = NewPortableManifest(std::move(file));
    std::string bytes;
    for (const std::string& edit : edits) {
      size_t at = bytes.size();
      for (AddRecords(edit, &bytes); at < bytes.size(); at += 30) {
        EXPECT_TRUE(file->Append(bytes.substr(at, 30), {}, nullptr).ok());
      }
      status = file->Sync({}, nullptr);
    }
    EXPECT_TRUE(file->Close({}, nullptr).ok());
    EXPECT_TRUE(rocksdb::ReadFileToString(memory.get(), "/m", &bytes).ok());
    return {status, bytes};
  }

  // In a manifest, the type of a bound follows this mark.
  static std::string KeyOf(uint64_t n) { return absl::StrCat(1000 + n, "<mark>"); }

  static void Flush(const EngineBatch& batch, Engine* engine) {
    const auto pause = [] { std::this_thread::sleep_for(std::chrono::milliseconds(1)); };
    absl::Status status;
    while (absl::IsResourceExhausted(status = engine->Write(batch))) pause();
    ASSERT_EQ(status, absl::OkStatus());
    for (; engine->UnflushedBytes() > 0; pause()) ASSERT_EQ(engine->StartFlush(), absl::OkStatus());
  }

  // Views keep old rows under range deletions, and compactions cut these again and again.
  std::map<std::string, std::string> DeleteSpansUnderViews() {
    options_.table_bytes = 2 << 10;
    const std::unique_ptr<Engine> engine = OpenRocksEngine(options_).value();
    std::map<std::string, std::string> model;
    std::vector<std::shared_ptr<const Engine>> views;
    std::mt19937 random(1);
    for (int step = 0; step < 80; ++step) {
      EngineBatch batch;
      const uint64_t begin = random() % 100;
      batch.DeleteRange(KeyOf(begin), KeyOf(begin + 30));
      model.erase(model.lower_bound(KeyOf(begin)), model.lower_bound(KeyOf(begin + 30)));
      for (int row = 0; row < 6; ++row) {
        std::string value(2000, ' ');
        for (char& byte : value) byte = static_cast<char>(random());
        const std::string key = KeyOf(random() % 130);
        batch.Put(key, model[key] = value);
      }
      Flush(batch, engine.get());
      views.push_back(engine->NewView());
    }
    return model;
  }

  RocksOptions options_;
};

TEST_F(RocksPortableTest, OnlyTheTypeOfALowerBoundChangesWhereverABlockEnds) {
  for (size_t filled = kBlockBytes - 70; filled < kBlockBytes; ++filled) {
    const std::string filler = '\x01' + WithLength(std::string(filled, kMaxValid));
    std::string expected;
    AddRecords(filler, &expected);
    AddRecords(NewTable(kRangeDeletion) + filler + NewTable(kValue), &expected);
    const auto [status, written] = Pass({filler, NewTable(kMaxValid) + filler + NewTable(kValue)});
    ASSERT_TRUE(status.ok() && written == expected) << filled << ": " << status.ToString();
  }
}

TEST_F(RocksPortableTest, AnUnknownEditIsRefusedBeforeItReachesTheDisk) {
  const std::string known = NewTable(kValue);
  std::vector<std::string> edits = {NewTable(kValue, kMaxValid), NewTable(22),
                                    NewTable(kValue, kValue, 66), '\x68' + WithLength("new")};
  for (size_t bytes = 1; bytes < known.size(); ++bytes) edits.push_back(known.substr(0, bytes));
  for (const std::string& edit : edits) {
    const auto [status, written] = Pass({known, edit});
    EXPECT_TRUE(status.IsNotSupported()) << status.ToString();
    EXPECT_EQ(written.size(), 7 + known.size());
  }
}

// A manifest only grows while the engine is open, so this covers a kill at any moment.
TEST_F(RocksPortableTest, NoBoundInTheManifestEverHasAnUnknownType) {
  const std::map<std::string, std::string> model = DeleteSpansUnderViews();
  const std::string current = ContentOf(options_.path + "/CURRENT");
  const std::string manifest =
      ContentOf(options_.path + "/" + current.substr(0, current.size() - 1));
  std::map<int, int> types;
  for (size_t at = 0; (at = manifest.find("<mark>", at)) != std::string::npos;) {
    at += 6;
    if (at % kBlockBytes != 0) ++types[manifest[at]];
  }
  EXPECT_GT(types[kRangeDeletion], 100);
  EXPECT_EQ(types.rbegin()->first, kRangeDeletion) << testing::PrintToString(types);

  const std::unique_ptr<Engine> engine = OpenRocksEngine(options_).value();
  std::map<std::string, std::string> rows;
  const auto at = engine->NewIterator("", "");
  for (at->Seek(""); at->Valid(); at->Next()) rows[std::string(at->key())] = at->TakeValue();
  EXPECT_TRUE(rows == model) << at->status();
}

TEST_F(RocksPortableTest, TablesOfFlushesAndCopiesHaveTheOldFormatAndASequenceNumber) {
  std::unique_ptr<Engine> engine = OpenRocksEngine(options_).value();
  for (const int n : {0, 1}) {
    EngineBatch batch;
    batch.Put(KeyOf(n), std::string(1000, 'v'));
    Flush(batch, engine.get());
  }
  auto staged = engine->NewIngest({{KeyOf(2), KeyOf(3)}, {KeyOf(4), KeyOf(5)}}).value();
  for (const int n : {2, 4}) ASSERT_TRUE(staged->Put(KeyOf(n), std::string(1000, 'v')).ok());
  ASSERT_EQ(engine->Ingest(staged.get()), absl::OkStatus());
  staged.reset();
  engine.reset();

  std::unique_ptr<rocksdb::DB> db;
  rocksdb::TablePropertiesCollection tables;
  ASSERT_TRUE(OpenDatabase({}, options_.path, &db, /*read_only=*/true).ok());
  ASSERT_TRUE(db->GetPropertiesOfAllTables(&tables).ok());
  const uint64_t ingested = kRocksDbIngestsSeveralTables ? 5 : 3;
  EXPECT_GE(db->GetLatestSequenceNumber(), ingested);
  ASSERT_FALSE(tables.empty());
  for (const auto& [path, properties] : tables) {
    EXPECT_EQ(properties->compression_name, "Snappy");
    const std::string table = ContentOf(path);
    EXPECT_EQ(table[table.size() - 12], 5) << "the format in the footer of " << path;
  }
}

}  // namespace
}  // namespace rasputin::kv
