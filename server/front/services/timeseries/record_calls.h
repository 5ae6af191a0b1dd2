// Answers the calls that write time series: Record, and the Export of OTLP.
//
// delivery.h brings the cells to their ranges, also after the client has gone. The class is not
// thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_RECORD_CALLS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_RECORD_CALLS_H_

#include "server/front/calls/items.h"
#include "server/front/services/timeseries/delivery.h"
#include "server/front/services/timeseries/ingestion.h"

namespace rasputin::server {

class RecordCalls : public FrontPart {
 public:
  RecordCalls(PartList* parts, const FrontOptions* options, api::Router* router, MetaClient* meta,
              const CellSender* sender, Items* items, Ingestion* ingestion)
      : FrontPart(parts),
        options_(options),
        router_(router),
        meta_(meta),
        sender_(sender),
        items_(items),
        ingestion_(ingestion) {}

  Task<CallResult> Record(OpenCall call);
  // The request is that of server/front/ports/otlp_envelope.h.
  void Export(const ClockReading& now, OpenCall call);

 private:
  // Readies a shipment with `replace` for the samples that its cells or the journal have.
  Task<RangeAnswer> MindSamples(const Items::Collection* collection, bool keeps_samples,
                                Shipment* shipment, Instant deadline);

  const FrontOptions* const options_;
  api::Router* const router_;
  MetaClient* const meta_;
  const CellSender* const sender_;
  Items* const items_;
  Ingestion* const ingestion_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_RECORD_CALLS_H_
