// Brings a leader's log to the other members, and knows how far each has come [H-9].
//
// It sends once for each Ready, so that proposals share an append and the commit index rides on it.
// An idle group sends nothing, because every timer ends once each follower has answered for
// everything. The owner streams the snapshots that it asks for [H-13], and reads the entries that
// only the disk holds. The class is not thread-safe.

#ifndef RASPUTIN_CONSENSUS_CORE_REPLICATOR_H_
#define RASPUTIN_CONSENSUS_CORE_REPLICATOR_H_

#include <cstdint>
#include <map>
#include <vector>

#include "absl/status/statusor.h"
#include "consensus/core/core_state.h"
#include "consensus/core/progress.h"
#include "consensus/core/read_rounds.h"

namespace rasputin::consensus {

class Replicator {
 public:
  // `state` must outlive the object.
  explicit Replicator(CoreState* state) : state_(state) {}

  // Begins a term that this replica leads, before its first entry is appended.
  void Begin(bool keeps_bindings);
  // Forgets the members' progress, and fails the waiting reads.
  void End();
  // Follows a new configuration. Those who have left it are added to `former_members`.
  void AdoptMembers(std::map<ReplicaId, StoreId>* former_members);

  void FlushSoon() { flush_needed_ = true; }
  bool NeedsFlush() const { return flush_needed_ && state_->role == Role::kLeader; }
  // Sends what is due. Returns false if the log could not be read, and the core must stop [H-18].
  [[nodiscard]] bool Flush();
  // Lets the commit of the last entry wait for the next append.
  void AnnounceLazily();
  bool RequestReadIndex(const ClockReading& now, uint64_t context);
  void CompleteReads();
  void Tick();
  Instant NextDeadline() const;

  // Returns whether the member has made progress. Call ArmRetry after acting on it.
  bool OnAppendReply(Progress* progress, const AppendReply& reply);
  void ArmRetry(const Member& member, Progress* progress);
  void OnSnapshotSent(const ClockReading& now, ReplicaId to, bool installed);
  void AnnounceHeldByAll();
  void OnEntriesRead(ReplicaId member, std::vector<Entry> entries);

  // These return null for this replica, for replicas that are no members, and unless this replica
  // leads.
  Progress* Find(ReplicaId id);
  const Progress* Find(ReplicaId id) const;
  Index term_start() const { return term_start_; }
  // Returns the highest index that is durable on a quorum.
  Index QuorumMatch() const;
  Index HeldByAll() const;
  bool IsCaughtUp(ReplicaId id) const;
  // Returns whether the entries that this other member needs next have to come from the disk.
  bool IsServedFromDisk(ReplicaId id) const;
  // Returns for how long voters have waited for the owner's reads since the last call.
  Duration TakeDiskWait();
  std::vector<MemberProgress> ListProgress(const ClockReading& now) const;
  void Prefetch() const;

 private:
  friend class CoreInvariants;

  Progress NewProgress(const Member& member) const;
  bool Reachable(const Progress& progress) const { return progress.added_at <= state_->applied; }
  // These return false like Flush.
  bool FlushFollower(const Member& member, Progress* progress);
  bool SendAppend(const Member& member, Progress* progress, bool with_entries);
  // Returns whether the member lacks entries that are in memory. Others are asked of the owner.
  bool PrepareEntries(const Member& member, Progress* progress);
  absl::StatusOr<std::vector<Entry>> TakeEntries(ReplicaId member, Index first);
  // Returns what the leader tells others to be committed.
  Index Announced() const;
  // Returns whether the member may wait for the next append to learn of a commit.
  bool DefersAnnouncement(const Progress& progress) const;
  bool OwesBindingOrRead(const Member& member, const Progress& progress) const;
  // Returns whether nothing needs repeating, because an append follows the owner's read anyway.
  bool OnlyAwaitsDisk(const Member& member, const Progress& progress) const;
  bool Outstanding(const Member& member, const Progress& progress) const;
  void TickFollower(const Member& member, Progress* progress);
  bool OnAppendRefused(Progress* progress, const AppendReply& reply);
  bool MayAskForSnapshot(const Member& member, const Progress& progress) const;
  void AskForSnapshot(const Member& member, Progress* progress);

  CoreState* const state_;

  std::map<ReplicaId, Progress> progress_;
  // Holds what the owner has read for each member, until the next Flush. No list is empty.
  std::map<ReplicaId, std::vector<Entry>> read_;
  Instant disk_wait_since_ = Instant::max();  // It is max if TakeDiskWait has nothing to count.
  Index term_start_;                          // The empty entry of this term has this index [H-9].
  uint64_t round_ = 0;                        // It counts the appends of this term.
  bool flush_needed_ = false;
  ReadRounds reads_;
  // The entries in (lazy_after_, lazy_last_] were proposed with Announce::kLazily. Their commit
  // gets no append of its own before `announce_at_`, which is max while nothing is deferred.
  Index lazy_after_;
  Index lazy_last_;
  Instant announce_at_ = Instant::max();
};

}  // namespace rasputin::consensus

#endif  // RASPUTIN_CONSENSUS_CORE_REPLICATOR_H_
