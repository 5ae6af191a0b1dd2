// Names what keeps a replica from applying its next entry, and checks each change of that.
//
// Only appliers change it: that of the replica itself, and that of the left neighbour which absorbs
// it. It is a plain value.

#ifndef RASPUTIN_RANGE_REPLICA_APPLY_STATE_H_
#define RASPUTIN_RANGE_REPLICA_APPLY_STATE_H_

#include <cstdint>
#include <ostream>

namespace rasputin::range {

class ApplyState {
 public:
  enum Name : uint8_t {
    kReady,
    // The next entry is a merge, and the right neighbour has not applied its freeze here yet.
    kAwaitsNeighbour,
    // The next entry copies, rewrites or skips many rows, in slices [H-23].
    kSlicing,
    // The next entry is a client's command that is too long for one batch [E-19].
    kSlicingCommand,
    // The last entry was a kHash. The batch must end with it, so that a view can be taken.
    kAwaitsView,
    // The next entry needs a damaged value, until that is repaired [C-6].
    kBlocked,
    // The replica never applies the next entry. Only a snapshot can replace it.
    kHalted,
    // The present batch merges the range into its left neighbour, and the replica then goes.
    kAbsorbed,
  };

  static bool MayChange(Name from, Name to);

  Name name() const { return name_; }
  bool Is(Name name) const { return name_ == name; }
  // Returns whether it is worth trying the next entry.
  bool MayTry() const {
    return Is(kReady) || Is(kAwaitsNeighbour) || Is(kSlicing) || Is(kSlicingCommand);
  }
  // The change must be one that MayChange allows.
  void Enter(Name next);

 private:
  Name name_ = kReady;
};

std::ostream& operator<<(std::ostream& out, ApplyState::Name name);

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_REPLICA_APPLY_STATE_H_
