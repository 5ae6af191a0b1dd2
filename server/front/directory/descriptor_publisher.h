// Keeps the directory up to date for the ranges that this store leads.
//
// A leader writes its range's descriptor to the meta range whenever it changes. A new leader writes
// it too, because the previous one may have crashed before it could. Writes are idempotent (the
// higher generation wins) and are repeated until they succeed. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_DIRECTORY_DESCRIPTOR_PUBLISHER_H_
#define RASPUTIN_SERVER_FRONT_DIRECTORY_DESCRIPTOR_PUBLISHER_H_

#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "server/front/directory/meta_client.h"
#include "server/front/ports/ports.h"
#include "server/front/routing/dispatcher.h"

namespace rasputin::server {

class DescriptorPublisher {
 public:
  // Descriptors are read from `store` when they are written, so the publisher keeps no copies.
  DescriptorPublisher(StorePort* store, MetaClient* meta, Dispatcher* dispatcher);

  // These take the events of range::Observer. They may be called within the store's turn.
  void OnDescriptor(const range::RangeDescriptor& descriptor, bool leads);
  void OnLeader(RangeId range, StoreId leader);
  void OnRemoved(RangeId range);

  // Starts to write the pending descriptors, unless a write is running. Returns true if it had
  // work.
  bool Run(const ClockReading& now);
  bool HasWork() const { return !removed_.empty() || (!pending_.empty() && !busy_); }

 private:
  void OnWritten(const ClockReading& now, const std::map<uint64_t, uint64_t>& generations,
                 bool succeeded);

  struct Generations {
    uint64_t current = 0;
    uint64_t published = 0;  // This is 0 until this store has published the range.
  };

  StorePort* const store_;
  MetaClient* const meta_;
  Dispatcher* const dispatcher_;
  std::map<uint64_t, Generations> local_;  // Holds all ranges of this store, by id.
  std::set<uint64_t> pending_;             // The ids of the ranges to be published.
  std::vector<RangeId> removed_;           // The ranges removed since the last Run.
  bool busy_ = false;                      // A write or the wait after a failed one is under way.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_DIRECTORY_DESCRIPTOR_PUBLISHER_H_
