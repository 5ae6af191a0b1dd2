// The settings of the front end, which all of its parts read.
//
// These are plain values. They do not change after the front end is made.

#ifndef RASPUTIN_SERVER_ROUTING_FRONT_OPTIONS_H_
#define RASPUTIN_SERVER_ROUTING_FRONT_OPTIONS_H_

#include <chrono>
#include <cstdint>
#include <functional>

#include "client/route/retry_policy.h"
#include "kv/pairs/limits.h"
#include "range/load/merge_decider.h"
#include "range/placement/snapshot.h"
#include "server/admission/fair_queue.h"
#include "server/ports/ports.h"

namespace rasputin::server {

// What a store does about the ranges that it leads without being asked; see autopilot.h.
struct AutopilotOptions {
  bool enabled = false;
  // From one look at the ranges to the next.
  Duration period = std::chrono::seconds(1);
  // Splits and merges under way at a time; 0: none.
  uint32_t splits_max = 4;
  uint32_t merges_max = 1;
  // See range::ReviewOptions. So many ranges take about half a millisecond of a turn.
  size_t ranges_max = 64;
  size_t quiet_max = 32;
  range::MergeRules merge_rules;
};

// Of the disk that the store is on, in bytes; 0: not known.
struct DiskSpace {
  uint64_t capacity_bytes = 0;
  uint64_t available_bytes = 0;
};

struct FrontOptions {
  uint64_t seed = 1;
  kv::Limits limits;
  client::RetryOptions retry;
  // Calls without a deadline end after this long; a scan only if it waits for a page for so long.
  Duration call_duration_max = std::chrono::seconds(60);
  // A call is answered this long before its deadline, or a tenth of its time if that is less: at
  // the deadline gRPC cuts it off, and the client would not learn what became of it. Some round
  // trips.
  Duration answer_reserve_max = std::chrono::milliseconds(50);
  // How long a peer may be silent before a request that may be repeated is sent elsewhere.
  Duration attempt_wait = std::chrono::seconds(1);
  // How long GetStatus waits for each other store and for the meta range.
  Duration status_wait = std::chrono::seconds(1);
  // How often the list of stores is read again; zero: never, then nothing of store_watch.h happens.
  Duration stores_period{};
  // How often the feed of changes of the directory is read; zero: never, then nothing of
  // directory_follower.h happens.
  Duration directory_period{};
  // How others reach this node: written to the meta range if it says otherwise.
  type::v1::StoreDescriptor own_store;
  AutopilotOptions autopilot;
  // What clients' requests may take of this store; see admission.h.
  FairOptions fair;
  // Requests to a collection, and bytes of them, that wait here to be tried again after they were
  // refused for overload; beyond it refusals are answered at once.
  uint64_t parked_requests_max = 512;
  uint64_t parked_bytes_max = 16 << 20;
  // What an earlier process of the store read last; may be empty.
  storage::v1::StoreBook book;
  // While this store leads the meta range, it moves replicas and leaderships by itself; see
  // placement_controller.h.
  bool placement = false;
  range::PlacementRules placement_rules;
  // May be empty. Must not block.
  std::function<DiskSpace()> disk_space;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_ROUTING_FRONT_OPTIONS_H_
