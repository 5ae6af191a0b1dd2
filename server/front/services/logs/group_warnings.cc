// See group_warnings.h.

#include "server/front/services/logs/group_warnings.h"

#include <algorithm>
#include <cstddef>

#include "kv/log/log_keys.h"

namespace rasputin::server {
namespace {

using inspection::v1::LogGroupWarning;

// Groups that are merely behind get half of the room, so that they cannot hide the stuck ones.
constexpr size_t kWarningsOfRangeMax = 32;
constexpr size_t kWarningsOfStoreMax = 256;

bool HasRoomFor(const LogGroupWarning& warning, size_t used, size_t room) {
  return used < (warning.lost() != 0 || warning.beyond_end() ? room : room / 2);
}

}  // namespace

void RangeGroupWarnings::Add(const storage::v1::LogLag& lag, uint64_t expiring_before) {
  const std::string stream =
      kv::ParseLogKey(lag.partition_key()).value_or(kv::LogKeyParts()).stream;
  for (int i = 0; i < std::min(lag.groups_size(), lag.positions_size()); ++i) {
    const uint64_t position = lag.positions(i);
    const uint64_t next = std::max(position, lag.head().oldest().offset());
    LogGroupWarning found;
    found.set_lost(next - position);
    found.set_expiring(expiring_before - std::min(expiring_before, next));
    found.set_beyond_end(position > lag.head().end().offset());
    if (found.lost() == 0 && found.expiring() == 0 && !found.beyond_end()) continue;
    const auto name = std::make_pair(stream, lag.groups(i));
    if (warnings_.count(name) == 0 && !HasRoomFor(found, warnings_.size(), kWarningsOfRangeMax))
      continue;
    LogGroupWarning& sum = warnings_[name];
    sum.set_lost(sum.lost() + found.lost());
    sum.set_expiring(sum.expiring() + found.expiring());
    sum.set_beyond_end(sum.beyond_end() || found.beyond_end());
  }
}

std::vector<LogGroupWarning> RangeGroupWarnings::List() const {
  std::vector<LogGroupWarning> list;
  for (const auto& [name, sum] : warnings_) {
    LogGroupWarning& warning = list.emplace_back(sum);
    warning.set_collection_id(collection_id_);
    warning.set_collection(collection_);
    warning.set_stream(name.first);
    warning.set_group(name.second);
  }
  return list;
}

void ReportGroupWarnings(const RangeGroupWarnings& range, inspection::v1::StoreHealth* health) {
  for (LogGroupWarning& warning : range.List()) {
    if (HasRoomFor(warning, health->log_groups().size(), kWarningsOfStoreMax))
      *health->add_log_groups() = std::move(warning);
  }
}

}  // namespace rasputin::server
