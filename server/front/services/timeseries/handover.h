// Hands a sealed run of the journal over to its series, page by page [C-53].
//
// Each step may be repeated, also by a former leader. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_HANDOVER_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_HANDOVER_H_

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "rasputin/storage/v1/journal.pb.h"
#include "rasputin/storage/v1/timeseries.pb.h"
#include "server/front/calls/items.h"
#include "server/front/services/timeseries/delivery.h"

namespace rasputin::server {

// Moves the pieces of a page into the commands that bring them to their series.
std::vector<Shipment> ShipmentsOf(const storage::v1::LaneRun& run, storage::v1::JournalPage* page,
                                  bool is_frugal);

class Handover {
 public:
  Handover(const FrontOptions* options, FrontCounters* counters, Scheduler* scheduler,
           const CellSender* sender, storage::v1::LaneRun run)
      : options_(options),
        counters_(counters),
        scheduler_(scheduler),
        sender_(sender),
        run_(std::move(run)) {}

  uint64_t run() const { return run_.run(); }
  bool is_finished() const { return is_finished_; }

  // Delivers the next page, and finishes the run behind the last. Returns false after a failure,
  // and the next call then tries the same again.
  Task<bool> Step(Items::Collection collection);

 private:
  const FrontOptions* const options_;
  FrontCounters* const counters_;
  Scheduler* const scheduler_;
  const CellSender* const sender_;
  const storage::v1::LaneRun run_;
  std::string next_;          // The pieces before this key are delivered.
  uint64_t handed_over_ = 0;  // No command that has delivered them had a higher version.
  bool is_frugal_ = false;    // A full disk has refused a command.
  bool is_finished_ = false;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_TIMESERIES_HANDOVER_H_
