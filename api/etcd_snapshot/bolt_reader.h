// Reads a database in the format of bbolt (bolt_format.h), and trusts none of its bytes.
//
// A walk checks each node that it meets, reads no more pages than the file has, and holds one node
// of each level and one value. The free list is not read. Errors are those of InputFile. Calls
// block, and the class is not thread-safe.

#ifndef RASPUTIN_API_ETCD_SNAPSHOT_BOLT_READER_H_
#define RASPUTIN_API_ETCD_SNAPSHOT_BOLT_READER_H_

#include <cstdint>
#include <optional>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "api/etcd_snapshot/input_file.h"

namespace rasputin::api::etcd {

class BoltReader {
 public:
  struct Bucket {
    uint64_t page = 0;  // With 0, the bucket's only leaf lies at `offset` and has `bytes`.
    uint64_t offset = 0;
    uint64_t bytes = 0;
  };
  struct Entry {
    absl::string_view key;
    absl::string_view value;
    uint64_t value_offset = 0;     // The value begins there in the file.
    std::optional<Bucket> bucket;  // The value is this bucket.
  };
  using Visit = absl::FunctionRef<absl::Status(const Entry&)>;

  // The file must be open before Open, and outlive the object.
  explicit BoltReader(const InputFile* file) : file_(file) {}

  // Reads the meta pages. It refuses a file of another kind, and one that lacks pages.
  absl::Status Open();
  // Returns the size of the database. The file may be longer.
  uint64_t size_bytes() const { return pages_ * page_bytes_; }
  // Returns the bucket that holds the others.
  Bucket root() const { return {root_, 0, 0}; }
  // Visits the entries in ascending order, until `visit` fails.
  absl::Status ForEach(const Bucket& bucket, Visit visit) const;

 private:
  class Walk;

  absl::Status RefuseBeginning(absl::string_view first_bytes) const;

  const InputFile* const file_;
  uint64_t page_bytes_ = 0;
  uint64_t pages_ = 0;
  uint64_t root_ = 0;
};

}  // namespace rasputin::api::etcd

#endif  // RASPUTIN_API_ETCD_SNAPSHOT_BOLT_READER_H_
