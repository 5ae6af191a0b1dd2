// See record_file.h.

#include "client/backup/record_file.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <utility>

#include "absl/strings/str_cat.h"
#include "api/wire/big_endian.h"

namespace rasputin::client::backup {
namespace {

constexpr uint64_t kHeadBytes = 8;
constexpr uint64_t kBlockBytes = 1 << 20;
// A block exceeds kBlockBytes by one record at most. A damaged length must not cost more memory.
constexpr uint64_t kBlockBytesMax = 40 << 20;
constexpr uint64_t kBlockBytesMaxBeforeFormat4 = 8 << 20;
// A record takes about this much more in memory than encoded.
constexpr uint64_t kRecordOverheadBytes = 128;

absl::Status ReadBlock(File* file, Extent* done, change::v1::SubscribeResponse* block) {
  const auto damage = [&](absl::string_view fault) {
    return DamageError(file->path(), absl::StrCat(fault, " in the block at byte ", done->bytes));
  };
  const absl::StatusOr<std::string> head = file->Read(kHeadBytes);
  if (!head.ok()) return head.status();
  if (head->size() < kHeadBytes) return damage("ends too early");
  const uint32_t bytes = api::ReadBigEndian(head->substr(0, 4));
  if (bytes == 0 || bytes > kBlockBytesMax) return damage("has a wrong length");
  const absl::StatusOr<std::string> body = file->Read(bytes);
  if (!body.ok()) return body.status();
  if (body->size() < bytes) return damage("ends too early");
  done->checksum = Checksum(done->checksum, *body);
  if (done->checksum != api::ReadBigEndian(head->substr(4))) return damage("has a wrong checksum");
  if (!block->ParseFromString(*body)) return damage("has unreadable records");
  done->bytes += kHeadBytes + bytes;
  done->records += static_cast<uint64_t>(block->changes_size());
  return absl::OkStatus();
}

}  // namespace

RecordWriter::RecordWriter(std::string path, const Extent& extent)
    : file_(std::move(path)), extent_(extent) {}

absl::Status RecordWriter::Add(Record record) {
  if (!status_.ok()) return status_;
  block_bytes_ += record.ByteSizeLong() + kRecordOverheadBytes;
  // Only a keyspace has records without a key.
  extent_.needs_format_4 |= record.key().empty() && record.position() == kKeyspaceUsersPosition;
  *block_.add_changes() = std::move(record);
  if (block_bytes_ >= kBlockBytes) status_ = WriteBlock();
  return status_;
}

absl::Status RecordWriter::WriteBlock() {
  if (file_.descriptor() < 0) {
    const absl::Status opened =
        file_.Open(O_WRONLY | O_APPEND | (extent_.bytes == 0 ? O_CREAT : 0));
    if (!opened.ok()) return opened;
    const auto end = static_cast<off_t>(extent_.bytes);
    if (lseek(file_.descriptor(), 0, SEEK_END) < end)
      return DamageError(file_.path(), "ends too early");
    if (ftruncate(file_.descriptor(), end) != 0) return FileError("write", file_.path());
  }
  extent_.records += static_cast<uint64_t>(block_.changes_size());
  const std::string body = std::exchange(block_, {}).SerializeAsString();
  block_bytes_ = 0;
  extent_.needs_format_4 |= body.size() > kBlockBytesMaxBeforeFormat4;
  extent_.bytes += kHeadBytes + body.size();
  extent_.checksum = Checksum(extent_.checksum, body);
  return file_.Write(
      absl::StrCat(api::BigEndian(body.size(), 4), api::BigEndian(extent_.checksum, 4), body));
}

absl::StatusOr<Extent> RecordWriter::Sync() {
  if (status_.ok() && block_bytes_ > 0) status_ = WriteBlock();
  if (status_.ok() && file_.descriptor() >= 0) status_ = file_.SyncAndClose();
  if (!status_.ok()) return status_;
  return extent_;
}

absl::Status ReadRecords(const std::string& path, const Extent& extent, uint64_t to,
                         const std::function<absl::Status(Record*)>& take) {
  if (extent.bytes == 0) return absl::OkStatus();
  if (access(path.c_str(), F_OK) != 0 && errno == ENOENT) return DamageError(path, "is missing");
  File file(path);
  if (absl::Status opened = file.Open(O_RDONLY); !opened.ok()) return opened;
  Extent done;
  done.checksum = extent.seed;
  while (done.bytes < extent.bytes) {
    change::v1::SubscribeResponse block;
    if (absl::Status read = ReadBlock(&file, &done, &block); !read.ok()) return read;
    for (Record& record : *block.mutable_changes()) {
      if (record.version() > to) return absl::OkStatus();
      if (absl::Status taken = take(&record); !taken.ok()) return taken;
    }
  }
  if (done.bytes != extent.bytes || done.records != extent.records ||
      done.checksum != extent.checksum) {
    return DamageError(path, "is not the one that the manifest describes");
  }
  return absl::OkStatus();
}

}  // namespace rasputin::client::backup
