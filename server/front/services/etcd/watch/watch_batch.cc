// See watch_batch.h.

#include "server/front/services/etcd/watch/watch_batch.h"

#include <algorithm>
#include <utility>

#include "etcd/mvcc.pb.h"
#include "etcd/rpc.pb.h"
#include "kv/format/wire.h"

namespace rasputin::server {
namespace {

absl::Cord AsEventsField(const std::string& event) {
  std::string field;
  field.reserve(event.size() + 6);
  kv::AppendBytesField(etcdserverpb::WatchResponse::kEventsFieldNumber, event, &field);
  return absl::Cord(std::move(field));
}

}  // namespace

uint64_t WatchEvent::MemoryBytes() const {
  return 2 * sizeof(WatchEvent) + key.size() + plain.size() + with_previous.size();
}

std::optional<std::vector<WatchEvent>> DecodeWatchEvents(
    const storage::v1::KeyspaceAnswer& answer) {
  std::vector<WatchEvent> events;
  mvccpb::Event parsed;
  for (const storage::v1::KeyspaceRevision& revision : answer.revisions()) {
    for (const std::string& bytes : revision.events()) {
      if (!parsed.ParseFromString(bytes) || !parsed.has_kv()) return std::nullopt;
      WatchEvent& event = events.emplace_back();
      event.revision = revision.revision();
      event.key = parsed.kv().key();
      event.deleted = parsed.type() == mvccpb::Event::DELETE;
      event.plain = AsEventsField(bytes);
      if (!parsed.has_prev_kv()) continue;
      parsed.clear_prev_kv();
      event.with_previous = std::exchange(event.plain, AsEventsField(parsed.SerializeAsString()));
    }
  }
  return events;
}

WatchBatchKey KeyOfBatch(uint64_t interval, uint64_t from, const WatchView& view,
                         std::optional<uint64_t> piece) {
  return {interval, from, view.puts, view.deletions, std::max(view.previous_from, from), piece};
}

void WatchBatch::Add(const WatchEvent& event, const WatchView& view) {
  if (!(event.deleted ? view.deletions : view.puts)) return;
  const bool previous = event.revision >= view.previous_from && !event.with_previous.empty();
  const absl::Cord& bytes = previous ? event.with_previous : event.plain;
  events_.Append(bytes);
  ends_.push_back(events_.size());
  *memory_bytes_ += bytes.size();
}

void WatchBatch::Drop() {
  dropped_bytes += events_.size();
  *memory_bytes_ -= events_.size();
  events_.Clear();
  ends_ = {};
}

std::vector<absl::Cord> WatchBatch::Divide(size_t bytes_max) const {
  std::vector<absl::Cord> parts;
  size_t start = 0;
  for (size_t i = 0; i < ends_.size(); ++i) {
    if (i + 1 < ends_.size() && ends_[i + 1] - start <= bytes_max) continue;
    parts.push_back(events_.Subcord(start, ends_[i] - start));
    start = ends_[i];
  }
  return parts;
}

}  // namespace rasputin::server
