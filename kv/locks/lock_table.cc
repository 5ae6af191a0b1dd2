// See lock_table.h.

#include "kv/locks/lock_table.h"

#include <glog/logging.h>

namespace rasputin::kv {

const Lock* LockTable::BlocksRead(absl::string_view key) const {
  const auto it = writes_.lower_bound({key, {}});
  return it != writes_.end() && it->second->key == key ? it->second : nullptr;
}

const Lock* LockTable::PrimaryOfRequest(absl::string_view key, uint64_t client_id,
                                        uint64_t sequence) const {
  for (auto it = writes_.lower_bound({key, {}}); it != writes_.end(); ++it) {
    const Lock* lock = it->second;
    if (lock->key != key) break;
    if (lock->request_client_id == client_id && lock->request_sequence == sequence) return lock;
  }
  return nullptr;
}

const Lock* LockTable::BlocksWrite(absl::string_view key, const AttemptId& except) const {
  for (const Index* index : {&writes_, &reads_}) {
    for (auto it = index->lower_bound({key, {}}); it != index->end(); ++it) {
      if (it->second->key != key) break;
      if (!(it->second->attempt == except)) return it->second;
    }
  }
  for (const auto& [position, lock] : intervals_) {
    if (lock->key > key) break;
    if (lock->attempt == except) continue;
    if (lock->end.empty() || key < lock->end) return lock;
  }
  return nullptr;
}

const Lock* LockTable::LowestWriteLock(absl::string_view start, absl::string_view end,
                                       const AttemptId& except) const {
  const Lock* lowest = nullptr;
  for (auto it = writes_.lower_bound({start, {}}); it != writes_.end(); ++it) {
    const Lock* lock = it->second;
    if (!end.empty() && lock->key >= end) break;
    if (lock->attempt == except) continue;
    if (lowest == nullptr || lock->version < lowest->version) lowest = lock;
  }
  return lowest;
}

const Lock* LockTable::FirstWriteLock(absl::string_view start, absl::string_view end,
                                      uint64_t version) const {
  for (auto it = writes_.lower_bound({start, {}}); it != writes_.end(); ++it) {
    if (!end.empty() && it->second->key >= end) break;
    if (it->second->version <= version) return it->second;
  }
  return nullptr;
}

const Lock* LockTable::Overdue(absl::string_view key, uint64_t version,
                               const AttemptId& except) const {
  return expiring_.empty() ? nullptr : FirstOverdue(key, std::string(key) + '\0', version, except);
}

const Lock* LockTable::FirstOverdue(absl::string_view start, absl::string_view end,
                                    uint64_t version, const AttemptId& except) const {
  const Lock* first = nullptr;
  for (const auto& [position, lock] : expiring_) {
    if (lock->expires > version) break;
    if (lock->attempt == except || (!end.empty() && lock->key >= end)) continue;
    const bool reaches_start = lock->kind == LockKind::kInterval
                                   ? lock->end.empty() || lock->end > start
                                   : lock->key >= start;
    if (reaches_start && (first == nullptr || lock->key < first->key)) first = lock;
  }
  return first;
}

const Lock* LockTable::BlocksScan(absl::string_view start, absl::string_view end, uint64_t at,
                                  uint64_t floor) const {
  if (at != 0) return FirstWriteLock(start, end, at);
  const Lock* write = FirstWriteLock(start, end, ~uint64_t{0});
  const Lock* overdue = FirstOverdue(start, end, floor);
  return write == nullptr || (overdue != nullptr && overdue->key < write->key) ? overdue : write;
}

bool LockTable::IsLockedBy(const AttemptId& attempt) const {
  const auto it = attempts_.find(attempt);
  if (it == attempts_.end()) return false;
  // An attempt has at most one outcome row.
  return it->second.size() > 1 || it->second.front().kind != LockKind::kOutcome;
}

LockTable::Index* LockTable::IndexOf(LockKind kind) {
  if (kind == LockKind::kOutcome) return nullptr;
  if (kind == LockKind::kInterval) return &intervals_;
  return kind == LockKind::kWrite ? &writes_ : &reads_;
}

void LockTable::Add(Lock lock) {
  std::list<Lock>& locks = attempts_[lock.attempt];
  const Lock& added = locks.emplace_back(std::move(lock));
  if (Index* index = IndexOf(added.kind)) {
    CHECK(index->insert({{added.key, added.row_key}, &added}).second) << "a lock was taken twice";
    if (added.expires != 0 && added.kind != LockKind::kWrite) {
      expiring_.insert({{added.expires, added.row_key}, &added});
    }
  }
}

std::list<Lock> LockTable::Take(const AttemptId& attempt) {
  auto node = attempts_.extract(attempt);
  if (node.empty()) return {};
  for (const Lock& lock : node.mapped()) {
    if (Index* index = IndexOf(lock.kind)) index->erase({lock.key, lock.row_key});
    expiring_.erase({lock.expires, lock.row_key});
  }
  return std::move(node.mapped());
}

void LockTable::Merge(LockTable* right) {
  while (!right->empty()) {
    for (Lock& lock : right->Take(right->attempts_.begin()->first)) Add(std::move(lock));
  }
}

}  // namespace rasputin::kv
