// Knows which stores are on one node, as one store sees it. Such stores share a clock, a network
// and perhaps a disk, so together they have one vote wherever stores judge each other.
//
// A node is named here by the lowest id of its listed stores. The class is a plain value.

#ifndef RASPUTIN_RANGE_TYPES_SIBLINGS_H_
#define RASPUTIN_RANGE_TYPES_SIBLINGS_H_

#include <map>
#include <vector>

#include "consensus/core/types.h"
#include "rasputin/type/v1/range.pb.h"

namespace rasputin::range {

class Siblings {
 public:
  // Without a list, every store is a node of its own.
  Siblings() = default;
  Siblings(consensus::StoreId self, const std::vector<type::v1::StoreDescriptor>& stores);

  // Returns `store` itself if the list lacks it.
  consensus::StoreId NodeOf(consensus::StoreId store) const;
  // Returns whether `store` is known to be on the local node.
  bool IsLocal(consensus::StoreId store) const { return NodeOf(store) == NodeOf(self_); }
  // Returns whether there is a list that lacks `store`, which may then be on any node.
  bool IsUnlisted(consensus::StoreId store) const {
    return !nodes_.empty() && nodes_.count(store) == 0;
  }

 private:
  consensus::StoreId self_;
  std::map<consensus::StoreId, consensus::StoreId> nodes_;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_TYPES_SIBLINGS_H_
