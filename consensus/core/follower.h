// Takes the appends of a leader [H-9], and keeps the binding to it until that expires or is
// released [H-4] [H-8] [H-11].
//
// An append or a release of a later term ends this replica's own campaign or leadership. The class
// is not thread-safe.

#ifndef RASPUTIN_CONSENSUS_CORE_FOLLOWER_H_
#define RASPUTIN_CONSENSUS_CORE_FOLLOWER_H_

#include "consensus/core/campaign.h"
#include "consensus/core/core_state.h"
#include "consensus/core/leadership.h"

namespace rasputin::consensus {

class Follower {
 public:
  // The arguments must outlive the object.
  Follower(CoreState* state, Campaign* campaign, Leadership* leadership)
      : state_(state), campaign_(campaign), leadership_(leadership) {}

  // Takes up the binding that an earlier process has stored.
  void Restore();
  void OnAppendRequest(const Message& m, const AppendRequest& request);
  void OnSnapshotComplete(const Message& m);
  void OnRelease(const Message& m, const Release& release);
  void ApplyRelease(Term released, ReplicaId target);
  // Notices that the binding has expired.
  void CheckBinding();
  // Asks the leader whether the binding still holds, unless it was asked a moment ago.
  void SendReleaseQuery();
  void Tick();
  // Returns when a bound replica needs a Tick.
  Instant NextDeadline() const;
  Index held_by_all() const { return held_by_all_; }

 private:
  void AcceptLeader(const Message& m, const AppendRequest& request);
  void BindTo(const Message& m, Epoch epoch);
  bool StoreEntries(const AppendRequest& request, AppendReply* reply);

  CoreState* const state_;
  Campaign* const campaign_;
  Leadership* const leadership_;

  Index held_by_all_;  // A leader has announced this last.
  Instant query_after_ = Instant::min();
  // Only the last process knew how much of the log is committed, and an idle leader has no reason
  // to say it again. So a replica that restarts while bound asks until the leader's next append.
  bool asks_for_commit_ = false;
};

}  // namespace rasputin::consensus

#endif  // RASPUTIN_CONSENSUS_CORE_FOLLOWER_H_
