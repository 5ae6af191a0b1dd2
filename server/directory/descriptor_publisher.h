// Keeps the directory up to date for the ranges that this store leads.
//
// Whoever leads a range writes its descriptor to the meta range: when it changes, and once after
// gaining the leadership, because the previous leader may have crashed in between. Writes are
// idempotent (the higher generation wins) and are repeated until the meta range has them. Not
// thread-safe.

#ifndef RASPUTIN_SERVER_DIRECTORY_DESCRIPTOR_PUBLISHER_H_
#define RASPUTIN_SERVER_DIRECTORY_DESCRIPTOR_PUBLISHER_H_

#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "server/directory/meta_client.h"
#include "server/ports/ports.h"
#include "server/routing/dispatcher.h"

namespace rasputin::server {

class DescriptorPublisher {
 public:
  // `store` knows the ranges as they are now: there is no copy of them here.
  DescriptorPublisher(StorePort* store, MetaClient* meta, Dispatcher* dispatcher);

  // See range::Observer; may be called within the store's turn.
  void OnDescriptor(const range::RangeDescriptor& descriptor, bool leads);
  void OnLeader(RangeId range, StoreId leader);
  void OnRemoved(RangeId range);

  // Begins to write what is pending, unless a write is under way; true if it did anything.
  bool Run(const ClockReading& now);
  bool HasWork() const { return !removed_.empty() || (!pending_.empty() && !busy_); }
  size_t PendingCount() const { return pending_.size(); }

 private:
  void OnWritten(const ClockReading& now, const std::map<uint64_t, uint64_t>& generations,
                 bool succeeded);

  // Generations.
  struct Known {
    uint64_t here = 0;
    uint64_t written = 0;  // That the directory has from here; 0: none.
  };

  StorePort* const store_;
  MetaClient* const meta_;
  Dispatcher* const dispatcher_;
  std::map<uint64_t, Known> local_;  // All ranges of this store, by id.
  std::set<uint64_t> pending_;       // Range ids to be written.
  std::vector<RangeId> removed_;     // Since the last Run.
  bool busy_ = false;                // A write or the wait after a failed one is under way.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_DIRECTORY_DESCRIPTOR_PUBLISHER_H_
