// See apply_state.h.

#include "range/replica/apply_state.h"

#include <glog/logging.h>

namespace rasputin::range {

bool ApplyState::MayChange(Name from, Name to) {
  switch (from) {
    case kReady:
      return true;
    case kAwaitsNeighbour:
      return to == kReady || to == kSlicing;
    case kSlicing:
      // A snapshot may replace the right neighbour between two slices of a merge.
      return to == kReady || to == kAwaitsNeighbour || to == kBlocked || to == kHalted;
    case kSlicingCommand:
      return to == kReady || to == kBlocked || to == kHalted;
    case kAwaitsView:
      return to == kReady || to == kAbsorbed;
    case kBlocked:
      return to == kReady;
    case kHalted:
    case kAbsorbed:
      break;
  }
  return false;
}

void ApplyState::Enter(Name next) {
  if (next == name_ && MayTry()) return;
  CHECK(MayChange(name_, next)) << "an applier that is " << name_ << " cannot become " << next;
  name_ = next;
}

std::ostream& operator<<(std::ostream& out, ApplyState::Name name) {
  constexpr const char* kWords[] = {"ready",           "awaiting its neighbour",
                                    "slicing",         "slicing a command",
                                    "awaiting a view", "blocked",
                                    "halted",          "absorbed"};
  return out << kWords[name];
}

}  // namespace rasputin::range
