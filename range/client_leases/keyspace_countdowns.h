// Counts the time of the leases of one keyspace, for one term of its leader [E-13].
//
// Nothing here is replicated, and the rows alone say which leases exist. An id can be granted
// again, so a countdown counts only while the row has its version. Invariant: once a lease was
// listed as due, this object never keeps it alive, and lists it again until its row is gone [E-14].
// The class is deterministic and not thread-safe.

#ifndef RASPUTIN_RANGE_CLIENT_LEASES_KEYSPACE_COUNTDOWNS_H_
#define RASPUTIN_RANGE_CLIENT_LEASES_KEYSPACE_COUNTDOWNS_H_

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "consensus/core/types.h"
#include "kv/engine/engine.h"
#include "kv/format/command.h"
#include "kv/range_state/range_scope.h"
#include "range/client_leases/countdown_pace.h"
#include "rasputin/storage/v1/keyspace.pb.h"

namespace rasputin::range {

class KeyspaceCountdowns {
 public:
  KeyspaceCountdowns(consensus::Term term, double clock_rate_error_max)
      : term_(term), pace_(clock_rate_error_max) {}

  consensus::Term term() const { return term_; }

  // Notes which rows a command may change. It may be refused, repeated or taken back.
  void OnCommand(consensus::Instant now, const kv::Command& command);
  // Answers a well-formed read. The engine must have all commands that were noted.
  absl::StatusOr<storage::v1::KeyspaceLeaseAnswer> Answer(
      consensus::Instant now, const kv::RangeScope& scope,
      const storage::v1::KeyspaceLeaseRead& read, const kv::Engine& engine);

 private:
  using Lease = storage::v1::KeyspaceLease;
  struct Countdown {
    uint64_t version = 0;
    consensus::Instant began;
    consensus::Instant due;  // The lease runs out then, or is listed again if it has run out.
    bool run_out = false;
  };
  // Names the rows as they are at one instant.
  struct Rows {
    consensus::Instant now;
    const kv::RangeScope& scope;
    const kv::Engine& engine;
  };

  // Reads the row of a lease, and makes its countdown agree with it.
  absl::StatusOr<std::optional<Lease>> Refresh(const Rows& rows, int64_t id);
  // Starts the countdown at `began`, unless the lease has one. An ending lease is due at once.
  void Track(consensus::Instant began, const Lease& lease);
  void Restart(consensus::Instant began, const Lease& lease);
  void SetDue(int64_t id, consensus::Instant due);
  absl::Status Ask(const Rows& rows, const storage::v1::KeyspaceLeaseRead& read, int64_t id,
                   storage::v1::KeyspaceLeaseAnswer::Countdown* result);
  // Looks at a bounded number of the rows that may lack a countdown.
  absl::Status Search(const Rows& rows);
  absl::Status ListDue(const Rows& rows, consensus::Duration period,
                       storage::v1::KeyspaceLeaseAnswer* answer);

  const consensus::Term term_;
  CountdownPace pace_;
  std::map<int64_t, Countdown> by_id_;
  std::set<std::pair<consensus::Instant, int64_t>> by_due_;
  // A command has named these leases since their rows were read, at the latest at this instant.
  std::map<int64_t, consensus::Instant> named_;
  // From this id on, the keyspace may have other leases without a countdown.
  std::optional<uint64_t> unsearched_ = 0;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_CLIENT_LEASES_KEYSPACE_COUNTDOWNS_H_
