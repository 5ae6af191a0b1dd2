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
  return readings_.size() < (IsMemoryFull() ? 1 : kRowReadingsMax);
}

void RowBatches::Ask(uint64_t watch, const WatchBatchKey& key,
                     const storage::v1::KeyspaceInterval& keys, const WatchView& view,
                     uint64_t from, uint64_t until) {
  if (const auto shared = readings_.find(key); shared != readings_.end()) {
    return shared->second.push_back(watch);
  }
  if (!HasRoom()) return queued_.push_back(watch);
  readings_[key].push_back(watch);
  storage::v1::KeyspaceRead read;
  read.set_any_replica(true);
  storage::v1::KeyspaceChangesRead& changes = *read.mutable_changes();
  *changes.mutable_keys() = keys;
  changes.set_from(from);
  changes.set_until(until);
  changes.set_bytes_wanted(kRowBatchBytes);
  changes.set_with_previous(view.wants_previous());
  tasks_.Spawn(ReadAndDeliver(key, std::move(read), view));
}

void RowBatches::Run() {
  for (size_t i = 0; i < kRowReadingsMax && HasWork(); ++i) {
    deliver_(queued_.front(), nullptr);
    queued_.pop_front();
  }
}

Task<> RowBatches::ReadAndDeliver(WatchBatchKey key, storage::v1::KeyspaceRead read,
                                  WatchView view) {
  const auto batch = std::make_shared<WatchBatch>(&counters().bytes);
  const bool is_filled = co_await Fill(std::move(read), view, batch.get());
  if (!is_filled) co_await Sleep(kRowRetryPause);
  const std::vector<uint64_t> watches = std::move(readings_.extract(key).mapped());
  for (const uint64_t watch : watches) deliver_(watch, is_filled ? batch : nullptr);
}

// Only a revision that does not fit into one answer takes further reads.
Task<bool> RowBatches::Fill(storage::v1::KeyspaceRead read, WatchView view, WatchBatch* batch) {
  storage::v1::KeyspaceChangesRead& changes = *read.mutable_changes();
  while (true) {
    read.set_applied_min(changes.from());
    ++counters().reads;
    const KeyspaceReadReply reply =
        co_await keyspaces_->Read(keyspace_, read, now().boot + kEtcdCallDuration);
    const storage::v1::KeyspaceAnswer& answer = reply.message;
    if (answer.refusal() == storage::v1::KEYSPACE_REFUSAL_COMPACTED) {
      batch->compacted = answer.state().compacted();
      CHECK_NE(batch->compacted, 0u);
      co_return true;
    }
    if (reply.error.has_value() && PassesWithTime(*reply.error)) co_return false;
    const std::optional<std::vector<WatchEvent>> events = DecodeWatchEvents(answer);
    if (reply.error.has_value() || !events.has_value()) {
      batch->refusal = absl::StrCat("earlier events could not be read; watch again: ",
                                    reply.error.has_value() ? reply.error->message : "malformed");
      co_return true;
    }
    for (const WatchEvent& event : *events) batch->Add(event, view);
    if (answer.skipped() == 0) {
      batch->through = answer.revision() - 1;
      CHECK(batch->through + 1 >= changes.from() && batch->through <= changes.until());
      co_return true;
    }
    const uint64_t limit = IsMemoryFull() ? kRowRevisionBytesIfFull : kRowRevisionBytesMax;
    if (batch->events().size() > limit) {
      batch->refusal = absl::StrCat("the events of revision ", answer.revision(), " exceed ", limit,
                                    " bytes: watch fewer keys, or leave out prev_kv");
      co_return true;
    }
    changes.set_from(answer.revision());
    changes.set_until(answer.revision());
    changes.set_skipped(answer.skipped());
  }
}

}  // namespace rasputin::server
