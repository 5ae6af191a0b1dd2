// Collects the messages and answers of a turn, and delivers them at its end.
//
// Each other store gets its messages in one call of the transport. The class is not thread-safe.

#ifndef RASPUTIN_RANGE_STATE_OUTBOX_H_
#define RASPUTIN_RANGE_STATE_OUTBOX_H_

#include <cstdint>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "consensus/core/message.h"
#include "consensus/driver/group.h"
#include "range/replica/replica.h"
#include "range/state/replica_table.h"
#include "range/types/ports.h"
#include "range/types/request.h"
#include "rasputin/storage/v1/repair.pb.h"
#include "rasputin/storage/v1/storage.pb.h"

namespace rasputin::range {

class Outbox {
 public:
  // Arguments passed by pointer must outlive the object.
  Outbox(Transport* transport, const ReplicaTable* replicas,
         const storage::v1::StoreManifest& manifest);

  // Returns whether an operator declared the store lost. Such a store is sent nothing.
  bool IsForgotten(StoreId store) const { return forgotten_.count(store.value()) != 0; }

  // Groups and replicas add to these directly.
  consensus::TurnEffects* effects() { return &effects_; }
  std::vector<Answer>* answers() { return &answers_; }
  bool HasAnswers() const { return !answers_.empty(); }

  void Post(consensus::Message message) { effects_.messages.push_back(std::move(message)); }
  // Sends `content` in the name of `replica`, with its applied index.
  void PostRepair(const Replica& replica, StoreId to, storage::v1::RepairMessage content);
  // Addresses `body` to the sender of `to`, in that message's term.
  consensus::Message MakeReply(const consensus::Message& to, consensus::MessageBody body) const;

  // Stamps each message with its range's current generation and hands it to the transport.
  void SendMessages();
  void GiveAnswers();

 private:
  Transport* const transport_;
  const ReplicaTable* const replicas_;

  const std::set<uint64_t> forgotten_;
  consensus::TurnEffects effects_;
  std::vector<Answer> answers_;
  std::map<StoreId, std::vector<consensus::Message>> outgoing_;
};

}  // namespace rasputin::range

#endif  // RASPUTIN_RANGE_STATE_OUTBOX_H_
