// Gives consensus/model access to a core's private state. The model saves, restores and encodes
// that state, and fires the core's timers itself.
//
// When you add a field to Core::Impl, add it to Encode(), or reset it in Normalise() if no
// behaviour depends on it. The model's audit notices a forgotten field. Not thread-safe.

#ifndef RASPUTIN_CONSENSUS_CORE_TESTING_CORE_ACCESS_H_
#define RASPUTIN_CONSENSUS_CORE_TESTING_CORE_ACCESS_H_

#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "consensus/core/core.h"

namespace rasputin::consensus {

// Encodes values as bytes while renaming replicas. Replica r (1 to 3) and its store 100 + r are
// written as names[r - 1]. This lets the model recognise states that differ only by a renaming.
class StateBytes {
 public:
  static constexpr int kReplicas = 3;
  using Names = std::array<uint8_t, kReplicas>;

  explicit StateBytes(const Names& names) : names_(names) {}

  void Number(uint64_t value);
  void Replica(ReplicaId id) { Number(id.IsSet() ? names_[id.value() - 1] : 0); }
  void Store(StoreId id) { Number(id.IsSet() ? names_[id.value() - 101] : 0); }
  void Position(LogPosition position) {
    Number(position.term.value());
    Number(position.index.value());
  }
  void Entries(const std::vector<Entry>& entries);
  void State(const HardState& state);
  // Returns the replica that is written as `name`, which is in [1, kReplicas].
  ReplicaId Named(uint8_t name) const;
  const std::string& bytes() const { return bytes_; }

 private:
  const Names names_;
  std::string bytes_;
};

class CoreAccess {
 public:
  // A copy of a core's state, without the log and the store leases that it points to.
  using Saved = std::shared_ptr<const void>;
  static Saved Save(const Core& core);
  static void Restore(const Saved& saved, Core* core);

  // The timers that the model fires. It has no clock, so only whether a timer is armed matters.
  enum class Timer : uint8_t {
    kElection = 1,  // An unbound follower campaigns.
    kAttempt = 2,   // A campaign or a leader's re-election [H-12] times out.
    kTransfer = 3,  // A handover is given up.
  };
  static bool IsArmed(const Core& core, Timer timer);
  // Makes the next Tick fire this timer and no other.
  static void MakeDue(Core* core, Timer timer);

  // Resets the values that no behaviour depends on, and moves armed timers into the future. Keeps
  // `attempt` equal to the number of the latest campaign.
  static void Normalise(Core* core, uint64_t* attempt);
  // Makes `value` the next nonce that the core issues.
  static void SetNextNonce(Core* core, uint64_t value);
  // A leader numbers its appends across all followers. This renumbers the appends in `sent` per
  // follower, so that the order of followers does not distinguish states. `before` is the state
  // before the call that sent them.
  static void RenumberRounds(const Saved& before, Core* core, std::vector<Message>* sent);

  // Returns the term that the core leads, or 0. It may be below the current term [H-12].
  static Term LedTerm(const Core& core);
  static bool StandsForVotes(const Core& core);
  // Returns the highest round of any append that the leader sent, or 0 if the core does not lead.
  static uint64_t HighestRound(const Core& core);
  static void Encode(const Core& core, StateBytes* out);

 private:
  static void EncodeLeader(const Core& core, StateBytes* out);
};

}  // namespace rasputin::consensus

#endif  // RASPUTIN_CONSENSUS_CORE_TESTING_CORE_ACCESS_H_
