// Serves the operations of client leases at one replica, and counts their time while it leads.
//
// The keeper has no timer and proposes nothing: the front end asks it which leases are due [T-25].
// It also counts for the leases of a keyspace [E-13], whose commands their type applies. It takes
// the room of two pointers until a leader is asked about a lease. It is deterministic and not
// thread-safe.

#ifndef RASPUTIN_RANGE_CLIENT_LEASES_CLIENT_LEASE_KEEPER_H_
#define RASPUTIN_RANGE_CLIENT_LEASES_CLIENT_LEASE_KEEPER_H_

#include <cstdint>
#include <memory>

#include "absl/status/statusor.h"
#include "absl/strings/cord.h"
#include "consensus/core/types.h"
#include "kv/engine/engine.h"
#include "kv/engine/indexed_batch.h"
#include "kv/format/command.h"
#include "kv/format/outcome.h"

namespace rasputin::kv {
struct RangeScope;
}  // namespace rasputin::kv

namespace rasputin::range {

class Countdowns;
class KeyspaceCountdowns;

class ClientLeaseKeeper {
 public:
  // Describes the replica at the moment of a read.
  struct Moment {
    consensus::Instant now;  // It is read from the clock just before, not at the start of the turn.
    consensus::Term term;
    consensus::Generation generation;
    // The replica leads, it has applied an entry of `term`, and the engine has all that it applied.
    // Otherwise an end from an earlier term might still follow, even under a valid lease [H-12].
    bool settled = false;
    double clock_rate_error_max = 0;
  };

  // A kKeyspaceLeaseRead names at most this many leases.
  static constexpr int kKeyspaceIdsMax = 4096;

  ClientLeaseKeeper();
  ~ClientLeaseKeeper();

  // Applies a command with Trait::kCountdowns from a log entry of `term`. `now` affects only the
  // counting. An error status stops the replica [H-18].
  absl::StatusOr<kv::Outcome> Apply(consensus::Instant now, consensus::Term term,
                                    const kv::RangeScope& scope, const kv::Command& command,
                                    kv::IndexedBatch* edits);
  // Executes a read with Trait::kCountdowns, through Read or ReadKeyspace.
  absl::StatusOr<kv::Outcome> Answer(const Moment& moment, const kv::RangeScope& scope,
                                     kv::Operation operation, const absl::Cord& request,
                                     const kv::Engine& engine);
  // Executes a kClientLeaseRead, which the caller treats as any linearizable read [H-10].
  absl::StatusOr<kv::Outcome> Read(const Moment& moment, const kv::RangeScope& scope,
                                   const absl::Cord& request, const kv::Engine& engine);
  // Call this after each split and each merge, with the new bounds.
  void OnBoundsChanged(const kv::RangeScope& scope);

  // Apply calls this for the commands of a keyspace. All but grants, revocations and loads only
  // free the countdowns of an earlier term.
  void OnKeyspaceCommand(consensus::Instant now, consensus::Term term, const kv::Command& command);
  // Executes a kKeyspaceLeaseRead, as Read does.
  absl::StatusOr<kv::Outcome> ReadKeyspace(const Moment& moment, const kv::RangeScope& scope,
                                           const absl::Cord& request, const kv::Engine& engine);

 private:
  std::unique_ptr<Countdowns> countdowns_;
  // A keyspace never leaves its range [E-17], so no change of bounds concerns these.
  std::unique_ptr<KeyspaceCountdowns> keyspace_;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_CLIENT_LEASES_CLIENT_LEASE_KEEPER_H_
