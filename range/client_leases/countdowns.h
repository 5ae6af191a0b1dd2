// Counts the time of the client leases in one range, for one term of its leader [T-25].
//
// Nothing here is replicated. Invariant: once a lease was reported as run out, it is never kept
// alive by this object, and it is listed again and again until its row is gone. An operation on one
// lease takes logarithmic time. The class is deterministic and not thread-safe.

#ifndef RASPUTIN_RANGE_CLIENT_LEASES_COUNTDOWNS_H_
#define RASPUTIN_RANGE_CLIENT_LEASES_COUNTDOWNS_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "consensus/core/types.h"
#include "kv/engine/engine.h"
#include "kv/range_state/range_scope.h"
#include "range/client_leases/countdown_pace.h"
#include "rasputin/storage/v1/client_lease.pb.h"

namespace rasputin::range {

class Countdowns {
 public:
  Countdowns(consensus::Term term, double clock_rate_error_max);

  consensus::Term term() const { return term_; }
  uint64_t size() const { return by_id_.size(); }

  void OnGranted(consensus::Instant now, uint64_t lease_id, const storage::v1::ClientLease& lease);
  void Forget(uint64_t lease_id);
  // Forgets the leases that another range counts now, and has the rows searched for new ones.
  void OnBoundsChanged(const kv::RangeScope& scope);

  // Describes, keeps alive or revokes the one lease that `read` names.
  absl::Status Ask(consensus::Instant now, const kv::RangeScope& scope,
                   const storage::v1::ClientLeaseRead& read, const kv::Engine& engine,
                   storage::v1::ClientLeaseResult* result);
  // Lists a bounded number of the leases that need work, and says when to ask again.
  absl::Status ListDue(consensus::Instant now, const kv::RangeScope& scope,
                       consensus::Duration period, const kv::Engine& engine,
                       storage::v1::ClientLeaseResult* result);

 private:
  struct Countdown {
    consensus::Instant due;  // The lease runs out then, or is listed again if it has run out.
    // An earlier leader may have left many attachments, so by default the first attach prunes.
    uint64_t attaches_until_pruning = 0;
    bool run_out = false;
    uint8_t listed_as_ended = 0;
  };

  // Finds the countdown of a lease, or starts it now.
  Countdown& Find(consensus::Instant now, uint64_t lease_id, const storage::v1::ClientLease& lease);
  void SetDue(uint64_t lease_id, consensus::Instant due);
  void CountAttaches(const storage::v1::ClientLeaseRead& read, Countdown* countdown);
  absl::Status ListFirst(consensus::Instant now, const kv::RangeScope& scope,
                         consensus::Duration period, const kv::Engine& engine,
                         storage::v1::ClientLeaseResult* result);

  const consensus::Term term_;
  CountdownPace pace_;
  std::map<uint64_t, Countdown> by_id_;
  std::set<std::pair<consensus::Instant, uint64_t>> by_due_;
  std::set<uint64_t> to_prune_;
  // From this key on, the range may have leases without a countdown.
  std::optional<std::string> unsearched_ = "";
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_CLIENT_LEASES_COUNTDOWNS_H_
