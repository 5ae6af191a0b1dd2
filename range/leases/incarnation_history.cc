// See incarnation_history.h.

#include "range/leases/incarnation_history.h"

#include <glog/logging.h>

namespace rasputin::range {

void AddIncarnation(uint64_t id, uint64_t first_sequence, Lineage* lineage) {
  CHECK(id != 0 && first_sequence > lineage->sequence());
  if (lineage->incarnations_size() >= kIncarnationsKept) {
    lineage->mutable_incarnations()->DeleteSubrange(0, 1);
  }
  storage::v1::Incarnation* added = lineage->add_incarnations();
  added->set_id(id);
  added->set_first_sequence(first_sequence);
  lineage->set_count(lineage->count() + 1);
  lineage->set_sequence(first_sequence);
}

uint64_t NewestIncarnation(const Lineage& lineage) {
  return lineage.incarnations().empty() ? 0 : lineage.incarnations().rbegin()->id();
}

bool IsWellFormed(const Lineage& lineage) {
  return lineage.store_id() != 0 && NewestIncarnation(lineage) != 0 &&
         lineage.incarnations_size() <= kIncarnationsKept &&
         lineage.count() >= static_cast<uint64_t>(lineage.incarnations_size());
}

bool AreForked(const Lineage& a, const Lineage& b) {
  if (a.count() > b.count()) return AreForked(b, a);
  if (a.count() == 0) return false;
  const uint64_t later = b.count() - a.count();
  const auto kept = static_cast<uint64_t>(b.incarnations_size());
  // This is the oldest incarnation that `b` still lists after the newest of `a`.
  const int next = later < kept ? static_cast<int>(kept - later) : 0;
  if (next > 0 && b.incarnations(next - 1).id() != NewestIncarnation(a)) return true;
  return later > 0 && b.incarnations(next).first_sequence() <= a.sequence();
}

bool WentBack(const Lineage& own, const Lineage& remembered) {
  return AreForked(own, remembered) || remembered.count() > own.count() ||
         remembered.sequence() > own.sequence();
}

}  // namespace rasputin::range
