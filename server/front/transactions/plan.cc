// See plan.h.

#include "server/front/transactions/plan.h"

#include <glog/logging.h>

#include <algorithm>
#include <deque>
#include <map>
#include <utility>

#include "absl/strings/string_view.h"
#include "api/route/full_key.h"
#include "kv/range_state/session_table.h"
#include "kv/txn/answer.h"

namespace rasputin::server {
namespace {

using storage::v1::Transaction;
using storage::v1::TxnComparison;
using storage::v1::TxnOperation;
using storage::v1::TxnParticipant;

// The primary's lock lists the bounds of all pieces of intervals.
constexpr size_t kBoundBytesMax = 3 << 20;

const std::string& EndOf(const TxnParticipant& participant) {
  const auto& comparisons = participant.comparisons();
  return (comparisons.empty() ? TxnComparison::default_instance() : comparisons[0])
      .interval()
      .end();
}

class Planner {
 public:
  explicit Planner(const api::Router& router) : router_(router) {}

  Plan Make(absl::Span<const PlannedCommit> commits) {
    is_group_ = commits.size() > 1;
    for (const PlannedCommit& commit : commits) {
      outline_ = is_group_ ? plan_.outline.add_members() : &plan_.outline;
      by_key_.clear();
      AddCommit(commit);
      CHECK(plan_.writes || !is_group_) << "[T-95]";
      ++member_;
    }
    if (ready()) Divide(commits.front().transaction->turn());
    if (ready()) ShareBytes();
    if (ready() && plan_.writes && !is_group_)
      CHECK(plan_.outline.keys(0) == *PrimaryOf(*commits.front().transaction)) << "[T-11]";
    return std::move(plan_);
  }

 private:
  bool ready() const { return plan_.state == Plan::State::kReady; }

  void AddCommit(const PlannedCommit& commit) {
    const Transaction& transaction = *commit.transaction;
    const Branch& branch = *commit.branch;
    const auto& operations = branch.failed ? transaction.otherwise() : transaction.operations();
    plan_.writes = Writes(transaction, branch);
    // The first participant is the primary. Without writes any key will do, but no interval.
    if (commit.anchor != nullptr) At(*commit.anchor);
    if (plan_.writes) AddPrimary(commit);
    if (branch.failed.has_value()) {
      outline_->set_otherwise(true);
      outline_->set_failed_comparison(branch.failed->position());
      Compare(*branch.failed, branch.failed->position(), /*negated=*/true);
    } else {
      uint32_t position = 0;
      for (const auto& comparison : transaction.comparisons())
        Compare(comparison, position++, /*negated=*/false);
    }
    if (branch.comparisons_only) return;
    for (const TxnOperation& operation : operations) Operate(operation);
  }

  void AddPrimary(const PlannedCommit& commit) {
    TxnParticipant* primary = At(*PrimaryOf(*commit.transaction));
    primary->set_exclusive(true);
    if (!commit.id.has_value()) return;
    type::v1::RequestId* id =
        is_group_ ? primary->mutable_request_id() : outline_->mutable_request_id();
    id->set_client_id(commit.id->client_id);
    id->set_sequence(commit.id->sequence);
    id->set_acked_below(commit.id->acked_below);
    id->set_issued_at_ms(commit.id->issued_at_ms);
    const uint32_t fingerprint = commit.transaction->fingerprint();
    is_group_ ? primary->set_fingerprint(fingerprint) : outline_->set_fingerprint(fingerprint);
  }

  const type::v1::RangeDescriptor* Locate(const std::string& key) {
    const type::v1::RangeDescriptor* range = router_.Locate(key);
    if (range != nullptr) return range;
    plan_.state = Plan::State::kNeedsRoute;
    plan_.unrouted = key;
    return nullptr;
  }

  TxnParticipant* Add(const std::string& key) {
    TxnParticipant& added = participants_.emplace_back();
    added.set_number(static_cast<uint32_t>(participants_.size() - 1));
    added.set_key(key);
    added.set_member(member_);
    return &added;
  }

  // `key` must outlive the planner.
  TxnParticipant* At(const std::string& key) {
    TxnParticipant*& participant = by_key_[key];
    if (participant == nullptr) participant = Add(key);
    return participant;
  }

  void Compare(const TxnComparison& comparison, uint32_t position, bool negated) {
    if (comparison.has_interval()) return CompareInterval(comparison, position, negated);
    TxnComparison* copy = &(*At(comparison.key())->add_comparisons() = comparison);
    copy->clear_key();
    copy->set_position(position);
    copy->set_negated(negated);
  }

  void CompareInterval(const TxnComparison& comparison, uint32_t position, bool negated) {
    if (participants_.empty()) At(comparison.key());
    const storage::v1::TxnInterval& whole = comparison.interval();
    int row = 0;
    for (std::string start = comparison.key(); ready() && start < whole.end();) {
      const type::v1::RangeDescriptor* range = Locate(start);
      if (range == nullptr) return;
      const bool is_last = range->end_key().empty() || whole.end() <= range->end_key();
      const std::string& end = is_last ? whole.end() : range->end_key();
      TxnComparison* piece = Add(start)->add_comparisons();
      piece->set_position(position);
      piece->set_negated(negated);
      piece->mutable_interval()->set_end(end);
      piece->mutable_interval()->set_without_waiters(whole.without_waiters());
      for (; row < whole.keys_size() && (is_last || whole.keys(row) < api::UserKeyOf(end)); ++row) {
        piece->mutable_interval()->add_keys(whole.keys(row));
        piece->mutable_interval()->add_versions(whole.versions(row));
      }
      bound_bytes_ += start.size() + end.size();
      if (participants_.size() > kParticipantsMax || bound_bytes_ > kBoundBytesMax) {
        plan_.state = Plan::State::kTooWide;
      }
      if (negated && !is_last) plan_.state = Plan::State::kFailedDivided;
      start = end;
    }
  }

  void Operate(const TxnOperation& operation) {
    TxnParticipant* participant = At(operation.key());
    if (operation.kind() == TxnOperation::KIND_GUARD) participant->add_guards(operation.version());
    if (kv::Writes(operation)) {
      participant->set_exclusive(true);
      *participant->mutable_write() = operation;
      participant->mutable_write()->clear_key();
    }
    if (operation.holds_answer()) outline_->set_carries_answer(true);
    if (!kv::HasResult(operation)) return;
    outline_->add_result_kinds(operation.kind());
    outline_->add_result_participants(participant->number());
    if (operation.kind() == TxnOperation::KIND_DELETE) ++deletes_;
    if (operation.kind() != TxnOperation::KIND_GET) return;
    participant->set_gets(participant->gets() + 1);
    ++gets_;
  }

  void Divide(uint64_t ticket) {
    // A stale route may span collections, but no range does.
    std::map<std::pair<uint64_t, absl::string_view>, Plan::Part> parts;
    for (TxnParticipant& participant : participants_) {
      const type::v1::RangeDescriptor* range = Locate(participant.key());
      if (range == nullptr) return;
      plan_.outline.add_keys(participant.key());
      plan_.outline.add_ends(EndOf(participant));
      Plan::Part& part = parts[{api::CollectionOf(participant.key()), range->start_key()}];
      part.extent.Add(participant.key(), EndOf(participant));
      part.has_primary |= participant.number() == 0;
      part.has_gets |= participant.gets() > 0;
      part.body.set_of_group(is_group_);
      part.body.set_turn(ticket);
      *part.body.add_participants() = std::move(participant);
    }
    plan_.parts.reserve(parts.size());
    for (auto& [start, part] : parts) plan_.parts.push_back(std::move(part));
  }

  // Ranges that are asked at once get shares, so that their answers stay within the limit together.
  void ShareBytes() {
    for (Plan::Part& part : plan_.parts) {
      if (is_group_) {  // A member with a longer value gets an attempt of its own.
        part.body.set_get_bytes_max(kv::kTxnGetBytesMax);
        part.body.set_deleted_bytes_max(kv::kRememberedValueBytesMax);
        part.body.set_remembered_bytes_max(kv::kRememberedValueBytesMax);
        continue;
      }
      uint64_t gets = 0;
      for (const TxnParticipant& participant : part.body.participants()) gets += participant.gets();
      part.body.set_get_bytes_max(gets == 0 ? 0 : kv::kTxnGetBytesMax * gets / gets_);
      part.body.set_deleted_bytes_max(kv::FirstAnswerLimits(gets_, deletes_).deleted_bytes_max);
      part.body.set_remembered_bytes_max(kv::RememberedLimits(gets_, deletes_).get_bytes_max);
    }
  }

  const api::Router& router_;
  Plan plan_;
  bool is_group_ = false;
  uint32_t member_ = 0;
  storage::v1::TxnOutline* outline_ = nullptr;  // It is that of the present member.
  std::deque<TxnParticipant> participants_;
  std::map<absl::string_view, TxnParticipant*> by_key_;  // It leaves intervals out.
  uint64_t gets_ = 0;
  uint64_t deletes_ = 0;
  size_t bound_bytes_ = 0;
};

}  // namespace

void KeyExtent::Add(const std::string& key, const std::string& interval_end) {
  if (first_key.empty() || key < first_key) first_key = key;
  if (key > last_key) last_key = key;
  if (interval_end > end) end = interval_end;
}

bool KeyExtent::FitsInto(const type::v1::RangeDescriptor& range) const {
  return range.start_key() <= first_key &&
         (range.end_key().empty() || (last_key < range.end_key() && end <= range.end_key()));
}

KeyExtent ExtentOf(const Transaction& transaction) {
  KeyExtent extent;
  for (const auto& comparison : transaction.comparisons())
    extent.Add(comparison.key(), comparison.interval().end());
  for (const auto& operation : transaction.operations()) extent.Add(operation.key(), "");
  for (const auto& operation : transaction.otherwise()) extent.Add(operation.key(), "");
  return extent;
}

// Hidden writes come last, because the repeat of a request may get other ones.
const std::string* PrimaryOf(const Transaction& transaction) {
  const auto rank = [](const TxnOperation& operation) {
    return std::pair<bool, absl::string_view>(operation.hidden(), operation.key());
  };
  const TxnOperation* primary = nullptr;
  for (const auto* branch : {&transaction.operations(), &transaction.otherwise()}) {
    for (const TxnOperation& operation : *branch) {
      if (kv::Writes(operation) && (primary == nullptr || rank(operation) < rank(*primary)))
        primary = &operation;
    }
  }
  return primary == nullptr ? nullptr : &primary->key();
}

std::optional<TxnComparison> FindBlockedPlace(const Transaction& transaction, int comparisons,
                                              const absl::Cord& blocked) {
  TxnComparison place;
  if (!place.ParseFromString(std::string(blocked)) || place.key().empty()) return std::nullopt;
  for (int i = 0; i < comparisons; ++i) {
    const TxnComparison& own = transaction.comparisons(i);
    if (own.has_interval() != place.has_interval()) continue;
    if (!own.has_interval() && own.key() == place.key()) return place;
    // A range knows only its piece of an interval, whose bounds are not the client's keys.
    if (own.has_interval() && own.key() <= place.key() &&
        place.interval().end() <= own.interval().end()) {
      place.set_key(own.key());
      place.mutable_interval()->set_end(own.interval().end());
      return place;
    }
  }
  if (place.has_interval()) return std::nullopt;
  for (const auto* branch : {&transaction.operations(), &transaction.otherwise()}) {
    for (const TxnOperation& operation : *branch) {
      if (kv::HasResult(operation) && operation.key() == place.key()) return place;
    }
  }
  return std::nullopt;
}

bool Writes(const Transaction& transaction, const Branch& branch) {
  const auto& operations = branch.failed ? transaction.otherwise() : transaction.operations();
  return !branch.comparisons_only && std::any_of(operations.begin(), operations.end(), kv::Writes);
}

TxnComparison Plan::FailedComparison(const storage::v1::TxnVotes& votes) const {
  TxnComparison failed;
  for (const Part& part : parts) {
    for (const TxnParticipant& participant : part.body.participants()) {
      if (participant.number() != votes.failed_participant()) continue;
      for (const TxnComparison& comparison : participant.comparisons()) {
        if (comparison.position() == votes.failed_comparison()) failed = comparison;
      }
      failed.set_key(participant.key());
    }
  }
  return failed;
}

Plan MakePlan(absl::Span<const PlannedCommit> commits, const api::Router& router) {
  return Planner(router).Make(commits);
}

}  // namespace rasputin::server
