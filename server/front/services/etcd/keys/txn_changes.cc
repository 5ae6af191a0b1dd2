// See txn_changes.h.

#include "server/front/services/etcd/keys/txn_changes.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "server/front/services/etcd/link/keyspaces.h"

namespace rasputin::server {

void TxnChanges::Add(size_t operation, absl::string_view key, absl::string_view range_end) {
  last_ = operation;
  if (range_end.empty()) {
    single_.push_back({operation, key, range_end});
  } else {
    wide_.push_back({operation, key, range_end});
  }
}

void TxnChanges::Clear() {
  single_.clear();
  wide_.clear();
  is_in_key_order_ = false;
}

std::vector<storage::v1::KeyspaceInterval> TxnChanges::ListBefore(
    size_t operation, const storage::v1::KeyspaceInterval& keys) {
  if (!std::exchange(is_in_key_order_, true)) {
    std::sort(single_.begin(), single_.end(), [](const Change& a, const Change& b) {
      return std::tie(a.key, a.operation) < std::tie(b.key, b.operation);
    });
  }
  const absl::string_view start = keys.start();
  const absl::string_view end = keys.end();
  const auto is_below_end = [end](absl::string_view key) { return end.empty() || key < end; };
  std::vector<storage::v1::KeyspaceInterval> found;
  auto single = std::partition_point(single_.begin(), single_.end(),
                                     [start](const Change& one) { return one.key < start; });
  for (; single != single_.end() && is_below_end(single->key); ++single) {
    if (single->operation < operation) found.push_back(IntervalOfKeys(single->key, ""));
  }
  for (const Change& wide : wide_) {
    if (wide.operation >= operation) break;
    const bool is_endless = wide.range_end == absl::string_view("\0", 1);
    if (is_below_end(wide.key) && (is_endless || start < wide.range_end)) {
      found.push_back(IntervalOfKeys(wide.key, wide.range_end));
    }
  }
  return found;
}

}  // namespace rasputin::server
