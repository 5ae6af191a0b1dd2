// Serves LookupRange and ListRanges of DirectoryService.
//
// A lookup is answered from the route cache if possible. A listing always reads the meta range.
// FollowRanges is in directory_follow_calls.h. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_CALLS_DIRECTORY_CALLS_H_
#define RASPUTIN_SERVER_FRONT_CALLS_DIRECTORY_CALLS_H_

#include <cstdint>
#include <memory>
#include <string>

#include "absl/strings/cord.h"
#include "client/route/router.h"
#include "server/front/calls/call_table.h"
#include "server/front/directory/meta_client.h"
#include "server/front/routing/front_options.h"
#include "server/front/routing/leader_finder.h"

namespace rasputin::server {

class DirectoryCalls {
 public:
  DirectoryCalls(const FrontOptions& options, CallTable* calls, MetaClient* meta,
                 LeaderFinder* leader_finder, client::Router* router, uint64_t cluster_id);

  void Lookup(const ClockReading& now, CallId id, const absl::Cord& request, Instant deadline);
  void List(const ClockReading& now, CallId id, const absl::Cord& request, Instant deadline);

 private:
  struct Listing;

  void FinishLookup(CallId id, const range::RangeDescriptor& range);
  void ListFrom(const ClockReading& now, CallId id, const std::string& from, uint32_t limit,
                uint64_t collection, Instant deadline);
  // Asks the members of every listed range who leads it, then answers the call.
  void FindLeaders(const ClockReading& now, std::shared_ptr<Listing> listing, Instant deadline);

  const uint64_t cluster_id_;
  const Duration status_wait_;
  CallTable* const calls_;
  MetaClient* const meta_;
  LeaderFinder* const leader_finder_;
  client::Router* const router_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_CALLS_DIRECTORY_CALLS_H_
