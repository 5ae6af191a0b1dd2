// See voter.h.

#include "kv/txn/voter.h"

#include <glog/logging.h>

#include <cstddef>
#include <list>
#include <utility>

#include "api/base/random/splitmix64.h"
#include "google/protobuf/arena.h"
#include "kv/history/row_writer.h"
#include "kv/locks/lock_rows.h"
#include "kv/range_state/read_sets.h"
#include "kv/txn/answer.h"
#include "kv/txn/commit.h"
#include "kv/txn/computed_writes.h"
#include "kv/txn/group_judge.h"
#include "kv/txn/judge.h"

namespace rasputin::kv {
namespace {

using storage::v1::TxnLock;
using storage::v1::TxnOperation;
using storage::v1::TxnOutcome;
using storage::v1::TxnPart;
using storage::v1::TxnParticipant;
using storage::v1::TxnRow;
using storage::v1::TxnVotes;

constexpr uint32_t kPrimary = 0;

// Holds a lock whose parts lie on the stack. It frees none of them singly, so it may borrow some.
class ScratchLock {
 public:
  TxnLock& get() { return *lock_; }

 private:
  alignas(std::max_align_t) char block_[2048];
  google::protobuf::Arena arena_{block_, sizeof(block_)};
  TxnLock* const lock_ = TxnLock::default_instance().New(&arena_);
};

// The borrower must not change the message.
template <typename Message>
Message* LendToLock(const Message& message) {
  return const_cast<Message*>(&message);
}

TxnVotes VoteOf(TxnVotes::Verdict verdict) {
  TxnVotes vote;
  vote.set_verdict(verdict);
  return vote;
}

Outcome AnswerWith(const google::protobuf::MessageLite& message) {
  return {OutcomeCode::kOk, absl::Cord(message.SerializeAsString()), ""};
}

// A no that cannot be remembered would not stop a late prepare.
Outcome RefuseUnfenced() {
  return {OutcomeCode::kFailedPrecondition,
          {},
          "the clock of a transaction's coordinator is minutes ahead of the range: set the clocks"};
}

// Leaves only the rows that results show.
void DropUnshownRows(const TxnPart& part, TxnVotes* votes) {
  CHECK_EQ(votes->rows_size(), part.participants_size()) << "[T-9] all votes are yes";
  int kept = 0;
  for (int i = 0; i < part.participants_size(); ++i) {
    if (IsShown(part.participants(i))) votes->mutable_rows()->SwapElements(i, kept++);
  }
  votes->mutable_rows()->DeleteSubrange(kept, votes->rows_size() - kept);
}

// A row's key ends with the sequence of its vote, which ascends with the members of a group.
absl::string_view SequenceOf(const Lock& lock) {
  return absl::string_view(lock.row_key).substr(lock.row_key.size() - sizeof(uint64_t));
}

}  // namespace

Voter::Voter(const RangeScope& scope, uint64_t version, const storage::v1::TxnAttempt& attempt,
             IndexedBatch* edits)
    : scope_(scope),
      version_(version),
      attempt_(attempt),
      id_(IdOf(attempt)),
      edits_(edits),
      sessions_(scope, version, edits) {}

// An attempt with more participants than a client has slots also uses the following client ids.
SessionTable::Admission Voter::Admit(uint32_t participant) {
  const uint64_t client_id = id_.client_id + participant / kSessionSlots;
  if (admitted_client_ == client_id) return admission_;
  const absl::StatusOr<SessionTable::Admission> admission =
      sessions_.Admit({client_id, id_.first_sequence, 0, attempt_.issued_at_ms()},
                      /*is_attempt=*/true);
  status_.Update(admission.status());
  admitted_client_ = client_id;
  return admission_ = admission.value_or(SessionTable::Admission::kExpired);
}

TxnVotes Voter::Recall(uint32_t participant) {
  const SessionTable::Admission admission = Admit(participant);
  if (admission == SessionTable::Admission::kClockAhead)
    return VoteOf(TxnVotes::VERDICT_CLOCKS_DIFFER);
  if (admission == SessionTable::Admission::kExpired) return VoteOf(TxnVotes::VERDICT_FORGOTTEN);
  std::string remembered;
  const absl::StatusOr<SessionTable::LookupResult> found =
      sessions_.Lookup(id_.first_sequence + participant, Operation::kPrepare, &remembered);
  status_.Update(found.status());
  TxnVotes vote;
  if (!found.ok() || *found == SessionTable::LookupResult::kNew) return vote;
  if (*found != SessionTable::LookupResult::kRepeat) return VoteOf(TxnVotes::VERDICT_FORGOTTEN);
  if (!vote.ParseFromString(remembered)) {
    status_.Update(absl::DataLossError("a remembered vote does not parse: the data is damaged"));
  }
  return vote;
}

void Voter::Remember(uint32_t participant, const TxnVotes& vote) {
  CHECK(vote.verdict() == TxnVotes::VERDICT_YES || vote.verdict() == TxnVotes::VERDICT_NO)
      << "[T-9] a remembered vote is final";
  Admit(participant);
  sessions_.Remember(id_.first_sequence + participant, Operation::kPrepare,
                     vote.SerializeAsString());
}

TxnVotes Voter::Fence(uint32_t participant) {
  TxnVotes vote = Recall(participant);
  if (vote.verdict() != TxnVotes::VERDICT_UNSPECIFIED) return vote;
  vote.set_verdict(TxnVotes::VERDICT_NO);
  Remember(participant, vote);
  return vote;
}

bool Voter::FindLock(const std::string& key, uint32_t participant, TxnLock* lock) {
  if (scope_.locks == nullptr || scope_.locks->attempts().count(id_) == 0) return false;
  const absl::StatusOr<bool> found = ReadLock(LockRowKey(key, id_, participant), *edits_, lock);
  status_.Update(found.status());
  return found.value_or(false);
}

Outcome Voter::Prepare(const TxnPart& part, absl::Span<const uint32_t> blocked) {
  for (const TxnParticipant& participant : part.participants()) {
    if (Recall(participant.number()).verdict() != TxnVotes::VERDICT_UNSPECIFIED) {
      return AnswerWith(RepeatVotes(part));
    }
  }
  if (part.of_group()) return AnswerWith(PrepareGroup(part, blocked));
  std::optional<Outcome> earlier;
  if (part.outline().has_request_id()) {
    SessionTable requests(scope_, version_, edits_);
    absl::StatusOr<std::optional<Outcome>> found = FindAnswer(
        RequestIdOf(part.outline().request_id()), part.outline().fingerprint(), &requests);
    status_.Update(found.status());
    if (found.ok()) earlier = *std::move(found);
  }
  const TxnVotes no = VoteOf(TxnVotes::VERDICT_NO);
  TxnVotes votes = no;
  if (earlier.has_value()) {
    votes.set_verdict(TxnVotes::VERDICT_ANSWERED);
    votes.mutable_outcome()->set_answer(std::string(earlier->response));
  } else if (blocked.empty() && !part.yields()) {
    Judge judge(scope_, version_, *edits_);
    votes = judge.Inspect(part);
    status_.Update(judge.status());
  }
  if (votes.verdict() == TxnVotes::VERDICT_YES) {
    TakeLocks(part, &votes);
  } else {
    for (const TxnParticipant& participant : part.participants())
      Remember(participant.number(), no);
  }
  if (earlier.has_value() && earlier->code != OutcomeCode::kOk) return *std::move(earlier);
  return AnswerWith(votes);
}

// [T-95] Each copy of this prepare has the same first participant, which keeps the vote for all.
TxnVotes Voter::PrepareGroup(const TxnPart& part, absl::Span<const uint32_t> blocked) {
  GroupJudge judge(scope_, version_, edits_);
  TxnVotes votes =
      blocked.empty() && !part.yields() ? judge.Inspect(part) : VoteOf(TxnVotes::VERDICT_NO);
  for (const uint32_t member : blocked)
    (*votes.add_objections() = VoteOf(TxnVotes::VERDICT_NO)).set_member(member);
  status_.Update(judge.status());
  const uint32_t first = part.participants(0).number();
  if (votes.verdict() != TxnVotes::VERDICT_YES) {
    Remember(first, VoteOf(TxnVotes::VERDICT_NO));
    return votes;
  }
  for (int i = 0; i < part.participants_size(); ++i)
    TakeLock(part, part.participants(i), votes.rows(i), judge.writes()[i]);
  DropUnshownRows(part, &votes);
  Remember(first, VoteOf(TxnVotes::VERDICT_YES));
  return votes;
}

// Only the locks have the rows. Once they are gone, the primary knows the outcome, or nobody does.
TxnVotes Voter::RepeatGroupVotes(const TxnPart& part) {
  TxnVotes all = Fence(part.participants(0).number());
  if (all.verdict() != TxnVotes::VERDICT_YES) return all;
  for (const TxnParticipant& participant : part.participants()) {
    TxnLock lock;
    if (!FindLock(participant.key(), participant.number(), &lock))
      return VoteOf(TxnVotes::VERDICT_FORGOTTEN);
    JoinVotes(std::move(*lock.mutable_vote()), &all);
  }
  return all;
}

std::optional<OwnedRow> Voter::ReadAgain(absl::string_view key, uint64_t version,
                                         uint64_t needed_bytes) {
  absl::StatusOr<std::optional<OwnedRow>> row = reader_.Read(UserPart(key), version, needed_bytes);
  status_.Update(row.status());
  return row.ok() ? *std::move(row) : std::nullopt;
}

TxnVotes Voter::RepeatVotes(const TxnPart& part) {
  if (part.of_group()) return RepeatGroupVotes(part);
  TxnVotes all = VoteOf(TxnVotes::VERDICT_YES);
  for (const TxnParticipant& participant : part.participants()) {
    TxnLock lock;
    TxnVotes vote = FindLock(participant.key(), participant.number(), &lock)
                        ? lock.vote()
                        : Fence(participant.number());
    if (vote.verdict() != TxnVotes::VERDICT_YES) return vote;
    // The first answer may have been lost, and the vote has no long value.
    if (!vote.rows().empty() && vote.rows(0).value_omitted()) {
      const uint64_t shown_max =
          participant.gets() > 0 ? kTxnGetBytesMax : part.deleted_bytes_max();
      const std::optional<OwnedRow> row = ReadAgain(participant.key(), vote.version(), shown_max);
      if (row.has_value() && row->version == vote.rows(0).version()) {
        ShowRow(*row, shown_max, vote.mutable_rows(0));
      }
    }
    JoinVotes(std::move(vote), &all);
  }
  return all;
}

void Voter::TakeLocks(const TxnPart& part, TxnVotes* votes) {
  for (int i = 0; i < part.participants_size(); ++i) {
    const TxnParticipant& participant = part.participants(i);
    if (KeepsLife(participant.write())) {
      const TxnOperation set = PlainSetOf(participant.write(), votes->rows(i));
      TakeLock(part, participant, votes->rows(i), &set);
    } else {
      TakeLock(part, participant, votes->rows(i),
               participant.has_write() ? &participant.write() : nullptr);
    }
  }
  DropUnshownRows(part, votes);
}

void Voter::TakeLock(const TxnPart& part, const TxnParticipant& participant, const TxnRow& row,
                     const TxnOperation* write) {
  ScratchLock scratch;
  TxnLock& lock = scratch.get();
  TxnVotes* vote = lock.mutable_vote();
  vote->set_verdict(TxnVotes::VERDICT_YES);
  vote->set_version(version_);
  vote->set_expires(row.expires());
  if (IsShown(participant)) {
    TxnRow* kept = &(*vote->add_rows() = row);
    if (kept->value().size() > part.remembered_bytes_max()) {
      kept->clear_value();
      kept->set_value_omitted(true);
    }
  }
  if (!part.of_group()) Remember(participant.number(), *vote);
  lock.unsafe_arena_set_allocated_attempt(LendToLock(attempt_));
  lock.set_exclusive(participant.exclusive());
  lock.set_home(part.home());
  if (!participant.comparisons().empty()) lock.set_end(participant.comparisons(0).interval().end());
  if (write != nullptr) lock.unsafe_arena_set_allocated_write(LendToLock(*write));
  if (participant.number() == kPrimary)
    lock.unsafe_arena_set_allocated_outline(LendToLock(part.outline()));
  lock.set_member(participant.member());
  if (participant.has_request_id())
    lock.unsafe_arena_set_allocated_request_id(LendToLock(participant.request_id()));
  lock.set_fingerprint(participant.fingerprint());
  // [T-118] The attempt may commit, and show in other ranges, long before its resolve comes here.
  if (participant.exclusive() && scope_.read_sets != nullptr)
    scope_.read_sets->OnWrite(UserPart(participant.key()));
  WriteLock(LockRowKey(participant.key(), id_, participant.number()), lock, scope_.locks, edits_);
}

// A remembered yes without a lock counts as no. Its lock was resolved, so the primary is decided or
// can never commit, and the lock resolver's own result does not matter.
Outcome Voter::Check(const storage::v1::TxnCheck& check) {
  storage::v1::TxnCheckResult result;
  result.mutable_votes()->set_verdict(TxnVotes::VERDICT_YES);
  for (const TxnParticipant& participant : check.participants()) {
    TxnLock lock;
    if (!FindLock(participant.key(), participant.number(), &lock)) {
      if (Fence(participant.number()).verdict() == TxnVotes::VERDICT_CLOCKS_DIFFER)
        return RefuseUnfenced();
      result.mutable_votes()->set_verdict(TxnVotes::VERDICT_NO);
      continue;
    }
    JoinVotes(lock.vote(), result.mutable_votes());
    if (participant.number() != kPrimary) continue;
    *result.mutable_outline() = lock.outline();
    result.set_committed_at(lock.committed_at());
  }
  return AnswerWith(result);
}

Outcome Voter::Resolve(const storage::v1::TxnResolve& resolve) {
  std::optional<TxnOutcome> stands =
      resolve.home().empty() ? resolve.outcome() : DecideAtPrimary(resolve);
  if (!stands.has_value()) return RefuseUnfenced();
  ReleaseLocks(*stands);
  if (resolve.home().empty()) stands->clear_answers();
  return AnswerWith(*stands);
}

std::optional<TxnOutcome> Voter::DecideAtPrimary(const storage::v1::TxnResolve& resolve) {
  ScratchLock scratch;
  TxnLock& primary = scratch.get();
  if (!FindLock(resolve.home(), kPrimary, &primary)) {
    // Either the attempt was not committed, or all its locks were resolved before it was ended.
    const TxnVotes vote = Fence(kPrimary);
    if (vote.verdict() == TxnVotes::VERDICT_CLOCKS_DIFFER) return std::nullopt;
    TxnOutcome stands = vote.outcome();
    stands.set_unknown(!vote.has_outcome() && vote.verdict() != TxnVotes::VERDICT_NO);
    return stands;
  }
  if (primary.committed_at() != 0) {
    TxnOutcome stands = Recall(kPrimary).outcome();
    stands.set_committed_at(primary.committed_at());
    *stands.mutable_answers() = primary.answers();
    return stands;
  }
  const TxnOutcome& wanted = resolve.outcome();
  const bool commits = wanted.committed_at() != 0;
  // A coordinator that has missed a vote or this answer learns the outcome from the primary's vote.
  if (!commits || resolve.by_finisher()) {
    if (TxnVotes vote = Recall(kPrimary); vote.verdict() == TxnVotes::VERDICT_YES) {
      *vote.mutable_outcome() = wanted;
      Remember(kPrimary, commits ? vote : VoteOf(TxnVotes::VERDICT_NO));
    }
  }
  if (commits && primary.outline().has_request_id()) {
    SessionTable requests(scope_, version_, edits_);
    requests.DeferSaving();
    RememberAnswer(primary.outline().request_id(), primary.outline().fingerprint(), wanted.answer(),
                   &requests);
    requests.Save();
  }
  TxnOutcome stands;
  stands.set_committed_at(wanted.committed_at());
  *stands.mutable_answers() = wanted.answers();
  return stands;
}

void Voter::RememberAnswer(const type::v1::RequestId& id, uint32_t fingerprint,
                           absl::string_view answer, SessionTable* requests) {
  const absl::StatusOr<std::optional<Outcome>> earlier =
      FindAnswer(RequestIdOf(id), fingerprint, requests);
  status_.Update(earlier.status());
  if (earlier.ok() && !earlier->has_value())
    requests->Remember(id.sequence(), Operation::kCommit, answer, fingerprint);
}

void Voter::ReleaseLocks(const TxnOutcome& outcome) {
  if (scope_.locks == nullptr) return;
  std::list<Lock> locks = scope_.locks->Take(id_);
  // A replica that has loaded its table lists the locks in another order than one that has voted.
  locks.sort([is_group = outcome.answers_size() > 1](const Lock& a, const Lock& b) {
    return is_group ? SequenceOf(a) < SequenceOf(b) : a.row_key < b.row_key;
  });
  // The highest bit tells it from the ids of ranges, which name commits without locks [T-122].
  const uint64_t attempt = (api::SplitMix64(id_.client_id) + id_.first_sequence) | uint64_t{1}
                                                                                       << 63;
  RowWriter writer(scope_, version_, edits_, attempt);
  SessionTable requests(scope_, version_, edits_);
  requests.DeferSaving();
  for (Lock& lock : locks) {
    if (lock.kind == LockKind::kOutcome) {
      scope_.locks->Add(std::move(lock));
      continue;
    }
    ScratchLock scratch;
    TxnLock& row = scratch.get();
    if (outcome.committed_at() != 0) {
      status_.Update(ReadListedLock(lock, *edits_, &row));
      const auto member = static_cast<int>(row.member());
      const bool has_answer = member < outcome.answers_size();
      if (!has_answer && (member > 0 || row.has_request_id() || row.write().holds_answer()))
        status_.Update(absl::InternalError("[T-95] the outcome lacks the answer of a member"));
      const absl::string_view answer = has_answer ? outcome.answers(member) : absl::string_view();
      const uint64_t version = outcome.committed_at() + row.member();
      status_.Update(WriteRow(scope_, lock.key, row.write(), version, answer, &writer, edits_));
      if (row.has_request_id())
        RememberAnswer(row.request_id(), row.fingerprint(), answer, &requests);
    }
    if (!row.has_outline()) {
      edits_->Delete(std::move(lock.row_key));
      continue;
    }
    row.clear_write();
    row.mutable_outline()->clear_members();
    row.set_committed_at(outcome.committed_at());
    *row.mutable_answers() = outcome.answers();
    WriteLock(std::move(lock.row_key), row, scope_.locks, edits_);
  }
  requests.Save();
}

void Voter::End() {
  if (scope_.locks == nullptr) return;
  for (Lock& lock : scope_.locks->Take(id_)) {
    if (lock.kind == LockKind::kOutcome) {
      edits_->Delete(std::move(lock.row_key));
    } else {
      scope_.locks->Add(std::move(lock));
    }
  }
}

}  // namespace rasputin::kv
