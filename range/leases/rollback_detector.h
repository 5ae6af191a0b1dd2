// Detects the rollback of a store, this one or another [S-10] [S-11] [S-12].
//
// Every message between stores passes here. The rollback detector stamps those that leave,
// remembers in the log how far each other store has come, and admits only messages that agree with
// that.
//
// It is thread-safe, because both sides of the store use it. It calls only the log under its lock.

#ifndef RASPUTIN_RANGE_LEASES_ROLLBACK_DETECTOR_H_
#define RASPUTIN_RANGE_LEASES_ROLLBACK_DETECTOR_H_

#include <cstdint>
#include <deque>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "consensus/lease/message.h"
#include "consensus/log/shared_log.h"
#include "range/leases/incarnation_history.h"
#include "range/state/store_options.h"
#include "range/types/ports.h"
#include "range/types/siblings.h"
#include "rasputin/storage/v1/storage.pb.h"

namespace rasputin::range {

class RollbackDetector final : public Transport {
 public:
  // `log` has just been opened. It and `transport` must outlive the object.
  RollbackDetector(const StoreOptions& options, const storage::v1::StoreManifest& manifest,
                   const consensus::log::Recovered& recovered, consensus::log::SharedLog* log,
                   Transport* transport, const ClockReading& now);

  // ---- Loop side.
  // Begins a turn. Returns DATA_LOSS once this store is known to have gone back.
  absl::Status Run(consensus::Instant now);
  void SetSiblings(const Siblings& siblings);
  // Removes the messages that no replica may see.
  void Admit(std::vector<consensus::Message>* messages);
  // Stamps the messages and passes them on, unless this store must be silent.
  void Send(StoreId to, std::vector<consensus::Message> messages) override;

  // ---- Lease side.
  void SetPeers(const std::vector<StoreId>& peers);
  void Tick(consensus::Instant now);
  consensus::Instant NextDeadline() const;
  // Returns whether support may be granted or counted because of the message.
  bool Admit(const consensus::lease::LeaseMessage& message);
  // Judges this store by the message, and remembers nothing of its sender.
  void HearUnknownStore(const consensus::lease::LeaseMessage& message);
  // The peer may return as an older copy that does not know this store, and so never speaks to it.
  void OnDisconnected(StoreId peer);
  void AddStamp(consensus::lease::LeaseMessage* message);

  // ---- Either side.
  enum class Standing : uint8_t { kSound, kOnProbation, kWentBack };
  Standing standing() const;
  // Queues what was heard for the log's next write. Returns false if there was nothing new.
  bool Save();
  // Says for the operator why a peer is refused, or returns an empty string.
  std::string DescribeRefusal() const;

 private:
  // What this process has heard from a store itself.
  struct Contact {
    uint64_t incarnation = 0;  // It is that of the last message.
    uint64_t view = 0;         // The same holds here.
    uint64_t checked_view =
        0;  // Its incarnation histories were found to agree with ours in this view.
    uint64_t lease_sequence = 0;  // This is the highest of its lease messages.
    bool has_answered = false;    // It has told this incarnation what it remembers.
    bool fell_back = false;       // Its last lease message had a lower sequence, or it is gone.
    StoreId forked;               // Its account of this store contradicts ours.
  };

  // The lock is held for all of these.
  void Load(const consensus::log::Recovered& recovered);
  bool IsStamping();
  bool Hear(StoreId from, const consensus::Stamp& stamp);
  bool IsForked(const IncarnationHistory& history) const;
  bool IsOfClones(const storage::v1::Lineages& told) const;
  void Compare(StoreId from, const consensus::Stamp& stamp, Contact* contact);
  void JudgeSelf(StoreId from, const IncarnationHistory& remembered);
  void Learn(const IncarnationHistory& history);
  void Raise(uint64_t sequence, IncarnationHistory* known);
  void UpdateView();
  void ReviewProbation();
  consensus::Stamp MakeStamp() const;
  absl::Cord HistoriesFor(StoreId to);
  bool SaveLocked();

  const StoreId self_;
  const consensus::Duration lease_duration_;
  const bool expects_peers_;
  const uint64_t incarnation_;
  const std::set<uint64_t> forgotten_;
  consensus::log::SharedLog* const log_;
  Transport* const transport_;

  mutable std::mutex mutex_;
  IncarnationHistory own_;
  consensus::log::Lsn own_lsn_;  // Nobody hears of the incarnation before this is durable.
  bool stamping_ = false;
  Standing standing_ = Standing::kSound;
  absl::Status verdict_;
  std::vector<StoreId> peers_;
  Siblings siblings_;
  consensus::Duration probation_left_;
  std::optional<consensus::Instant> ticked_at_;

  std::map<StoreId, IncarnationHistory>
      known_;                  // No incarnation is the newest here while it is on probation.
  std::set<StoreId> unsaved_;  // The sequences of these have risen.
  consensus::Instant save_at_ = consensus::Instant::min();
  std::deque<uint64_t> views_;  // Holds the present view, and then a few earlier ones.
  std::map<StoreId, Contact> contacts_;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_LEASES_ROLLBACK_DETECTOR_H_
