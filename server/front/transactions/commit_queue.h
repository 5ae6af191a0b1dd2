// Orders the attempts of this node, and joins them into groups [T-95].
//
// A ballot goes behind the latest group that writes one of its keys, or into that group if it has
// not begun. Ballots that need not wait share a group if they come in one iteration and name the
// same ranges. A group waits only for earlier groups, and holds no lock meanwhile. All this only
// saves work, because the ranges judge each member. It also times the resolves [T-120]. The class
// is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_TRANSACTIONS_COMMIT_QUEUE_H_
#define RASPUTIN_SERVER_FRONT_TRANSACTIONS_COMMIT_QUEUE_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "rasputin/storage/v1/txn.pb.h"
#include "server/front/transactions/ballot.h"
#include "server/front/transactions/group_attempt.h"

namespace rasputin::server {

class CommitQueue {
 public:
  using NewAttempt = std::function<std::unique_ptr<GroupAttempt>(const RangeIds& common)>;

  // The attempts run in `tasks`. All pointers must outlive the queue.
  CommitQueue(const FrontOptions* options, api::Router* router, TaskGroup* tasks,
              NewAttempt new_attempt)
      : options_(options),
        router_(router),
        scheduler_(tasks->scheduler()),
        tasks_(tasks),
        new_attempt_(std::move(new_attempt)) {}

  // Returns true if the ballot has to wait for others. Only a task may call this.
  bool Enter(std::shared_ptr<Ballot> ballot);

 private:
  struct Group;
  struct Demand;
  // The latest write of a key. The group keeps the ballot, and that keeps the write.
  struct LastWrite {
    Group* group = nullptr;
    const Ballot* ballot = nullptr;
    const storage::v1::TxnOperation* write = nullptr;
  };

  Demand DemandOf(const Ballot& ballot) const;
  // Notes a key of the ballot in `demand`. Returns its last write, or null.
  const LastWrite* NoteKey(const Ballot& ballot, const std::string& key, Demand* demand) const;
  // Returns a group that has room for the demand, if necessary a new one.
  Group* GroupFor(const Demand& demand);
  Task<> Run(std::unique_ptr<Group> group);
  // [T-120] Waits a short time for the next ballot, and returns whether one has come. It returns
  // false at once if anybody waits for the group.
  Task<bool> AwaitNextBallot(const Group* group);
  void NoteResult(AttemptResult::Kind kind, Duration took, Group* group);
  // Ends the time in which ballots may join, and returns those that take part.
  GroupAttempt::Members Close(Group* group);
  // Lets those go on that wait for the group.
  void Release(Group* group);

  const FrontOptions* const options_;
  api::Router* const router_;
  Scheduler* const scheduler_;
  TaskGroup* const tasks_;
  const NewAttempt new_attempt_;
  uint64_t last_group_ = 0;
  Condition entered_{scheduler_};
  // A ballot that enters before this instant follows the last commit closely.
  Instant follows_until_ = Instant::min();
  // Ballots without a common key share a group up to this size. One of them can make all fail, so
  // the size falls with failures and rises with successes.
  size_t unrelated_max_ = 16;
  // The two tables go by hashes, and are never iterated.
  absl::flat_hash_map<uint64_t, LastWrite> last_writes_;
  absl::flat_hash_map<uint64_t, Group*> open_by_ranges_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_TRANSACTIONS_COMMIT_QUEUE_H_
