// See group_positions.h.

#include "client/backup/group_positions.h"

#include <cstddef>
#include <cstdint>
#include <mutex>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "client/archive/threads.h"

namespace rasputin::client::backup {
namespace {

constexpr size_t kPositionThreads = 16;

}  // namespace

void GroupPositions::Note(const std::string& stream, uint32_t partition,
                          const log::v1::Position& position) {
  const std::lock_guard<std::mutex> lock(mutex_);
  offsets_[{stream, partition, position.group()}] = position.next_offset();
}

absl::Status GroupPositions::Set(Log* log, const std::string& collection, bool is_live) {
  const std::lock_guard<std::mutex> lock(mutex_);
  std::vector<const decltype(offsets_)::value_type*> all;
  for (const auto& one : offsets_) {
    if (one.second != 0) all.push_back(&one);
  }
  return InParallel(all.size(), kPositionThreads, [&](size_t i) {
    const auto& [stream, partition, group] = all[i]->first;
    log::v1::SetPositionRequest request;
    request.set_collection(collection);
    request.set_stream(stream);
    request.set_partition(partition);
    request.set_group(group);
    request.set_next_offset(all[i]->second);
    request.set_expected_offset(0);
    const auto answer = log->SetPosition(request);
    if (!answer.ok() || answer->success() || answer->next_offset() == request.next_offset())
      return answer.status();
    if (answer->next_offset() == 0 || !is_live) {
      return absl::FailedPreconditionError(
          "a reader has claimed a partition that is being restored; stop the readers of the "
          "collection");
    }
    return absl::OkStatus();
  });
}

}  // namespace rasputin::client::backup
