// See stale_locks.h.

#include "range/replica/stale_locks.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <string>
#include <utility>

#include "kv/format/key.h"

namespace rasputin::range {
namespace {

using consensus::Instant;

// One call returns about this much at most. The rest follows after the pause.
constexpr size_t kRowsMax = 256;
constexpr size_t kBytesMax = 4 << 20;
constexpr consensus::Duration kPauseMin = std::chrono::milliseconds(10);

}  // namespace

void StaleLocks::Watch(Instant now, consensus::RangeId range) {
  ranges_.try_emplace(range);
  due_ = std::min(due_, now + stale_if_awaited_);
}

void StaleLocks::OnAwaited(Instant now, consensus::RangeId range, const kv::AttemptId& attempt) {
  Watch(now, range);
  Instant& at = ranges_[range].try_emplace(attempt, Instant::max()).first->second;
  at = std::min(at, now + stale_if_awaited_);
}

void StaleLocks::Update(Instant now, uint64_t clock, const kv::LockTable& locks,
                        Schedule* schedule) const {
  for (auto it = schedule->begin(); it != schedule->end();) {
    it = locks.attempts().count(it->first) == 0 ? schedule->erase(it) : std::next(it);
  }
  // The version tells a new leader that a lock is old. It cannot tell that one is young, because it
  // may come from a clock that was ahead.
  const auto stale_ms = static_cast<uint64_t>(stale_after_ / std::chrono::milliseconds(1));
  for (const auto& [attempt, rows] : locks.attempts()) {
    const bool old = kv::VersionAfter(rows.front().version, stale_ms) <= clock;
    schedule->try_emplace(attempt, old ? now : now + stale_after_);
  }
}

std::vector<StaleLock> StaleLocks::Take(Instant now, uint64_t clock, LocksOf locks_of) {
  std::vector<StaleLock> stale;
  if (now < due_) return stale;
  Instant next = now + stale_if_awaited_;
  size_t bytes = 0;
  for (auto it = ranges_.begin(); it != ranges_.end();) {
    const kv::LockTable* locks = locks_of(it->first);
    if (locks == nullptr) {
      it = ranges_.erase(it);
      continue;
    }
    Update(now, clock, *locks, &it->second);
    for (auto& [attempt, at] : it->second) {
      if (at <= now && stale.size() < kRowsMax && bytes < kBytesMax) {
        at = now + stale_after_;
        const std::string& key = locks->attempts().at(attempt).front().row_key;
        // During a stall the row may not be written yet. The next report tries again.
        if (auto row = engine_->Get(key); row.ok() && row->has_value()) {
          bytes += (*row)->size();
          stale.push_back({it->first, key, std::move(**row)});
        }
      }
      next = std::min(next, at);
    }
    ++it;
  }
  due_ = ranges_.empty() ? Instant::max() : std::max(next, now + kPauseMin);
  return stale;
}

}  // namespace rasputin::range
