// Serves ReadChanges [T-90] and ReadJournal [C-56] of BackupService.
//
// Each cursor has a task of its own, so that it fails alone. The node keeps nothing between two
// calls but its protected timestamps. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_BACKUPS_BACKUP_CALLS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_BACKUPS_BACKUP_CALLS_H_

#include <cstdint>
#include <string>

#include "rasputin/backup/v1/backup.pb.h"
#include "rasputin/type/v1/collection.pb.h"
#include "server/front/calls/call_status.h"
#include "server/front/calls/call_table.h"
#include "server/front/changes/poll_reader.h"
#include "server/front/history/protected_timestamps.h"
#include "server/front/history/real_time_order.h"
#include "server/front/routing/front_part.h"

namespace rasputin::server {

class BackupCalls : public FrontPart {
 public:
  BackupCalls(PartList* parts, const FrontOptions* options, StorePort* store, api::Router* router,
              Dispatcher* dispatcher, MetaClient* meta, ProtectedTimestamps* protections,
              RealTimeOrder* order)
      : FrontPart(parts),
        options_(options),
        store_(store),
        router_(router),
        dispatcher_(dispatcher),
        meta_(meta),
        protections_(protections),
        order_(order),
        reader_(options, parts->scheduler, dispatcher) {}

  Task<CallResult> ReadChanges(OpenCall call, backup::v1::ReadChangesRequest request);
  Task<CallResult> ReadJournal(OpenCall call, backup::v1::ReadJournalRequest request);

 private:
  // What the cursors of one call share.
  struct Round {
    uint64_t until = 0;
    Duration lasts{};
    Instant deadline;
    uint64_t budget_bytes = 0;
  };

  // [T-93] Checks that the cluster has passed the point `seen`, and returns a later one.
  Task<RefusalOr<std::string>> ExtendHistory(std::string seen, Instant deadline);
  // Fills all of `result` but its error, which it returns.
  Task<RangeAnswer> Serve(backup::v1::Cursor cursor, Round* round,
                          backup::v1::CursorResult* result);
  // Returns the collection's type. Answers kNotFound only if the meta range has just said that the
  // collection is gone.
  Task<AnswerOr<type::v1::CollectionType>> CheckCollection(std::string name, uint64_t id,
                                                           Instant deadline);

  const FrontOptions* const options_;
  StorePort* const store_;
  api::Router* const router_;
  Dispatcher* const dispatcher_;
  MetaClient* const meta_;
  ProtectedTimestamps* const protections_;
  RealTimeOrder* const order_;
  PollReader reader_;
  uint64_t backups_begun_ = 0;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_BACKUPS_BACKUP_CALLS_H_
