// See range_merger.h.
//
// The commands that begin, freeze and merge are pinned to one generation. If they followed the
// current route, a late freeze could stop a range for a merge that nobody drives any more. The
// steps of a rollback are idempotent and go to whichever range holds the keys. The descriptor after
// each step is computed here just as the range computes it, which saves round trips.

#include "server/front/range_changes/range_merger.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "range/load/merge_decider.h"
#include "range/types/merge.h"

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
RangeCall CommandTo(const RangeDescriptor& range, kv::Operation operation, const Message& body,
                    Instant deadline) {
  RangeCall call;
  call.operation = operation;
  call.body = absl::Cord(body.SerializeAsString());
  call.first_key = range.start_key();
  call.mutates = true;
  call.repeatable = true;
  call.deadline = deadline;
  return call;
}

// Returns true if the command was not executed and never will be.
bool IsRefusal(const RangeAnswer& answer) {
  switch (answer.response.outcome) {
    case Outcome::kFailedPrecondition:
    case Outcome::kInvalidArgument:
    case Outcome::kNotFound:
      return true;
    default:
      return false;
  }
}

}  // namespace

struct RangeMerger::MergeState {
  uint64_t left_id = 0;
  uint64_t wanted_right = 0;  // 0 accepts any neighbour.
  bool waits = false;
  Instant deadline;
  Done done;  // This is null for the rollback of an orphaned merge.
  int rounds = 0;
  int window_checks = 0;
  RangeDescriptor left;  // The descriptor after the last step.
  RangeDescriptor right;
  uint64_t right_generation = 0;  // The generation that the left range has noted.
  storage::v1::FreezeResult frozen;
  std::string failure;  // The reason for the rollback.
};

RangeMerger::RangeMerger(MetaClient* meta, Dispatcher* dispatcher, client::Router* router,
                         MergeGuard* guard)
    : meta_(meta), dispatcher_(dispatcher), router_(router), guard_(guard) {}

void RangeMerger::Merge(const ClockReading& now, const Request& wanted, Instant deadline,
                        Done done) {
  auto state = std::make_shared<MergeState>();
  state->left_id = wanted.left;
  state->wanted_right = wanted.right;
  state->waits = wanted.waits;
  state->deadline = deadline;
  state->done = std::move(done);
  ClaimLeftRange(now, std::move(state));
}

void RangeMerger::ClaimLeftRange(const ClockReading& now, std::shared_ptr<MergeState> state) {
  if (busy_.insert(state->left_id).second) return FindBoth(now, std::move(state));
  if (!state->waits || now.boot + kRoundPause >= state->deadline) {
    return state->done(
        now, Refusal(absl::StrCat("a merge of range ", state->left_id, " is under way")), {});
  }
  dispatcher_->After(now, kRoundPause,
                     [this, state](const ClockReading& when) { ClaimLeftRange(when, state); });
}

// Reads both ranges from the directory, because the cached neighbour may be long out of date.
void RangeMerger::FindBoth(const ClockReading& now, std::shared_ptr<MergeState> state) {
  meta_->FindRangeById(
      now, state->left_id, state->deadline,
      [this, state](const ClockReading& when, RangeAnswer answer, RangeDescriptor range) {
        if (answer.response.outcome != Outcome::kOk) return Finish(when, state, std::move(answer));
        storage::v1::MetaQuery query;
        query.set_ranges_from(range.start_key());
        query.set_limit(2);
        meta_->Query(when, query, state->deadline,
                     [this, state](const ClockReading& later, RangeAnswer found,
                                   const storage::v1::MetaQueryResult&) {
                       if (found.response.outcome != Outcome::kOk) {
                         return Finish(later, state, std::move(found));
                       }
                       OnFound(later, state);
                     });
      });
}

void RangeMerger::OnFound(const ClockReading& now, std::shared_ptr<MergeState> state) {
  const RangeDescriptor* left = router_->Find(state->left_id);
  const bool is_last = left != nullptr && left->end_key().empty();
  const RangeDescriptor* right =
      left == nullptr || is_last ? nullptr : router_->Locate(left->end_key());
  if (!is_last && (right == nullptr || right->start_key() != left->end_key())) {
    return RetryOrFail(now, state,
                       Refusal(absl::StrCat("the directory does not show the right neighbour of "
                                            "range ",
                                            state->left_id, " yet: try again")));
  }
  state->left = *left;
  if (right != nullptr) state->right = *right;
  const uint64_t wanted = state->wanted_right;
  if (wanted != 0 && (is_last || wanted != right->range_id())) {
    std::vector<StoreId> stores;
    for (const uint64_t store : range::StoresOf(state->left)) {
      const bool leads = store == router_->Leader(state->left_id);
      stores.insert(leads ? stores.begin() : stores.end(), StoreId(store));
    }
    return AskWhetherMerged(now, state, std::move(stores), true);
  }
  if (is_last) {
    return Finish(now, state,
                  Refusal(absl::StrCat("range ", state->left_id, " has no right neighbour")));
  }
  state->right_generation = right->generation();
  std::string obstacle = range::MergeObstacle(state->left, state->right);
  if (obstacle.empty()) obstacle = range::StoresObstacle(state->left, state->right);
  if (obstacle.empty()) return CheckWindows(now, state);
  const bool noted = left->has_merge() && left->merge().right_range_id() == wanted;
  const bool frozen =
      right->has_frozen_by() && right->frozen_by().left_range_id() == state->left_id;
  if (state->waits && (noted || frozen)) return RetryOrFail(now, state, Refusal(obstacle));
  Finish(now, state, Refusal(obstacle));
}

// Each store that has applied a merge remembers it. The left range's leader is one of them.
void RangeMerger::AskWhetherMerged(const ClockReading& now, std::shared_ptr<MergeState> state,
                                   std::vector<StoreId> stores, bool all_answered) {
  if (stores.empty()) {
    std::string text = absl::StrCat("range ", state->wanted_right,
                                    " is not the right neighbour of range ", state->left_id);
    if (!all_answered) {
      return RetryOrFail(now, state,
                         Refusal(absl::StrCat(text,
                                              ", and not every store that would know has said "
                                              "whether it was: try again")));
    }
    const bool is_last = state->left.end_key().empty();
    absl::StrAppend(&text, is_last ? ", which has none"
                                   : absl::StrCat("; that is range ", state->right.range_id()));
    return Finish(now, state, Refusal(std::move(text)));
  }
  RangeCall call;
  call.kind = ForwardKind::kDescribeRange;
  call.range = RangeId(state->wanted_right);
  call.store = stores.front();
  call.repeatable = true;
  call.deadline = std::min(state->deadline, now.boot + kAskDuration);
  stores.erase(stores.begin());
  dispatcher_->Send(now, std::move(call),
                    [this, state, stores = std::move(stores), all_answered](
                        const ClockReading& when, const RangeAnswer& answer) {
                      const auto& known = answer.response.descriptors;
                      const bool answered = answer.response.outcome == Outcome::kOk ||
                                            answer.response.outcome == Outcome::kNotFound;
                      if (answer.response.outcome != Outcome::kNotFound || known.empty()) {
                        return AskWhetherMerged(when, state, stores, all_answered && answered);
                      }
                      if (known[0].range_id() == state->left_id) {
                        return Finish(when, state, RangeAnswer());
                      }
                      Finish(when, state, Refusal(answer.response.message));
                    });
}

void RangeMerger::RetryOrFail(const ClockReading& now, std::shared_ptr<MergeState> state,
                              RangeAnswer answer) {
  if ((!state->waits && ++state->rounds >= kRoundsMax) ||
      now.boot + kRoundPause >= state->deadline) {
    return Finish(now, state, std::move(answer));
  }
  if (!state->waits) {
    return dispatcher_->After(now, kRoundPause,
                              [this, state](const ClockReading& when) { FindBoth(when, state); });
  }
  // Release the range while waiting, because this node may have to roll back the other merge.
  busy_.erase(state->left_id);
  needs_timers_ |= noted_.count(state->left_id) != 0;
  dispatcher_->After(now, kRoundPause,
                     [this, state](const ClockReading& when) { ClaimLeftRange(when, state); });
}

// A hold may be in the way only because its renewal has reached one range before the other. So the
// windows are checked a few times, but not until the deadline, since each check writes to the logs.
void RangeMerger::CheckWindows(const ClockReading& now, const std::shared_ptr<MergeState>& state) {
  guard_->Check(now, state->left, state->right, state->deadline,
                [this, state](const ClockReading& when, RangeAnswer answer) {
                  if (answer.response.outcome == Outcome::kOk) return Begin(when, state);
                  if (IsRefusal(answer) && ++state->window_checks < kWindowChecksMax) {
                    return RetryOrFail(when, state, std::move(answer));
                  }
                  Finish(when, state, std::move(answer));
                });
}

void RangeMerger::Begin(const ClockReading& now, std::shared_ptr<MergeState> state) {
  storage::v1::MergeBegin begin;
  *begin.mutable_right() = state->right;
  RangeCall call = CommandTo(state->left, kv::Operation::kMergeBegin, begin, state->deadline);
  call.pinned = state->left;
  dispatcher_->Send(now, std::move(call),
                    [this, state](const ClockReading& when, RangeAnswer answer) {
                      if (answer.response.outcome == Outcome::kRangeMismatch) {
                        answer.response.outcome = Outcome::kFailedPrecondition;
                        answer.response.message =
                            absl::StrCat("range ", state->left_id, " keeps changing: try again");
                        return RetryOrFail(when, state, std::move(answer));
                      }
                      if (IsRefusal(answer)) return Finish(when, state, std::move(answer));
                      if (answer.response.outcome != Outcome::kOk) {
                        if (!answer.maybe_executed) return Finish(when, state, std::move(answer));
                        return Abandon(when, state, std::move(answer));
                      }
                      state->left.set_generation(state->left.generation() + 1);
                      state->left.mutable_merge()->set_right_range_id(state->right.range_id());
                      state->left.mutable_merge()->set_right_generation(state->right_generation);
                      Freeze(when, state);
                    });
}

void RangeMerger::Freeze(const ClockReading& now, std::shared_ptr<MergeState> state) {
  storage::v1::FreezeRange freeze;
  freeze.set_left_range_id(state->left_id);
  for (const uint64_t store : range::StoresOf(state->left)) freeze.add_store_ids(store);
  RangeCall call = CommandTo(state->right, kv::Operation::kFreeze, freeze,
                             std::min(state->deadline, now.boot + kFreezeDuration));
  call.pinned = state->right;
  dispatcher_->Send(now, std::move(call),
                    [this, state](const ClockReading& when, RangeAnswer answer) {
                      if (answer.response.outcome == Outcome::kOk &&
                          state->frozen.ParseFromString(std::string(answer.response.body))) {
                        return Absorb(when, state);
                      }
                      // An attempt whose answer was lost may have frozen the range. Repeating the
                      // freeze at the new generation returns its result.
                      const RangeDescriptor* known = router_->Find(state->right.range_id());
                      const bool is_frozen = known != nullptr && known->has_frozen_by() &&
                                             known->frozen_by().left_range_id() == state->left_id &&
                                             known->generation() == state->right_generation + 1;
                      if (is_frozen && state->right.generation() == state->right_generation) {
                        state->right = *known;
                        return Freeze(when, state);
                      }
                      Abandon(when, state, std::move(answer));
                    });
}

void RangeMerger::Absorb(const ClockReading& now, std::shared_ptr<MergeState> state) {
  storage::v1::MergeRanges merge;
  *merge.mutable_frozen() = state->frozen;
  RangeCall call = CommandTo(state->left, kv::Operation::kMerge, merge, now.boot + kAbsorbDuration);
  call.pinned = state->left;
  dispatcher_->Send(
      now, std::move(call), [this, state](const ClockReading& when, RangeAnswer answer) {
        if (answer.response.outcome != Outcome::kOk) {
          return Abandon(when, state, std::move(answer));
        }
        const RangeDescriptor& frozen = state->frozen.right();
        state->left.clear_merge();
        state->left.set_end_key(frozen.end_key());
        state->left.set_generation(std::max(state->left.generation(), frozen.generation()) + 1);
        router_->Learn(state->left);
        meta_->OnAbsorbed(RangeId(frozen.range_id()));
        Publish(when, state);
      });
}

// The merge succeeds even if this write fails. The leader's DescriptorPublisher then publishes it.
void RangeMerger::Publish(const ClockReading& now, std::shared_ptr<MergeState> state) {
  storage::v1::MetaCommand command;
  *command.mutable_put_ranges()->add_ranges() = state->left;
  meta_->Command(
      now, command, /*repeatable=*/true, now.boot + kPublishDuration,
      [this, state](const ClockReading& when, const RangeAnswer&, const storage::v1::MetaResult&) {
        Finish(when, state, RangeAnswer());
      });
}

void RangeMerger::Abandon(const ClockReading& now, std::shared_ptr<MergeState> state,
                          const RangeAnswer& reason) {
  const std::string why =
      reason.response.message.empty() ? "a step had no answer in time" : reason.response.message;
  storage::v1::MergeAbandon abandon;
  abandon.set_right_range_id(state->right.range_id());
  abandon.set_right_generation(state->right_generation);
  dispatcher_->Send(
      now,
      CommandTo(state->left, kv::Operation::kMergeAbandon, abandon, now.boot + kRollbackDuration),
      [this, state, why](const ClockReading& when, RangeAnswer answer) {
        if (answer.response.outcome != Outcome::kOk && !IsRefusal(answer)) {
          answer.response.outcome = Outcome::kOutcomeUnknown;
          answer.response.message =
              absl::StrCat(why, "; the merge may happen yet, or the leader of range ",
                           state->left_id, " gives it up");
          return Finish(when, state, std::move(answer));
        }
        // If only the answer to the merge was lost, the left range holds the right one's keys by
        // now.
        const RangeDescriptor* holder = router_->Locate(state->right.start_key());
        if (holder != nullptr && holder->range_id() == state->left_id) {
          state->left = *holder;
          return Publish(when, state);
        }
        state->failure = absl::StrCat("the merge was given up: ", why);
        // If the left range was absorbed, the note was its absorber's, whose leader rolls it back.
        if (answer.response.outcome == Outcome::kOk && answer.range == RangeId(state->left_id)) {
          return Thaw(when, state);
        }
        Finish(when, state, Refusal(state->failure));  // Somebody else has ended the merge.
      });
}

void RangeMerger::Thaw(const ClockReading& now, std::shared_ptr<MergeState> state) {
  storage::v1::ThawRange thaw;
  thaw.set_left_range_id(state->left_id);
  thaw.set_right_generation(state->right_generation);
  dispatcher_->Send(
      now, CommandTo(state->right, kv::Operation::kThaw, thaw, now.boot + kRollbackDuration),
      [this, state](const ClockReading& when, const RangeAnswer& answer) {
        if (answer.response.outcome == Outcome::kOk) return ClearNote(when, state);
        Finish(when, state, Refusal(state->failure));
      });
}

void RangeMerger::ClearNote(const ClockReading& now, std::shared_ptr<MergeState> state) {
  storage::v1::MergeEnd end;
  end.set_right_range_id(state->right.range_id());
  end.set_right_generation(state->right_generation);
  dispatcher_->Send(
      now, CommandTo(state->left, kv::Operation::kMergeEnd, end, now.boot + kRollbackDuration),
      [this, state](const ClockReading& when, const RangeAnswer&) {
        Finish(when, state, Refusal(state->failure));
      });
}

void RangeMerger::Finish(const ClockReading& now, const std::shared_ptr<MergeState>& state,
                         RangeAnswer answer) {
  busy_.erase(state->left_id);
  // A merge that is still noted needs a new grace period.
  needs_timers_ |= noted_.count(state->left_id) != 0;
  if (state->done == nullptr) return;
  const bool merged = answer.response.outcome == Outcome::kOk;
  state->done(now, std::move(answer), merged ? state->left : RangeDescriptor());
}

void RangeMerger::OnDescriptor(const RangeDescriptor& descriptor, bool leads) {
  if (!descriptor.has_merge()) {
    noted_.erase(descriptor.range_id());
    return;
  }
  NotedMerge& noted = noted_[descriptor.range_id()];
  noted.left = descriptor;
  noted.leads = leads;
  needs_timers_ |= leads;
}

void RangeMerger::OnLeader(RangeId range, StoreId leader) {
  const auto it = noted_.find(range.value());
  if (it == noted_.end()) return;
  it->second.leads = leader == dispatcher_->self();
  needs_timers_ |= it->second.leads;
}

void RangeMerger::OnRemoved(RangeId range) { noted_.erase(range.value()); }

bool RangeMerger::Run(const ClockReading& now) {
  if (!needs_timers_) return false;
  needs_timers_ = false;
  bool worked = false;
  for (auto& [id, noted] : noted_) {
    if (!noted.leads || noted.timer_set || IsBusy(id)) continue;
    noted.timer_set = true;
    worked = true;
    dispatcher_->After(
        now, kGrace, [this, range = id](const ClockReading& when) { RollBackOrphan(when, range); });
  }
  return worked;
}

void RangeMerger::RollBackOrphan(const ClockReading& now, uint64_t left_range_id) {
  const auto it = noted_.find(left_range_id);
  if (it == noted_.end()) return;
  it->second.timer_set = false;
  if (!it->second.leads || !busy_.insert(left_range_id).second) return;
  const RangeDescriptor& left = it->second.left;
  auto state = std::make_shared<MergeState>();
  state->left_id = left_range_id;
  state->left = left;
  state->right_generation = left.merge().right_generation();
  state->right.set_range_id(left.merge().right_range_id());
  if (!left.merge().abandoned()) {
    state->right.set_start_key(left.end_key());
    return Abandon(now, std::move(state), Refusal("its driver has stopped"));
  }
  // The left range may have split since it abandoned the merge, so the right one is found by its
  // id.
  meta_->FindRangeById(
      now, state->right.range_id(), now.boot + kRollbackDuration,
      [this, state](const ClockReading& when, RangeAnswer answer, RangeDescriptor right) {
        if (answer.response.outcome != Outcome::kOk) return Finish(when, state, std::move(answer));
        state->right = std::move(right);
        Abandon(when, state, Refusal("its driver has stopped"));
      });
}

}  // namespace rasputin::server
