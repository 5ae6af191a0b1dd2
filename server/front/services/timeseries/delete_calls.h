// Answers DeleteSeries [C-23].
//
// A call lists one page of series after the other, and sends commands for them. It ends with a
// token after about a second. No command is sent twice, because a late one would delete newer
// values. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_DELETE_CALLS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_DELETE_CALLS_H_

#include "rasputin/storage/v1/timeseries.pb.h"
#include "server/front/calls/items.h"
#include "server/front/services/timeseries/delivery.h"

namespace rasputin::server {

class DeleteCalls : public FrontPart {
 public:
  DeleteCalls(PartList* parts, const FrontOptions* options, FrontCounters* counters,
              api::Router* router, Dispatcher* dispatcher, const CellSender* sender, Items* items)
      : FrontPart(parts),
        options_(options),
        counters_(counters),
        router_(router),
        dispatcher_(dispatcher),
        sender_(sender),
        items_(items) {}

  Task<CallResult> DeleteSeries(OpenCall call);

 private:
  class Deletion;

  // Sends a command, and counts what it has deleted.
  Task<AnswerOr<storage::v1::DeleteSeriesResult>> Send(RangeCall command);

  const FrontOptions* const options_;
  FrontCounters* const counters_;
  api::Router* const router_;
  Dispatcher* const dispatcher_;
  const CellSender* const sender_;
  Items* const items_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_DELETE_CALLS_H_
