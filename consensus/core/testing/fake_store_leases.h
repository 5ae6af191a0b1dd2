// A minimal implementation of the store lease rules [S-1] to [S-7], which lets tests run the core
// without consensus/lease.
//
// Withdrawals and epochs are durable at once. The caller passes in readings of this store's clock.
// Not thread-safe.

#ifndef RASPUTIN_CONSENSUS_CORE_TESTING_FAKE_STORE_LEASES_H_
#define RASPUTIN_CONSENSUS_CORE_TESTING_FAKE_STORE_LEASES_H_

#include <cstdint>
#include <map>
#include <vector>

#include "consensus/core/lease_view.h"
#include "consensus/core/types.h"

namespace rasputin::consensus {

struct FakeLeaseRequest {
  Epoch epoch;
  uint64_t round = 0;
  uint64_t echo = 0;
};
struct FakeLeaseReply {
  Epoch epoch;
  uint64_t round = 0;
  bool supported = false;
  Epoch lowest_accepted;
  uint64_t nonce = 0;
};

class FakeStoreLeases : public LeaseView {
 public:
  FakeStoreLeases(StoreId self, Duration lease_duration, const std::vector<StoreId>& peers);

  // Sets the time for the following calls and withdraws expired promises [S-4]. Returns whether the
  // cores must be ticked.
  bool Advance(const ClockReading& now);
  FakeLeaseRequest MakeRequest(StoreId peer);
  FakeLeaseReply Answer(StoreId from, const FakeLeaseRequest& request);
  // Returns whether the cores must be ticked. Sets `again` if the peer should be asked at once.
  bool OnReply(StoreId from, const FakeLeaseReply& reply, bool* again);
  // Simulates a restart, which loses all state that is not durable [S-6].
  void Restart(const ClockReading& now);
  void SetDiskWorks(bool works) {
    disk_works_ = works;
    ++revision_;
  }

  uint64_t Revision() const override { return revision_; }
  Support SupportFrom(StoreId peer) const override;
  Epoch OwnEpoch(StoreId peer) const override;
  Epoch LowestAccepted(StoreId leader_store) const override;
  bool MayVote(const ClockReading& now) const override;

 private:
  struct HolderState {  // The support that this store holds from one peer.
    Epoch epoch;
    Epoch supported_epoch;
    Support support;
    uint64_t heard_nonce = 0;
    std::map<uint64_t, Instant> sent_at;
  };
  struct GrantorState {  // The promise that this store gave to one peer.
    Epoch lowest{1};
    Epoch granted;
    Instant expiry = Instant::min();
    std::map<uint64_t, Instant> nonces;  // When each recent nonce was issued.
  };

  const StoreId self_;
  const Duration lease_duration_;
  const Duration promise_;
  ClockReading now_;
  Instant may_vote_from_ = Instant::min();
  Epoch counter_{1};
  uint64_t nonce_ = 0;
  uint64_t round_ = 0;
  uint64_t revision_ = 1;
  bool disk_works_ = true;
  std::map<StoreId, HolderState> asked_;
  std::map<StoreId, GrantorState> granted_;
};

}  // namespace rasputin::consensus

#endif  // RASPUTIN_CONSENSUS_CORE_TESTING_FAKE_STORE_LEASES_H_
