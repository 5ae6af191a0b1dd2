// A file that is said to be a snapshot of etcd, opened for reading. It words the errors about it.
//
// It knows nothing of the contents. Calls block, and the class is not thread-safe.

#ifndef RASPUTIN_API_ETCD_SNAPSHOT_INPUT_FILE_H_
#define RASPUTIN_API_ETCD_SNAPSHOT_INPUT_FILE_H_

#include <cstdint>
#include <ctime>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"

namespace rasputin::api::etcd {

class InputFile {
 public:
  explicit InputFile(std::string path) : path_(std::move(path)) {}
  InputFile(const InputFile&) = delete;
  InputFile& operator=(const InputFile&) = delete;
  ~InputFile();

  // Opens the path, or copies `descriptor` if that is not negative. It refuses all but regular
  // files.
  absl::Status Open(int descriptor = -1);
  uint64_t size() const { return size_; }
  // Replaces `*into`. The bytes must lie within size() (CHECK).
  absl::Status Read(uint64_t offset, uint64_t bytes, std::string* into) const;
  // Fails if the file was written after Open.
  absl::Status CheckUnchanged() const;

  // Returns FAILED_PRECONDITION. `rest` continues the sentence "the file PATH ...".
  absl::Status Refusal(absl::string_view rest) const;
  // These return DATA_LOSS. `fault` is a clause that says what is wrong.
  absl::Status Damage(absl::string_view fault) const;
  absl::Status Truncation(absl::string_view fault) const;

 private:
  absl::Status Failure(absl::string_view verb, int error) const;
  absl::Status Loss(absl::string_view state, absl::string_view fault) const;

  const std::string path_;
  int descriptor_ = -1;
  uint64_t size_ = 0;
  timespec written_at_ = {};
};

}  // namespace rasputin::api::etcd

#endif  // RASPUTIN_API_ETCD_SNAPSHOT_INPUT_FILE_H_
