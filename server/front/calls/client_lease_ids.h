// Hands out ids for new client leases. It creates their collection if nobody has done so yet.
//
// Ids come from a block that this process has reserved, so none is used twice. Callers that find
// the block empty share one reservation. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CALLS_CLIENT_LEASE_IDS_H_
#define RASPUTIN_SERVER_FRONT_CALLS_CLIENT_LEASE_IDS_H_

#include <cstdint>
#include <deque>
#include <string>

#include "server/front/calls/collection_founder.h"
#include "server/front/client_leases/lease_ranges.h"
#include "server/front/directory/meta_client.h"
#include "server/front/routing/dispatcher.h"

namespace rasputin::server {

class ClientLeaseIds {
 public:
  // All pointers must outlive the object.
  ClientLeaseIds(MetaClient* meta, CollectionFounder* founder, LeaseRanges* ranges);

  // Calls `done` at once, or within a few seconds. Cluster version 3 must be in force.
  void Take(const ClockReading& now, MetaClient::IdDone done);

 private:
  // Takes the next step that is missing. Each may be repeated, by any node.
  void Advance(const ClockReading& now);
  void CreateRange(const ClockReading& now, const MetaClient::Collection& collection);
  void AdvanceAfter(const ClockReading& now, const storage::v1::MetaCommand& command);
  // Adds up the leases from the key `start` on, and reserves ids unless there are too many.
  void Count(const ClockReading& now, const std::string& start, uint64_t so_far);
  void Reserve(const ClockReading& now);
  // Fails all callers and returns true, unless the outcome is kOk.
  bool Fails(const ClockReading& now, const RangeAnswer& answer);

  MetaClient* const meta_;
  CollectionFounder* const founder_;
  LeaseRanges* const ranges_;
  uint64_t next_ = 0;
  uint64_t end_ = 0;
  std::deque<MetaClient::IdDone> waiting_;  // A reservation is under way unless this is empty.
  Instant deadline_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_CLIENT_LEASE_IDS_H_
