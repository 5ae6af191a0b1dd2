// See range_merger.h.
//
// The commands that begin, freeze and merge are pinned to one generation. If they followed the
// current route, a late freeze could stop a range for a merge that nobody drives any more. The
// steps of a rollback are idempotent and go to whichever range holds the keys. The descriptor after
// each step is computed here just as the range computes it, which saves round trips.

#include "server/front/range_changes/range_merger.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "range/load/merge_decider.h"
#include "range/types/merge.h"
#include "server/front/directory/meta_client.h"
#include "server/front/range_changes/range_command.h"
#include "server/front/tasks/waits.h"

namespace rasputin::server {

using range::Outcome;
using range::RangeDescriptor;

namespace {

// The right range serves nothing while it is frozen, so this limit is short. A freeze takes a few
// milliseconds, and a member that lacks it after this time will not get it soon.
constexpr Duration kFreezeDuration = std::chrono::milliseconds(1500);
constexpr Duration kAbsorbDuration = std::chrono::seconds(2);
// This is longer than an election.
constexpr Duration kRollbackDuration = std::chrono::seconds(10);
constexpr Duration kPublishDuration = std::chrono::seconds(10);
// The grace period starts when this store leads a range that notes a merge. It is longer than a
// healthy merge takes.
constexpr Duration kGrace = std::chrono::seconds(2);
constexpr Duration kAskDuration = std::chrono::seconds(2);
constexpr int kRoundsMax = 5;
constexpr int kWindowChecksMax = 3;
constexpr Duration kRoundPause = std::chrono::milliseconds(100);

RangeAnswer Refusal(std::string message) {
  return RefusedAnswer(Outcome::kFailedPrecondition, std::move(message));
}

template <typename Message>
RangeCall PinnedCommand(kv::Operation operation, const RangeDescriptor& range, const Message& body,
                        Instant deadline) {
  RangeCall call = RangeCommand(operation, range.start_key(), body, deadline);
  call.pinned = range;
  return call;
}

// Returns true if the command was not executed and never will be.
bool IsRefusal(const RangeAnswer& answer) {
  switch (answer.outcome()) {
    case Outcome::kFailedPrecondition:
    case Outcome::kInvalidArgument:
    case Outcome::kNotFound:
      return true;
    default:
      return false;
  }
}

// The end of one attempt to merge.
struct MergeVerdict : RangeAnswer {
  MergeVerdict(RangeAnswer answer, bool passing = false)
      : RangeAnswer(std::move(answer)), may_pass(passing) {}

  bool may_pass;  // Nothing was changed, and a later attempt may not meet the obstacle.
};

MergeVerdict RefusalForNow(std::string message) {
  return MergeVerdict(Refusal(std::move(message)), /*passing=*/true);
}

// Takes the steps of one merge, or of its rollback. The caller has claimed the left range.
class MergeSteps {
 public:
  MergeSteps(api::Router* router, Scheduler* scheduler, Dispatcher* dispatcher, MetaClient* meta,
             MergeGuard* guard, RangeMerger::Request wanted)
      : router_(router),
        scheduler_(scheduler),
        dispatcher_(dispatcher),
        meta_(meta),
        guard_(guard),
        wanted_(wanted) {}

  Task<MergeVerdict> Attempt(Instant deadline);
  // Rolls back the merge that `left` notes.
  Task<> RollBackNoted(RangeDescriptor left);

  const RangeDescriptor& left() const { return left_; }

 private:
  Task<MergeVerdict> FindBoth(Instant deadline);
  // The expected range is not the neighbour. Asks the stores in turn whether it was absorbed.
  Task<MergeVerdict> AskWhetherMerged(Instant deadline);
  Task<MergeVerdict> CheckObstacles(Instant deadline);
  Task<MergeVerdict> Execute(Instant deadline);
  Task<AnswerOr<storage::v1::FreezeResult>> Freeze(Instant deadline);
  Task<RangeAnswer> Publish();
  // Answers kOk if it turns out that the merge has happened.
  Task<RangeAnswer> RollBack(std::string why);
  // Ends a merge that the left range has abandoned.
  Task<> ThawAndClearNote();

  api::Router* const router_;
  Scheduler* const scheduler_;
  Dispatcher* const dispatcher_;
  MetaClient* const meta_;
  MergeGuard* const guard_;
  const RangeMerger::Request wanted_;
  int window_checks_ = 0;
  RangeDescriptor left_;  // The descriptor after the last step.
  RangeDescriptor right_;
  uint64_t right_generation_ = 0;  // The generation that the left range has noted.
};

Task<MergeVerdict> MergeSteps::Attempt(Instant deadline) {
  const MergeVerdict found = co_await FindBoth(deadline);
  if (!found.ok()) co_return found;
  const bool is_last = left_.end_key().empty();
  if (wanted_.right != 0 && (is_last || wanted_.right != right_.range_id())) {
    co_return co_await AskWhetherMerged(deadline);
  }
  if (is_last) co_return Refusal(absl::StrCat("range ", wanted_.left, " has no right neighbour"));
  const MergeVerdict checked = co_await CheckObstacles(deadline);
  if (!checked.ok()) co_return checked;
  co_return co_await Execute(deadline);
}

// Reads both ranges from the directory, because the cached neighbour may be long out of date.
Task<MergeVerdict> MergeSteps::FindBoth(Instant deadline) {
  const auto cached = co_await meta_->FindRangeById(wanted_.left, deadline);
  if (!cached.ok()) co_return cached;
  storage::v1::MetaQuery query;
  query.set_ranges_from(cached->start_key());
  query.set_limit(2);
  const auto read = co_await meta_->Query(std::move(query), deadline);
  if (!read.ok()) co_return read;

  if (const RangeDescriptor* left = router_->Find(wanted_.left)) {
    left_ = *left;
    if (left_.end_key().empty()) co_return RangeAnswer();
    const RangeDescriptor* right = router_->Locate(left_.end_key());
    if (right != nullptr && right->start_key() == left_.end_key()) {
      right_ = *right;
      right_generation_ = right->generation();
      co_return RangeAnswer();
    }
  }
  co_return RefusalForNow(absl::StrCat("the directory does not show the right neighbour of range ",
                                       wanted_.left, " yet: try again"));
}

// Each store that has applied a merge remembers it. The left range's leader is one of them.
Task<MergeVerdict> MergeSteps::AskWhetherMerged(Instant deadline) {
  std::vector<StoreId> stores;
  for (const uint64_t store : range::StoresOf(left_)) {
    const bool leads = store == router_->Leader(wanted_.left);
    stores.insert(leads ? stores.begin() : stores.end(), StoreId(store));
  }
  bool all_answered = true;
  for (const StoreId store : stores) {
    RangeCall call;
    call.kind = ForwardKind::kDescribeRange;
    call.range = RangeId(wanted_.right);
    call.store = store;
    call.repeatable = true;
    call.deadline = std::min(deadline, scheduler_->now().boot + kAskDuration);
    const RangeAnswer answer = co_await dispatcher_->Send(std::move(call));
    const auto& absorber = answer.response.descriptors;
    if (answer.outcome() == Outcome::kNotFound && !absorber.empty()) {
      if (absorber[0].range_id() == wanted_.left) co_return RangeAnswer();
      co_return Refusal(answer.response.message);
    }
    all_answered &= answer.ok() || answer.outcome() == Outcome::kNotFound;
  }
  const std::string text =
      absl::StrCat("range ", wanted_.right, " is not the right neighbour of range ", wanted_.left);
  if (!all_answered) {
    co_return RefusalForNow(absl::StrCat(
        text, ", and not every store that would know has said whether it was: try again"));
  }
  if (left_.end_key().empty()) co_return Refusal(absl::StrCat(text, ", which has none"));
  co_return Refusal(absl::StrCat(text, "; that is range ", right_.range_id()));
}

Task<MergeVerdict> MergeSteps::CheckObstacles(Instant deadline) {
  std::string obstacle = range::MergeObstacle(left_, right_);
  if (obstacle.empty()) obstacle = range::StoresObstacle(left_, right_);
  if (!obstacle.empty()) {
    const bool noted = left_.has_merge() && left_.merge().right_range_id() == wanted_.right;
    const bool frozen =
        right_.has_frozen_by() && right_.frozen_by().left_range_id() == wanted_.left;
    const bool passing = wanted_.waits && (noted || frozen);
    co_return MergeVerdict(Refusal(obstacle), passing);
  }
  // A hold may be in the way only because its renewal has reached one range before the other. So
  // the windows are checked a few times, but not until the deadline, since each check writes to the
  // logs.
  const RangeAnswer windows = co_await guard_->Check(left_, right_, deadline);
  const bool passing = IsRefusal(windows) && ++window_checks_ < kWindowChecksMax;
  co_return MergeVerdict(windows, passing);
}

Task<MergeVerdict> MergeSteps::Execute(Instant deadline) {
  storage::v1::MergeBegin begin;
  *begin.mutable_right() = right_;
  RangeAnswer begun =
      co_await dispatcher_->Send(PinnedCommand(kv::Operation::kMergeBegin, left_, begin, deadline));
  if (begun.outcome() == Outcome::kRangeMismatch) {
    begun.response.outcome = Outcome::kFailedPrecondition;
    begun.response.message = absl::StrCat("range ", wanted_.left, " keeps changing: try again");
    co_return MergeVerdict(begun, /*passing=*/true);
  }
  if (!begun.ok()) {
    if (IsRefusal(begun) || !begun.maybe_executed) co_return begun;
    co_return co_await RollBack(begun.response.message);
  }
  left_.set_generation(left_.generation() + 1);
  left_.mutable_merge()->set_right_range_id(right_.range_id());
  left_.mutable_merge()->set_right_generation(right_generation_);

  const auto frozen = co_await Freeze(deadline);
  if (!frozen.ok()) co_return co_await RollBack(frozen.response.message);

  storage::v1::MergeRanges merge;
  *merge.mutable_frozen() = *frozen;
  const RangeAnswer merged = co_await dispatcher_->Send(
      PinnedCommand(kv::Operation::kMerge, left_, merge, scheduler_->now().boot + kAbsorbDuration));
  if (!merged.ok()) co_return co_await RollBack(merged.response.message);
  const RangeDescriptor& absorbed = frozen->right();
  left_.clear_merge();
  left_.set_end_key(absorbed.end_key());
  left_.set_generation(std::max(left_.generation(), absorbed.generation()) + 1);
  router_->Learn(left_);
  meta_->OnAbsorbed(RangeId(absorbed.range_id()));
  co_return co_await Publish();
}

Task<AnswerOr<storage::v1::FreezeResult>> MergeSteps::Freeze(Instant deadline) {
  storage::v1::FreezeRange freeze;
  freeze.set_left_range_id(wanted_.left);
  for (const uint64_t store : range::StoresOf(left_)) freeze.add_store_ids(store);
  while (true) {
    const Instant until = std::min(deadline, scheduler_->now().boot + kFreezeDuration);
    const auto frozen = co_await dispatcher_->Ask<storage::v1::FreezeResult>(
        PinnedCommand(kv::Operation::kFreeze, right_, freeze, until));
    if (frozen.ok()) co_return frozen;
    // An attempt whose answer was lost may have frozen the range. Repeating the freeze at the new
    // generation returns its result.
    const RangeDescriptor* known = router_->Find(right_.range_id());
    const bool is_frozen = known != nullptr && known->has_frozen_by() &&
                           known->frozen_by().left_range_id() == wanted_.left &&
                           known->generation() == right_generation_ + 1;
    if (!is_frozen || right_.generation() != right_generation_) co_return frozen;
    right_ = *known;
  }
}

// The merge succeeds even if this write fails. The leader's DescriptorPublisher then publishes it.
Task<RangeAnswer> MergeSteps::Publish() {
  storage::v1::MetaCommand command;
  *command.mutable_put_ranges()->add_ranges() = left_;
  co_await meta_->Command(std::move(command), /*repeatable=*/true,
                          scheduler_->now().boot + kPublishDuration);
  co_return RangeAnswer();
}

Task<RangeAnswer> MergeSteps::RollBack(std::string why) {
  if (why.empty()) why = "a step had no answer in time";
  storage::v1::MergeAbandon abandon;
  abandon.set_right_range_id(right_.range_id());
  abandon.set_right_generation(right_generation_);
  RangeAnswer answer =
      co_await dispatcher_->Send(RangeCommand(kv::Operation::kMergeAbandon, left_.start_key(),
                                              abandon, scheduler_->now().boot + kRollbackDuration));
  if (!answer.ok() && !IsRefusal(answer)) {
    answer.response.outcome = Outcome::kOutcomeUnknown;
    answer.response.message = absl::StrCat(
        why, "; the merge may happen yet, or the leader of range ", wanted_.left, " gives it up");
    co_return answer;
  }
  // If only the answer to the merge was lost, the left range holds the right one's keys by now.
  const RangeDescriptor* holder = router_->Locate(right_.start_key());
  if (holder != nullptr && holder->range_id() == wanted_.left) {
    left_ = *holder;
    co_return co_await Publish();
  }
  // After a refusal, somebody else has ended the merge. If the left range was absorbed, the note
  // was its absorber's, whose leader rolls it back.
  if (answer.ok() && answer.range == RangeId(wanted_.left)) co_await ThawAndClearNote();
  co_return Refusal(absl::StrCat("the merge was given up: ", why));
}

Task<> MergeSteps::ThawAndClearNote() {
  storage::v1::ThawRange thaw;
  thaw.set_left_range_id(wanted_.left);
  thaw.set_right_generation(right_generation_);
  const RangeAnswer thawed = co_await dispatcher_->Send(RangeCommand(
      kv::Operation::kThaw, right_.start_key(), thaw, scheduler_->now().boot + kRollbackDuration));
  if (!thawed.ok()) co_return;
  storage::v1::MergeEnd end;
  end.set_right_range_id(right_.range_id());
  end.set_right_generation(right_generation_);
  co_await dispatcher_->Send(RangeCommand(kv::Operation::kMergeEnd, left_.start_key(), end,
                                          scheduler_->now().boot + kRollbackDuration));
}

Task<> MergeSteps::RollBackNoted(RangeDescriptor left) {
  left_ = std::move(left);
  right_generation_ = left_.merge().right_generation();
  right_.set_range_id(left_.merge().right_range_id());
  right_.set_start_key(left_.end_key());
  if (left_.merge().abandoned()) {
    // The left range may have split since then, so the right one is found by its id.
    const auto right = co_await meta_->FindRangeById(right_.range_id(),
                                                     scheduler_->now().boot + kRollbackDuration);
    if (!right.ok()) co_return;
    right_ = *right;
  }
  co_await RollBack("its driver has stopped");
}

}  // namespace

Task<AnswerOr<RangeDescriptor>> RangeMerger::Merge(Request wanted, Instant deadline) {
  return Shield(&tasks_, Drive(wanted, deadline, Claim(wanted.left)));
}

Task<AnswerOr<RangeDescriptor>> RangeMerger::Drive(Request wanted, Instant deadline, bool claimed) {
  MergeSteps steps(router_, scheduler_, dispatcher_, meta_, guard_, wanted);
  for (int round = 1;; ++round) {
    if (claimed) {
      const MergeVerdict verdict = co_await steps.Attempt(deadline);
      const bool repeats = verdict.may_pass && (wanted.waits || round < kRoundsMax) &&
                           now().boot + kRoundPause < deadline;
      // Whoever waits releases the range, because this node may have to roll back the other merge.
      if (!repeats || wanted.waits) Release(wanted.left);
      if (verdict.ok()) co_return steps.left();
      if (!repeats) co_return verdict;
    } else if (!wanted.waits || now().boot + kRoundPause >= deadline) {
      co_return Refusal(absl::StrCat("a merge of range ", wanted.left, " is under way"));
    }
    co_await Sleep(kRoundPause);
    if (wanted.waits) claimed = Claim(wanted.left);
  }
}

void RangeMerger::Release(uint64_t left_range_id) {
  busy_.erase(left_range_id);
  // A merge that is still noted needs a new grace period.
  tasks_.Spawn(RollBackIfOrphaned(left_range_id));
}

void RangeMerger::OnDescriptor(const RangeDescriptor& descriptor, bool leads) {
  if (!descriptor.has_merge()) {
    noted_.erase(descriptor.range_id());
    return;
  }
  NotedMerge& noted = noted_[descriptor.range_id()];
  noted.left = descriptor;
  noted.leads = leads;
}

void RangeMerger::OnLeader(RangeId range, StoreId leader) {
  const auto it = noted_.find(range.value());
  if (it == noted_.end()) return;
  it->second.leads = leader == dispatcher_->self();
  if (it->second.leads) tasks_.Spawn(RollBackIfOrphaned(range.value()));
}

void RangeMerger::OnRemoved(RangeId range) { noted_.erase(range.value()); }

Task<> RangeMerger::RollBackIfOrphaned(uint64_t left_range_id) {
  auto it = noted_.find(left_range_id);
  if (it == noted_.end() || !it->second.leads || it->second.in_grace) co_return;
  if (IsBusy(left_range_id)) co_return;
  it->second.in_grace = true;
  co_await Sleep(kGrace);

  it = noted_.find(left_range_id);
  if (it == noted_.end()) co_return;
  it->second.in_grace = false;
  if (!it->second.leads || !Claim(left_range_id)) co_return;
  Request orphan;
  orphan.left = left_range_id;
  MergeSteps steps(router_, scheduler_, dispatcher_, meta_, guard_, orphan);
  co_await steps.RollBackNoted(it->second.left);
  Release(left_range_id);
}

}  // namespace rasputin::server
