// See group_positions.h.

#include "client/cli/backup/group_positions.h"

#include <cstddef>
#include <cstdint>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "client/cli/archive/threads.h"

namespace rasputin::client::backup {
namespace {

constexpr size_t kPositionThreads = 16;

log::v1::SetPositionRequest RequestForGroup(
    const std::string& collection, const std::tuple<std::string, uint32_t, std::string>& place) {
  log::v1::SetPositionRequest request;
  request.set_collection(collection);
  request.set_stream(std::get<0>(place));
  request.set_partition(std::get<1>(place));
  request.set_group(std::get<2>(place));
  return request;
}

}  // namespace

void GroupPositions::Note(const std::string& stream, uint32_t partition,
                          const log::v1::Position& position) {
  const std::lock_guard<std::mutex> lock(mutex_);
  offsets_[{stream, partition, position.group()}] = position.next_offset();
}

void GroupPositions::NoteBaseline(const std::string& stream, uint32_t partition,
                                  const std::string& group, std::optional<uint64_t> offset) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (offset.has_value()) {
    baselines_[{stream, partition, group}] = *offset;
  } else {
    baselines_.erase({stream, partition, group});
  }
}

absl::Status GroupPositions::SetBaselines(Log* log, const std::string& collection,
                                          const Offsets& baselines) {
  std::vector<const Offsets::value_type*> all;
  for (const auto& one : baselines) all.push_back(&one);
  return InParallel(all.size(), kPositionThreads, [&](size_t i) {
    log::v1::SetPositionRequest request = RequestForGroup(collection, all[i]->first);
    request.set_baseline(all[i]->second);
    return log->SetPosition(request).status();
  });
}

// Their first position would make them begin at the ends, behind the restored records. That still
// covers the partitions which are left out here.
absl::Status GroupPositions::BeginOldGroups(Log* log, const std::string& collection) const {
  std::set<std::pair<std::string, std::string>> groups;
  for (const auto& [place, offset] : offsets_) {
    if (offset != 0) groups.emplace(std::get<0>(place), std::get<2>(place));
  }
  for (const auto& [place, offset] : baselines_)
    groups.erase({std::get<0>(place), std::get<2>(place)});
  const std::vector<std::pair<std::string, std::string>> all(groups.begin(), groups.end());
  return InParallel(all.size(), kPositionThreads, [&](size_t i) {
    const auto& [stream, group] = all[i];
    log::v1::DescribeRequest request;
    request.set_collection(collection);
    request.set_stream(stream);
    request.set_group(group);
    const auto described = log->Describe(request);
    if (!described.ok()) return described.status();
    Offsets missing;
    for (const log::v1::Partition& one : described->partitions()) {
      const auto saved = offsets_.find({stream, one.partition(), group});
      if (saved == offsets_.end() || saved->second == 0)
        missing[{stream, one.partition(), group}] = one.oldest_offset();
    }
    for (const log::v1::Baseline& one : described->baselines())
      missing.erase({stream, one.partition(), group});
    const absl::Status status = SetBaselines(log, collection, missing);
    // A cluster that cannot store baselines yet makes the same ones when its upgrade is finished.
    const bool is_old = absl::IsFailedPrecondition(status) || absl::IsInvalidArgument(status);
    return is_old ? absl::OkStatus() : status;
  });
}

absl::Status GroupPositions::Set(Log* log, const std::string& collection) {
  const std::lock_guard<std::mutex> lock(mutex_);
  // [C-61]
  if (absl::Status status = SetBaselines(log, collection, baselines_); !status.ok()) return status;
  if (absl::Status status = BeginOldGroups(log, collection); !status.ok()) return status;
  std::vector<const Offsets::value_type*> all;
  for (const auto& one : offsets_) {
    if (one.second != 0) all.push_back(&one);
  }
  return InParallel(all.size(), kPositionThreads, [&](size_t i) {
    log::v1::SetPositionRequest request = RequestForGroup(collection, all[i]->first);
    request.set_next_offset(all[i]->second);
    request.set_expected_offset(0);
    const auto answer = log->SetPosition(request);
    if (!answer.ok() || answer->success() || answer->next_offset() == request.next_offset())
      return answer.status();
    return absl::FailedPreconditionError(
        "a reader has claimed a partition that is being restored; stop the readers of the "
        "collection");
  });
}

}  // namespace rasputin::client::backup
