// Answers the remote reads of Prometheus.
//
// For each query it lists the metrics that may match, and reads their cells page by page.
// query_result.h makes series of them, and read_answer.h their bytes. Over HTTP, the call goes on
// only as fast as its client takes these. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_REMOTE_READS_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_REMOTE_READS_H_

#include <cstdint>
#include <map>
#include <string>

#include "server/front/calls/items.h"

namespace rasputin::server {

class RemoteReads : public FrontPart {
 public:
  RemoteReads(PartList* parts, const FrontOptions* options, StorePort* store,
              FrontCounters* counters, api::Router* router, Dispatcher* dispatcher,
              CallTable* calls, Items* items)
      : FrontPart(parts),
        options_(options),
        store_(store),
        counters_(counters),
        router_(router),
        dispatcher_(dispatcher),
        calls_(calls),
        items_(items) {}

  // The request is that of server/front/ports/otlp_envelope.h.
  Task<CallResult> ReadPrometheus(OpenCall call);

 private:
  class Reading;

  const FrontOptions* const options_;
  StorePort* const store_;
  FrontCounters* const counters_;
  api::Router* const router_;
  Dispatcher* const dispatcher_;
  CallTable* const calls_;
  Items* const items_;
  uint64_t bytes_ = 0;  // All readings together hold this much memory.
  std::map<std::string, Instant>
      outages_;  // Until then, reads of a collection hardly wait for a leader.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_PROMETHEUS_REMOTE_READS_H_
