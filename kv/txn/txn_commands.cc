// See txn_commands.h. This file parses bodies and checks bounds and locks.

#include "kv/txn/txn_commands.h"

#include <glog/logging.h>

#include <algorithm>
#include <cstddef>
#include <set>

#include "absl/functional/function_ref.h"
#include "google/protobuf/arena.h"
#include "kv/format/key.h"
#include "kv/format/wire.h"
#include "kv/history/row_reader.h"
#include "kv/locks/lock_rows.h"
#include "kv/log/log_commands.h"
#include "kv/range_state/read_sets.h"
#include "kv/txn/answer.h"
#include "kv/txn/commit.h"
#include "kv/txn/judge.h"
#include "kv/txn/voter.h"
#include "rasputin/storage/v1/txn.pb.h"

namespace rasputin::kv {
namespace {

using storage::v1::Transaction;
using storage::v1::TxnOperation;
using storage::v1::TxnPart;

constexpr size_t kCollectionBytes = 8;

// A parsed body. Small ones lie on the stack.
template <typename Message>
class Body {
 public:
  explicit Body(const absl::Cord& encoded) {
    const auto flat = encoded.TryFlat();
    ok_ = flat.has_value() ? message_->ParseFromArray(flat->data(), static_cast<int>(flat->size()))
                           : message_->ParseFromString(std::string(encoded));
  }

  bool ok() const { return ok_; }
  const Message& operator*() const { return *message_; }
  const Message* operator->() const { return message_; }

 private:
  alignas(std::max_align_t) char block_[4096];
  google::protobuf::Arena arena_{block_, sizeof(block_)};
  Message* const message_ = Message::default_instance().New(&arena_);
  bool ok_ = false;
};

Outcome RefuseMalformed() {
  return {OutcomeCode::kInvalidArgument, {}, "a command of a transaction is malformed"};
}

// The keys are full keys, and `end` is only set for an interval.
using KeyVisitor =
    absl::FunctionRef<void(LockKind kind, absl::string_view key, absl::string_view end)>;

// Both branches count. So a repeat always waits for the primary of an undecided attempt [T-17].
void ForEachKey(const Transaction& transaction, KeyVisitor visit) {
  if (transaction.has_remember()) visit(LockKind::kRead, transaction.remember().home(), {});
  for (const auto& comparison : transaction.comparisons()) {
    visit(comparison.has_interval() ? LockKind::kInterval : LockKind::kRead, comparison.key(),
          comparison.interval().end());
  }
  for (const auto* branch : {&transaction.operations(), &transaction.otherwise()}) {
    for (const TxnOperation& operation : *branch) {
      visit(Writes(operation) ? LockKind::kWrite : LockKind::kRead, operation.key(), {});
    }
  }
}

void ForEachKey(const storage::v1::TxnParticipant& participant, KeyVisitor visit) {
  visit(participant.exclusive() ? LockKind::kWrite : LockKind::kRead, participant.key(), {});
  for (const auto& comparison : participant.comparisons()) {
    if (!comparison.has_interval()) continue;
    visit(LockKind::kInterval, participant.key(), comparison.interval().end());
  }
}

void ForEachKey(const TxnPart& part, KeyVisitor visit) {
  for (const auto& participant : part.participants()) ForEachKey(participant, visit);
}

template <typename Message>
Claims ListClaims(const Message& message, const storage::v1::TxnAttempt& except) {
  Claims all;
  all.except = IdOf(except);
  ForEachKey(message, [&](LockKind kind, absl::string_view key, absl::string_view end) {
    all.claims.push_back({kind, std::string(UserPart(key)), std::string(UserPart(end))});
  });
  return all;
}

Claims ClaimsOfCommit(const Transaction& transaction, const std::optional<RequestId>& id) {
  Claims all = ListClaims(transaction, transaction.remember().aborted());
  if (transaction.has_remember()) all.only = id;
  return all;
}

bool HasLocks(const RangeScope& scope) { return scope.locks != nullptr && !scope.locks->empty(); }

// Returns a lock of another attempt that blocks a claim on these user's keys, or null.
const Lock* BlockerOf(const LockTable& locks, LockKind kind, absl::string_view key,
                      absl::string_view end, uint64_t version, const AttemptId& except) {
  if (kind == LockKind::kWrite) return locks.BlocksWrite(key, except);
  if (kind == LockKind::kInterval) {
    const Lock* lock = locks.LowestWriteLock(key, end, except);
    return lock != nullptr ? lock : locks.FirstOverdue(key, end, version, except);
  }
  const Lock* lock = locks.BlocksRead(key);
  if (lock == nullptr) lock = locks.Overdue(key, version, except);
  return lock == nullptr || lock->attempt == except ? nullptr : lock;
}

// Returns the members, in their order, for which a lock stands in the way.
std::vector<uint32_t> ListBlocked(const RangeScope& scope, const TxnPart& part, uint64_t version) {
  std::vector<uint32_t> blocked;
  if (!HasLocks(scope)) return blocked;
  const AttemptId own = IdOf(part.attempt());
  for (const auto& participant : part.participants()) {
    ForEachKey(participant, [&](LockKind kind, absl::string_view key, absl::string_view end) {
      if (!blocked.empty() && blocked.back() == participant.member()) return;
      if (BlockerOf(*scope.locks, kind, UserPart(key), UserPart(end), version, own) != nullptr)
        blocked.push_back(participant.member());
    });
  }
  return blocked;
}

bool SuitsRange(const RangeScope& scope, absl::string_view key, const TxnOperation& write) {
  return write.kind() != TxnOperation::KIND_APPEND ||
         IsLogAppendTo(scope, UserPart(key), write.value());
}

// No two participants share a number. Those of a group ascend by number and member.
bool HasProperNumbers(const TxnPart& part) {
  const auto& all = part.participants();
  const auto is_unordered = [](const auto& a, const auto& b) {
    return a.number() >= b.number() || a.member() > b.member();
  };
  if (std::adjacent_find(all.begin(), all.end(), is_unordered) == all.end())
    return !all.empty() || !part.of_group();
  std::set<uint32_t> numbers;
  return !part.of_group() && std::all_of(all.begin(), all.end(), [&numbers](const auto& one) {
    return numbers.insert(one.number()).second;
  });
}

// A request is routed by its first and last key, so the end of an interval may lie outside.
template <typename Message>
std::optional<Outcome> RefuseUnfit(const RangeScope& scope, const Body<Message>& body) {
  if (!body.ok()) return RefuseMalformed();
  bool inside = true;
  ForEachKey(*body, [&](LockKind kind, absl::string_view key, absl::string_view end) {
    inside &= key.size() >= kCollectionBytes && ReadFixed64(key) == scope.collection_id &&
              UserPart(key) >= scope.start && (scope.end.empty() || UserPart(key) < scope.end);
    if (kind != LockKind::kInterval) return;
    inside &=
        key < end && end <= FullKey(scope.collection_id + (scope.end.empty() ? 1 : 0), scope.end);
  });
  if (inside) return std::nullopt;
  return Outcome{OutcomeCode::kFailedPrecondition,
                 {},
                 "the keys of the transaction lie in several ranges by now: try again"};
}

absl::StatusOr<Outcome> ResultOf(const Voter& voter, Outcome outcome) {
  if (!voter.status().ok()) return voter.status();
  return outcome;
}

absl::StatusOr<Outcome> Commit(const RangeScope& scope, const Command& command,
                               IndexedBatch* edits) {
  const Body<Transaction> transaction(command.body);
  if (std::optional<Outcome> refusal = RefuseUnfit(scope, transaction)) return *std::move(refusal);
  for (const auto* branch : {&transaction->operations(), &transaction->otherwise()}) {
    for (const TxnOperation& operation : *branch) {
      if (!SuitsRange(scope, operation.key(), operation)) return RefuseMalformed();
    }
  }
  if (HasLocks(scope) &&
      ClaimsOfCommit(*transaction, command.session).BlockerIn(*scope.locks, command.version) !=
          nullptr) {
    return RefuseLocked();
  }
  return ApplyCommit(scope, command, *transaction, edits);
}

absl::StatusOr<Outcome> Prepare(const RangeScope& scope, const Command& command,
                                IndexedBatch* edits) {
  CHECK(scope.locks != nullptr);
  const Body<TxnPart> part(command.body);
  if (std::optional<Outcome> refusal = RefuseUnfit(scope, part)) return *std::move(refusal);
  if (part->attempt().client_id() == 0 || part->home().size() < kCollectionBytes)
    return RefuseMalformed();
  if (!HasProperNumbers(*part)) return RefuseMalformed();
  for (const auto& participant : part->participants()) {
    if (!SuitsRange(scope, participant.key(), participant.write())) return RefuseMalformed();
  }
  const std::vector<uint32_t> blocked = ListBlocked(scope, *part, command.version);
  if (!blocked.empty() && part->waits()) return RefuseLocked();
  Voter voter(scope, command.version, part->attempt(), edits);
  return ResultOf(voter, voter.Prepare(*part, blocked));
}

absl::StatusOr<Outcome> Check(const RangeScope& scope, const Command& command,
                              IndexedBatch* edits) {
  const Body<storage::v1::TxnCheck> check(command.body);
  if (!check.ok()) return RefuseMalformed();
  for (const auto& participant : check->participants()) {
    if (participant.key().size() < kCollectionBytes) return RefuseMalformed();
  }
  Voter voter(scope, command.version, check->attempt(), edits);
  return ResultOf(voter, voter.Check(*check));
}

absl::StatusOr<Outcome> Resolve(const RangeScope& scope, const Command& command,
                                IndexedBatch* edits) {
  const Body<storage::v1::TxnResolve> resolve(command.body);
  if (!resolve.ok() || (!resolve->home().empty() && resolve->home().size() < kCollectionBytes)) {
    return RefuseMalformed();
  }
  Voter voter(scope, command.version, resolve->attempt(), edits);
  return ResultOf(voter, voter.Resolve(*resolve));
}

Outcome End(const RangeScope& scope, const Command& command, IndexedBatch* edits) {
  const Body<storage::v1::TxnEnd> end(command.body);
  if (!end.ok()) return RefuseMalformed();
  for (const auto& attempt : end->attempts()) Voter(scope, command.version, attempt, edits).End();
  return {};
}

bool WantsReadSet(const absl::Cord& part) {
  for (WireReader reader(part); reader.Next();) {
    if (reader.field() == TxnPart::kWantsReadSetFieldNumber) return true;
  }
  return false;
}

// A summary does not name its reads, so no other set than its own can stand for them.
uint64_t ReadSetFor(const TxnPart& part, ReadSets* sets) {
  std::optional<uint64_t> named;
  for (const auto& participant : part.participants()) {
    for (const auto& comparison : participant.comparisons()) {
      if (!comparison.has_unchanged()) continue;
      if (named.has_value()) return 0;
      named = comparison.unchanged().read_set();
    }
  }
  return named.has_value() ? *named : sets->Begin();
}

}  // namespace

absl::StatusOr<Outcome> ApplyTxn(const RangeScope& scope, const Command& command,
                                 IndexedBatch* edits) {
  switch (command.operation) {
    case Operation::kCommit:
      return Commit(scope, command, edits);
    case Operation::kPrepare:
      return Prepare(scope, command, edits);
    case Operation::kCheck:
      return Check(scope, command, edits);
    case Operation::kResolve:
      return Resolve(scope, command, edits);
    case Operation::kEnd:
      return End(scope, command, edits);
    default:
      return absl::InternalError("the command does not belong to a transaction");
  }
}

void TrackReads(const RangeScope& scope, absl::Cord* request) {
  ReadSets* const sets = scope.read_sets;
  if (sets == nullptr || !WantsReadSet(*request)) return;
  const Body<TxnPart> part(*request);
  const uint64_t id = ReadSetFor(*part, sets);
  ForEachKey(*part, [&](LockKind kind, absl::string_view key, absl::string_view end) {
    if (kind != LockKind::kInterval) return sets->AddKey(id, UserPart(key));
    sets->AddInterval(id, std::string(UserPart(key)), std::string(UserPart(end)));
  });
  // Even 0 is written, because it must replace the field of an earlier try.
  std::string field;
  AppendVarint(TxnPart::kReadSetFieldNumber << 3, &field);
  AppendVarint(sets->Has(id) ? id : 0, &field);
  request->Append(field);
}

absl::StatusOr<Outcome> TxnRead(const RangeScope& scope, const absl::Cord& request,
                                const Engine& engine) {
  const Body<TxnPart> part(request);
  if (std::optional<Outcome> refusal = RefuseUnfit(scope, part)) return *std::move(refusal);
  // The version of an answer is never 0, not even in a range that has had no command.
  const uint64_t closed_at = std::max<uint64_t>(part->closed_at(), 1);
  if (scope.floor < closed_at) return RefuseNotClosed(closed_at);
  if (!ListBlocked(scope, *part, scope.floor).empty()) return RefuseLocked();
  Judge judge(scope, engine);
  storage::v1::TxnVotes votes = judge.Inspect(*part);
  if (!judge.status().ok()) return judge.status();
  if (judge.refusal().has_value()) return *judge.refusal();
  votes.set_read_set(part->read_set());
  votes.set_removed_at(scope.removal_version != nullptr ? *scope.removal_version : scope.floor);
  return Outcome{OutcomeCode::kOk, absl::Cord(votes.SerializeAsString()), ""};
}

uint64_t VersionToExceed(Operation operation, const absl::Cord& body) {
  if (operation != Operation::kResolve) return 0;
  return LastVersionOf(Body<storage::v1::TxnResolve>(body)->outcome());
}

bool AddsData(Operation operation, const absl::Cord& body) {
  if (operation == Operation::kPrepare) {
    const Body<TxnPart> part(body);
    return std::any_of(part->participants().begin(), part->participants().end(),
                       [](const auto& participant) { return Stores(participant.write()); });
  }
  if (operation != Operation::kCommit) return false;
  const Body<Transaction> whole(body);
  return std::any_of(whole->operations().begin(), whole->operations().end(), Stores) ||
         std::any_of(whole->otherwise().begin(), whole->otherwise().end(), Stores);
}

const Lock* Claims::BlockerIn(const LockTable& locks, uint64_t version,
                              const Claim** blocked) const {
  for (const Claim& claim : claims) {
    const Lock* lock = only.has_value()
                           ? locks.PrimaryOfRequest(claim.key, only->client_id, only->sequence)
                           : BlockerOf(locks, claim.kind, claim.key, claim.end, version, except);
    if (lock == nullptr || lock->attempt == except) continue;
    if (blocked != nullptr) *blocked = &claim;
    return lock;
  }
  return nullptr;
}

Claims ClaimsOf(Operation operation, const absl::Cord& body, const std::optional<RequestId>& id) {
  if (operation == Operation::kCommit) return ClaimsOfCommit(*Body<Transaction>(body), id);
  if (operation != Operation::kPrepare && operation != Operation::kTxnRead) return {};
  const Body<TxnPart> part(body);
  if (operation == Operation::kPrepare && !part->waits()) return {};
  return ListClaims(*part, part->attempt());
}

}  // namespace rasputin::kv
