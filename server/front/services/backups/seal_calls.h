// Serves SealCollection, AcceptLoss and OpenCollections of BackupService [T-92].
//
// The meta range counts the seals, and each range keeps the highest count that it has seen. So a
// late command changes nothing, and a repeated call finishes an interrupted one. It is not
// thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_BACKUPS_SEAL_CALLS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_BACKUPS_SEAL_CALLS_H_

#include <cstdint>

#include "rasputin/backup/v1/backup.pb.h"
#include "rasputin/storage/v1/storage.pb.h"
#include "server/front/calls/call_table.h"
#include "server/front/directory/cluster_version.h"
#include "server/front/history/range_closer.h"
#include "server/front/routing/front_part.h"
#include "server/front/services/backups/lease_holders.h"

namespace rasputin::server {

class SealCalls : public FrontPart {
 public:
  SealCalls(PartList* parts, api::Router* router, Dispatcher* dispatcher, MetaClient* meta,
            ClusterVersion* version, CallTable* calls, RangeCloser* closer, LeaseHolders* leases)
      : FrontPart(parts),
        router_(router),
        dispatcher_(dispatcher),
        meta_(meta),
        version_(version),
        calls_(calls),
        closer_(closer),
        leases_(leases) {}

  Task<CallResult> Seal(OpenCall call, backup::v1::SealCollectionRequest request);
  Task<CallResult> AcceptLoss(OpenCall call, backup::v1::AcceptLossRequest request);
  Task<CallResult> Open(OpenCall call, backup::v1::OpenCollectionsRequest request);

 private:
  // Brings the collection's count of seals to all its ranges.
  Task<RangeAnswer> TellRanges(type::v1::Collection collection, Instant deadline);
  // Does that for a seal that the meta range has begun to lift, and then tells the meta range.
  Task<RangeAnswer> LiftSeal(type::v1::Collection collection, Instant deadline);
  // Asks every range, and removes the marks of losses up to the version `accepted`. Returns the
  // ranges that stay marked. The directory is up to date then.
  Task<AnswerOr<LeaseHolders::Ranges>> ListLost(uint64_t collection, uint64_t accepted,
                                                Instant deadline);
  // See storage.v1.NoteLoss.
  Task<AnswerOr<type::v1::Collection>> NoteLoss(uint64_t collection, uint64_t accepted,
                                                Instant deadline);

  api::Router* const router_;
  Dispatcher* const dispatcher_;
  MetaClient* const meta_;
  ClusterVersion* const version_;
  CallTable* const calls_;
  RangeCloser* const closer_;
  LeaseHolders* const leases_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_BACKUPS_SEAL_CALLS_H_
