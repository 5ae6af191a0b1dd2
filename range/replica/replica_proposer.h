// Turns the writes and changes of members that a leader admits into entries of its log.
//
// It gives each command its version, which lies above all versions in the log, and it acknowledges
// leader-only writes (range/async/README.md). All other callers wait in Proposals. The class is not
// thread-safe.

#ifndef RASPUTIN_RANGE_REPLICA_REPLICA_PROPOSER_H_
#define RASPUTIN_RANGE_REPLICA_REPLICA_PROPOSER_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "consensus/core/core.h"
#include "kv/format/command.h"
#include "range/replica/pending_request.h"
#include "range/replica/proposals.h"
#include "range/replica/replica_state.h"
#include "range/types/request.h"

namespace rasputin::range {

class LeaderOnlyWindow;

class ReplicaProposer {
 public:
  // The arguments must outlive the object.
  ReplicaProposer(ReplicaState* state, Proposals* proposals);
  ~ReplicaProposer();

  // Appends the request to the log, or returns its refusal.
  std::optional<Response> Propose(const ClockReading& now, const Request& request,
                                  consensus::Instant arrived, consensus::Instant waits_until,
                                  std::vector<Answer>* answers);
  // Sees to it that the floor rises towards `version` [T-3], or returns why it cannot.
  std::optional<Response> CloseAt(const ClockReading& now, uint64_t version,
                                  std::vector<Answer>* answers);
  // Proposes a change of members, as Store::ChangeReplicas describes.
  absl::Status ChangeMembers(const ClockReading& now, const ReplicaChange& change,
                             Completion* completion, std::vector<Answer>* answers);
  // Notes a read that a follower might have served, so that followers hear of commits soon [T-19].
  void OnStaleRead(const ClockReading& now);

  // Gives the leader-only acknowledgements that are due [C-15], or ends the window if its
  // leadership has ended.
  void TendLeaderOnly(const ClockReading& now, std::vector<Answer>* answers);
  consensus::Instant LeaderOnlySince() const;  // See LeaderOnlyWindow::since.
  void EndLeaderOnlyWindow();
  // Call this after the batch is written.
  void OnCommitted();

 private:
  // Returns the command to log, or the reason to refuse the request.
  absl::StatusOr<kv::Command> MakeCommand(const ClockReading& now, const Request& request);
  absl::Status CheckMergeStep(const ClockReading& now, const Request& request);
  absl::Status RaiseVersionFloor();
  consensus::Announce AnnouncementOf(const ClockReading& now, const kv::Command& command) const;
  // Appends the command, as a leader-only one if it may be.
  consensus::ProposeResult ProposeInWindow(const ClockReading& now, bool wants_leader_only,
                                           kv::Command* command);

  ReplicaState* const state_;
  ReplicaContext* const context_;
  Proposals* const proposals_;

  consensus::Term version_floor_term_;  // In this term the highest version covers the whole log.
  consensus::Index rewinds_until_;      // The leader logs nothing until this is applied [T-60].
  // It lasts from the first leader-only request of a term on.
  std::unique_ptr<LeaderOnlyWindow> leader_only_;
  consensus::Instant followers_read_until_;  // Until then, followers may have readers.
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_REPLICA_REPLICA_PROPOSER_H_
