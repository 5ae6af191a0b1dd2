// Records what one store serves as a leader, by keys and time, and reports it for heat maps.
//
// The front end owns it and runs it in the event loop. It takes at most 4 MB. It reads and clears
// only the store's tallies, so it has no effect on load measurements or decisions. README.md
// describes the whole. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_HEAT_HEAT_RECORDER_H_
#define RASPUTIN_SERVER_FRONT_HEAT_HEAT_RECORDER_H_

#include <cstdint>
#include <memory>

#include "api/route/router.h"
#include "rasputin/admin/v1/inspection.pb.h"
#include "rasputin/heat/v1/heat.pb.h"
#include "server/front/ports/ports.h"

namespace rasputin::server {

class HeatRecorder {
 public:
  // Both must outlive the object.
  HeatRecorder(StorePort* store, const api::Router* router);
  ~HeatRecorder();

  // Finds splits and merges by comparison with the router, so it must come before the router learns
  // the descriptor.
  void OnDescriptor(const range::RangeDescriptor& descriptor, bool leads);
  void OnLeader(RangeId range, StoreId leader);
  // Call it at the end of each turn. The record begins with the first call.
  void Run(const ClockReading& now) {
    if (now.boot >= due_) RunDue(now);
  }

  // `asker_now_ms` is the wall clock of the node that asks, which passes the same to MergeHeat.
  heat::v1::HeatReport Report(const ClockReading& now, const admin::v1::GetHeatMapRequest& request,
                              uint64_t asker_now_ms) const;

 private:
  struct State;

  void RunDue(const ClockReading& now);

  const std::unique_ptr<State> state_;
  Instant due_ = Instant::min();
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_HEAT_HEAT_RECORDER_H_
