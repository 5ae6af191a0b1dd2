// Brings the cells of one request to their ranges.
//
// It divides the cells among the ranges, and again after a split. Cells that make very many rows go
// in slices, one after another. All parts carry the request's id [C-13]. It is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_DELIVERY_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_DELIVERY_H_

#include <bitset>
#include <optional>
#include <vector>

#include "api/timeseries/series.h"
#include "rasputin/storage/v1/timeseries.pb.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"
#include "server/front/calls/items.h"
#include "server/front/directory/cluster_version.h"
#include "server/front/services/timeseries/journal_access.h"
#include "server/front/services/timeseries/series_requests.h"

namespace rasputin::server {

struct Shipment {
  // There are from 1 to api::kRecordCellsMax. The delivery sets their places.
  std::vector<storage::v1::RecordedCell> cells;
  std::vector<AddedSamples> added;  // It is empty, or has one for each cell.
  std::optional<kv::RequestId> id;
  bool is_idempotent = false;  // The cells may be sent again even without an id.
  bool wants_quorum = false;
  bool replace = false;
  bool is_restored = false;  // The limit of series does not apply.
  // The others are fields of storage::v1::RecordCommand.
  bool keeps_samples = false;
  std::optional<storage::v1::LaneRun> handover;
  std::vector<storage::v1::LaneRun> drained;
  bool serves_deletion = false;
  uint32_t fingerprint = 0;     // [H-26]
  bool keeps_recorded = false;  // [C-57]
};

struct Delivered {
  AnswerOr<timeseries::v1::RecordResponse> response;
  std::vector<storage::v1::RecordedCell> cells;  // These are the shipment's.
  std::bitset<api::kRecordCellsMax> baselines;   // See storage::v1::RecordResult.
};

class CellSender {
 public:
  CellSender(const FrontOptions* options, FrontCounters* counters, api::Router* router,
             Scheduler* scheduler, Dispatcher* dispatcher, ClusterVersion* version)
      : options_(options),
        counters_(counters),
        router_(router),
        scheduler_(scheduler),
        dispatcher_(dispatcher),
        version_(version) {}

  // Run it in the group of a part, so that all ranges get their cells even if the client goes.
  Task<Delivered> Deliver(Items::Collection collection, Shipment shipment, Instant deadline) const;
  JournalAccess JournalOf(uint64_t collection) const {
    return {options_, scheduler_, dispatcher_, collection};
  }

 private:
  class Delivery;

  const FrontOptions* const options_;
  FrontCounters* const counters_;
  api::Router* const router_;
  Scheduler* const scheduler_;
  Dispatcher* const dispatcher_;
  ClusterVersion* const version_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_DELIVERY_H_
