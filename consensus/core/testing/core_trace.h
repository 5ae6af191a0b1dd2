// Writes what the cores of one group do as steps of the specification in consensus/proof.
//
// The owner of the cores reports their inputs, their Readys and what becomes of their writes. The
// trace judges nothing and draws no random numbers. consensus/proof/checker/group.ml describes its
// lines and checks them. Each line is flushed at once. Not thread-safe.

#ifndef RASPUTIN_CONSENSUS_CORE_TESTING_CORE_TRACE_H_
#define RASPUTIN_CONSENSUS_CORE_TESTING_CORE_TRACE_H_

#include <cstdint>
#include <map>
#include <ostream>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "consensus/core/core.h"

namespace rasputin::consensus {

class CoreTrace {
 public:
  // `out` outlives the trace. `name` is one word.
  CoreTrace(std::ostream* out, std::string name) : out_(out), name_(std::move(name)) {}

  void Begin(const Configuration& first);
  // Follows Begin for the child of a split, whose voters all start with a durable vote for `leader`
  // in term 1 [H-15]. The trace shows that as a campaign.
  void OnFirstVotesGiven(const Configuration& first, ReplicaId leader);
  void End();

  // ---- The life of a replica.
  // Comes before all other calls for this replica. `leases` are those of its store, and they stay
  // valid after the replica is gone.
  void OnCreated(const Member& member, const LeaseView* leases);
  // A new core has started on `log`.
  void OnStarted(const Core& core, const LogView& log);
  // The replica loses its waiting writes, and will restart with the index `applied`, or never.
  void OnCrashed(ReplicaId id, Index applied);
  // The owner stops the core, and durably replaces its state by a snapshot and `hard_state`.
  void OnInstalled(ReplicaId id, const HardState& hard_state, LogPosition position);
  // The owner durably writes a candidacy for a replica that has crashed.
  void OnStoodAlone(ReplicaId id, const HardState& hard_state, Index last, Index applied);

  // ---- Inputs.
  void OnStep(const Message& message);
  void OnReadIndexRequested(ReplicaId id, uint64_t context);
  // Follows each call that may have raised the lowest epoch that `store` accepts of another.
  void OnLeasesChanged(StoreId store);

  // ---- Effects.
  // Comes before anything of `ready` is carried out.
  void OnReady(const Core& core, const Ready& ready);
  // The oldest waiting write of the replica has reached the disk.
  void OnDurable(ReplicaId id);
  void OnSent(const Message& message);
  // These two do nothing while the core has a Ready, whose steps the trace has yet to show.
  void ObserveLease(const Core& core, const ClockReading& now);
  void ReadByLease(const Core& core, const ClockReading& now);

 private:
  // A read that waits for a read index round [H-10].
  struct RoundRead {
    uint64_t number = 0;
    Term term;                 // The term of its round. It is unset until the round begins.
    uint64_t first_round = 0;  // Appends with this number or a higher one belong to the round.
    std::set<ReplicaId> confirmed;
  };
  struct Replica {
    ReplicaId id;
    StoreId store;
    const LeaseView* leases = nullptr;
    std::map<ReplicaId, Epoch> lowest;  // The withdrawals that the trace has shown, by holder.
    HardState shown;                    // The term and the promises after the steps so far.
    // The hard state and the last index that its writes have carried.
    HardState written;
    Index written_last;
    int waiting_writes = 0;
    Index applied;            // The last entry that its core has handed out.
    Term led;                 // The term that it has won last. It is unset once it has resigned.
    uint64_t last_round = 0;  // The number of its last append in that term.
    bool pulls = false;       // Its last message was the answer to a pull.
    // The trace has shown its lease since the last step that could have ended it.
    bool lease_shown = false;
    std::map<uint64_t, RoundRead> reads;     // By context.
    std::multimap<Index, uint64_t> cleared;  // The numbers of reads, by the index they wait for.
  };

  template <typename... Words>
  void Line(const char* verb, ReplicaId id, const Words&... words);
  std::string BodyOf(const Entry& entry);
  std::string WordsOf(const std::vector<Entry>& entries);
  std::string WordsOf(const HardState& hard_state, Index after, const std::vector<Entry>& entries);

  void Raise(Replica* replica, Term term);
  void Resign(Replica* replica);
  void ShowEvent(Replica* replica, const Event& event, const Ready& ready, bool* entries_shown);
  void ShowEntries(Replica* replica, const std::vector<Entry>& entries);
  void ShowWrite(Replica* replica, const std::vector<Entry>& entries);
  void ShowApplied(Replica* replica, const std::vector<Entry>& entries);
  void BeginRounds(Replica* replica);
  void FollowRounds(Replica* replica, const std::vector<Message>& messages);
  void EndRounds(Replica* replica, const std::vector<ReadIndexResult>& results);

  std::ostream* const out_;
  const std::string name_;
  std::map<ReplicaId, Replica> replicas_;
  std::map<std::string, uint64_t> commands_;  // The number that stands for each payload.
  uint64_t last_read_ = 0;
};

}  // namespace rasputin::consensus

#endif  // RASPUTIN_CONSENSUS_CORE_TESTING_CORE_TRACE_H_
