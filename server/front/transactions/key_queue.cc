// See key_queue.h.

#include "server/front/transactions/key_queue.h"

#include <glog/logging.h>

#include <algorithm>

namespace rasputin::server {
namespace {

// The keys of a wide transaction may never be free together. So after this many moves the oldest
// waiter goes on regardless, and waits for the locks in the ranges instead.
constexpr int kMovesMax = 8;

}  // namespace

bool KeyQueue::Enter(uint64_t ticket, std::vector<Wanted> keys) {
  // A member waits for the first of its keys that is taken, and should hear of a compared one.
  std::partition(keys.begin(), keys.end(), [](const Wanted& wanted) { return wanted.compared; });
  const auto [it, is_new] = members_.emplace(ticket, Member{std::move(keys)});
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
      line->second.Of(wanted).insert(ticket);
      member->awaited = &wanted;
      ++member->moves;
      return false;
    }
  }
  member->awaited = nullptr;
  for (const Wanted& wanted : member->keys) ++lines_[wanted.key].holders;
  return true;
}

void KeyQueue::Leave(uint64_t ticket) {
  const auto node = members_.extract(ticket);
  if (node.empty()) return;
  const Member& member = node.mapped();
  if (member.awaited != nullptr) {
    lines_.at(member.awaited->key).Of(*member.awaited).erase(ticket);
    waiting_.erase(ticket);
    return;
  }
  for (const Wanted& wanted : member.keys) --lines_.at(wanted.key).holders;
  for (const Wanted& wanted : member.keys) PassOn(wanted.key);
}

void KeyQueue::PassOn(const std::string& key) {
  Line& line = lines_.at(key);
  for (const uint64_t ticket : std::exchange(line.comparers, {})) {
    members_.erase(ticket);
    waiting_.erase(ticket);
    woken_.push_back({ticket, /*has_keys=*/false});
  }
  while (line.holders == 0 && !line.writers.empty()) {
    const uint64_t ticket = line.writers.extract(line.writers.begin()).value();
    if (!TryTake(ticket, &members_.at(ticket))) continue;
    waiting_.erase(ticket);
    woken_.push_back({ticket, /*has_keys=*/true});
  }
  if (line.holders == 0) lines_.erase(key);
}

}  // namespace rasputin::server
