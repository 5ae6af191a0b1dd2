// Answers the campaigns of other replicas: their probes, pulls and requests for votes [H-2] [H-5]
// [H-13].
//
// A replica that is bound, or that leads, helps nobody else to be elected [H-4]. The class is not
// thread-safe.

#ifndef RASPUTIN_CONSENSUS_CORE_VOTER_H_
#define RASPUTIN_CONSENSUS_CORE_VOTER_H_

#include <cstdint>

#include "absl/container/btree_map.h"
#include "consensus/core/campaign.h"
#include "consensus/core/core_state.h"
#include "consensus/core/follower.h"

namespace rasputin::consensus {

class Voter {
 public:
  // The arguments must outlive the object.
  Voter(CoreState* state, Campaign* campaign, Follower* follower)
      : state_(state), campaign_(campaign), follower_(follower), next_nonce_(campaign->attempt()) {}

  void OnProbeRequest(const Message& m, const ProbeRequest& request);
  // Returns false if the log could not be read, and the core must stop [H-18].
  [[nodiscard]] bool OnPullRequest(const Message& m, const PullRequest& request);
  void OnVoteRequest(const Message& m, const VoteRequest& request);

 private:
  struct IssuedNonce {
    Nonce nonce;
    Instant at;
    uint64_t attempt = 0;
  };

  ProbeStatus ProbeAnswerFor(ReplicaId from) const;
  bool NonceIsFresh(ReplicaId from, Nonce nonce) const;
  bool MayGrant(const Message& m, const VoteRequest& request);

  CoreState* const state_;
  Campaign* const campaign_;
  Follower* const follower_;

  Instant vote_hold_until_ =
      Instant::min();  // After a vote, probes hear "not now" until then [H-2].
  absl::btree_map<ReplicaId, IssuedNonce> nonces_;
  uint64_t next_nonce_;  // Like the attempts, the nonces begin at a random place.
};

}  // namespace rasputin::consensus

#endif  // RASPUTIN_CONSENSUS_CORE_VOTER_H_
