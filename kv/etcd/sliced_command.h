// What the commands of a keyspace have in common when they are applied in slices [E-19].
//
// The types are deterministic and thread-compatible.

#ifndef RASPUTIN_KV_ETCD_SLICED_COMMAND_H_
#define RASPUTIN_KV_ETCD_SLICED_COMMAND_H_

#include <cstdint>
#include <optional>

#include "kv/etcd/keyspace_writer.h"
#include "kv/range_state/slice.h"
#include "rasputin/storage/v1/keyspace.pb.h"

namespace rasputin::kv {

// The work that is left to one slice. The last step may exceed it.
class SliceAllowance {
 public:
  // Changing a key takes as long as passing this many key rows.
  static constexpr int64_t kRowsOfChange = 16;

  explicit SliceAllowance(uint64_t changes)
      : rows_(static_cast<int64_t>(changes) * kRowsOfChange) {}

  bool IsSpent() const { return rows_ <= 0 || bytes_ >= kSliceBytes; }
  void Spend(int64_t rows, uint64_t bytes = 0) {
    rows_ -= rows;
    bytes_ += bytes;
  }

 private:
  int64_t rows_;
  uint64_t bytes_ = 0;
};

class SlicedCommand {
 public:
  virtual ~SlicedCommand() = default;

  // Writes the next slice, and always gets on. After the last one it returns the result, without
  // the state. If the writer's rows fail, its edits are dropped, and the slice may be tried again.
  virtual std::optional<storage::v1::KeyspaceResult> Advance(SliceAllowance* allowance,
                                                             KeyspaceWriter* writer) = 0;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ETCD_SLICED_COMMAND_H_
