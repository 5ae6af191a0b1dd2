// Sorts values by their revisions in bounded memory, with an external merge sort.
//
// Sorted runs lie one behind the other in a file. The merge keeps only the place of each run in
// memory. The class is not thread-safe.

#ifndef RASPUTIN_CLIENT_ETCD_REVISION_SORTER_H_
#define RASPUTIN_CLIENT_ETCD_REVISION_SORTER_H_

#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "client/backup/file.h"

namespace rasputin::client::etcd {

class RevisionSorter {
 public:
  using Take = std::function<absl::Status(uint64_t revision, std::string value)>;

  // The file must be empty, open for reading and writing, and outlive the object.
  RevisionSorter(backup::File* file, uint64_t run_bytes) : file_(file), run_bytes_(run_bytes) {}

  absl::Status Add(uint64_t revision, std::string value);
  // Passes all values to `take`. Those of one revision keep their order.
  absl::Status Drain(const Take& take);

 private:
  absl::Status WriteRun();
  absl::Status ReadAt(uint64_t offset, void* into, uint64_t bytes) const;

  backup::File* const file_;
  const uint64_t run_bytes_;
  std::vector<std::pair<uint64_t, std::string>> pending_;
  uint64_t pending_bytes_ = 0;
  std::vector<uint64_t> run_bounds_ = {0};  // Each run lies between two neighbours.
};

}  // namespace rasputin::client::etcd

#endif  // RASPUTIN_CLIENT_ETCD_REVISION_SORTER_H_
