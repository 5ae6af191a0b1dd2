// Serves BackupService.AppendBatches, with which a restore fills a partition.
//
// All batches become one command, in which each expects its offset [C-10]. So a repeat adds
// nothing. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_LOGS_SAVED_BATCHES_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_LOGS_SAVED_BATCHES_H_

#include "rasputin/backup/v1/backup.pb.h"
#include "server/front/calls/items.h"
#include "server/front/services/logs/log_ranges.h"

namespace rasputin::server {

class SavedBatches : public FrontPart {
 public:
  SavedBatches(PartList* parts, const FrontOptions* options, api::Router* router,
               Dispatcher* dispatcher, Items* items, LogRanges* ranges)
      : FrontPart(parts),
        options_(options),
        router_(router),
        dispatcher_(dispatcher),
        items_(items),
        ranges_(ranges) {}

  Task<CallResult> Append(OpenCall call, backup::v1::AppendBatchesRequest request);

 private:
  const FrontOptions* const options_;
  api::Router* const router_;
  Dispatcher* const dispatcher_;
  Items* const items_;
  LogRanges* const ranges_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_LOGS_SAVED_BATCHES_H_
