// See message_router.h.

#include "range/turn/message_router.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "range/replica/replica.h"

namespace rasputin::range {
namespace {

using consensus::Message;

// On a full disk a follower takes no commands, so that the reserve lasts for votes, bindings and a
// new leader's first entry. Accepting less than was offered is safe, because the answer vouches
// only for what was taken.
void LeaveOutCommands(Message* message) {
  auto* append = std::get_if<consensus::AppendRequest>(&message->body);
  if (append == nullptr) return;
  const auto command = std::find_if(
      append->entries.begin(), append->entries.end(),
      [](const consensus::Entry& e) { return e.type == consensus::EntryType::kCommand; });
  append->entries.erase(command, append->entries.end());
}

}  // namespace

MessageRouter::MessageRouter(const consensus::log::SharedLog* log, ReplicaTable* replicas,
                             const Outbox* outbox, const Tombstones* tombstones,
                             AbsorbedRanges* absorbed, Removals* removals, MembershipChecks* checks,
                             UnknownRanges* unknown, IncomingSnapshots* incoming,
                             OutgoingSnapshots* outgoing)
    : log_(log),
      replicas_(replicas),
      outbox_(outbox),
      tombstones_(tombstones),
      absorbed_(absorbed),
      removals_(removals),
      checks_(checks),
      unknown_(unknown),
      incoming_(incoming),
      outgoing_(outgoing) {}

void MessageRouter::Step(const ClockReading& now, std::vector<Message> messages) {
  for (Message& message : messages) {
    if (outbox_->IsForgotten(message.from_store)) continue;
    if (Intercept(now, message)) continue;
    Replica* replica = replicas_->Find(message.range);
    if (replica == nullptr || !replica->started()) {
      // A split may be about to create the replica. A message alone never creates one.
      early_.Keep(std::move(message));
      continue;
    }
    const consensus::Member* sender = replica->group().core().configuration().Find(message.from);
    if (sender != nullptr && sender->store != message.from_store) continue;
    if (log_->OutOfSpace()) LeaveOutCommands(&message);
    replica->group().core().Step(now, message);
    replicas_->Wake(replica);
  }
}

bool MessageRouter::Intercept(const ClockReading& now, const Message& message) {
  if (replicas_->Find(message.range) == nullptr) unknown_->AnswerReleaseQuery(message);
  if (absorbed_->TellIfAbsorbed(message)) return true;
  // A question to an earlier replica of this store is answered by its successor. Otherwise a
  // replica whose peers all came back under new ids would have nobody to ask.
  if (const Replica* successor = replicas_->Find(message.range);
      successor != nullptr && message.to < successor->self() &&
      checks_->TellIfRemoved(*successor, message)) {
    return true;
  }
  if (tombstones_->Covers(message.range, message.to)) return true;
  if (std::holds_alternative<consensus::SnapshotChunk>(message.body)) {
    incoming_->OnChunk(now, message);
    return true;
  }
  if (std::holds_alternative<consensus::SnapshotAck>(message.body) && !IsQuestion(message)) {
    outgoing_->OnAck(now, message);
    return true;
  }
  if (std::holds_alternative<consensus::Removed>(message.body)) {
    removals_->OnNotice(now, message);
    return true;
  }
  const Replica* replica = replicas_->Find(message.range);
  if (replica == nullptr) {
    if (!removals_->IsScheduled(message.range) && !incoming_->IsReceiving(now, message.range)) {
      unknown_->AskForSnapshot(now, message);
    }
    return false;
  }
  if (message.to != replica->self()) {
    // A store holds one replica of a range: before the newer one could be added, ours had left.
    if (message.to > replica->self()) {
      removals_->Schedule(now, replica->descriptor(), replica->self());
    }
    return true;
  }
  return checks_->TellIfRemoved(*replica, message) ||
         std::holds_alternative<consensus::SnapshotAck>(message.body);
}

}  // namespace rasputin::range
