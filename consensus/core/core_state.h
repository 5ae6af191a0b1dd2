// What all parts of a core share: term, role, log and configuration, and the effects to hand out.
//
// A configuration is in force from its append on, and a truncation brings back the one before
// [H-14]. So every append goes through Append. The state is private to this folder, and not
// thread-safe.

#ifndef RASPUTIN_CONSENSUS_CORE_CORE_STATE_H_
#define RASPUTIN_CONSENSUS_CORE_CORE_STATE_H_

#include <cstdint>
#include <utility>
#include <vector>

#include "absl/types/span.h"
#include "consensus/core/core.h"
#include "consensus/core/log_tail.h"
#include "consensus/core/short_queue.h"

namespace rasputin::consensus {

// Whether `entries` may follow `previous` in a log that a peer of term `term` sent: indexes dense,
// terms not falling and not above its own, configurations readable. What a peer says is checked,
// not believed: LogIndex ends the process over entries that are not so.
bool WellFormed(const LogPosition& previous, absl::Span<const Entry> entries, Term term);

// [H-12] Says how far a leader that met a higher term has come with its own campaign.
enum class Reelection : uint8_t {
  kNone,
  kProbing,  // It leads as ever.
  kVoting,   // It is in a higher term than the one that it leads, and appends nothing.
};

struct AppendedConfiguration {
  Index index;
  Configuration configuration;
};

struct CoreState {
  CoreState(const CoreOptions& given, const InitialState& initial, const LogView* view,
            const LeaseView* store_leases, const ClockReading& start);

  void Advance(const ClockReading& to);
  uint64_t Random();
  Duration RandomBetween(Duration min, Duration max);

  bool AmVoter() const { return configuration.IsVoter(options.self); }
  bool IsBound() const;  // [H-4]
  bool StandsForVotes() const {
    return role == Role::kCandidate || reelection == Reelection::kVoting;
  }
  StoreId StoreOf(ReplicaId id) const;
  StoreId LeaderStoreHint() const;

  void Send(const Member& to, MessageBody body);  // It leaves once all that is pending is durable.
  void SendNow(const Member& to, MessageBody body);
  // These answer the sender of `m`, which need not be a member [H-14].
  void Reply(const Message& m, MessageBody body) { Send({m.from, m.from_store}, std::move(body)); }
  void ReplyNow(const Message& m, MessageBody body) {
    SendNow({m.from, m.from_store}, std::move(body));
  }
  void Emit(EventType type, ReplicaId peer = {}, Index index = {}, uint64_t detail = 0);

  // Reads the configurations behind the applied one. Returns false if the log is damaged.
  [[nodiscard]] bool RestoreConfigurations(const Configuration& as_applied);
  // Puts the last of `configurations` in force.
  void SetConfiguration();
  // Replaces the log from the first of `entries` on. Returns whether the configuration has changed.
  [[nodiscard]] bool Append(std::vector<Entry> entries);
  void CommitTo(Index index);
  void ForgetAppliedConfigurations();

  const CoreOptions options;
  const LeaseView* const leases;
  LogTail log;
  // These are the configuration as of `applied`, and those of the log behind it. The queue is never
  // empty, and its indexes rise.
  ShortQueue<AppendedConfiguration> configurations;
  Configuration configuration;  // It is the last of them.
  std::vector<Member> others;   // These are all members but this one, sorted.

  // It is durable after the Ready that carries it. Whoever changes it sets `hard_state_changed`.
  HardState hs;
  bool hard_state_changed = false;
  bool was_bound = false;  // IsBound said so at the last look.
  bool damaged = false;    // The log could not be read [H-18], and the core does nothing any more.
  Role role = Role::kFollower;
  Reelection reelection = Reelection::kNone;
  ReplicaId leader;
  Index commit;  // It only grows.
  Index applied;

  ClockReading now;
  uint64_t random_state;
  Ready ready;
};

}  // namespace rasputin::consensus

#endif  // RASPUTIN_CONSENSUS_CORE_CORE_STATE_H_
