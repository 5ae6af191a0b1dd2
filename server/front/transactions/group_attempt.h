// Makes one attempt for one or more ballots, and tells each what that means for it [T-95].
//
// It is not responsible for choosing the members (commit_queue.h), and is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_TRANSACTIONS_GROUP_ATTEMPT_H_
#define RASPUTIN_SERVER_FRONT_TRANSACTIONS_GROUP_ATTEMPT_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "server/front/transactions/attempt.h"
#include "server/front/transactions/ballot.h"

namespace rasputin::server {

// Its task takes the three steps of a VotedAttempt, and must not be cancelled.
class GroupAttempt {
 public:
  using Members = std::vector<std::shared_ptr<Ballot>>;

  // Several members must all have a key in each of the `common` ranges.
  GroupAttempt(const FrontOptions* options, StorePort* store, FrontCounters* counters,
               api::Router* router, Scheduler* scheduler, Dispatcher* dispatcher,
               Resolver* resolver, AttemptNumbers* numbers, CommitGate* gate, RangeIds common)
      : options_(options),
        store_(store),
        counters_(counters),
        router_(router),
        scheduler_(scheduler),
        dispatcher_(dispatcher),
        resolver_(resolver),
        numbers_(numbers),
        gate_(gate),
        common_(std::move(common)) {}

  // Answers the members, of which there is at least one. Only those stay in the list that can try
  // again without the ones that have made the attempt fail. With `expects_locks`, other nodes are
  // likely to hold their keys. Returns how the attempt as a whole has ended.
  Task<AttemptResult::Kind> Decide(Members* members, bool expects_locks);
  // See VotedAttempt. The first also answers the members that have had to wait for the primary.
  Task<bool> CommitAtPrimary();
  Task<> CleanUp();

 private:
  Instant DeadlineFor(const Members& members) const;
  // Returns a key of the member in a common range, or null.
  const std::string* AnchorOf(const Ballot& member) const;
  Plan PlanFor(const Members& members) const;
  VoteOrder OrderFor(const Members& members, const Plan& plan, bool expects_locks) const;
  // Collects the votes, while the members hold their places at the gate.
  Task<AttemptResult> Vote(const Members* members, Plan* plan, VoteOrder::Kind order);
  // `common` describes the whole attempt.
  void AnswerCommitted(const Members& members, const Voted& common);
  // Returns the members that it has not answered.
  static Members AnswerFailed(const Members& members, const Voted& common);

  const FrontOptions* const options_;
  StorePort* const store_;
  FrontCounters* const counters_;
  api::Router* const router_;
  Scheduler* const scheduler_;
  Dispatcher* const dispatcher_;
  Resolver* const resolver_;
  AttemptNumbers* const numbers_;
  CommitGate* const gate_;
  const RangeIds common_;
  std::vector<std::pair<std::shared_ptr<Ballot>, std::string>> held_answers_;
  std::optional<VotedAttempt> attempt_;  // There is none if no plan could be made.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_TRANSACTIONS_GROUP_ATTEMPT_H_
