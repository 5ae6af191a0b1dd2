// Ends leases with any number of keys in slices, each lease in one revision [E-19].
//
// The attachments of a lease stay until its last slice, so its end can begin anew over its own
// edits. The class is deterministic and not thread-safe.

#ifndef RASPUTIN_KV_ETCD_SLICED_LEASE_ENDS_H_
#define RASPUTIN_KV_ETCD_SLICED_LEASE_ENDS_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kv/etcd/sliced_command.h"

namespace rasputin::kv {

class SlicedLeaseEnds final : public SlicedCommand {
 public:
  // The leases must exist, and none may be named twice.
  explicit SlicedLeaseEnds(std::vector<uint64_t> ids) : ids_(std::move(ids)) {}

  std::optional<storage::v1::KeyspaceResult> Advance(SliceAllowance* allowance,
                                                     KeyspaceWriter* writer) override;

 private:
  const std::vector<uint64_t> ids_;
  size_t next_ = 0;
  std::string resume_;  // That lease goes on at the attachment with this engine key, if it is set.
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ETCD_SLICED_LEASE_ENDS_H_
