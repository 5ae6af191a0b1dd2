// Serves SealCollection and OpenCollections of BackupService [T-92].
//
// The meta range counts the seals, and each range keeps the highest count that it has seen. So a
// late command changes nothing, and a repeated call finishes an interrupted one. It is not
// thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_BACKUPS_SEAL_CALLS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_BACKUPS_SEAL_CALLS_H_

#include "rasputin/backup/v1/backup.pb.h"
#include "rasputin/storage/v1/storage.pb.h"
#include "server/front/calls/call_table.h"
#include "server/front/history/range_closer.h"
#include "server/front/routing/front_part.h"

namespace rasputin::server {

class SealCalls : public FrontPart {
 public:
  SealCalls(const FrontContext& context, RangeCloser* closer)
      : FrontPart(context), closer_(closer) {}

  Task<CallResult> Seal(OpenCall call, backup::v1::SealCollectionRequest request);
  Task<CallResult> Open(OpenCall call, backup::v1::OpenCollectionsRequest request);

 private:
  // Brings the collection's count of seals to all its ranges.
  Task<RangeAnswer> TellRanges(type::v1::Collection collection, Instant deadline);

  RangeCloser* const closer_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_BACKUPS_SEAL_CALLS_H_
