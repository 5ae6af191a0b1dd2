// See freeze_waits.h.

#include "range/replica/freeze_waits.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>

#include "range/types/descriptor.h"
#include "range/types/merge.h"
#include "rasputin/storage/v1/storage.pb.h"

namespace rasputin::range {

void FreezeWaits::Add(consensus::Instant until, Completion* completion) {
  CHECK(IsFrozen(state_->descriptor)) << "range " << state_->range() << " has applied no freeze";
  freezes_.push_back({state_->applied_position(), until, completion});
}

// Returns whether all members hold the log durably up to `position`, which includes the freeze. The
// members cannot change while the range is frozen.
bool FreezeWaits::IsHeldByAll(const consensus::LogPosition& position) const {
  const consensus::Core& core = state_->group->core();
  return core.held_by_all() >= position.index &&
         core.configuration() == ToConfiguration(state_->descriptor);
}

void FreezeWaits::Tend(const ClockReading& now, std::vector<Answer>* answers) {
  if (freezes_.empty()) return;
  const consensus::Core& core = state_->group->core();
  std::vector<PendingFreeze> waiting;
  for (const PendingFreeze& freeze : freezes_) {
    if (core.role() != consensus::Role::kLeader) {
      answers->push_back({freeze.completion, state_->NotLeader()});
    } else if (!IsFrozen(state_->descriptor)) {
      answers->push_back({freeze.completion,
                          Refuse(Outcome::kFailedPrecondition, "the range was thawed meanwhile")});
    } else if (core.applied_index() >= freeze.position.index && IsHeldByAll(freeze.position)) {
      storage::v1::FreezeResult result;
      *result.mutable_right() = state_->descriptor;
      result.set_index(freeze.position.index.value());
      result.set_term(freeze.position.term.value());
      result.set_version_floor(state_->last_applied.version_floor);
      Response response;
      response.body = absl::Cord(result.SerializeAsString());
      answers->push_back({freeze.completion, std::move(response)});
    } else if (now.boot >= freeze.until) {
      answers->push_back(
          {freeze.completion, Refuse(Outcome::kFailedPrecondition,
                                     "not all replicas have the freeze yet: abandon the merge, or "
                                     "ask for the freeze again")});
    } else {
      waiting.push_back(freeze);
    }
  }
  freezes_ = std::move(waiting);
}

void FreezeWaits::RefuseAll(const Response& refusal, std::vector<Answer>* answers) {
  for (const PendingFreeze& freeze : freezes_) answers->push_back({freeze.completion, refusal});
  freezes_.clear();
}

consensus::Instant FreezeWaits::due() const {
  consensus::Instant due = consensus::Instant::max();
  for (const PendingFreeze& freeze : freezes_) due = std::min(due, freeze.until);
  return due;
}

}  // namespace rasputin::range
