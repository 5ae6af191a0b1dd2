// See row_batches.h.

#include "server/front/etcd/watch/row_batches.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <optional>

#include "absl/strings/str_cat.h"

namespace rasputin::server {
namespace {

constexpr size_t kRowReadingsMax = 8;
constexpr uint64_t kRowBatchBytes = 512 << 10;
constexpr Duration kRowRetryPause = std::chrono::milliseconds(100);
// These bound the events of one revision, the second one while the node's memory is full.
constexpr uint64_t kRowRevisionBytesMax = 256 << 20;
constexpr uint64_t kRowRevisionBytesIfFull = 16 << 20;

bool PassesWithTime(const CallResult& error) {
  return error.code == absl::StatusCode::kUnavailable ||
         error.code == absl::StatusCode::kResourceExhausted ||
         error.code == absl::StatusCode::kDeadlineExceeded;
}

}  // namespace

bool RowBatches::HasRoom() const {
  return readings_.size() < (context_.IsMemoryFull() ? 1 : kRowReadingsMax);
}

void RowBatches::Ask(const ClockReading& now, uint64_t watch, const WatchBatchKey& key,
                     const storage::v1::KeyspaceInterval& keys, const WatchView& view,
                     uint64_t from, uint64_t until) {
  if (const auto shared = readings_.find(key); shared != readings_.end()) {
    return shared->second.watches.push_back(watch);
  }
  if (!HasRoom()) return queued_.push_back(watch);
  Reading& reading = readings_[key];
  reading.view = view;
  reading.batch = std::make_shared<WatchBatch>(&context_.counters().bytes);
  reading.watches.push_back(watch);
  reading.read.set_any_replica(true);
  storage::v1::KeyspaceChangesRead& changes = *reading.read.mutable_changes();
  *changes.mutable_keys() = keys;
  changes.set_from(from);
  changes.set_until(until);
  changes.set_bytes_wanted(kRowBatchBytes);
  changes.set_with_previous(view.wants_previous());
  Send(now, key);
}

void RowBatches::Run() {
  for (size_t i = 0; i < kRowReadingsMax && HasWork(); ++i) {
    deliver_(queued_.front(), nullptr);
    queued_.pop_front();
  }
}

void RowBatches::Send(const ClockReading& now, const WatchBatchKey& key) {
  storage::v1::KeyspaceRead& read = readings_.at(key).read;
  read.set_applied_min(read.changes().from());
  ++context_.counters().reads;
  context_.keyspaces->Read(now, context_.keyspace, read, now.boot + kEtcdCallDuration,
                           guard_([this, key](const ClockReading& when, const auto& reply) {
                             OnAnswer(when, key, reply);
                           }));
}

void RowBatches::OnAnswer(const ClockReading& now, const WatchBatchKey& key,
                          const KeyspaceReply<storage::v1::KeyspaceAnswer>& reply) {
  Reading& reading = readings_.at(key);
  WatchBatch& batch = *reading.batch;
  const storage::v1::KeyspaceAnswer& answer = reply.message;
  if (answer.refusal() == storage::v1::KEYSPACE_REFUSAL_COMPACTED) {
    batch.compacted = answer.state().compacted();
    CHECK_NE(batch.compacted, 0u);
    return Finish(key, true);
  }
  if (reply.error.has_value() && PassesWithTime(*reply.error)) {
    return context_.dispatcher().After(
        now, kRowRetryPause, guard_([this, key](const ClockReading&) { Finish(key, false); }));
  }
  const std::optional<std::vector<WatchEvent>> events = DecodeWatchEvents(answer);
  if (reply.error.has_value() || !events.has_value()) {
    batch.refusal = absl::StrCat("earlier events could not be read; watch again: ",
                                 reply.error.has_value() ? reply.error->message : "malformed");
    return Finish(key, true);
  }
  for (const WatchEvent& event : *events) batch.Add(event, reading.view);
  storage::v1::KeyspaceChangesRead& changes = *reading.read.mutable_changes();
  if (answer.skipped() == 0) {
    batch.through = answer.revision() - 1;
    CHECK(batch.through + 1 >= changes.from() && batch.through <= changes.until());
    return Finish(key, true);
  }
  const uint64_t limit = context_.IsMemoryFull() ? kRowRevisionBytesIfFull : kRowRevisionBytesMax;
  if (batch.events().size() > limit) {
    batch.refusal = absl::StrCat("the events of revision ", answer.revision(), " exceed ", limit,
                                 " bytes: watch fewer keys, or leave out prev_kv");
    return Finish(key, true);
  }
  changes.set_from(answer.revision());
  changes.set_until(answer.revision());
  changes.set_skipped(answer.skipped());
  Send(now, key);
}

void RowBatches::Finish(const WatchBatchKey& key, bool has_batch) {
  const Reading reading = std::move(readings_.extract(key).mapped());
  for (const uint64_t watch : reading.watches) deliver_(watch, has_batch ? reading.batch : nullptr);
}

}  // namespace rasputin::server
