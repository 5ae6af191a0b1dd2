// Keeps the callers of the entries that a replica has proposed, and answers each of them once.
//
// The proposer adds them, and the applier says which entry was committed in their place [H-17]. The
// class is not thread-safe.

#ifndef RASPUTIN_RANGE_REPLICA_PROPOSALS_H_
#define RASPUTIN_RANGE_REPLICA_PROPOSALS_H_

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "consensus/core/message.h"
#include "kv/format/command.h"
#include "kv/format/outcome.h"
#include "range/replica/freeze_waits.h"
#include "range/replica/lock_waits.h"
#include "range/replica/pending_request.h"
#include "range/replica/replica_state.h"
#include "range/types/request.h"

namespace rasputin::range {

class Proposals {
 public:
  // Callers who must wait further after their entry go to `locks` or `freezes`. All arguments must
  // outlive the object.
  Proposals(ReplicaState* state, LockWaits* locks, FreezeWaits* freezes)
      : state_(state), locks_(locks), freezes_(freezes) {}

  // Those whose entries the new one replaces in the log are told that their outcome is unknown.
  void Add(const Proposal& proposal, std::vector<Answer>* answers);
  // Takes the caller of a change of members whose first entry is at `position`. There is one at a
  // time.
  void AddChange(const consensus::LogPosition& position, Completion* completion);

  // Returns the open proposal with the highest index, or null.
  const Proposal* last() const { return head_ < proposals_.size() ? &proposals_.back() : nullptr; }
  bool HasChange() const { return change_.has_value(); }
  bool HasMergeStep() const;
  bool Contains(const consensus::Entry& entry, const kv::Command& command) const;

  // Tells the callers whose entries are committed and durable here that only applying is left.
  void ReportApplicable(consensus::Instant now);
  // Answers the proposal at `index` before it is applied [C-15]. Its second answer is discarded.
  void AckLeaderOnly(consensus::Index index, std::string body, std::vector<Answer>* answers);
  // Answers the proposals at or before the applied entry. `command` is null if the entry is no
  // command, and `outcome` is null if the command was of another generation.
  void AnswerUpTo(const consensus::Entry& entry, const kv::Command* command,
                  const kv::Outcome* outcome, std::vector<Answer>* answers);
  // `joint` says whether the applied configuration is joint. It is nullopt for other entries.
  void AnswerChange(const consensus::Entry& entry, std::optional<bool> joint,
                    std::vector<Answer>* answers);

  // Abandons the proposals that are still open `timeout` after the leadership ended, or at once if
  // it ended because the store was cut off.
  void Expire(const ClockReading& now, consensus::Duration timeout, std::vector<Answer>* answers);
  // Returns when Expire has work. It has none at a leader, or if nobody waits.
  std::optional<consensus::Instant> Expiry(consensus::Duration timeout) const;
  // Answers kOutcomeUnknown to all.
  void Abandon(std::vector<Answer>* answers);
  // Answers all callers of commands with `response`.
  void AnswerCommands(const Response& response, std::vector<Answer>* answers);

 private:
  struct PendingChange {
    consensus::Term term;
    consensus::Index index;  // The change's first entry has this index.
    Completion* completion = nullptr;
    bool begun = false;  // The first entry was applied: it will be completed, by whoever leads.
  };

  bool empty() const { return head_ == proposals_.size() && !change_.has_value(); }
  bool IsProposalOf(const Proposal& proposal, const consensus::Entry& entry,
                    const kv::Command& command) const;

  ReplicaState* const state_;
  LockWaits* const locks_;
  FreezeWaits* const freezes_;

  std::vector<Proposal> proposals_;  // They are sorted by index.
  size_t head_ = 0;                  // The proposals before this one are answered.
  consensus::Index reported_;        // ReportApplicable has got this far.
  std::optional<PendingChange> change_;
  std::optional<consensus::Instant> leadership_ended_;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_REPLICA_PROPOSALS_H_
