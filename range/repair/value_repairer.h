// Fetches damaged values from the other members of their range, and answers their questions [C-6].
//
// Its messages may be lost or repeated: a value is taken only if it matches the row that names it.
// README.md explains the cases. The class is not thread-safe.

#ifndef RASPUTIN_RANGE_REPAIR_VALUE_REPAIRER_H_
#define RASPUTIN_RANGE_REPAIR_VALUE_REPAIRER_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "consensus/core/event.h"
#include "consensus/core/message.h"
#include "kv/engine/blob_values.h"
#include "kv/engine/engine.h"
#include "range/lifecycle/absorbed_ranges.h"
#include "range/replica/damaged_values.h"
#include "range/replica/replica.h"
#include "range/snapshot/incoming_snapshots.h"
#include "range/snapshot/outgoing_snapshots.h"
#include "range/state/outbox.h"
#include "range/state/replica_table.h"
#include "range/state/store_options.h"
#include "range/types/ports.h"
#include "rasputin/storage/v1/repair.pb.h"

namespace rasputin::range {

class ValueRepairer {
 public:
  // The answers in a comparison travel as repairs too.
  using OnDigest = std::function<void(StoreId from, const storage::v1::SliceDigest& digest)>;

  // Arguments passed by pointer must outlive the object.
  ValueRepairer(const StoreOptions* options, kv::Engine* engine, ReplicaTable* replicas,
                Outbox* outbox, const AbsorbedRanges* absorbed, const IncomingSnapshots* incoming,
                OutgoingSnapshots* outgoing, OnDigest on_digest);

  // Takes the messages with a consensus::Repair out of the list, for the next Run.
  void TakeMessages(std::vector<consensus::Message>* messages);
  // A further part of a large answer has arrived, so no question is repeated yet [H-27].
  void OnAnswerAdvanced(const ClockReading& now);
  // An error must stop the store. DATA_LOSS has it replaced [H-18].
  absl::Status Run(const ClockReading& now);
  consensus::Instant NextDeadline() const;

 private:
  using Damage = DamagedValues::Damage;
  using Content = storage::v1::RepairMessage;

  absl::Status OnMessage(const ClockReading& now, const consensus::Message& message);
  absl::Status AnswerFetch(const consensus::Message& message, Content content);
  absl::Status OnAnswer(const ClockReading& now, StoreId from, const Content& answer);

  consensus::Instant AskAt(const Damage& damage) const;
  absl::Status AskForDueValues(const ClockReading& now);
  // Returns false if the value needs no repair any more.
  absl::StatusOr<bool> Ask(const ClockReading& now, const std::string& key, Damage* damage);
  // Returns whether the value was written.
  absl::StatusOr<bool> Rewrite(const Replica& replica, StoreId from, const std::string& key,
                               const std::string& value);
  absl::Status CountRepair(const ClockReading& now);
  // Returns whether every range of the store would keep its majority without it.
  bool MayGiveUp(const ClockReading& now) const;
  void DeclareLostIfHopeless(const Replica& replica, Damage* damage);

  void ReleaseReplicas();
  absl::Status AskForSnapshots(const ClockReading& now, StoreId store, Replica* replica,
                               const Damage& damage);
  Replica* OwnerOf(const std::string& key) const;

  void Report(consensus::EventType type, const Replica& replica, uint64_t bytes, StoreId peer = {});

  const StoreOptions* const options_;
  kv::Engine* const engine_;
  kv::BlobValues* const blob_;  // It is null if the engine separates nothing.
  ReplicaTable* const replicas_;
  DamagedValues* const damaged_;
  Outbox* const outbox_;
  const AbsorbedRanges* const absorbed_;
  const IncomingSnapshots* const incoming_;
  OutgoingSnapshots* const outgoing_;
  const OnDigest on_digest_;

  std::vector<consensus::Message> inbox_;
  uint64_t damaged_total_ = 0;  // The engine's count, when its list was last read.
  consensus::Instant due_ = consensus::Instant::max();
  consensus::Instant paused_until_ = consensus::Instant::min();
  std::deque<consensus::Instant> repaired_at_;    // These repairs lie within the last day.
  std::optional<consensus::Instant> fetched_at_;  // Another store last asked for a value.
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_REPAIR_VALUE_REPAIRER_H_
