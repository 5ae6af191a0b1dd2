// See change_log.h.

#include "server/front/changes/change_log.h"

#include <glog/logging.h>

#include <algorithm>
#include <iterator>
#include <string>
#include <utility>

namespace rasputin::server {

using kv::ChangePosition;
using kv::EncodedChange;

void ChangeLog::Append(std::vector<EncodedChange> changes, ChangePosition end) {
  CHECK(!(end < end_)) << "a checkpoint never falls";
  responses_.clear();
  for (EncodedChange& change : changes) {
    bytes_ += change.MemoryBytes();
    *node_bytes_ += change.MemoryBytes();
    changes_.push_back(std::move(change));
  }
  end_ = std::move(end);
}

void ChangeLog::Trim(const ChangePosition& position, uint64_t bytes_max) {
  responses_.clear();
  while (bytes_ > bytes_max && changes_.front().position < position) {
    bytes_ -= changes_.front().MemoryBytes();
    *node_bytes_ -= changes_.front().MemoryBytes();
    begin_ = changes_.front().position;
    begin_.key.push_back('\0');
    changes_.pop_front();
  }
}

bool ChangeLog::HasNews(const ChangePosition& from) const {
  if (!from.key.empty() && from.version < end_.version) return true;
  return !changes_.empty() && !(changes_.back().position < from);
}

const ChangeResponse& ChangeLog::ResponseAt(const ChangePosition& from, uint64_t bytes_wanted,
                                            uint64_t bytes_max) {
  CHECK(Covers(from));
  const auto [entry, is_new] = responses_.try_emplace(from);
  ChangeResponse& response = entry->second;
  if (!is_new) return response;

  const auto first = std::partition_point(changes_.begin(), changes_.end(),
                                          [&](const auto& one) { return one.position < from; });
  auto end = first;
  auto last_version = first;  // The changes of the last version begin here.
  uint64_t size = 0;
  for (; end != changes_.end(); ++end) {
    if (end != first && size + end->bytes.size() > bytes_max) break;
    if (end->position.version != last_version->position.version) {
      if (size >= bytes_wanted) break;
      last_version = end;
    }
    size += end->bytes.size();
  }
  response.next = end == changes_.end() ? end_ : end->position;
  const uint64_t version = response.next.version;
  bool within_version = end != first && last_version->position.version == version;
  // A client keeps a partial response back. It must not keep back what lies below its checkpoint.
  if (within_version && (last_version != first || (!from.key.empty() && from.version < version))) {
    end = last_version;
    within_version = false;
  }
  if (!within_version) response.next = std::max(from, ChangePosition{version, {}});

  std::string bytes;
  bytes.reserve(size + 16);  // The checkpoint follows.
  for (auto change = first; change != end; ++change) bytes += change->bytes;
  const bool partial = !response.next.key.empty();
  response.bytes = kv::ToSubscribeResponse(std::move(bytes), response.next.checkpoint(), partial);
  response.changes = static_cast<uint64_t>(std::distance(first, end));
  response.highest_version = version;
  return response;
}

}  // namespace rasputin::server
