// See commit_queue.h.

#include "server/front/transactions/commit_queue.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/algorithm/container.h"
#include "absl/container/inlined_vector.h"
#include "kv/range_state/session_client.h"
#include "kv/txn/answer.h"
#include "kv/txn/computed_writes.h"
#include "kv/txn/group_judge.h"

namespace rasputin::server {
namespace {

// The size of a ballot or of a group.
struct Weight {
  bool IsWithin(const Weight& limit) const {
    return steps <= limit.steps && bytes <= limit.bytes && shown <= limit.shown;
  }
  Weight operator+(const Weight& more) const {
    return {steps + more.steps, bytes + more.bytes, shown + more.shown};
  }

  uint64_t steps = 0;  // Counts comparisons and operations.
  uint64_t bytes = 0;
  uint64_t shown = 0;  // Counts the results that may have a value.
};

constexpr Weight kMemberWeightMax = {64, 64 << 10, 16};
constexpr Weight kGroupWeightMax = {2 * kv::kSessionSlots, 1 << 20, 128};
// After a conflict in the ranges, this many groups on the same keys wait for their locks at once.
constexpr int kSharedGroups = 32;
// A ballot with this much time left takes part, however slow the attempts before it were.
constexpr Duration kTimeNeededMax = std::chrono::milliseconds(250);
// Resolves wait for the next commit as long as their votes took, but at most this long.
constexpr Duration kResolveDelayMax = std::chrono::milliseconds(2);

uint64_t KeyHashOf(const Ballot& ballot, const std::string& key) {
  return std::hash<std::string>()(key) + ballot.lane;
}

uint64_t Scatter(uint64_t number) {
  number *= 0x9e3779b97f4a7c15;
  return (number ^ (number >> 32)) * 0xbf58476d1ce4e5b9;
}

RangeIds Intersect(const RangeIds& a, const RangeIds& b) {
  RangeIds both;
  for (const uint64_t id : a) {
    if (absl::c_linear_search(b, id)) both.push_back(id);
  }
  return both;
}

const auto& OperationsOf(const Ballot& ballot) {
  const storage::v1::Transaction& transaction = *ballot.call.transaction;
  return ballot.branch.failed.has_value() ? transaction.otherwise() : transaction.operations();
}

Duration ResolveDelay(Duration vote_time) { return std::min(vote_time, kResolveDelayMax); }

Task<> CleanUpAfter(std::unique_ptr<GroupAttempt> attempt) { co_await attempt->CleanUp(); }

}  // namespace

struct CommitQueue::Group {
  Group(Scheduler* scheduler, uint64_t position) : number(position), free(scheduler) {}

  const uint64_t number;
  bool is_open = true;
  uint64_t ranges = 0;   // If this is not 0, `open_by_ranges_` may list the group under it.
  size_t unrelated = 0;  // Counts the members that had no key in common with an earlier one.
  Weight weight;
  RangeIds common;  // Each member has a key in each of these ranges.
  GroupAttempt::Members members;
  GroupAttempt::Members doubters;  // They go back to their jobs when the group is done.
  std::vector<uint64_t> key_hashes;

  std::vector<Group*> successors;
  size_t awaited = 0;  // Counts its entries in the `successors` of earlier groups.
  Condition free;
  Duration vote_time{};   // That of its own attempt, and until then the longest of those awaited.
  int shared_groups = 0;  // See kSharedGroups.
  // Its last member came closely after a commit, and has no key of an earlier group [T-120].
  bool is_in_series = false;
};

struct CommitQueue::Demand {
  absl::InlinedVector<Group*, 4> awaited;   // They write its keys.
  absl::InlinedVector<Group*, 2> excluded;  // It cannot be judged within these.
  RangeIds ranges;
  Group* doubted = nullptr;  // After this group, a comparison is bound to fail.
  Weight weight;
  uint64_t lane = 0;
  bool is_solitary = false;
  bool may_wait = false;  // It has met a lock, for which unrelated jobs must not wait.
};

bool CommitQueue::Enter(std::shared_ptr<Ballot> ballot) {
  entered_.NotifyAll();
  const auto& operations = OperationsOf(*ballot);
  // [T-71] A commit that is deferred for this very ticket may stand in front.
  const bool queues = !ballot->call.has_ticket && Writes(*ballot->call.transaction, ballot->branch);
  Demand demand;
  demand.is_solitary = true;
  if (queues) demand = DemandOf(*ballot);
  if (demand.doubted != nullptr) {
    demand.doubted->doubters.push_back(std::move(ballot));
    return true;
  }
  Group* const group = GroupFor(demand);
  group->is_in_series = queues && demand.awaited.empty() && !demand.may_wait &&
                        scheduler_->now().boot < follows_until_;
  follows_until_ = Instant::min();
  group->weight = group->weight + demand.weight;
  group->common = group->members.empty() ? demand.ranges : Intersect(group->common, demand.ranges);
  for (Group* earlier : demand.awaited) {
    if (earlier == group || (!earlier->successors.empty() && earlier->successors.back() == group))
      continue;
    CHECK_LT(earlier->number, group->number) << "[T-95] no groups wait for each other";
    earlier->successors.push_back(group);
    ++group->awaited;
  }
  for (const storage::v1::TxnOperation& operation : operations) {
    if (!queues || !kv::Writes(operation)) continue;
    const uint64_t id = KeyHashOf(*ballot, operation.key());
    LastWrite& last = last_writes_[id];
    if (last.group != nullptr && last.group != group) ballot->queued_for = &operation.key();
    if (last.group != group) group->key_hashes.push_back(id);
    last = {group, ballot.get(), &operation};
  }
  group->members.push_back(std::move(ballot));
  return group->awaited > 0;
}

const CommitQueue::LastWrite* CommitQueue::NoteKey(const Ballot& ballot, const std::string& key,
                                                   Demand* demand) const {
  ++demand->weight.steps;
  demand->weight.bytes += key.size();
  const range::RangeDescriptor* range = router_->Locate(key);
  if (range == nullptr) {
    demand->is_solitary = true;
  } else if (!absl::c_linear_search(demand->ranges, range->range_id()) &&
             demand->weight.IsWithin(kMemberWeightMax)) {
    demand->ranges.push_back(range->range_id());
  }
  const auto last = last_writes_.find(KeyHashOf(ballot, key));
  if (last == last_writes_.end()) return nullptr;
  if (demand->awaited.empty() || demand->awaited.back() != last->second.group)
    demand->awaited.push_back(last->second.group);
  return &last->second;
}

CommitQueue::Demand CommitQueue::DemandOf(const Ballot& ballot) const {
  Demand demand;
  demand.lane = ballot.lane;
  demand.may_wait = ballot.contention.conflicts > 0;
  demand.is_solitary = ballot.goes_alone || ballot.contention.reads_much;
  const auto& failed = ballot.branch.failed;
  const auto note = [&](const storage::v1::TxnComparison& comparison) {
    demand.is_solitary |= comparison.has_interval();
    demand.weight.bytes += comparison.value().size();
    const LastWrite* last = NoteKey(ballot, comparison.key(), &demand);
    if (last == nullptr) return;
    const std::optional<bool> holds = kv::HoldsAfter(comparison, *last->write);
    if (holds != !failed.has_value()) demand.excluded.push_back(last->group);
    const bool is_outdated =
        comparison.has_version() && comparison.version() != last->ballot->committed_at;
    if ((holds == false || is_outdated) && !failed.has_value() && ballot.may_doubt)
      demand.doubted = last->group;
  };
  if (failed.has_value()) {
    note(*failed);
  } else {
    absl::c_for_each(ballot.call.transaction->comparisons(), note);
  }
  for (const storage::v1::TxnOperation& operation : OperationsOf(ballot)) {
    demand.weight.bytes += operation.value().size();
    demand.weight.shown += kv::Stores(operation) ? 0 : 1;
    const LastWrite* last = NoteKey(ballot, operation.key(), &demand);
    if (last != nullptr && !kv::MayFollowWrite(operation.kind(), *last->write))
      demand.excluded.push_back(last->group);
  }
  demand.is_solitary |= !demand.weight.IsWithin(kMemberWeightMax);
  return demand;
}

CommitQueue::Group* CommitQueue::GroupFor(const Demand& demand) {
  const bool is_unrelated = demand.awaited.empty() && !demand.is_solitary && !demand.may_wait;
  uint64_t ranges = 0;
  Group* group = nullptr;
  if (is_unrelated) {
    ranges = demand.lane;
    for (const uint64_t range : demand.ranges) ranges += Scatter(range);
    const auto found = open_by_ranges_.find(ranges);
    if (found != open_by_ranges_.end() && found->second->awaited == 0 &&
        found->second->unrelated < unrelated_max_) {
      group = found->second;
    }
  } else if (!demand.is_solitary && !demand.awaited.empty()) {
    group = *absl::c_max_element(demand.awaited,
                                 [](Group* a, Group* b) { return a->number < b->number; });
  }
  if (group == nullptr || !group->is_open || absl::c_linear_search(demand.excluded, group) ||
      Intersect(group->common, demand.ranges).empty() ||
      group->members.size() >= options_->transactions.group_members_max ||
      !(group->weight + demand.weight).IsWithin(kGroupWeightMax)) {
    auto made = std::make_unique<Group>(scheduler_, ++last_group_);
    group = made.get();
    group->is_open = !demand.is_solitary;
    group->ranges = ranges;
    if (ranges != 0) open_by_ranges_[ranges] = group;
    tasks_->Spawn(Run(std::move(made)));
  }
  group->unrelated += is_unrelated ? 1 : 0;
  return group;
}

// Whoever is woken here continues only when this task next waits. So the prepares of the next
// attempt follow the resolves into the same appends.
Task<> CommitQueue::Run(std::unique_ptr<Group> group) {
  while (group->awaited > 0) co_await group->free.Wait();
  GroupAttempt::Members members = Close(group.get());
  const bool expects_locks = group->shared_groups > 0;
  std::unique_ptr<GroupAttempt> attempt;
  bool is_single = false;
  bool is_done = false;
  while (!members.empty()) {
    is_single = members.size() == 1;
    const Instant began = scheduler_->now().boot;
    attempt = new_attempt_(group->common);
    const AttemptResult::Kind kind = co_await attempt->Decide(&members, expects_locks);
    is_done = kind == AttemptResult::Kind::kDone;
    NoteResult(kind, scheduler_->now().boot - began, group.get());
    if (members.empty()) break;
    // The others keep their place, and no newcomer can make them fail again.
    tasks_->Spawn(CleanUpAfter(std::exchange(attempt, nullptr)));
    co_await scheduler_->Sleep(Duration());
    std::erase_if(members, [](const auto& ballot) { return ballot->is_withdrawn; });
  }
  if (attempt == nullptr) co_return Release(group.get());
  bool delays = is_single && is_done && group->is_in_series && group->number == last_group_;
  if (is_done) follows_until_ = scheduler_->now().boot + ResolveDelay(group->vote_time);
  if (delays) delays = co_await AwaitNextBallot(group.get());
  const bool committed = co_await attempt->CommitAtPrimary();
  if (delays && committed) co_await AwaitNextBallot(group.get());
  // The keys pass on while the last resolves are under way. But a prepare that does not wait would
  // vote no for a request that waits for the locks [T-14], so shared keys stay.
  const bool keeps_keys = committed && is_single && group->shared_groups > 0;
  if (!keeps_keys) Release(group.get());
  co_await attempt->CleanUp();
  if (keeps_keys) Release(group.get());
}

Task<bool> CommitQueue::AwaitNextBallot(const Group* group) {
  if (!group->successors.empty() || !group->doubters.empty()) co_return false;
  co_return co_await entered_.Wait(scheduler_->now().boot + ResolveDelay(group->vote_time));
}

void CommitQueue::NoteResult(AttemptResult::Kind kind, Duration took, Group* group) {
  const bool is_done = kind == AttemptResult::Kind::kDone;
  if (is_done) group->vote_time = took;
  if (kind == AttemptResult::Kind::kConflict) group->shared_groups = kSharedGroups;
  if (!is_done && group->unrelated > 1) {
    unrelated_max_ = std::max<size_t>(unrelated_max_ * 3 / 4, 1);
    group->unrelated = 0;
  } else if (is_done && group->unrelated >= unrelated_max_) {
    ++unrelated_max_;
  }
}

// A ballot without time for an attempt is left out, so that it is known not to be executed.
GroupAttempt::Members CommitQueue::Close(Group* group) {
  group->is_open = false;
  const auto listed = open_by_ranges_.find(group->ranges);
  if (listed != open_by_ranges_.end() && listed->second == group) open_by_ranges_.erase(listed);
  GroupAttempt::Members members;
  members.reserve(group->members.size());
  const Instant decided_by =
      scheduler_->now().boot + std::min(2 * group->vote_time, kTimeNeededMax);
  for (const auto& ballot : group->members) {
    if (!ballot->is_withdrawn && ballot->until > decided_by) members.push_back(ballot);
  }
  return members;
}

void CommitQueue::Release(Group* group) {
  CHECK(!group->is_open && group->awaited == 0);
  for (const uint64_t id : std::exchange(group->key_hashes, {})) {
    const auto last = last_writes_.find(id);
    if (last != last_writes_.end() && last->second.group == group) last_writes_.erase(last);
  }
  for (Group* next : std::exchange(group->successors, {})) {
    next->shared_groups = std::max(next->shared_groups, group->shared_groups - 1);
    next->vote_time = std::max(next->vote_time, group->vote_time);
    if (--next->awaited == 0) next->free.NotifyAll();
  }
  for (const auto& ballot : std::exchange(group->doubters, {})) {
    Voted voted;
    voted.next = Voted::Next::kDoubt;
    ballot->voted.Set(std::move(voted));
  }
  group->members.clear();
}

}  // namespace rasputin::server
