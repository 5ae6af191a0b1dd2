// See incarnation_history.h.

#include "range/leases/incarnation_history.h"

#include <glog/logging.h>

namespace rasputin::range {

void AddIncarnation(uint64_t id, uint64_t first_sequence, IncarnationHistory* history) {
  CHECK(id != 0 && first_sequence > history->sequence());
  if (history->incarnations_size() >= kIncarnationsKept) {
    history->mutable_incarnations()->DeleteSubrange(0, 1);
  }
  storage::v1::Incarnation* added = history->add_incarnations();
  added->set_id(id);
  added->set_first_sequence(first_sequence);
  history->set_count(history->count() + 1);
  history->set_sequence(first_sequence);
}

uint64_t NewestIncarnation(const IncarnationHistory& history) {
  return history.incarnations().empty() ? 0 : history.incarnations().rbegin()->id();
}

bool IsWellFormed(const IncarnationHistory& history) {
  return history.store_id() != 0 && NewestIncarnation(history) != 0 &&
         history.incarnations_size() <= kIncarnationsKept &&
         history.count() >= static_cast<uint64_t>(history.incarnations_size());
}

bool AreForked(const IncarnationHistory& a, const IncarnationHistory& b) {
  if (a.count() > b.count()) return AreForked(b, a);
  if (a.count() == 0) return false;
  const uint64_t later = b.count() - a.count();
  const auto kept = static_cast<uint64_t>(b.incarnations_size());
  // This is the oldest incarnation that `b` still lists after the newest of `a`.
  const int next = later < kept ? static_cast<int>(kept - later) : 0;
  if (next > 0 && b.incarnations(next - 1).id() != NewestIncarnation(a)) return true;
  return later > 0 && b.incarnations(next).first_sequence() <= a.sequence();
}

bool WentBack(const IncarnationHistory& own, const IncarnationHistory& remembered) {
  return AreForked(own, remembered) || remembered.count() > own.count() ||
         remembered.sequence() > own.sequence();
}

}  // namespace rasputin::range
