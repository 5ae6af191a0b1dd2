// See client_tally.h.

#include "server/net/rpc/client_tally.h"

#include <algorithm>

namespace rasputin::server {

void ClientTally::Add(const std::vector<Group>& parts) {
  const std::lock_guard<std::mutex> lock(mutex_);
  for (const Group& one : parts) {
    const auto [place, added] =
        groups_.try_emplace({one.address, one.user, one.user_agent, one.tag, one.others}, one);
    if (added) continue;
    Group& group = place->second;
    group.connections += one.connections;
    group.open_calls += one.open_calls;
    group.calls += one.calls;
    group.age = std::max(group.age, one.age);
    group.operations_per_second += one.operations_per_second;
    group.bytes_per_second += one.bytes_per_second;
    group.errors_per_second += one.errors_per_second;
    group.limited_per_second += one.limited_per_second;
  }
  if (--parts_left_ == 0) complete_.notify_all();
}

std::vector<ClientTally::Group> ClientTally::Await(consensus::Duration wait) {
  std::unique_lock<std::mutex> lock(mutex_);
  complete_.wait_for(lock, wait, [this] { return parts_left_ == 0; });
  std::vector<Group> groups;
  groups.reserve(groups_.size());
  for (const auto& [key, group] : groups_) groups.push_back(group);
  std::stable_sort(groups.begin(), groups.end(), [](const Group& one, const Group& other) {
    return std::tie(one.operations_per_second, one.connections, one.calls) >
           std::tie(other.operations_per_second, other.connections, other.calls);
  });
  return groups;
}

}  // namespace rasputin::server
