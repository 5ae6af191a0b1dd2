// Records what senders of metrics push, in any protocol, and tallies all that it refuses.
//
// It finds the collection, and delivers the portions of a source, several at a time. The class is
// not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_INGESTION_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_INGESTION_H_

#include <memory>
#include <vector>

#include "rasputin/inspection/v1/inspection.pb.h"
#include "server/front/calls/items.h"
#include "server/front/directory/cluster_version.h"
#include "server/front/services/timeseries/bypass_tally.h"
#include "server/front/services/timeseries/cell_source.h"
#include "server/front/services/timeseries/delivery.h"
#include "server/front/services/timeseries/journal_writer.h"
#include "server/front/services/timeseries/label_leases.h"
#include "server/front/services/timeseries/refusal_tally.h"
#include "server/front/services/timeseries/sender_sample.h"
#include "server/front/services/timeseries/stream_births.h"

namespace rasputin::server {

class Ingestion : public FrontPart {
 public:
  Ingestion(PartList* parts, const FrontOptions* options, StorePort* store, FrontCounters* counters,
            api::Router* router, Dispatcher* dispatcher, ClusterVersion* version, CallTable* calls,
            Items* items, const CellSender* sender)
      : FrontPart(parts),
        store_(store),
        counters_(counters),
        router_(router),
        version_(version),
        calls_(calls),
        items_(items),
        sender_(sender),
        leases_(options, dispatcher),
        journal_(parts, options, store, counters, dispatcher) {}

  // Serves and finishes a call whose request is that of server/front/ports/otlp_envelope.h. If the
  // client goes, no further portion begins, but those under way are delivered and tallied.
  void Start(OpenCall call, std::unique_ptr<CellSource> source);
  // Lets the streams of these points go on in the series that their backup has them in [C-66].
  Task<RangeAnswer> RestoreLeases(uint64_t collection, std::vector<LeasedPoint> points,
                                  absl::Span<const storage::v1::RecordedCell> cells,
                                  Instant deadline);

  std::vector<inspection::v1::RefusedMetrics> ListRefusals(const ClockReading& now) const;
  const BypassTally& bypasses() const { return bypasses_; }
  const SenderSample& senders() const { return senders_; }

 private:
  class Job;

  Task<> Ingest(OpenCall call, std::unique_ptr<CellSource> source);

  StorePort* const store_;
  FrontCounters* const counters_;
  api::Router* const router_;
  ClusterVersion* const version_;
  CallTable* const calls_;
  Items* const items_;
  const CellSender* const sender_;
  RefusalTally refusals_;
  BypassTally bypasses_;
  StreamBirths births_;
  LabelLeases leases_;
  SenderSample senders_;
  JournalWriter journal_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_INGESTION_H_
