// See key_queue.h.

#include "server/front/transactions/key_queue.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>

namespace rasputin::server {
namespace {

// The keys of a wide transaction may never be free together. So after this many moves the oldest
// waiter goes on regardless, and waits for the locks in the ranges instead.
constexpr int kMovesMax = 8;
// A conflict costs about as much as five turns gain by passing their keys on early.
constexpr int kSharedTurns = 32;

// Returns whether the comparison holds for the key that `write` has written at `version`.
bool HoldsAfter(const storage::v1::TxnComparison& comparison,
                const storage::v1::TxnOperation& write, uint64_t version) {
  const bool exists = write.kind() != storage::v1::TxnOperation::KIND_DELETE;
  switch (comparison.expected_case()) {
    case storage::v1::TxnComparison::kValue:
      return exists && comparison.value() == write.value();
    case storage::v1::TxnComparison::kVersion:
      return exists && comparison.version() == version;
    case storage::v1::TxnComparison::kExists:
      return exists == comparison.exists();
    default:
      return false;
  }
}

// Returns whether a waiter for `awaited` had better read its comparisons before it takes locks.
bool IsInDoubt(const std::vector<KeyQueue::Wanted>& keys, const KeyQueue::Wanted& awaited,
               const KeyQueue::Committed& committed) {
  return std::any_of(keys.begin(), keys.end(), [&](const KeyQueue::Wanted& wanted) {
    if (wanted.compared == nullptr) return false;
    const auto write = committed.writes.find(wanted.key);
    if (write == committed.writes.end()) return &wanted == &awaited;
    return !HoldsAfter(*wanted.compared, *write->second, committed.version);
  });
}

}  // namespace

bool KeyQueue::Enter(uint64_t ticket, std::vector<Wanted> keys, Condition* woken) {
  // A member waits for the first of its keys that is taken, and should hear of a compared one.
  std::partition(keys.begin(), keys.end(),
                 [](const Wanted& wanted) { return wanted.compared != nullptr; });
  const auto [it, is_new] = members_.emplace(ticket, Member{std::move(keys), woken});
  CHECK(is_new);
  if (TryTake(ticket, &it->second)) return true;
  waiting_.insert(ticket);
  return false;
}

bool KeyQueue::TryTake(uint64_t ticket, Member* member) {
  if (member->moves < kMovesMax || ticket != *waiting_.begin()) {
    for (const Wanted& wanted : member->keys) {
      const auto line = lines_.find(wanted.key);
      if (line == lines_.end() || line->second.holders == 0) continue;
      line->second.waiters.insert(ticket);
      member->awaited = &wanted;
      ++member->moves;
      return false;
    }
  }
  member->awaited = nullptr;
  for (const Wanted& wanted : member->keys) ++lines_[wanted.key].holders;
  return true;
}

void KeyQueue::Leave(uint64_t ticket, const Committed& committed) {
  const auto node = members_.extract(ticket);
  if (node.empty()) return;
  const Member& member = node.mapped();
  if (member.awaited != nullptr) {
    lines_.at(member.awaited->key).waiters.erase(ticket);
    waiting_.erase(ticket);
    return;
  }
  for (const Wanted& wanted : member.keys) --lines_.at(wanted.key).holders;
  for (const Wanted& wanted : member.keys) PassOn(wanted.key, committed);
}

void KeyQueue::NoteConflict(uint64_t ticket) {
  const auto member = members_.find(ticket);
  if (member == members_.end() || member->second.awaited != nullptr) return;
  for (const Wanted& wanted : member->second.keys)
    lines_.at(wanted.key).shared_turns = kSharedTurns;
}

bool KeyQueue::HoldsSharedKey(uint64_t ticket) const {
  const auto member = members_.find(ticket);
  if (member == members_.end() || member->second.awaited != nullptr) return false;
  const std::vector<Wanted>& keys = member->second.keys;
  return std::any_of(keys.begin(), keys.end(), [this](const Wanted& wanted) {
    return lines_.at(wanted.key).shared_turns > 0;
  });
}

// The waiters behind the next holder are not judged yet, because it will write the key again.
void KeyQueue::PassOn(const std::string& key, const Committed& committed) {
  Line& line = lines_.at(key);
  if (line.shared_turns > 0) --line.shared_turns;
  while (line.holders == 0 && !line.waiters.empty()) {
    const uint64_t ticket = line.waiters.extract(line.waiters.begin()).value();
    Member& member = members_.at(ticket);
    const bool in_doubt = IsInDoubt(member.keys, *member.awaited, committed);
    if (!in_doubt && !TryTake(ticket, &member)) continue;
    member.woken->NotifyAll();
    waiting_.erase(ticket);
    if (in_doubt) members_.erase(ticket);
  }
  if (line.holders == 0) lines_.erase(key);
}

}  // namespace rasputin::server
