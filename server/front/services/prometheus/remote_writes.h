// Answers the remote writes of Prometheus.
//
// write_reader.h reads the message, and the ingestion does the rest. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_REMOTE_WRITES_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_REMOTE_WRITES_H_

#include <memory>
#include <utility>

#include "server/front/services/prometheus/write_reader.h"
#include "server/front/services/timeseries/ingestion.h"

namespace rasputin::server {

class RemoteWrites : public FrontPart {
 public:
  RemoteWrites(PartList* parts, Ingestion* ingestion) : FrontPart(parts), ingestion_(ingestion) {}

  // The request is that of server/front/ports/otlp_envelope.h.
  void WritePrometheus(const ClockReading& /*now*/, OpenCall call) {
    ingestion_->Start(std::move(call), std::make_unique<WriteReader>());
  }

 private:
  Ingestion* const ingestion_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_REMOTE_WRITES_H_
