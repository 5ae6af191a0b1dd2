// Knows how near this store is to its limit, and whether other stores have room.
//
// It takes a measurement each second. While the store is not idle, it also asks a few other stores
// for theirs. Their answers name the ranges that were split off for relief, so that whoever leads
// these later merges them soon. Nothing is durable: a range that all have forgotten merges as late
// as any other. The class is deterministic and not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_AUTOPILOT_HEADROOM_WATCH_H_
#define RASPUTIN_SERVER_FRONT_AUTOPILOT_HEADROOM_WATCH_H_

#include <cstdint>
#include <deque>
#include <map>
#include <set>

#include "range/load/review.h"
#include "rasputin/type/v1/load.pb.h"
#include "server/front/routing/dispatcher.h"
#include "server/front/routing/front_part.h"

namespace rasputin::server {

class HeadroomWatch : public FrontPart {
 public:
  HeadroomWatch(PartList* parts, const FrontOptions* options, StoreId self, StorePort* store,
                api::Router* router, Dispatcher* dispatcher);

  range::StoreStrain Strain() const;
  // Returns the store's peak of the last minute, or null. It is valid until the front end goes on.
  const type::v1::ProcessorLoad* PeakOf(StoreId store) const;
  // Has the store asked at the next measurement, even if this one is idle.
  void AskSoon(StoreId store);
  // Fills in what other stores learn from this one.
  void Report(type::v1::StoreLoad* load) const;

  void NoteReliefSplit(uint64_t right_range_id);
  bool WasSplitForRelief(uint64_t right_range_id) const {
    return relief_ranges_.count(right_range_id) != 0;
  }

 private:
  struct PeerReport {
    type::v1::StoreLoad load;
    Instant expires;
  };

  Task<> Watch();
  void Measure();
  void ForgetOutdated();
  // Chooses the next few stores of an endless rotation.
  void ChoosePeers();
  Task<> Ask(StoreId store);

  const FrontOptions* const options_;
  const StoreId self_;
  StorePort* const store_;
  api::Router* const router_;
  Dispatcher* const dispatcher_;
  // The last measurements, and the last means of them. The newest is at the back.
  std::deque<type::v1::ProcessorLoad> samples_;
  std::deque<type::v1::ProcessorLoad> means_;
  double requests_per_second_ = 0;  // Of the ranges that this store leads. It is 0 while it idles.
  std::map<StoreId, PeerReport> peers_;
  std::set<StoreId> to_ask_;
  uint64_t rotation_ = 0;
  std::set<uint64_t> relief_ranges_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_AUTOPILOT_HEADROOM_WATCH_H_
