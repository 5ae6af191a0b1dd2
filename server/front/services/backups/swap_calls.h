// Serves BackupService.SwapCollections.
//
// It fences all ranges, lets them begin a new history, and has the meta range exchange the names.
// If a step fails, it gives the swap up. If this node dies, the leader of the meta range does that.
// The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_BACKUPS_SWAP_CALLS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_BACKUPS_SWAP_CALLS_H_

#include <chrono>
#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "rasputin/backup/v1/backup.pb.h"
#include "rasputin/storage/v1/history.pb.h"
#include "rasputin/storage/v1/storage.pb.h"
#include "server/front/calls/call_table.h"
#include "server/front/directory/cluster_version.h"
#include "server/front/routing/front_part.h"
#include "server/front/services/backups/lease_holders.h"

namespace rasputin::server {

class SwapCalls : public FrontPart {
 public:
  // No swap keeps the clients waiting for longer.
  static constexpr Duration kDurationMax = std::chrono::seconds(30);

  SwapCalls(PartList* parts, api::Router* router, Dispatcher* dispatcher, MetaClient* meta,
            ClusterVersion* version, CallTable* calls, LeaseHolders* leases)
      : FrontPart(parts),
        router_(router),
        dispatcher_(dispatcher),
        meta_(meta),
        version_(version),
        calls_(calls),
        leases_(leases) {}

  Task<CallResult> Swap(OpenCall call, backup::v1::SwapCollectionsRequest request);

 private:
  struct Job {
    storage::v1::EndSwap command;
    std::vector<type::v1::Collection> sides;
    std::string user;
    bool operates = true;
    Instant deadline;
  };

  Task<CallResult> Run(Job job);
  // Reads the rows of the collections.
  Task<RangeAnswer> ReadSides(Job* job);
  // Asks all ranges, and fences them if `fences` is set. Fails if a range or a client lease stands
  // in the way. Otherwise it returns the leases that have to end.
  Task<AnswerOr<std::set<uint64_t>>> Inspect(const Job* job, bool fences);
  // Closes all ranges, and returns the highest version that one of them has reached.
  Task<AnswerOr<uint64_t>> Close(const Job* job, storage::v1::CloseCommand command);
  // Takes all steps from the fences on. Returns how many leases it has ended.
  Task<AnswerOr<uint64_t>> Exchange(const Job* job);

  api::Router* const router_;
  Dispatcher* const dispatcher_;
  MetaClient* const meta_;
  ClusterVersion* const version_;
  CallTable* const calls_;
  LeaseHolders* const leases_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_BACKUPS_SWAP_CALLS_H_
