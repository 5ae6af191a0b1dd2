// Makes one attempt for one or more ballots, and tells each what that means for it [T-95].
//
// It is not responsible for choosing the members (commit_queue.h), and is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_TRANSACTIONS_GROUP_ATTEMPT_H_
#define RASPUTIN_SERVER_FRONT_TRANSACTIONS_GROUP_ATTEMPT_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "server/front/routing/front_part.h"
#include "server/front/transactions/attempt.h"
#include "server/front/transactions/ballot.h"

namespace rasputin::server {

// Its task takes the three steps of a VotedAttempt, and must not be cancelled.
class GroupAttempt : public FrontContext {
 public:
  using Members = std::vector<std::shared_ptr<Ballot>>;

  GroupAttempt(const FrontContext& context, Resolver* resolver, AttemptNumbers* numbers)
      : FrontContext(context), resolver_(resolver), numbers_(numbers) {}

  // Answers all members, of which there is at least one. With `expects_locks`, other nodes are
  // likely to hold their keys. Returns how the attempt as a whole has ended.
  Task<AttemptResult::Kind> Decide(Members members, bool expects_locks);
  // See VotedAttempt.
  Task<bool> CommitAtHome();
  Task<> CleanUp();

 private:
  Plan PlanFor(const Members& members) const;
  VoteOrder OrderFor(const Members& members, const Plan& plan, bool expects_locks) const;
  // `common` describes the whole attempt.
  static void AnswerCommitted(const Members& members, const Voted& common);
  static void AnswerFailed(const Members& members, const Voted& common);

  Resolver* const resolver_;
  AttemptNumbers* const numbers_;
  std::optional<VotedAttempt> attempt_;  // There is none if no plan could be made.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_TRANSACTIONS_GROUP_ATTEMPT_H_
