// Frees the members from their bindings after a leadership has ended [H-11].
//
// It repeats each release until that is acknowledged, or until the member's store has stopped to
// support this one. The class is not thread-safe.

#ifndef RASPUTIN_CONSENSUS_CORE_RELEASES_H_
#define RASPUTIN_CONSENSUS_CORE_RELEASES_H_

#include <map>

#include "absl/container/btree_map.h"
#include "consensus/core/core_state.h"

namespace rasputin::consensus {

class Releases {
 public:
  // `state` must outlive the object.
  explicit Releases(CoreState* state) : state_(state) {}

  // Releases `term` at all present and `former` members, in favour of `target` if that is set. The
  // replica must have stopped to lead.
  void Begin(Term term, ReplicaId target, const std::map<ReplicaId, StoreId>& former);
  void Clear();
  void Tick();
  void OnAck(const Message& m, const ReleaseAck& ack);
  // See Core::releasing.
  bool IsReleasing(bool alive) const;
  Instant NextDeadline() const { return release_retry_at_; }

 private:
  struct PendingRelease {
    StoreId store;
    Term term;
  };

  void SendReleases(bool all);

  CoreState* const state_;

  absl::btree_map<ReplicaId, PendingRelease> pending_releases_;
  ReplicaId release_target_;
  Instant release_retry_at_ = Instant::max();
  int release_failures_ = 0;
};

}  // namespace rasputin::consensus

#endif  // RASPUTIN_CONSENSUS_CORE_RELEASES_H_
