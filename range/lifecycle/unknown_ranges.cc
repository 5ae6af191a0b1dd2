// See unknown_ranges.h.

#include "range/lifecycle/unknown_ranges.h"

#include <algorithm>
#include <cstddef>
#include <variant>

namespace rasputin::range {
namespace {

using consensus::Message;

constexpr size_t kContactsMax = 4096;

}  // namespace

UnknownRanges::UnknownRanges(consensus::Duration lease_duration, const ReplicaTable* replicas,
                             Outbox* outbox)
    : lease_duration_(lease_duration), replicas_(replicas), outbox_(outbox) {}

// This is safe because the store leads no term of the group, and a later replica here never leads a
// term that the store led before [H-15]. Counter-example without it: a leader's store restarts and
// gets a snapshot of the parent from after the split, so it has no replica of the child. The
// child's followers stay bound, and without a leader nobody sends the child to this store.
void UnknownRanges::AnswerReleaseQuery(const Message& message) {
  const auto* query = std::get_if<consensus::ReleaseQuery>(&message.body);
  if (query == nullptr) return;
  consensus::Release release;
  release.released_term = query->bound_term;
  outbox_->Post(outbox_->MakeReply(message, release));
}

// A leader is told that this store has nothing. A candidate is asked for its whole log, because a
// child may be unable to elect without this store: if two of four members left the parent before
// they applied the split, the other two are no majority.
//
// A child that the log remembers and the engine forgot is treated alike. Its parent may have left
// before it replayed the split, and a snapshot keeps the log entries that follow it.
void UnknownRanges::AskForSnapshot(const ClockReading& now, const Message& message) {
  const auto* append = std::get_if<consensus::AppendRequest>(&message.body);
  const bool probes = std::holds_alternative<consensus::ProbeRequest>(message.body);
  if (append == nullptr && !probes) return;
  if (contacts_.size() >= kContactsMax) contacts_.clear();
  Contact& contact = contacts_.emplace(message.range, Contact{now.boot, now.boot}).first->second;
  const bool may_be_child =
      std::any_of(replicas_->all().begin(), replicas_->all().end(),
                  [&](const auto& entry) { return entry.second->self() == message.to; });
  if (may_be_child && now.boot < contact.first_heard + lease_duration_ / 4) return;
  if (now.boot < contact.answer_at) return;
  contact.answer_at = now.boot + lease_duration_ / 10;
  if (probes) {
    outbox_->Post(outbox_->MakeReply(message, consensus::PullRequest{}));
    return;
  }
  consensus::AppendReply reply;
  reply.read_context = append->read_context;
  outbox_->Post(outbox_->MakeReply(message, reply));
}

}  // namespace rasputin::range
