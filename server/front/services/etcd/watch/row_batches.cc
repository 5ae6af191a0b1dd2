// See row_batches.h.

#include "server/front/services/etcd/watch/row_batches.h"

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

bool PassesWithTime(const CallResult& error) {
  return error.code == absl::StatusCode::kUnavailable ||
         error.code == absl::StatusCode::kResourceExhausted ||
         error.code == absl::StatusCode::kDeadlineExceeded;
}

}  // namespace

bool RowBatches::HasRoom() const {
  return readings_.size() < (IsMemoryFull() ? 1 : kRowReadingsMax);
}

void RowBatches::Ask(uint64_t watch, uint64_t interval, const storage::v1::KeyspaceInterval& keys,
                     const WatchView& view, uint64_t from, uint64_t until,
                     std::optional<uint64_t> piece) {
  const WatchBatchKey key = KeyOfBatch(interval, from, view, piece);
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
  changes.set_until(piece.has_value() ? from : until);
  changes.set_skipped(piece.value_or(0));
  changes.set_bytes_wanted(kRowBatchBytes);
  changes.set_with_previous(view.wants_previous());
  tasks_.Spawn(ReadAndDeliver(key, std::move(read), view, piece.has_value()));
}

void RowBatches::Run() {
  for (size_t i = 0; i < kRowReadingsMax && HasWork(); ++i) {
    deliver_(queued_.front(), nullptr);
    queued_.pop_front();
  }
}

Task<> RowBatches::ReadAndDeliver(WatchBatchKey key, storage::v1::KeyspaceRead read, WatchView view,
                                  bool is_piece) {
  const auto batch = std::make_shared<WatchBatch>(&counters().bytes);
  const bool is_filled = co_await Fill(std::move(read), view, is_piece, batch.get());
  if (!is_filled) co_await scheduler_->Sleep(kRowRetryPause);
  const std::vector<uint64_t> watches = std::move(readings_.extract(key).mapped());
  for (const uint64_t watch : watches) deliver_(watch, is_filled ? batch : nullptr);
}

// Only a revision that does not fit into one answer takes further reads, and has a batch to itself.
// If memory runs short, they only measure it.
Task<bool> RowBatches::Fill(storage::v1::KeyspaceRead read, WatchView view, bool is_piece,
                            WatchBatch* batch) {
  storage::v1::KeyspaceChangesRead& changes = *read.mutable_changes();
  while (true) {
    read.set_applied_min(changes.from());
    ++counters().reads;
    const KeyspaceReadReply reply =
        co_await keyspaces_->Read(keyspace_, read, scheduler_->now().boot + kEtcdCallDuration);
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
    const bool divides_first = answer.skipped() != 0 && answer.revision() == changes.from();
    for (const WatchEvent& event : *events) {
      if (divides_first || event.revision < answer.revision()) batch->Add(event, view);
    }
    batch->through = answer.revision() - 1;
    CHECK(batch->through + 1 >= changes.from() && batch->through <= changes.until());
    if (is_piece) {
      batch->next_piece = answer.skipped();
      co_return true;
    }
    const bool is_short = IsMemoryFull() || batch->events().size() > limits().memory_bytes / 2;
    if (batch->dropped_bytes != 0 || (divides_first && is_short)) batch->Drop();
    if (!divides_first) {
      if (batch->dropped_bytes != 0) batch->through = changes.from() - 1;
      co_return true;
    }
    changes.set_until(changes.from());
    changes.set_skipped(answer.skipped());
  }
}

}  // namespace rasputin::server
