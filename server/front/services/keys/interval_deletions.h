// Serves KvService.DeleteInterval [T-127].
//
// It keeps nothing between calls, because the continuation says all that the next one needs. It is
// not responsible for permissions, nor for which rows a step deletes (kv/pairs/interval_step.h).
// The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_KEYS_INTERVAL_DELETIONS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_KEYS_INTERVAL_DELETIONS_H_

#include <cstdint>
#include <optional>
#include <string>

#include "rasputin/kv/v1/kv.pb.h"
#include "rasputin/storage/v1/interval.pb.h"
#include "server/front/calls/call_status.h"
#include "server/front/calls/call_table.h"
#include "server/front/calls/items.h"
#include "server/front/directory/cluster_version.h"
#include "server/front/history/range_closer.h"
#include "server/front/history/real_time_order.h"
#include "server/front/routing/front_part.h"

namespace rasputin::server {

class IntervalDeletions : public FrontPart {
 public:
  IntervalDeletions(PartList* parts, const FrontOptions* options, StorePort* store,
                    api::Router* router, Dispatcher* dispatcher, MetaClient* meta,
                    ClusterVersion* version, Items* items, RangeCloser* closer,
                    RealTimeOrder* order)
      : FrontPart(parts),
        options_(options),
        store_(store),
        router_(router),
        dispatcher_(dispatcher),
        meta_(meta),
        version_(version),
        items_(items),
        closer_(closer),
        order_(order) {}

  // ExpandPrefixes must have turned the request's prefix into bounds.
  Task<CallResult> Delete(OpenCall call, kv::v1::DeleteIntervalRequest request);

 private:
  using Request = kv::v1::DeleteIntervalRequest;
  using Continuation = storage::v1::IntervalContinuation;

  // Returns the id of the request's collection, which must be `expected` unless that is 0.
  Task<RefusalOr<uint64_t>> FindCollection(std::string name, uint64_t expected, Instant deadline);
  Task<CallResult> Begin(Request request, Instant deadline);
  Task<CallResult> GoOn(Request request, Continuation from, std::optional<kv::RequestId> id,
                        uint64_t keys_max, Instant deadline);
  // [T-18] Returns a version that all earlier writes have reached, and that all later ones exceed.
  Task<AnswerOr<uint64_t>> FixVersion(CollectionInterval interval, Instant deadline);
  // Returns the next keys of `rest` that may have rows, as far as one step can cross them.
  // Unless `keys_max` is 0, they have no more rows than that.
  Task<AnswerOr<storage::v1::IntervalStep>> PlanStep(CollectionInterval rest, uint64_t keys_max,
                                                     Instant deadline);
  Task<AnswerOr<kv::v1::ScanResponse>> ReadPage(uint64_t collection, kv::v1::ScanRequest scan,
                                                Instant deadline);

  const FrontOptions* const options_;
  StorePort* const store_;
  api::Router* const router_;
  Dispatcher* const dispatcher_;
  MetaClient* const meta_;
  ClusterVersion* const version_;
  Items* const items_;
  RangeCloser* const closer_;
  RealTimeOrder* const order_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_KEYS_INTERVAL_DELETIONS_H_
