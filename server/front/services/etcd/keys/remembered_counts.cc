// See remembered_counts.h.

#include "server/front/services/etcd/keys/remembered_counts.h"

#include <iterator>

namespace rasputin::server {

void RememberedCounts::Add(uint64_t keyspace, uint64_t revision,
                           const storage::v1::KeyspaceInterval& keys, uint64_t count) {
  if (keys.start().size() + keys.end().size() > kBoundsBytesMax) return;
  const auto [entry, is_new] =
      counts_.try_emplace({keyspace, revision, keys.end(), keys.start()}, count);
  if (!is_new) return;
  by_age_.push_back(entry);
  if (by_age_.size() <= kEntriesMax) return;
  counts_.erase(by_age_.front());
  by_age_.pop_front();
}

std::optional<RememberedCounts::Count> RememberedCounts::Find(
    uint64_t keyspace, uint64_t revision, const storage::v1::KeyspaceInterval& keys) const {
  if (!keys.end().empty() && keys.end() <= keys.start()) return std::nullopt;
  const auto next = counts_.upper_bound({keyspace, revision, keys.end(), keys.start()});
  if (next == counts_.begin()) return std::nullopt;
  const auto& [its_keyspace, its_revision, end, start] = std::prev(next)->first;
  if (its_keyspace != keyspace || its_revision != revision || end != keys.end()) {
    return std::nullopt;
  }
  return Count{start, std::prev(next)->second};
}

}  // namespace rasputin::server
