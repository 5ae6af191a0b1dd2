// See rocks_verify.h.

#include "kv/engine/rocks_verify.h"

#include <errno.h>
#include <rocksdb/cache.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/sst_file_reader.h>
#include <rocksdb/table.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "api/checksum/crc32c.h"
#include "kv/engine/reread.h"
#include "kv/engine/rocks_read_watch.h"
#include "kv/engine/rocks_status.h"

namespace rasputin::kv {
namespace {

constexpr uint64_t kReadBackBytes = 256 << 10;

// VerifyChecksum leaves out the partitions of the filter. Opening reads them, but only with some
// filter policy and a cache, however small.
rocksdb::Status CheckBlocks(const std::string& path, bool direct_reads) {
  rocksdb::BlockBasedTableOptions table;
  table.block_cache = rocksdb::NewLRUCache(1 << 20, /*num_shard_bits=*/0);
  table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(/*bits_per_key=*/10));
  rocksdb::Options options;
  options.use_direct_reads = direct_reads;
  options.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  rocksdb::SstFileReader reader(options);
  const ReadWatch watch;
  rocksdb::Status status = reader.Open(path);
  if (status.ok()) status = reader.VerifyChecksum();
  return status.ok() ? ReadWatch::Unreadable() : status;
}

}  // namespace

rocksdb::Status VerifyTable(const std::string& path) {
  rocksdb::Status status = CheckBlocks(path, /*direct_reads=*/true);
  // Some file systems do not support direct reads.
  const bool direct_reads = !IsCausedBy(status, EINVAL);
  if (!direct_reads) status = CheckBlocks(path, direct_reads);
  if (!status.IsCorruption()) return status;
  Uncache(path);
  status = CheckBlocks(path, direct_reads);
  if (status.ok()) ReportGlitch(path);
  return status;
}

rocksdb::Status CheckTableSizes(rocksdb::DB* db) {
  std::vector<rocksdb::LiveFileMetaData> tables;
  db->GetLiveFilesMetaData(&tables);
  for (const rocksdb::LiveFileMetaData& table : tables) {
    const std::string path = table.db_path + table.name;
    uint64_t bytes = 0;
    rocksdb::Status status = db->GetEnv()->GetFileSize(path, &bytes);
    if (status.ok() && bytes == table.size) continue;
    if (status.ok()) return rocksdb::Status::Corruption(path, "the manifest names another size");
    // A compaction may have removed the table in the meantime.
    std::vector<rocksdb::LiveFileMetaData> now;
    db->GetLiveFilesMetaData(&now);
    const auto is_same = [&table](const auto& other) { return other.name == table.name; };
    if (std::any_of(now.begin(), now.end(), is_same)) return status;
  }
  return rocksdb::Status::OK();
}

bool IsSpoilt(const std::string& path) {
  const rocksdb::Status status = VerifyTable(path);
  if (!status.IsCorruption() && !status.IsPathNotFound()) return false;
  ReportGlitch(path);
  return true;
}

ReadBack::ReadBack(std::unique_ptr<rocksdb::FSRandomAccessFile> file, std::string path)
    : file_(std::move(file)), path_(std::move(path)) {}

void ReadBack::NoteAppended(const rocksdb::Slice& data) {
  checksum_ = api::Crc32c(absl::string_view(data.data(), data.size()), checksum_);
  appended_bytes_ += data.size();
}

rocksdb::IOStatus ReadBack::Check() {
  std::string scratch(std::min(kReadBackBytes, appended_bytes_ - checked_bytes_), '\0');
  uint32_t found = 0;
  while (checked_bytes_ < appended_bytes_) {
    const uint64_t size = std::min(kReadBackBytes, appended_bytes_ - checked_bytes_);
    rocksdb::Slice bytes;
    rocksdb::IOStatus status =
        file_->Read(checked_bytes_, size, rocksdb::IOOptions(), &bytes, scratch.data(), nullptr);
    if (!status.ok()) return status;
    found = api::Crc32c(absl::string_view(bytes.data(), bytes.size()), found);
    checked_bytes_ += size;
  }
  if (found == std::exchange(checksum_, 0)) return rocksdb::IOStatus::OK();
  ReportGlitch(path_);
  return GlitchIn(path_);
}

}  // namespace rasputin::kv
