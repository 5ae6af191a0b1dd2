// See replica.h: loading the rows of committed entries before they are applied.

#include <algorithm>
#include <iterator>
#include <vector>

#include "range/replica/replica.h"

namespace rasputin::range {

bool Replica::LoadAhead() {
  RowLoader& loader = context_->loader;
  const consensus::Instant now = context_->turn_began;
  if (deferred_.empty()) {
    deferred_ = group_->TakeApplicable(context_->apply_entries_max);
  } else if (deferred_.size() < context_->apply_entries_max) {
    std::vector<consensus::Entry> more =
        group_->TakeApplicable(context_->apply_entries_max - deferred_.size());
    deferred_.insert(deferred_.end(), std::make_move_iterator(more.begin()),
                     std::make_move_iterator(more.end()));
  }
  const auto is_always_probed = [](const consensus::Entry& entry) {
    const kv::Operation operation = kv::PeekOperation(entry.payload);
    return operation == kv::Operation::kSplit || operation == kv::Operation::kMerge;
  };
  if (!loading_.waits_at.IsSet() && !loader.IsProbing(now, scope().collection_id) &&
      std::none_of(deferred_.begin(), deferred_.end(), is_always_probed)) {
    return true;
  }
  loader.Probe(now, *context_->ports, data_, IsWritten(), deferred_, &loading_);
  return loading_.Allows(applied().Next());
}

}  // namespace rasputin::range
