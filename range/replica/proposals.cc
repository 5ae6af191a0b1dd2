// See proposals.h.

#include "range/replica/proposals.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>

#include "range/replica/refusals.h"
#include "range/types/merge.h"

namespace rasputin::range {
namespace {

Response OutcomeUnknown() {
  return Refuse(Outcome::kOutcomeUnknown,
                "the leader lost its leadership before the write was committed: it may or may not "
                "take effect; read, or repeat it with a request id");
}

// Takes the second answer to a command whose caller has had the leader-only acknowledgement.
class Answered final : public Completion {
 public:
  void Done(Response /*response*/) override {}
};
Answered answered;

// Nobody could then tell the outcomes. That is not so if the store itself has only stalled.
bool HasLostAllPeers(const ClockReading& now, const ReplicaState& state) {
  const consensus::LeaseView& leases = *state.context->leases;
  for (const auto& member : state.descriptor.replicas()) {
    const StoreId store(member.store_id());
    if (store == state.context->store) continue;
    if (!leases.HeldSupportFrom(store).until.EndedForHolder(now)) return false;
  }
  return state.descriptor.replicas_size() > 2 && leases.MayVote(now);
}

}  // namespace

void Proposals::Add(const Proposal& proposal, std::vector<Answer>* answers) {
  CHECK(proposal.index > state_->applied()) << "range " << state_->range();
  leadership_ended_.reset();
  // Our proposals from an earlier term at or after this index are no longer in this log. They may
  // still commit, if a member that holds them is elected before this term commits anything.
  while (last() != nullptr && last()->index >= proposal.index) {
    CHECK(last()->term < proposal.term) << "[H-17] a leader never replaces its own entries";
    answers->push_back({last()->completion, OutcomeUnknown()});
    proposals_.pop_back();
  }
  proposals_.push_back(proposal);
}

void Proposals::AddChange(const consensus::LogPosition& position, Completion* completion) {
  CHECK(!change_.has_value()) << "[H-14] range " << state_->range() << " has a change under way";
  leadership_ended_.reset();
  change_ = PendingChange{position.term, position.index, completion};
}

bool Proposals::HasMergeStep() const {
  return std::any_of(proposals_.begin() + static_cast<ptrdiff_t>(head_), proposals_.end(),
                     [](const Proposal& proposal) { return IsMergeStep(proposal.operation); });
}

// Compares term, index and origin [H-17], because another leader's entry may have the same index.
bool Proposals::IsProposalOf(const Proposal& proposal, const consensus::Entry& entry,
                             const kv::Command& command) const {
  return proposal.index == entry.index && proposal.term == entry.term &&
         command.origin == state_->context->store.value() &&
         command.origin_sequence == proposal.origin_sequence;
}

bool Proposals::Contains(const consensus::Entry& entry, const kv::Command& command) const {
  return std::any_of(
      proposals_.begin() + static_cast<ptrdiff_t>(head_), proposals_.end(),
      [&](const Proposal& proposal) { return IsProposalOf(proposal, entry, command); });
}

void Proposals::ReportApplicable(consensus::Instant now) {
  if (last() == nullptr || !state_->group->HasApplicable()) return;
  const consensus::Index applicable =
      std::min(state_->group->core().commit_index(), state_->group->DurableIndex());
  auto next =
      std::partition_point(proposals_.begin() + static_cast<ptrdiff_t>(head_), proposals_.end(),
                           [this](const Proposal& one) { return one.index <= reported_; });
  for (; next != proposals_.end() && next->index <= applicable; ++next) {
    next->completion->OnPhase(now, Phase::kApplying);
  }
  reported_ = applicable;
}

void Proposals::AckLeaderOnly(consensus::Index index, std::string body,
                              std::vector<Answer>* answers) {
  const auto proposal =
      std::partition_point(proposals_.begin() + static_cast<ptrdiff_t>(head_), proposals_.end(),
                           [&](const Proposal& one) { return one.index < index; });
  CHECK(proposal != proposals_.end() && proposal->index == index) << "range " << state_->range();
  CHECK(proposal->completion != &answered) << "[C-15] a write is answered once";
  Response response;
  response.body = std::move(body);
  answers->push_back({std::exchange(proposal->completion, &answered), std::move(response)});
}

void Proposals::AnswerUpTo(const consensus::Entry& entry, const kv::Command* command,
                           const kv::Outcome* outcome, std::vector<Answer>* answers) {
  while (head_ < proposals_.size() && proposals_[head_].index <= entry.index) {
    const Proposal& proposal = proposals_[head_++];
    Response response;
    if (command == nullptr || !IsProposalOf(proposal, entry, *command)) {
      response = state_->NotLeader();
    } else if (outcome == nullptr) {
      response = state_->Mismatch();
    } else if (state_->scope().locks != nullptr &&
               locks_->WaitAfterApplying(proposal, *command, *outcome, answers)) {
      continue;
    } else if (proposal.operation == kv::Operation::kFreeze &&
               outcome->code == kv::OutcomeCode::kOk) {
      freezes_->Add(proposal.until, proposal.completion);
      continue;
    } else {
      response = ToResponse(*outcome);
      const consensus::Duration latency = state_->context->turn_began - proposal.arrived;
      const uint64_t bytes = proposal.request_bytes + response.body.size();
      state_->context->loads->OnAnswer(proposal.operation, latency, bytes, &state_->load);
    }
    answers->push_back({proposal.completion, std::move(response)});
  }
  // Under steady load somebody always waits, so the answered ones cannot stay until nobody does.
  if (head_ * 2 >= proposals_.size()) {
    proposals_.erase(proposals_.begin(), proposals_.begin() + static_cast<ptrdiff_t>(head_));
    head_ = 0;
  }
}

void Proposals::AnswerChange(const consensus::Entry& entry, std::optional<bool> joint,
                             std::vector<Answer>* answers) {
  if (!change_.has_value()) return;
  if (!change_->begun) {
    if (entry.index < change_->index) return;
    change_->begun =
        joint.has_value() && entry.index == change_->index && entry.term == change_->term;
    if (!change_->begun) {
      answers->push_back({change_->completion, state_->NotLeader()});
      change_.reset();
      return;
    }
  }
  if (joint.value_or(true)) return;
  Response response;
  response.descriptors.push_back(state_->descriptor);
  answers->push_back({change_->completion, std::move(response)});
  change_.reset();
}

void Proposals::Expire(const ClockReading& now, consensus::Duration timeout,
                       std::vector<Answer>* answers) {
  if (empty()) return;
  if (state_->Leads()) {
    leadership_ended_.reset();
    return;
  }
  if (!leadership_ended_.has_value()) {
    leadership_ended_ = now.boot;
    if (HasLostAllPeers(now, *state_)) return Abandon(answers);
  }
  if (now.boot < *leadership_ended_ + timeout) return;
  Abandon(answers);
}

std::optional<consensus::Instant> Proposals::Expiry(consensus::Duration timeout) const {
  if (empty() || state_->Leads()) return std::nullopt;
  return leadership_ended_.has_value() ? *leadership_ended_ + timeout : consensus::Instant::min();
}

void Proposals::Abandon(std::vector<Answer>* answers) {
  AnswerCommands(OutcomeUnknown(), answers);
  if (change_.has_value()) answers->push_back({change_->completion, OutcomeUnknown()});
  change_.reset();
}

void Proposals::AnswerCommands(const Response& response, std::vector<Answer>* answers) {
  for (; head_ < proposals_.size(); ++head_) {
    answers->push_back({proposals_[head_].completion, response});
  }
  proposals_.clear();
  head_ = 0;
}

}  // namespace rasputin::range
