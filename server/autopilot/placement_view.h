// What the placement controller knows of the cluster: the directory, what the stores report, and
// when each was heard last.
//
// Turns it into the planner's snapshot. Not responsible for asking (placement_controller.h) nor for
// deciding (range/placement). Deterministic. Not thread-safe.

#ifndef RASPUTIN_SERVER_AUTOPILOT_PLACEMENT_VIEW_H_
#define RASPUTIN_SERVER_AUTOPILOT_PLACEMENT_VIEW_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "range/placement/snapshot.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/storage/v1/storage.pb.h"
#include "rasputin/type/v1/load.pb.h"
#include "server/ports/ports.h"

namespace rasputin::server {

class PlacementView {
 public:
  // ---- The directory.
  // An answer to MetaQuery.changes_after; if it is the beginning of everything, the ranges that are
  // known are forgotten first.
  void OnChanges(const ClockReading& now, const storage::v1::MetaQueryResult& changes);
  // More of everything, from MetaQuery.ranges_from.
  void OnRanges(const ClockReading& now, const storage::v1::MetaQueryResult& page);
  void OnStores(const ClockReading& now, const std::vector<type::v1::StoreDescriptor>& stores);
  void OnCollections(const std::vector<type::v1::Collection>& collections);

  // ---- The stores.
  void OnLoad(const ClockReading& now, const type::v1::StoreLoad& load);
  // The store was asked and did not answer, in time or at all.
  void OnNoAnswer(const ClockReading& now, uint64_t store);
  // The range was moved, or could not be and rests until `until`. That a leadership is elsewhere
  // the next report will say too.
  void OnMoved(const ClockReading& now, const range::PlacementMove& move);
  void OnFailed(RangeId range, Instant until) { rests_until_[range.value()] = until; }

  range::PlacementSnapshot Snapshot(const ClockReading& now) const;
  // Whether something that a plan could depend on, but for the passing of time, is other than at
  // the last call.
  bool TakeNews() { return std::exchange(news_, false); }

  const std::map<uint64_t, type::v1::StoreDescriptor>& stores() const { return stores_; }
  // As the directory has the range; of a change under way, as it is to be.
  size_t CountVoters(RangeId range) const;
  bool IsVoter(RangeId range, StoreId store) const;
  size_t range_count() const { return ranges_.size(); }
  // Whether it answered since it is known here, and how long ago it was heard last, here or by a
  // store that answered: one that this store alone does not hear is not silent.
  bool Answered(uint64_t store) const { return loads_.count(store) != 0; }
  Duration Silent(const ClockReading& now, uint64_t store) const;
  // The last question to it has failed.
  bool IsDeaf(uint64_t store) const { return deaf_.count(store) != 0; }
  // The store that said last that it leads the range; not set: none did.
  StoreId Leader(RangeId range) const;
  // All stores with their reports, ranges by the directory.
  std::vector<admin::v1::StoreStatus> Statuses(const ClockReading& now,
                                               Duration suspect_after) const;

 private:
  // A leadership or replica that balance took away from a store.
  struct Left {
    StoreId store;
    Instant at;
  };
  // What a range had to do at an earlier leader.
  struct Carried {
    double requests_per_second = 0;
    double cpu_cores = 0;
    Instant until;
  };

  void PutRange(const ClockReading& now, const range::RangeDescriptor& range);
  void PutLeader(const ClockReading& now, uint64_t range, StoreId leader);
  // Moves that another controller made, as the store tells that was one.
  void LearnMoves(const ClockReading& now, const type::v1::StoreLoad& load);
  // Where it was, if that is a reason not to take it back.
  StoreId StoreLeft(const ClockReading& now, const std::map<uint64_t, Left>& left,
                    uint64_t range) const;
  range::PlacementStore StoreOf(const ClockReading& now,
                                const type::v1::StoreDescriptor& descriptor) const;
  range::PlacementRange RangeOf(const ClockReading& now,
                                const range::RangeDescriptor& descriptor) const;
  // Of neighbours, as those who lead the left ones want them, the oldest wish first.
  std::vector<range::PlacementPair> Pairs(const ClockReading& now) const;

  std::map<uint64_t, range::RangeDescriptor> ranges_;
  std::map<uint64_t, type::v1::Collection> collections_;
  std::map<uint64_t, type::v1::StoreDescriptor> stores_;
  // By store: when it answered, or another that answered said that it is supported by it; since it
  // is known here if neither ever happened.
  std::map<uint64_t, Instant> heard_at_;
  std::map<uint64_t, Instant> answered_at_;  // Or since when it is known here.
  std::set<uint64_t> deaf_;
  // By store that was away since it is known here: when it answered again; max(): not yet.
  std::map<uint64_t, Instant> back_at_;
  std::map<uint64_t, type::v1::StoreLoad> loads_;
  std::map<uint64_t, StoreId> leaders_;  // By range.
  std::map<uint64_t, uint64_t> bytes_;   // By range.
  std::map<uint64_t, type::v1::RangeLoad> range_loads_;
  std::map<uint64_t, Carried> carried_;               // By range.
  std::map<uint64_t, std::vector<StoreId>> lagging_;  // By range.
  std::map<uint64_t, Instant> learner_since_;         // Ranges with a learner, at this generation.
  std::map<uint64_t, Instant> moved_at_;
  std::map<uint64_t, Left> leaderships_left_;  // By range.
  std::map<uint64_t, Left> replicas_left_;     // By range.
  std::map<uint64_t, Instant> rests_until_;
  bool news_ = true;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_AUTOPILOT_PLACEMENT_VIEW_H_
