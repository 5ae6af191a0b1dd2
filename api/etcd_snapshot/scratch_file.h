// A temporary file that only grows, for data that does not fit into memory.
//
// Calls block. Errors have the code FAILED_PRECONDITION unless an implementation says otherwise.
// Nothing here is thread-safe.

#ifndef RASPUTIN_API_ETCD_SNAPSHOT_SCRATCH_FILE_H_
#define RASPUTIN_API_ETCD_SNAPSHOT_SCRATCH_FILE_H_

#include <cstdint>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"

namespace rasputin::api::etcd {

class ScratchFile {
 public:
  virtual ~ScratchFile() = default;

  virtual uint64_t size() const = 0;
  virtual absl::Status Append(absl::string_view bytes) = 0;
  // The bytes must lie within the file.
  virtual absl::Status ReadAt(uint64_t offset, uint64_t bytes, char* into) = 0;
};

// It has no name, so even a crash leaves nothing behind. The first Append creates it.
class UnlinkedFile : public ScratchFile {
 public:
  // `advice` ends each error, and says what to do.
  UnlinkedFile(std::string folder, std::string advice)
      : folder_(std::move(folder)), advice_(std::move(advice)) {}
  UnlinkedFile(const UnlinkedFile&) = delete;
  UnlinkedFile& operator=(const UnlinkedFile&) = delete;
  ~UnlinkedFile() override;

  uint64_t size() const override { return size_; }
  absl::Status Append(absl::string_view bytes) override;
  absl::Status ReadAt(uint64_t offset, uint64_t bytes, char* into) override;

 private:
  absl::Status Create();
  absl::Status Failure(absl::string_view verb, int error) const;

  const std::string folder_;
  const std::string advice_;
  int descriptor_ = -1;
  uint64_t size_ = 0;
};

}  // namespace rasputin::api::etcd

#endif  // RASPUTIN_API_ETCD_SNAPSHOT_SCRATCH_FILE_H_
