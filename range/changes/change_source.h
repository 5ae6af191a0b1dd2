// What the change server needs of a replica.
//
// All calls come from the store's thread.

#ifndef RASPUTIN_RANGE_CHANGES_CHANGE_SOURCE_H_
#define RASPUTIN_RANGE_CHANGES_CHANGE_SOURCE_H_

#include <optional>

#include "kv/engine/value_watch.h"
#include "kv/range_state/range_scope.h"
#include "range/types/request.h"

namespace rasputin::range {

class ChangeSource {
 public:
  // Returns the state after the last applied command.
  virtual const kv::RangeScope& scope() const = 0;
  // Puts the sink, which may be null, into the scope.
  virtual void SetChangeSink(kv::ChangeSink* sink) = 0;
  // Returns why the replica cannot answer the request now, such as another generation. With
  // `leader_only` it must be a serving leader; otherwise a follower will do.
  virtual std::optional<Response> RefuseChanges(const consensus::ClockReading& now,
                                                const Request& request, bool leader_only) = 0;
  // Returns the answer to a request that could not read a separated value [C-6].
  virtual Response RefuseUnreadable(const kv::ValueWatch& watch) = 0;
  // Returns the store that leads the range, as far as that is known.
  virtual StoreId LeaderStore() const = 0;

 protected:
  ~ChangeSource() = default;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_CHANGES_CHANGE_SOURCE_H_
