// See protocol_watch.h.

#include "tests/sim/transactions/protocol_watch.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "api/messages/message_text.h"
#include "rasputin/storage/v1/history.pb.h"
#include "rasputin/storage/v1/storage.pb.h"
#include "tests/sim/transactions/replica_rows.h"
#include "tests/sim/transactions/timeline.h"

namespace rasputin::sim::transactions {

namespace {

std::string BodyText(const kv::Command& command) {
  switch (command.operation) {
    case kv::Operation::kCommit:
      return "commit " + api::MessageText(Parse<storage::v1::Transaction>(command.body));
    case kv::Operation::kPrepare:
      return "prepare " + api::MessageText(Parse<storage::v1::TxnPart>(command.body));
    case kv::Operation::kCheck:
      return "check " + api::MessageText(Parse<storage::v1::TxnCheck>(command.body));
    case kv::Operation::kResolve:
      return "resolve " + api::MessageText(Parse<storage::v1::TxnResolve>(command.body));
    case kv::Operation::kEnd:
      return "end " + api::MessageText(Parse<storage::v1::TxnEnd>(command.body));
    case kv::Operation::kClose:
      return "close " + api::MessageText(Parse<storage::v1::CloseCommand>(command.body));
    default:
      return absl::StrCat("operation ", static_cast<int>(command.operation));
  }
}

}  // namespace

ProtocolWatch::ProtocolWatch(Stage* stage, Prepared prepared)
    : stage_(stage), prepared_(std::move(prepared)) {
  stage->cluster.set_applied_listener(
      [this](int, range::RangeId range, consensus::Index index, const absl::Cord& bytes) {
        if (index <= applied_[range]) return;
        applied_[range] = index;
        if (const auto command = kv::DecodeCommand(bytes); command.ok()) OnCommand(range, *command);
      });
  stage->cluster.AddDescriptorListener(
      [this](int node, const range::RangeDescriptor& range, bool) { OnDescriptor(node, range); });
}

ProtocolWatch::Attempt& ProtocolWatch::Find(const storage::v1::TxnAttempt& id) {
  const auto [at, added] = attempts_.try_emplace({id.client_id(), id.first_sequence()});
  Attempt& attempt = at->second;
  if (added) {
    attempt.coordinator = static_cast<int>(id.coordinator_store()) - 1;
    attempt.kills = stage_->cluster.node(attempt.coordinator).counters().kills;
  }
  return attempt;
}

void ProtocolWatch::OnForward(int from, const server::ForwardRequest& request) {
  if (request.payload.operation != kv::Operation::kCheck || request.hops > 1) return;
  Attempt& attempt = Find(Parse<storage::v1::TxnCheck>(request.payload.body).attempt());
  if (from == attempt.coordinator || attempt.resolved) return;
  if (attempt.lock_resolvers.insert(from).second && attempt.lock_resolvers.size() == 2)
    stage_->Hit(Situation::kTwoLockResolvers);
}

void ProtocolWatch::OnCommand(range::RangeId range, const kv::Command& command) {
  if (stage_->cluster.scheduler().trace()) {
    stage_->cluster.scheduler().Note(
        absl::StrCat("range ", range.value(), " applies from store ", command.origin, " at ",
                     VersionText(command.version), ": ", BodyText(command)));
  }
  stage_->newest = std::max(stage_->newest, command.version);
  if (command.operation == kv::Operation::kCommit && command.session)
    OnRequest({command.session->client_id, command.session->sequence});
  if (command.operation == kv::Operation::kPrepare) OnPrepare(range, command);
  if (command.operation == kv::Operation::kResolve) OnResolve(range, command);
}

void ProtocolWatch::OnPrepare(range::RangeId range, const kv::Command& command) {
  const auto part = Parse<storage::v1::TxnPart>(command.body);
  Attempt& attempt = Find(part.attempt());
  if (attempt.resolved) return stage_->Hit(Situation::kLatePrepare);
  if (part.has_outline() && part.attempt().rank() != 0) ++stage_->totals["attempts with a rank"];
  if (part.holds_locks() && part.yields()) ++stage_->totals["prepares that gave way to a rank"];
  if (part.has_outline()) attempt.participants = part.outline().keys_size();
  if (part.outline().otherwise()) stage_->Hit(Situation::kOtherwiseOverRanges);
  if (part.has_outline()) attempt.members = part.outline().members_size();
  OnRequest({part.outline().request_id().client_id(), part.outline().request_id().sequence()});
  for (const auto& participant : part.participants()) {
    attempt.prepared.insert(participant.number());
    if (!participant.has_request_id()) continue;
    const RequestName name{participant.request_id().client_id(),
                           participant.request_id().sequence()};
    OnRequest(name);
    attempt.requests.insert(name);
  }
  attempt.leaders.emplace(range, command.origin);
  prepared_(range, attempt.coordinator);
}

void ProtocolWatch::OnResolve(range::RangeId range, const kv::Command& command) {
  const auto resolve = Parse<storage::v1::TxnResolve>(command.body);
  const bool committed = resolve.outcome().committed_at() != 0;
  Attempt& attempt = Find(resolve.attempt());
  if (const auto leader = attempt.leaders.extract(range);
      leader && committed && leader.mapped() != command.origin)
    stage_->Hit(Situation::kLeaderChangedUnderALock);
  if (std::exchange(attempt.resolved, true)) return;
  ++stage_->totals[committed ? "attempts over ranges committed" : "attempts over ranges aborted"];
  if (attempt.members != 0) OnGroupResolved(attempt, resolve);
  if (stage_->cluster.node(attempt.coordinator).counters().kills == attempt.kills) return;
  stage_->Hit(attempt.prepared.size() == attempt.participants
                  ? Situation::kCoordinatorDeadAfterAllVotes
                  : Situation::kCoordinatorDeadAfterSomeVotes);
}

void ProtocolWatch::OnGroupResolved(const Attempt& attempt,
                                    const storage::v1::TxnResolve& resolve) {
  if (resolve.outcome().committed_at() == 0) return stage_->Hit(Situation::kGroupAborted);
  stage_->Hit(Situation::kGroupCommitted);
  if (resolve.by_finisher()) stage_->Hit(Situation::kGroupFinished);
  stage_->totals["members of committed groups"] += attempt.members;
  grouped_.insert(attempt.requests.begin(), attempt.requests.end());
}

void ProtocolWatch::OnRequest(const RequestName& request) {
  if (grouped_.count(request) != 0) stage_->Hit(Situation::kMemberRepeated);
}

void ProtocolWatch::OnDescriptor(int node, const range::RangeDescriptor& range) {
  if (ranges_[range.range_id()].generation() >= range.generation()) return;
  const range::RangeDescriptor before = std::exchange(ranges_[range.range_id()], range);
  if (before.generation() == 0) return;
  const bool merged = before.end_key() != range.end_key() && before.has_merge();
  const bool split = before.end_key() != range.end_key() && !merged;
  merges_ += merged ? 1 : 0;
  splits_ += split ? 1 : 0;
  std::set<Situation> met;
  for (const auto& lock : LocksIn(stage_->cluster.node(node).engine(), split ? before : range)) {
    if (lock.committed_at() != 0) continue;
    if (split) met.insert(Situation::kSplitUnderALock);
    if (split && lock.member() != 0) met.insert(Situation::kSplitUnderAGroup);
    if (split && lock.end() == range.end_key()) met.insert(Situation::kSplitOfAnIntervalLock);
    if (merged) met.insert(Situation::kMergeUnderALock);
    if (range.replicas_size() > before.replicas_size()) met.insert(Situation::kMoveUnderALock);
    if (range.has_frozen_by() && lock.has_outline()) met.insert(Situation::kPrimaryFrozen);
  }
  for (const Situation situation : met) stage_->Hit(situation);
}

void ProtocolWatch::ReadCounters() {
  for (int number = 0; number < stage_->cluster.stores(); ++number) {
    Node& node = stage_->cluster.node(number);
    if (!node.alive()) continue;
    const server::FrontCounters& front = node.front_desk()->counters();
    const range::StoreCounters store = node.store()->counters();
    const std::pair<Situation, uint64_t> counts[] = {
        {Situation::kLockResolverCommitted, front.transactions.finished_committed},
        {Situation::kLockResolverAborted, front.transactions.finished_aborted},
        {Situation::kVoteForgotten, front.transactions.votes_forgotten},
        {Situation::kOrderedAttempt, front.transactions.ordered_attempts},
        {Situation::kLockFreeRead, front.transactions.lock_free_reads},
        {Situation::kLockedRead, front.transactions.locked_reads},
        {Situation::kAnswerFoundAtThePrimary, front.transactions.answers_repeated},
        {Situation::kClientLeaseExpired, front.client_leases_expired},
        {Situation::kLeasedKeyDeleted, front.client_lease_keys_deleted},
        {Situation::kLockMetWhenApplied, store.locks_met_when_applied},
        {Situation::kFollowerRead, store.follower_reads},
        {Situation::kGarbageCollected, store.rows_swept},
        {Situation::kRingExceeded, store.changes.history_reads},
    };
    SituationCounts& counted = counted_[{number, node.counters().starts}];
    for (const auto& [situation, count] : counts) {
      stage_->cluster.coverage().Hit(
          situation, count - std::exchange(counted[static_cast<size_t>(situation)], count));
    }
  }
}

}  // namespace rasputin::sim::transactions
