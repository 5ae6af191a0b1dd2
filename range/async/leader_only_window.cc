// See leader_only_window.h.

#include "range/async/leader_only_window.h"

#include <glog/logging.h>

#include <algorithm>
#include <bitset>

#include "kv/pairs/request_parser.h"
#include "kv/range_state/session_table.h"

namespace rasputin::range {
namespace {

using kv::kSessionSlots;
using kv::Operation;

// A command whose sequences are not known uses this slot, which stands for all of its client.
constexpr uint64_t kAnySlot = kSessionSlots;
// This slot has the highest `acked_below` of its client.
constexpr uint64_t kBoundSlot = kSessionSlots + 1;

// Returns whether the operation may change the generation or lock keys.
bool MayRefuseLaterCommands(Operation operation) {
  return kv::HasTrait(operation, kv::Trait::kBarrier);
}

}  // namespace

std::vector<kv::RequestId> IdsUsedBy(const kv::Command& command, const kv::LeaderOnlyAck& answer) {
  if (!answer.own_ids.empty() || !command.session.has_value()) return answer.own_ids;
  std::vector<kv::RequestId> ids(answer.positions.size(), *command.session);
  for (size_t i = 0; i < ids.size(); ++i) ids[i].sequence += answer.positions[i];
  return ids;
}

bool LeaderOnlyWindow::Admits(Instant now, Index last, const kv::Command& command,
                              const kv::LeaderOnlyAck& answer) const {
  // An entry that the window has not seen is a change of members, or is older than the window.
  if (applied_ < (last == last_ ? barrier_ : last)) return false;
  if (IsTooOld(now) || !ledger_->Admits(range_, command.body.size())) return false;
  return SlotsAreFree(IdsUsedBy(command, answer));
}

bool LeaderOnlyWindow::SlotsAreFree(const std::vector<kv::RequestId>& ids) const {
  std::bitset<kSessionSlots> own;
  std::optional<uint64_t> client;
  uint64_t bound = 0;
  for (const kv::RequestId& id : ids) {
    if (client != id.client_id) {
      // A combined batch is sorted by client, so `own` has seen all of a client's sequences.
      if (client > id.client_id || slots_.contains(Slot(id.client_id, kAnySlot))) return false;
      client = id.client_id;
      own.reset();
      const auto raised = slots_.find(Slot(id.client_id, kBoundSlot));
      bound = raised == slots_.end() ? 0 : raised->second.sequence;
    }
    bound = std::max(bound, id.acked_below);
    const uint64_t slot = id.sequence % kSessionSlots;
    const auto use = slots_.find(Slot(id.client_id, slot));
    if (own[slot] || (use != slots_.end() && use->second.sequence >= id.sequence)) return false;
    if (id.sequence < bound) return false;
    own[slot] = true;
  }
  return true;
}

void LeaderOnlyWindow::Mark(uint64_t writes, kv::Command* command) const {
  command->early = writes > 0;
  command->early_writes_open = marked_ + writes - safe_;
  if (command->early_writes_open > 0) command->early_writes = marked_ + writes;
}

void LeaderOnlyWindow::OnProposed(Instant now, Index index, const kv::Command& command,
                                  std::optional<kv::LeaderOnlyAck> answer) {
  if (index != last_.Next()) barrier_ = index.Previous();
  if (MayRefuseLaterCommands(command.operation)) barrier_ = index;
  // A node that does not know yet that the collection is async combines appends. Their ids are in
  // the body, so any later append may be a repeat of one.
  if (command.operation == Operation::kLogAppend && !command.session.has_value() &&
      !answer.has_value()) {
    barrier_ = index;
  }
  last_ = index;
  UseSlotsOf(command, answer, index);
  if (!answer.has_value()) return;
  if (!command.early) {
    ++ledger_->counters().waited;
    return;
  }
  CHECK(!MayRefuseLaterCommands(command.operation)) << "[C-16]";
  CHECK(open_.empty() || open_.back().index < index) << "[C-18] never proposed again";
  marked_ += answer->writes;
  ledger_->counters().window_bytes += command.body.size();
  open_.push_back({index, now, command.version, command.body.size(), answer->writes, marked_,
                   std::move(answer->response)});
}

void LeaderOnlyWindow::UseSlotsOf(const kv::Command& command,
                                  const std::optional<kv::LeaderOnlyAck>& answer, Index index) {
  if (!command.session.has_value()) return;
  std::vector<kv::RequestId> ids;
  if (answer.has_value()) {
    ids = IdsUsedBy(command, *answer);
  } else if (kv::HasTrait(command.operation, kv::Trait::kOneSequence)) {
    ids = {*command.session};
  } else if (kv::ParsedRequest batch;
             command.operation == Operation::kBatch &&
             kv::ParseRequest(command.operation, command.body, &batch).ok()) {
    ids = kv::ListOwnIds(batch);
  }
  if (ids.empty()) UseSlot({command.session->client_id, kAnySlot}, 0, index);
  kv::RequestId last;
  for (const kv::RequestId& id : ids) {
    UseSlot({id.client_id, id.sequence % kSessionSlots}, id.sequence, index);
    if (id.client_id != last.client_id || id.acked_below > last.acked_below) {
      UseSlot({id.client_id, kBoundSlot}, id.acked_below, index);
    }
    last = id;
  }
}

void LeaderOnlyWindow::UseSlot(Slot slot, uint64_t sequence, Index index) {
  SlotUse& use = slots_[slot];
  use = {std::max(use.sequence, sequence), index};
  slots_in_order_.emplace_back(index, slot);
}

void LeaderOnlyWindow::Answer(Instant now, Index committed, Index durable,
                              absl::FunctionRef<void(Index, std::string)> give) {
  if (IsTooOld(now)) return;
  for (; passed_ < open_.size() && open_[passed_].index <= durable; ++passed_) {
    Open& open = open_[passed_];
    if (open.index <= committed) continue;
    CHECK_GE(open.writes_in_term, answered_) << "[C-18] answers keep the order of the log";
    answered_ = open.writes_in_term;
    answered_version_ = open.version;
    ledger_->counters().answered += open.writes;
    give(open.index, std::move(open.response));
  }
}

void LeaderOnlyWindow::OnApplied(Index applied) {
  applied_ = applied;
  for (; !open_.empty() && open_.front().index <= applied; open_.pop_front()) {
    safe_ = open_.front().writes_in_term;
    CHECK_GE(ledger_->counters().window_bytes, open_.front().bytes) << "[C-17]";
    ledger_->counters().window_bytes -= open_.front().bytes;
    if (passed_ > 0) --passed_;
  }
  while (!slots_in_order_.empty() && slots_in_order_.front().first <= applied) {
    const auto use = slots_.find(slots_in_order_.front().second);
    if (use != slots_.end() && use->second.index <= applied) slots_.erase(use);
    slots_in_order_.pop_front();
  }
  if (slots_.empty()) slots_.rehash(0);  // An idle range keeps no table.
}

void LeaderOnlyWindow::End() {
  for (const Open& open : open_) ledger_->counters().window_bytes -= open.bytes;
  ledger_->AddDoubt(range_, {term_, answered_, safe_, answered_version_});
}

}  // namespace rasputin::range
