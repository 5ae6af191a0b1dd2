// See lopsided_streams.h.

#include "server/front/services/logs/lopsided_streams.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <optional>

#include "kv/log/log_keys.h"

namespace rasputin::server {
namespace {

constexpr size_t kWatchedStreamsMax = 256;
constexpr Duration kTrimRemembered = std::chrono::hours(1);
constexpr int kStreamLooksPerStall = 10;
// Any name keeps the rows of all other groups out of a description.
constexpr char kArbitraryGroup[] = "-";

bool UsesOnly(const LogGroupRows& rows, uint32_t partition) {
  return std::ranges::all_of(rows.partitions, [partition](const auto& one) {
    const log::v1::Partition& bounds = one.second.bounds;
    return one.first == partition || bounds.oldest_offset() == bounds.end_offset();
  });
}

}  // namespace

void LopsidedStreams::NoteTrim(const type::v1::Collection& collection,
                               const std::string& partition_key) {
  const std::optional<kv::LogKeyParts> key = kv::ParseLogKey(partition_key);
  if (collection.options().partitions() <= 1 || !key.has_value()) return;
  const Name name(collection.id(), key->stream);
  const bool is_new = !streams_.contains(name);
  if (is_new && streams_.size() >= kWatchedStreamsMax) return;
  Stream& stream = streams_[name];
  stream.retention_bytes = collection.options().retention_bytes();
  stream.trimmed = now().boot;
  if (!is_new) return;
  stream.report.set_collection(collection.name());
  stream.report.set_stream(key->stream);
  stream.report.set_partition(key->partition);
  stream.report.set_partition_count(collection.options().partitions());
  tasks_.Spawn(Watch(name));
}

// A sound stream also stays for one period, so that not each of its trims costs a read.
Task<> LopsidedStreams::Watch(Name name) {
  Stream& stream = streams_.at(name);
  const LogPartition first{name.first, kv::LogPartitionKey(name.second, 0)};
  const std::string group = kArbitraryGroup;
  do {
    const AnswerOr<LogGroupRows> rows =
        co_await ranges_->ReadGroup(first, stream.report.partition_count(), group, Instant::max());
    stream.is_lopsided = rows.ok() && UsesOnly(*rows, stream.report.partition());
    co_await Sleep(options_->logs.stall_duration / kStreamLooksPerStall);
  } while (stream.is_lopsided && IsStillTrimmed(name.first, stream));
  streams_.erase(name);
}

bool LopsidedStreams::IsStillTrimmed(uint64_t collection_id, const Stream& stream) const {
  if (now().boot - stream.trimmed >= kTrimRemembered) return false;
  const type::v1::Collection* known = router_->FindCollection(stream.report.collection());
  return known == nullptr || (known->id() == collection_id &&
                              known->options().retention_bytes() == stream.retention_bytes);
}

void LopsidedStreams::Report(inspection::v1::StoreHealth* health) const {
  for (const auto& [name, stream] : streams_) {
    if (stream.is_lopsided) *health->add_lopsided_streams() = stream.report;
  }
}

}  // namespace rasputin::server
