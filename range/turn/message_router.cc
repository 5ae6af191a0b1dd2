// See message_router.h.

#include "range/turn/message_router.h"

#include <algorithm>
#include <array>
#include <utility>
#include <variant>
#include <vector>

#include "consensus/core/prefetch.h"
#include "kv/format/command.h"
#include "range/replica/disk_rules.h"
#include "range/replica/replica.h"
#include "rasputin/storage/v1/repair.pb.h"

namespace rasputin::range {
namespace {

using consensus::Message;

// The state of this many replicas fits into the processor's first cache.
constexpr size_t kPrefetchedReplicas = 8;

// With little of the log's reserve left, a follower takes no commands, so that it lasts for votes,
// bindings and a new leader's first entry. Accepting less than was offered is safe, because the
// answer vouches only for what was taken.
void LeaveOutCommands(Message* message) {
  auto* append = std::get_if<consensus::AppendRequest>(&message->body);
  if (append == nullptr) return;
  const auto command = std::find_if(
      append->entries.begin(), append->entries.end(),
      [](const consensus::Entry& e) { return e.type == consensus::EntryType::kCommand; });
  append->entries.erase(command, append->entries.end());
}

// Returns an entry of the message that does not match its checksum, or null.
const consensus::Entry* FindDamagedEntry(const Message& message) {
  const auto* append = std::get_if<consensus::AppendRequest>(&message.body);
  const auto* pull = std::get_if<consensus::PullReply>(&message.body);
  if (append == nullptr && pull == nullptr) return nullptr;
  for (const consensus::Entry& entry : append != nullptr ? append->entries : pull->entries) {
    if (entry.type == consensus::EntryType::kCommand && kv::IsDamagedCommand(entry.payload)) {
      return &entry;
    }
  }
  return nullptr;
}

consensus::Repair ComplaintAbout(const consensus::Entry& damaged) {
  storage::v1::RepairMessage complaint;
  complaint.set_kind(storage::v1::RepairMessage::KIND_DAMAGED_ENTRY);
  complaint.set_entry_index(damaged.index.value());
  return {absl::Cord(complaint.SerializeAsString())};
}

// The entry that adds a learner may be replaced by one that gives the same id to another store.
// Counter-example: a follower that kept the old entry would never hear that store, even as leader.
bool IsFromWrongStore(const Replica& replica, const consensus::Message& message) {
  const consensus::Core& core = replica.group().core();
  const consensus::Member* sender = core.configuration().Find(message.from);
  if (sender == nullptr || sender->store == message.from_store) return false;
  return core.role() == consensus::Role::kLeader || core.configuration().IsVoter(message.from) ||
         message.from.value() < replica.descriptor().next_replica_id();
}

}  // namespace

MessageRouter::MessageRouter(const consensus::log::SharedLog* log, ReplicaTable* replicas,
                             Outbox* outbox, const Tombstones* tombstones, AbsorbedRanges* absorbed,
                             Removals* removals, MembershipChecks* checks, UnknownRanges* unknown,
                             IncomingSnapshots* incoming, OutgoingSnapshots* outgoing)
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

// Each pass follows one pointer, whose target the pass before it has asked for.
void MessageRouter::Prefetch(const std::vector<Message>& messages, size_t first) const {
  std::array<const Replica*, kPrefetchedReplicas> found{};
  size_t count = 0;
  for (size_t i = first; i < std::min(first + found.size(), messages.size()); ++i) {
    if (i > 0 && messages[i].range == messages[i - 1].range) continue;
    const Replica* replica = replicas_->Find(messages[i].range);
    if (replica == nullptr) continue;
    consensus::PrefetchObject(replica);
    found[count++] = replica;
  }
  const auto for_each_group = [&found, count](const auto& visit) {
    for (size_t i = 0; i < count; ++i) {
      if (found[i]->started()) visit(found[i]->group());
    }
  };
  for_each_group([](const consensus::Group& group) { consensus::PrefetchObject(&group); });
  for_each_group([](const consensus::Group& group) { group.core().PrefetchState(); });
  for_each_group([](const consensus::Group& group) { group.core().PrefetchTables(); });
}

void MessageRouter::Step(const ClockReading& now, std::vector<Message> messages) {
  for (size_t i = 0; i < messages.size(); ++i) {
    if (i % kPrefetchedReplicas == 0 && i + 1 < messages.size()) Prefetch(messages, i);
    Message& message = messages[i];
    if (outbox_->IsForgotten(message.from_store)) continue;
    Replica* replica = replicas_->Find(message.range);
    if (Intercept(now, message, replica)) continue;
    if (replica == nullptr || !replica->started()) {
      // A split may be about to create the replica. A message alone never creates one.
      early_.Keep(std::move(message));
      continue;
    }
    if (IsFromWrongStore(*replica, message)) continue;
    // [H-25] If such an entry were committed, it would halt every replica.
    if (const consensus::Entry* damaged = FindDamagedEntry(message)) {
      outbox_->Post(outbox_->MakeReply(message, ComplaintAbout(*damaged)));
      continue;
    }
    if (log_->ReserveIsLow() || replicas_->context().is_log_overgrown) LeaveOutCommands(&message);
    FitAppendToDisk(replicas_->context(), now, replica->group().core().configuration(),
                    replica->scope(), &message);
    replica->group().core().Step(now, message);
    replicas_->Wake(replica);
  }
}

bool MessageRouter::Intercept(const ClockReading& now, const Message& message,
                              const Replica* replica) {
  if (replica == nullptr) unknown_->AnswerReleaseQuery(message);
  if (absorbed_->TellIfAbsorbed(message)) return true;
  // A question to an earlier replica of this store is answered by its successor. Otherwise a
  // replica whose peers all came back under new ids would have nobody to ask.
  if (replica != nullptr && message.to < replica->self() &&
      checks_->TellIfRemoved(*replica, message)) {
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
