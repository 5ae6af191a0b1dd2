// See snapshot_folder.h.

#include "server/node/storage/snapshot_folder.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"

namespace rasputin::server {
namespace {

constexpr char kSnapshotAdvice[] =
    "make room there, ask another node, or use `rasputin etcd export`";
// A file that is being read looks at the disk again after this many bytes.
constexpr uint64_t kReadBytesPerLook = 1 << 20;

}  // namespace

class SnapshotFolder::File final : public api::etcd::UnlinkedFile {
 public:
  File(std::shared_ptr<SnapshotFolder> folder, uint64_t bytes)
      : UnlinkedFile(folder->path_, kSnapshotAdvice),
        owner_(std::move(folder)),
        promised_bytes_(bytes) {
    owner_->promised_bytes_ += promised_bytes_;
  }
  ~File() override { owner_->promised_bytes_ -= promised_bytes_; }

  absl::Status Append(absl::string_view bytes) override {
    if (absl::Status room = owner_->CheckRoom(bytes.size()); !room.ok()) return room;
    const uint64_t used = std::min<uint64_t>(promised_bytes_, bytes.size());
    promised_bytes_ -= used;
    owner_->promised_bytes_ -= used;
    return UnlinkedFile::Append(bytes);
  }

  absl::Status ReadAt(uint64_t offset, uint64_t bytes, char* into) override {
    read_bytes_ += bytes;
    if (read_bytes_ >= kReadBytesPerLook) {
      read_bytes_ = 0;
      if (absl::Status room = owner_->CheckRoom(0); !room.ok()) return room;
    }
    return UnlinkedFile::ReadAt(offset, bytes, into);
  }

 private:
  const std::shared_ptr<SnapshotFolder> owner_;
  uint64_t promised_bytes_;
  uint64_t read_bytes_ = 0;
};

SnapshotFolder::SnapshotFolder(std::string path, std::function<DiskSpace()> space,
                               std::optional<uint64_t> free_bytes_min)
    : path_(std::move(path)), space_(std::move(space)), free_bytes_min_(free_bytes_min) {}

absl::StatusOr<std::unique_ptr<api::etcd::ScratchFile>> SnapshotFolder::Create(uint64_t bytes) {
  std::unique_ptr<api::etcd::ScratchFile> file = std::make_unique<File>(shared_from_this(), bytes);
  // A small keyspace is sorted in memory, so it can be saved even from a full disk.
  if (bytes == 0) return file;
  if (absl::Status room = CheckRoom(promised_bytes_); !room.ok()) return room;
  return file;
}

absl::Status SnapshotFolder::CheckRoom(uint64_t bytes) const {
  const DiskSpace disk = space_();
  // The store's own default stays free even if the operator has lowered it for large writes.
  const uint64_t kept =
      std::max(std::min<uint64_t>(1 << 30, disk.capacity_bytes / 10), free_bytes_min_.value_or(0));
  if (disk.available_bytes >= kept + bytes) return absl::OkStatus();
  const auto mebibytes = [](uint64_t size) { return (size + (1 << 20) - 1) >> 20; };
  return absl::FailedPreconditionError(
      absl::StrCat("the node's disk has no room to sort the snapshot: ", disk.available_bytes >> 20,
                   " MiB are free, the store keeps ", mebibytes(kept), " MiB, and snapshots need ",
                   mebibytes(bytes), " MiB more; ", kSnapshotAdvice));
}

}  // namespace rasputin::server
