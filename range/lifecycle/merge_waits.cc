// See merge_waits.h.

#include "range/lifecycle/merge_waits.h"

namespace rasputin::range {

MergeWaits::MergeWaits(ReplicaTable* replicas) : replicas_(replicas) {}

// The merge command proves the commit, and nobody else may be left to announce it. A crash makes
// the engine forget what was applied, and the other members may have absorbed the range already.
void MergeWaits::Await(const ClockReading& now, const Replica& left) {
  const AwaitedRange& awaited = *left.applier().awaited();
  left_by_right_[awaited.right] = left.range();
  Replica* right = replicas_->Find(awaited.right);
  if (right == nullptr || !right->started()) return;  // Its creation is not replayed yet.
  right->group().core().LearnCommitted(now, awaited.position);
  replicas_->Wake(right);
}

void MergeWaits::OnProgress(RangeId right) {
  const auto found = left_by_right_.find(right);
  if (found == left_by_right_.end()) return;
  Replica* left = replicas_->Find(found->second);
  left_by_right_.erase(found);
  if (left != nullptr && left->started()) replicas_->Wake(left);
}

}  // namespace rasputin::range
