// See record_lanes.h.

#include "client/cli/backup/record_lanes.h"

#include <pthread.h>

#include <utility>

namespace rasputin::client::backup {
namespace {

constexpr size_t kLanes = 8;
constexpr uint64_t kLaneBytes = 2 << 20;

uint64_t MemoryOf(const Record& record) {
  return 2 * sizeof(record) + record.key().size() + record.position().size() +
         record.value().size();
}

}  // namespace

RecordLanes::RecordLanes(const std::function<absl::Status(const NextRecord&)>& load)
    : lanes_(kLanes) {
  for (Lane& lane : lanes_) {
    lane.thread = std::thread([this, &lane, load] {
      pthread_setname_np(pthread_self(), "restore");
      End(load([this, &lane] { return Take(&lane); }));
    });
  }
}

RecordLanes::~RecordLanes() { Finish(absl::CancelledError()).IgnoreError(); }

absl::Status RecordLanes::Add(uint64_t number, Record record) {
  Lane& lane = lanes_[number % kLanes];
  std::unique_lock<std::mutex> lock(mutex_);
  lane.changed.wait(lock, [&] { return ended_ || lane.bytes < kLaneBytes; });
  lane.bytes += MemoryOf(record);
  lane.records.push_back(std::move(record));
  lane.changed.notify_all();
  return status_;
}

std::optional<Record> RecordLanes::Take(Lane* lane) {
  std::unique_lock<std::mutex> lock(mutex_);
  lane->changed.wait(lock, [&] { return ended_ || !lane->records.empty(); });
  if (!status_.ok() || lane->records.empty()) return std::nullopt;
  Record record = std::move(lane->records.front());
  lane->records.pop_front();
  lane->bytes -= MemoryOf(record);
  lane->changed.notify_all();
  return record;
}

void RecordLanes::End(const absl::Status& status) {
  const std::lock_guard<std::mutex> lock(mutex_);
  ended_ = true;
  status_.Update(status);
  for (Lane& lane : lanes_) lane.changed.notify_all();
}

absl::Status RecordLanes::Finish(const absl::Status& added) {
  End(added);
  for (Lane& lane : lanes_) {
    if (lane.thread.joinable()) lane.thread.join();
  }
  return status_;
}

}  // namespace rasputin::client::backup
