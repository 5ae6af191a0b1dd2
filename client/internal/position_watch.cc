// See position_watch.h.

#include "client/internal/position_watch.h"

#include <map>
#include <mutex>
#include <set>

#include "client/internal/fork_count.h"
#include "client/status.h"

namespace rasputin::client {

struct PositionWatch::Registry {
  std::mutex mutex;
  // Members of different clusters can have equal keys.
  std::map<Key, std::set<PositionWatch*>> watches;
};

PositionWatch::PositionWatch(const txn::v1::LogPosition& position) : key_(KeyOf(position)) {
  auto& registry = OfThisProcess<Registry>();
  const std::lock_guard<std::mutex> lock(registry.mutex);
  registry.watches[key_].insert(this);
}

PositionWatch::~PositionWatch() {
  auto& registry = OfThisProcess<Registry>();
  const std::lock_guard<std::mutex> lock(registry.mutex);
  std::set<PositionWatch*>& equal = registry.watches[key_];
  equal.erase(this);
  if (equal.empty()) registry.watches.erase(key_);
}

void PositionWatch::NoteFailedTransaction(std::chrono::steady_clock::time_point began,
                                          const absl::Status& status) {
  if (!absl::IsUnavailable(status) && !absl::IsDeadlineExceeded(status) && !IsConflict(status) &&
      ReasonOf(status) != v1::ERROR_REASON_OVERLOADED) {
    return;
  }
  auto& registry = OfThisProcess<Registry>();
  const std::lock_guard<std::mutex> lock(registry.mutex);
  for (const auto& [key, equal] : registry.watches) {
    for (PositionWatch* const watch : equal) {
      if (watch->since_ <= began) watch->given_ = true;
    }
  }
}

PositionWatch::Key PositionWatch::KeyOf(const txn::v1::LogPosition& position) {
  return {position.claim(), position.partition(), position.collection(), position.stream(),
          position.group()};
}

void PositionWatch::Note(const txn::v1::LogPosition& position, bool committed) {
  auto& registry = OfThisProcess<Registry>();
  const std::lock_guard<std::mutex> lock(registry.mutex);
  const auto found = registry.watches.find(KeyOf(position));
  if (found == registry.watches.end()) return;
  for (PositionWatch* const watch : found->second) {
    watch->given_ = true;
    if (committed) watch->committed_offset_ = position.next_offset();
  }
}

}  // namespace rasputin::client
