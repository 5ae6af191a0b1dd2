// The file of a download, which gets its name only when it is whole.
//
// Until then it is a hidden draft beside that name. The draft of a large object has a marker with
// the object's version, so that a later run can go on with it. Errors have the code
// INVALID_ARGUMENT. The class is not thread-safe, but several threads or processes may write the
// same name.

#ifndef RASPUTIN_CLIENT_CLI_COMMANDS_COLLECTIONS_TARGET_FILE_H_
#define RASPUTIN_CLIENT_CLI_COMMANDS_COLLECTIONS_TARGET_FILE_H_

#include <sys/stat.h>

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "client/cli/commands/collections/local_file.h"
#include "rasputin/object/v1/object.pb.h"

namespace rasputin::client {

class TargetFile {
 public:
  TargetFile() = default;
  // Removes the draft, unless it is kept.
  ~TargetFile();
  TargetFile(const TargetFile&) = delete;
  TargetFile& operator=(const TargetFile&) = delete;

  // Takes a path that the user has named. It follows links. A device, a pipe or an open descriptor
  // is written directly, and a terminal gets escaped text.
  absl::Status Find(const std::string& path);
  // Takes a path that comes from a name in the store, and makes its folders. It never leaves `root`
  // and follows no link within it. If the path is empty or ends in a slash, that is all to do.
  absl::Status FindWithin(const std::string& root, const std::string& path);
  bool made_folder() const { return made_folder_; }
  // Tells whether the file has the size, the time and the checksum of the object.
  bool Equals(const object::v1::ObjectInfo& info) const;

  // Opens the draft. The following functions need it.
  absl::Status Open();
  // An earlier run has left this many bytes of this version. Writing continues behind them.
  uint64_t kept_bytes() const { return kept_bytes_; }
  uint64_t kept_version() const { return kept_version_; }
  std::optional<uint32_t> Checksum() const { return file_.Checksum(); }
  absl::Status Clear();
  // Says that the draft is the beginning of this version.
  void Mark(uint64_t version);
  absl::Status Write(absl::string_view bytes);
  // Gives the file the time at which this version was written.
  void SetTime(uint64_t version) const;
  // An old file keeps its owner and its permissions. Where a rename cannot do that, its content is
  // overwritten. Otherwise its hard links, such as those of a snapshot, keep the old content.
  absl::Status Finish();
  // Leaves a marked draft for a later run, and returns whether there is one.
  bool Keep() { return keeps_ = marked_; }
  // Tells whether an error has shown that other files would fail as well.
  bool disk_is_full() const { return disk_is_full_; }

 private:
  absl::Status Enter(const std::string& part, const std::string& shown);
  bool OpenLastingDraft();
  absl::Status CopyInPlace();
  std::string MarkerName() const;
  absl::Status Check(bool ok);

  std::string path_;  // It serves only for messages.
  LocalFile folder_;
  std::string name_;
  std::optional<struct stat> old_;
  LocalFile file_;
  std::string draft_;        // It is empty if there is none.
  bool is_lasting_ = false;  // A later run looks for the draft under its name.
  bool marked_ = false;
  bool keeps_ = false;
  bool made_folder_ = false;
  bool disk_is_full_ = false;
  uint64_t kept_bytes_ = 0;
  uint64_t kept_version_ = 0;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_CLI_COMMANDS_COLLECTIONS_TARGET_FILE_H_
