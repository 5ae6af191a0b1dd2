// See rocks_manifest.h. A manifest consists of blocks of 32 KiB. A block holds records, each with a
// header of masked CRC-32C (4), length (2) and type (1), and ends with zeros if no header fits.

#include "kv/engine/rocks_manifest.h"

#include <algorithm>
#include <filesystem>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "api/checksum/crc32c.h"
#include "kv/engine/engine.h"
#include "kv/engine/rocks_status.h"
#include "kv/engine/rocks_version_edit.h"

namespace rasputin::kv {
namespace {

constexpr absl::string_view kManifestPrefix = "MANIFEST-";
constexpr size_t kManifestBlockBytes = 32 << 10;
constexpr size_t kRecordHeaderBytes = 7;
// An edit that crosses blocks takes several records. These types of records end an edit.
constexpr char kWholeRecord = 1;
constexpr char kLastRecord = 4;
constexpr size_t kSealDigits = 16;

uint32_t LittleEndianOf(absl::string_view bytes) {
  uint32_t number = 0;
  for (size_t i = bytes.size(); i > 0; --i)
    number = number << 8 | static_cast<uint8_t>(bytes[i - 1]);
  return number;
}

// Returns the checksum that belongs into the first bytes of a record.
uint32_t ChecksumOfRecord(absl::string_view record) {
  const uint32_t crc = api::Crc32c(record.substr(kRecordHeaderBytes - 1));
  return (crc >> 15 | crc << 17) + 0xa282ead8;
}

// Returns how many bytes at the beginning of the block are valid records or its padding.
size_t ValidBytesOf(absl::string_view block) {
  size_t at = 0;
  while (block.size() - at >= kRecordHeaderBytes) {
    const size_t length = LittleEndianOf(block.substr(at + 4, 2));
    if (length > block.size() - at - kRecordHeaderBytes) return at;
    const uint32_t checksum = ChecksumOfRecord(block.substr(at, kRecordHeaderBytes + length));
    if (LittleEndianOf(block.substr(at, 4)) != checksum) return at;
    at += kRecordHeaderBytes + length;
  }
  return block.size() == kManifestBlockBytes ? block.size() : at;
}

rocksdb::IOStatus CountValidBytes(rocksdb::FSSequentialFile* file, uint64_t* valid) {
  std::string scratch(kManifestBlockBytes, '\0');
  while (true) {
    rocksdb::Slice block;
    const rocksdb::IOStatus status =
        file->Read(scratch.size(), rocksdb::IOOptions(), &block, scratch.data(), nullptr);
    if (!status.ok()) return status;
    const size_t bytes = ValidBytesOf({block.data(), block.size()});
    *valid += bytes;
    if (bytes < kManifestBlockBytes) return status;
  }
}

// Reads only the first bytes of a manifest, which were found valid. RocksDB reads block by block.
// Each is checked again: after a wrong length, RocksDB would drop the later records and their
// tables.
class ShortenedFile : public rocksdb::FSSequentialFileOwnerWrapper {
 public:
  ShortenedFile(std::unique_ptr<rocksdb::FSSequentialFile> file, std::string path, uint64_t bytes)
      : FSSequentialFileOwnerWrapper(std::move(file)), path_(std::move(path)), left_(bytes) {}

  rocksdb::IOStatus Read(size_t size, const rocksdb::IOOptions& options, rocksdb::Slice* result,
                         char* scratch, rocksdb::IODebugContext* debug) override {
    const size_t wanted = std::min<uint64_t>(size, left_);
    rocksdb::IOStatus status = target()->Read(wanted, options, result, scratch, debug);
    if (!status.ok()) return status;
    left_ -= wanted;
    return ValidBytesOf({result->data(), result->size()}) == wanted ? status : GlitchIn(path_);
  }

 private:
  const std::string path_;
  uint64_t left_;
};

// Applies MakeEditPortable to the edit that these records hold, and renews their checksums.
bool MakeRecordsPortable(const std::vector<absl::Span<char>>& records) {
  std::string edit;
  for (const absl::Span<char> record : records) {
    edit.append(record.begin() + kRecordHeaderBytes, record.end());
  }
  if (!MakeEditPortable(&edit)) return false;
  size_t at = 0;
  for (const absl::Span<char> record : records) {
    at += edit.copy(record.data() + kRecordHeaderBytes, record.size() - kRecordHeaderBytes, at);
    const uint32_t checksum = ChecksumOfRecord({record.data(), record.size()});
    for (size_t i = 0; i < 4; ++i) record[i] = static_cast<char>(checksum >> (8 * i));
  }
  return true;
}

// RocksDB syncs only between edits, and relies on none that it has not synced.
class PortableManifest : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  using FSWritableFileOwnerWrapper::FSWritableFileOwnerWrapper;

  rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions&,
                           rocksdb::IODebugContext*) override {
    held_.append(data.data(), data.size());
    return rocksdb::IOStatus::OK();
  }
  rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                           const rocksdb::DataVerificationInfo&,
                           rocksdb::IODebugContext* debug) override {
    return Append(data, options, debug);
  }

  rocksdb::IOStatus Sync(const rocksdb::IOOptions& options,
                         rocksdb::IODebugContext* debug) override {
    if (!MakeHeldPortable()) {
      return rocksdb::IOStatus::NotSupported(
          "this program's RocksDB would write a manifest that other builds cannot read",
          "nothing is damaged; run a packaged program instead, and report this");
    }
    passed_bytes_ += held_.size();
    const rocksdb::IOStatus status = target()->Append(std::exchange(held_, {}), options, debug);
    return status.ok() ? target()->Sync(options, debug) : status;
  }
  rocksdb::IOStatus Fsync(const rocksdb::IOOptions& options,
                          rocksdb::IODebugContext* debug) override {
    return Sync(options, debug);
  }

 private:
  bool MakeHeldPortable() {
    std::vector<absl::Span<char>> records;
    for (size_t at = 0; at < held_.size();) {
      const size_t rest_of_block = kManifestBlockBytes - (passed_bytes_ + at) % kManifestBlockBytes;
      if (rest_of_block < kRecordHeaderBytes) at += rest_of_block;
      if (at + kRecordHeaderBytes > held_.size()) return false;
      const absl::string_view rest = absl::string_view(held_).substr(at);
      const size_t bytes = kRecordHeaderBytes + LittleEndianOf(rest.substr(4, 2));
      if (ValidBytesOf(rest.substr(0, bytes)) != bytes) return false;
      records.emplace_back(&held_[at], bytes);
      at += bytes;
      const char type = rest[kRecordHeaderBytes - 1];
      if (type != kWholeRecord && type != kLastRecord) continue;
      if (!MakeRecordsPortable(std::exchange(records, {}))) return false;
    }
    return records.empty();
  }

  uint64_t passed_bytes_ = 0;
  std::string held_;
};

}  // namespace

std::unique_ptr<rocksdb::FSWritableFile> NewPortableManifest(
    std::unique_ptr<rocksdb::FSWritableFile> file) {
  return std::make_unique<PortableManifest>(std::move(file));
}

bool IsManifestPath(const std::string& path) {
  return absl::StartsWith(std::filesystem::path(path).filename().string(), kManifestPrefix);
}

std::string SealPathOf(const std::string& manifest_path) {
  const size_t name = manifest_path.rfind(std::string(kManifestPrefix));
  return std::string(manifest_path).replace(name, kManifestPrefix.size(), "SYNCED-");
}

std::string EncodeSeal(uint64_t synced_bytes) {
  const std::string digits = absl::StrCat(absl::Dec(synced_bytes, absl::kZeroPad16));
  return absl::StrCat(digits, " ", absl::Hex(api::Crc32c(digits), absl::kZeroPad8), "\n");
}

rocksdb::IOStatus OpenManifest(rocksdb::FileSystem* files, const std::string& path,
                               const rocksdb::FileOptions& options,
                               std::unique_ptr<rocksdb::FSSequentialFile>* file) {
  std::string seal;
  rocksdb::IOStatus status = rocksdb::ReadFileToString(files, SealPathOf(path), &seal);
  if (status.ok() || status.IsPathNotFound()) {
    status = files->NewSequentialFile(path, options, file, nullptr);
  }
  uint64_t synced = 0;
  if (!status.ok() || !absl::SimpleAtoi(seal.substr(0, kSealDigits), &synced) ||
      seal != EncodeSeal(synced)) {
    return status;
  }
  // Valid records beyond the seal are kept, so that even a lost write of the seal loses nothing.
  uint64_t valid = 0;
  status = CountValidBytes(file->get(), &valid);
  if (!status.ok()) return status;
  if (valid < synced) {
    return rocksdb::IOStatus::Corruption(
        path, absl::StrCat(synced, " bytes were synced, and only ", valid, " are valid"));
  }
  status = files->NewSequentialFile(path, options, file, nullptr);
  if (status.ok()) *file = std::make_unique<ShortenedFile>(std::move(*file), path, valid);
  return status;
}

}  // namespace rasputin::kv
