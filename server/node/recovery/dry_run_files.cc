// See dry_run_files.h.

#include "server/node/recovery/dry_run_files.h"

#include <cstdint>
#include <limits>
#include <map>
#include <string>
#include <utility>
#include <vector>

namespace rasputin::server {
namespace {

using consensus::log::SegmentDirectory;
using consensus::log::SegmentFile;

class DrySegment final : public SegmentFile {
 public:
  // Without `real`, the file holds zeros.
  DrySegment(std::unique_ptr<SegmentFile> real, uint64_t size)
      : real_(std::move(real)), size_(size) {}

  absl::Status Write(uint64_t, absl::string_view) override { return absl::OkStatus(); }
  absl::Status Sync() override { return absl::OkStatus(); }
  absl::Status Read(uint64_t offset, uint64_t length, std::string* out) const override {
    if (real_ != nullptr) return real_->Read(offset, length, out);
    out->assign(length, '\0');
    return absl::OkStatus();
  }
  absl::Status Reread(uint64_t offset, uint64_t length, std::string* out) const override {
    return real_ != nullptr ? real_->Reread(offset, length, out) : Read(offset, length, out);
  }
  uint64_t Size() const override { return size_; }

 private:
  const std::unique_ptr<SegmentFile> real_;
  const uint64_t size_;
};

class DryLogFolder final : public SegmentDirectory {
 public:
  using File = absl::StatusOr<std::unique_ptr<SegmentFile>>;

  explicit DryLogFolder(SegmentDirectory* real) : real_(real) {}

  absl::StatusOr<std::vector<std::string>> List() override { return real_->List(); }
  File Open(const std::string& name) override {
    if (const auto made = made_.find(name); made != made_.end()) {
      return {std::make_unique<DrySegment>(nullptr, made->second)};
    }
    File file = real_->Open(name);
    if (!file.ok()) return file;
    const uint64_t size = (*file)->Size();
    return {std::make_unique<DrySegment>(*std::move(file), size)};
  }
  File Create(const std::string& name, uint64_t size_bytes) override {
    made_[name] = size_bytes;
    return Open(name);
  }
  // The log renames only files whose content it no longer needs.
  absl::Status Rename(const std::string& from, const std::string& to) override {
    const File file = Open(from);
    if (file.ok()) made_[to] = (*file)->Size();
    return file.status();
  }
  absl::Status Remove(const std::string&) override { return absl::OkStatus(); }
  absl::Status ReplaceFile(const std::string&, absl::string_view) override {
    return absl::OkStatus();
  }
  absl::StatusOr<std::string> ReadFile(const std::string& name) override {
    return real_->ReadFile(name);
  }
  absl::StatusOr<uint64_t> FreeBytes() override { return std::numeric_limits<int64_t>::max(); }

 private:
  SegmentDirectory* const real_;
  std::map<std::string, uint64_t> made_;  // Holds the sizes of the files that only seem to exist.
};

class DryBlobFiles final : public kv::BlobFiles {
 public:
  explicit DryBlobFiles(std::shared_ptr<kv::BlobFiles> real) : real_(std::move(real)) {}

  absl::StatusOr<std::map<kv::BlobFileId, uint64_t>> List() override { return real_->List(); }
  absl::Status Append(kv::BlobFileId, uint64_t, absl::string_view, absl::string_view) override {
    return absl::UnavailableError("the bulk files are read-only");
  }
  absl::StatusOr<std::string> Read(const kv::Extent& extent, Source) override {
    return real_->Read(extent, Source::kDisk);
  }
  bool IsLoading() const override { return false; }
  absl::Status Sync() override { return absl::OkStatus(); }
  uint64_t UnsyncedBytes() const override { return 0; }
  void Punch(const kv::Extent&) override {}
  void Remove(kv::BlobFileId) override {}
  bool IsFreeing() const override { return false; }
  kv::DiskSpace Space() const override { return real_->Space(); }
  void SetReserve(uint64_t, uint64_t) override {}
  uint64_t ReserveBytes() const override { return real_->ReserveBytes(); }

 private:
  const std::shared_ptr<kv::BlobFiles> real_;
};

}  // namespace

std::unique_ptr<SegmentDirectory> DryRunOf(SegmentDirectory* real) {
  return std::make_unique<DryLogFolder>(real);
}

std::shared_ptr<kv::BlobFiles> DryRunOf(std::shared_ptr<kv::BlobFiles> real) {
  return std::make_shared<DryBlobFiles>(std::move(real));
}

}  // namespace rasputin::server
