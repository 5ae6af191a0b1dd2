// Decides which commands of one leadership are leader-only, and holds them until they are applied.
//
// The window must see every command that the leader proposes. It judges the entries that are not
// applied yet [C-16] and the limits [C-17]. The replica judges the applied state and the lease. The
// class is not thread-safe.

#ifndef RASPUTIN_RANGE_ASYNC_LEADER_ONLY_WINDOW_H_
#define RASPUTIN_RANGE_ASYNC_LEADER_ONLY_WINDOW_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/function_ref.h"
#include "consensus/core/types.h"
#include "kv/format/command.h"
#include "kv/format/leader_only_ack.h"
#include "range/async/leader_only_ledger.h"

namespace rasputin::range {

// Returns an id for each sequence that the command uses.
std::vector<kv::RequestId> IdsUsedBy(const kv::Command& command, const kv::LeaderOnlyAck& answer);

class LeaderOnlyWindow {
 public:
  using Index = consensus::Index;
  using Instant = consensus::Instant;

  // The ledger must outlive the window.
  LeaderOnlyWindow(RangeId range, consensus::Term term, Index applied, LeaderOnlyLedger* ledger)
      : range_(range), term_(term), ledger_(ledger), applied_(applied) {}

  consensus::Term term() const { return term_; }
  // Returns when the oldest leader-only command that is not applied was proposed, or
  // Instant::max().
  Instant since() const { return open_.empty() ? Instant::max() : open_.front().proposed; }

  // Returns whether a command that follows the entry `last` may be leader-only.
  bool Admits(Instant now, Index last, const kv::Command& command,
              const kv::LeaderOnlyAck& answer) const;
  // Writes the counts into a command. It becomes a leader-only one with `writes`, unless that is 0.
  void Mark(uint64_t writes, kv::Command* command) const;
  // `answer` is that of the command's type, if it gave one. A leader-only command has one.
  void OnProposed(Instant now, Index index, const kv::Command& command,
                  std::optional<kv::LeaderOnlyAck> answer);
  // Gives out the responses of the leader-only commands in (committed, durable], once and in order.
  void Answer(Instant now, Index committed, Index durable,
              absl::FunctionRef<void(Index, std::string response)> give);
  void OnApplied(Index applied);
  // Leaves what is open to the ledger. Call it last, before an entry of a later term is applied.
  void End();

 private:
  struct Open {
    Index index;
    Instant proposed;
    uint64_t version = 0;
    uint64_t bytes = 0;
    uint64_t writes = 0;
    uint64_t writes_in_term = 0;
    std::string response;
  };
  using Slot = std::pair<uint64_t, uint64_t>;  // A client, and one of its slots in the sessions.
  struct SlotUse {
    uint64_t sequence = 0;  // The highest one.
    Index index;            // The last entry.
  };

  bool IsTooOld(Instant now) const { return since() <= now - ledger_->limits().age; }
  bool SlotsAreFree(const std::vector<kv::RequestId>& ids) const;
  void UseSlotsOf(const kv::Command& command, const std::optional<kv::LeaderOnlyAck>& answer,
                  Index index);
  void UseSlot(Slot slot, uint64_t sequence, Index index);

  const RangeId range_;
  const consensus::Term term_;
  LeaderOnlyLedger* const ledger_;
  Index applied_;
  Index last_;     // The last command that the window has seen.
  Index barrier_;  // Nothing is leader-only until this entry is applied.
  std::deque<Open> open_;
  size_t passed_ = 0;  // This many of `open_` need no acknowledgement any more.
  // These count the leader-only writes of the term up to the last marked, answered and applied one.
  uint64_t marked_ = 0;
  uint64_t answered_ = 0;
  uint64_t safe_ = 0;
  uint64_t answered_version_ = 0;
  // The slots that commands will use when they are applied. The map is never iterated.
  absl::flat_hash_map<Slot, SlotUse> slots_;
  std::deque<std::pair<Index, Slot>> slots_in_order_;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_ASYNC_LEADER_ONLY_WINDOW_H_
