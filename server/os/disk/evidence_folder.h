// Keeps the rows of halted replicas as text files in the folder evidence/ [R-11].
//
// A file gets its final name when it is whole, and only an operator deletes it. It stays partial
// rather than fill the disk.

#ifndef RASPUTIN_SERVER_OS_DISK_EVIDENCE_FOLDER_H_
#define RASPUTIN_SERVER_OS_DISK_EVIDENCE_FOLDER_H_

#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "range/types/halt.h"

namespace rasputin::server {

class EvidenceFolder final : public range::Evidence {
 public:
  explicit EvidenceFolder(const std::string& storage_dir) : path_(storage_dir + "/evidence") {}

  bool Keep(const range::Halt& halt, absl::string_view rows, bool first, bool last) override;
  // Returns the paths of the first ten files. Any thread may call it.
  std::vector<std::string> List() const;

 private:
  const std::string path_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_OS_DISK_EVIDENCE_FOLDER_H_
