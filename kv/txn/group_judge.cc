// See group_judge.h.

#include "kv/txn/group_judge.h"

#include <glog/logging.h>

#include <optional>
#include <string>

#include "kv/log/log_commands.h"
#include "kv/txn/answer.h"
#include "kv/txn/commit.h"
#include "kv/txn/computed_writes.h"

namespace rasputin::kv {

using storage::v1::TxnComparison;
using storage::v1::TxnOperation;
using storage::v1::TxnPart;
using storage::v1::TxnRow;
using storage::v1::TxnVotes;

namespace {

bool RefusePlace(TxnVotes* objection) {
  objection->set_verdict(TxnVotes::VERDICT_NOT_IN_GROUP);
  return false;
}

}  // namespace

bool MayFollowWrite(TxnOperation::Kind kind, const TxnOperation& earlier) {
  if (kind == TxnOperation::KIND_APPEND || earlier.kind() == TxnOperation::KIND_APPEND)
    return kind == earlier.kind();
  return !earlier.holds_answer() &&
         (kind == TxnOperation::KIND_SET || kind == TxnOperation::KIND_ADD);
}

GroupJudge::GroupJudge(const RangeScope& scope, uint64_t version, IndexedBatch* edits)
    : version_(version), judge_(scope, version, *edits), requests_(scope, version, edits) {
  requests_.DeferSaving();
}

TxnVotes GroupJudge::Inspect(const TxnPart& part) {
  CHECK(writes_.empty() && part.of_group());
  TxnVotes votes;
  votes.set_version(version_);
  written_.reserve(part.participants_size());
  TxnVotes objection;
  for (const Participant& participant : part.participants()) {
    // A member's primary comes first, so an earlier answer outranks its other objections.
    if (!votes.objections().empty() &&
        votes.objections().rbegin()->member() == participant.member())
      continue;
    TxnRow* seen = votes.add_rows();
    seen->set_participant(participant.number());
    writes_.push_back(participant.has_write() ? &participant.write() : nullptr);
    const auto earlier = written_.find(participant.key());
    if (!IsNewRequest(participant, &objection) ||
        !(earlier == written_.end()
              ? JudgeByRow(part, participant, seen, &objection)
              : JudgeByWrite(earlier->second, participant, seen, &objection))) {
      objection.set_member(participant.member());
      *votes.add_objections() = std::exchange(objection, {});
      continue;
    }
    votes.set_expires(EarlierExpiry(votes.expires(), seen->expires()));
    if (!participant.has_write()) continue;
    const TxnOperation& write = participant.write();
    const bool appends = write.kind() == TxnOperation::KIND_APPEND;
    written_[participant.key()] = {writes_.back(), participant.member(),
                                   appends ? seen->number() + CountLogRecords(write.value()) : 0};
  }
  requests_.Save();
  votes.set_verdict(votes.objections().empty() ? TxnVotes::VERDICT_YES : TxnVotes::VERDICT_NO);
  if (!votes.objections().empty()) votes.clear_rows();
  return votes;
}

bool GroupJudge::IsNewRequest(const Participant& primary, TxnVotes* objection) {
  if (!primary.has_request_id()) return true;
  const RequestId id = RequestIdOf(primary.request_id());
  const absl::StatusOr<std::optional<Outcome>> earlier =
      FindAnswer(id, primary.fingerprint(), &requests_);
  status_.Update(earlier.status());
  if (!earlier.ok()) return RefusePlace(objection);
  if (!earlier->has_value())
    return ids_.emplace(id.client_id, id.sequence).second || RefusePlace(objection);
  if ((*earlier)->code != OutcomeCode::kOk) return RefusePlace(objection);
  objection->set_verdict(TxnVotes::VERDICT_ANSWERED);
  objection->mutable_outcome()->set_answer(std::string((*earlier)->response));
  return false;
}

// Only a failed comparison is certain whatever the member's other ranges would say.
bool GroupJudge::JudgeByRow(const TxnPart& part, const Participant& participant, TxnRow* seen,
                            TxnVotes* objection) {
  for (const TxnComparison& comparison : participant.comparisons()) {
    if (comparison.has_interval()) return RefusePlace(objection);
  }
  Judge::Findings findings;
  judge_.InspectOne(part, participant, seen, &findings);
  if (findings.failed != nullptr) {
    objection->set_verdict(TxnVotes::VERDICT_COMPARISON_FAILED);
    objection->set_version(version_);
    objection->set_failed_participant(participant.number());
    objection->set_failed_comparison(findings.failed->position());
    return false;
  }
  const bool shows_value =
      participant.gets() > 0 || participant.write().kind() == TxnOperation::KIND_DELETE;
  const bool is_long = seen->value_omitted() || seen->value().size() > kRememberedValueBytesMax;
  if (!findings.guards_hold || !findings.can_add || (shows_value && is_long))
    return RefusePlace(objection);
  if (KeepsLife(participant.write()))
    writes_.back() = &computed_.emplace_back(PlainSetOf(participant.write(), *seen));
  return true;
}

bool GroupJudge::JudgeByWrite(const Earlier& earlier, const Participant& participant, TxnRow* seen,
                              TxnVotes* objection) {
  const TxnOperation& before = *earlier.write;
  const TxnOperation& write = participant.write();
  const bool exists = before.kind() != TxnOperation::KIND_DELETE;
  if (participant.gets() > 0 || !participant.guards().empty() ||
      (participant.has_write() && !MayFollowWrite(write.kind(), before))) {
    return RefusePlace(objection);
  }
  for (const TxnComparison& comparison : participant.comparisons()) {
    const std::optional<bool> holds = HoldsAfter(comparison, before);
    if (holds != !comparison.negated()) return RefusePlace(objection);
  }
  if (write.kind() == TxnOperation::KIND_APPEND) seen->set_number(earlier.next_offset);
  if (!KeepsLife(write)) return true;
  if (write.kind() == TxnOperation::KIND_ADD) {
    const std::optional<int64_t> sum =
        exists ? SumOf(before.value(), write.amount()) : write.amount();
    if (!sum.has_value()) return RefusePlace(objection);
    seen->set_number(*sum);
  }
  TxnOperation& set = computed_.emplace_back(PlainSetOf(write, *seen));
  writes_.back() = &set;
  if (!exists) return true;
  set.set_expires(before.expires());
  set.set_lease_id(before.lease_id());
  set.set_expires_after_ms(before.expires_after_ms());
  if (before.expires_after_ms() != 0)
    set.set_dated_back(before.dated_back() + participant.member() - earlier.member);
  return true;
}

}  // namespace rasputin::kv
