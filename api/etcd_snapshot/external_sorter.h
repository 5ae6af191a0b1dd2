// Sorts values by their numbers in bounded memory, with an external merge sort.
//
// Sorted runs lie in a file, which several sorters may share. What fits into one run needs no file.
// Memory holds about one run and one value. The class is not thread-safe.

#ifndef RASPUTIN_API_ETCD_SNAPSHOT_EXTERNAL_SORTER_H_
#define RASPUTIN_API_ETCD_SNAPSHOT_EXTERNAL_SORTER_H_

#include <cstdint>
#include <functional>
#include <queue>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "api/etcd_snapshot/scratch_file.h"

namespace rasputin::api::etcd {

class ExternalSorter {
 public:
  // Each value takes this many further bytes, in memory and in the file.
  static constexpr uint64_t kBytesPerValue = 16;

  // The file must outlive the object. A run, with its last value, must stay below 4 GiB.
  ExternalSorter(ScratchFile* file, uint64_t run_bytes) : file_(file), run_bytes_(run_bytes) {}

  // Nothing may be added after the first Rewind (CHECK).
  void Add(uint64_t number, absl::string_view value);
  // Goes before the first value.
  void Rewind();
  // Goes to the next value. Those with one number keep their order. Returns false at the end, and
  // after an error.
  bool Next();
  uint64_t number() const { return number_; }
  absl::string_view value() const { return value_; }  // It is valid until the next call.
  // Returns the first error of the file. Nothing is written or read after it.
  const absl::Status& status() const { return status_; }

 private:
  // It also precedes each value in the file, which no other process reads.
  struct Head {
    uint64_t number = 0;
    uint32_t offset = 0;  // The value begins there in `pending_values_`.
    uint32_t bytes = 0;
  };
  struct Run {
    uint64_t begin = 0;
    uint64_t end = 0;
    uint64_t next = 0;  // The bytes before this place have been taken.
    std::string ahead;  // These are the bytes of the file from `ahead_at` on.
    uint64_t ahead_at = 0;
    uint32_t value_bytes = 0;  // This is the size of the run's next value.
  };
  // These are the number of a run's next value, and the index of the run.
  using Front = std::pair<uint64_t, size_t>;

  void SortPending();
  void WriteRun();
  void Take(Run* run, uint64_t bytes, char* into);
  void EnterRun(size_t index);

  ScratchFile* const file_;
  const uint64_t run_bytes_;
  absl::Status status_;
  bool sealed_ = false;
  std::vector<Head> pending_;
  std::string pending_values_;
  size_t next_pending_ = 0;
  std::vector<Run> runs_;
  std::priority_queue<Front, std::vector<Front>, std::greater<>> fronts_;
  uint64_t number_ = 0;
  absl::string_view value_;
  std::string read_value_;
};

}  // namespace rasputin::api::etcd

#endif  // RASPUTIN_API_ETCD_SNAPSHOT_EXTERNAL_SORTER_H_
