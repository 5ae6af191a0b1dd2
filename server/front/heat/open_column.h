// Finds the keys for the store's tallies, which count the column that is not over yet.
//
// The tallies name ranges by id, and the router has their bounds. When bounds change, the counts so
// far are set aside with the old bounds. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_HEAT_OPEN_COLUMN_H_
#define RASPUTIN_SERVER_FRONT_HEAT_OPEN_COLUMN_H_

#include <cstddef>
#include <vector>

#include "api/route/router.h"
#include "server/front/heat/key_table.h"
#include "server/front/heat/spans.h"
#include "server/front/ports/ports.h"

namespace rasputin::server::heat_map {

class OpenColumn {
 public:
  // Both must outlive the object.
  OpenColumn(StorePort* store, const api::Router* router) : store_(store), router_(router) {}

  // Notes that the range has had these bounds until now, and may soon have others. It does not call
  // the store.
  void OnBoundsEnd(const range::RangeDescriptor& before);
  // Sets the counts of those ranges aside. It must follow in the same turn.
  void Settle();

  // Returns about how many ranges have had load. The cost of Parts grows with it.
  size_t size() const;
  // Returns the result of Condense. The keys are valid until this object, the router or `spare`
  // changes.
  std::vector<Span> Parts(const ClockReading& now, SpareKeys* spare) const;
  void Clear();

 private:
  struct Former {
    RangeId range;
    ShortKey start;
    ShortKey end;
    Counts counts{};
  };

  StorePort* const store_;
  const api::Router* const router_;
  std::vector<Former> unsettled_;
  std::vector<Former> settled_;
};

}  // namespace rasputin::server::heat_map

#endif  // RASPUTIN_SERVER_FRONT_HEAT_OPEN_COLUMN_H_
