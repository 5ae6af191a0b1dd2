// See replica.h: loading the rows of committed entries before they are applied.

#include <iterator>
#include <vector>

#include "range/replica/replica.h"

namespace rasputin::range {

bool Replica::LoadAhead() {
  RowLoader& loader = context_->loader;
  const consensus::Instant now = context_->turn_began;
  if (!loading_.waits_at.IsSet() && !loader.IsProbing(now, scope().collection_id)) return true;
  if (deferred_.size() < context_->apply_entries_max) {
    std::vector<consensus::Entry> more =
        group_->TakeApplicable(context_->apply_entries_max - deferred_.size());
    deferred_.insert(deferred_.end(), std::make_move_iterator(more.begin()),
                     std::make_move_iterator(more.end()));
  }
  loader.Probe(now, *context_->ports, data_, IsWritten(), deferred_, &loading_);
  return loading_.Allows(applied().Next());
}

}  // namespace rasputin::range
