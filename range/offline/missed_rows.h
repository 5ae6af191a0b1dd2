// Finds the stores and collections that a revived meta range has never heard of.
//
// Its best replica may have lagged, while every node saves the lists that it has read. Without
// their rows, surviving stores would count as removed, and whole collections could not be reached.
// The function is pure.

#ifndef RASPUTIN_RANGE_OFFLINE_MISSED_ROWS_H_
#define RASPUTIN_RANGE_OFFLINE_MISSED_ROWS_H_

#include <cstdint>
#include <map>
#include <set>
#include <string>

#include "range/offline/range_verdicts.h"
#include "range/offline/survivors.h"
#include "rasputin/type/v1/collection.pb.h"
#include "rasputin/type/v1/range.pb.h"

namespace rasputin::range {

// The keys are ids.
struct MissedRows {
  bool empty() const { return stores.empty() && collections.empty() && amended.empty(); }

  std::map<uint64_t, type::v1::StoreDescriptor> stores;
  // A collection of keys whose row no node has saved is called `recovered-ID`.
  std::map<uint64_t, type::v1::Collection> collections;
  // These have since been opened, closed or swapped, or have got other options.
  std::map<uint64_t, type::v1::Collection> amended;
  // These cannot be entered. An older or a dropped range has the keys of the first kind, and no
  // node has saved the row of the second.
  std::map<uint64_t, type::v1::Collection> without_ranges;
  std::set<uint64_t> without_rows;
  std::set<std::string> replaced;  // The older collections with these names are dropped.
  // Only the operator can decide on the collections with these names.
  std::set<std::string> seemingly_dropped;
};

MissedRows FindMissedRows(const Survivors& survivors, const RangeVerdicts& verdicts);

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_OFFLINE_MISSED_ROWS_H_
