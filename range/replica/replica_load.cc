// See replica.h: loading the rows of committed entries before they are applied.

#include <glog/logging.h>

#include <algorithm>
#include <iterator>
#include <memory>
#include <utility>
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
  if (!loading_.waits_at.IsSet() && !loader.IsProbing(now, scope().collection_id) &&
      std::none_of(deferred_.begin(), deferred_.end(), RowLoader::ReadsSessionTables)) {
    return true;
  }
  // A probe tries commands out. After a crash only applying may do that, to tell which one it was.
  CrashJournal* const journal = JournalOfNext();
  if (journal != nullptr && suspected_) return true;
  if (journal != nullptr) journal->Enter(range(), applied().Next());
  loader.Probe(now, *context_->ports, data_, IsWritten(), deferred_, &loading_);
  if (journal != nullptr) journal->Leave();
  return loading_.Allows(applied().Next());
}

absl::StatusOr<kv::SessionRows> Replica::TakeSessions(std::shared_ptr<SplitSessions> loaded,
                                                      const kv::IndexedBatch& batch) const {
  if (loaded == nullptr || loaded->index != applied().Next() || !loaded->rows.has_value()) {
    return kv::ReadSessions(range().value(), batch);
  }
  if (context_->verifies_sessions) {
    const absl::StatusOr<kv::SessionRows> rows = kv::ReadSessions(range().value(), batch);
    CHECK(!rows.ok() || *rows == *loaded->rows)
        << "[R-3] the sessions of range " << range() << " have changed since its split read them";
  }
  return *std::move(loaded->rows);
}

}  // namespace rasputin::range
