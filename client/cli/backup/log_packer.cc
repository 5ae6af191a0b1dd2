// See log_packer.h.

#include "client/cli/backup/log_packer.h"

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "api/wire/big_endian.h"
#include "api/wire/flat_fields.h"
#include "client/cli/backup/item_copier.h"
#include "google/protobuf/io/coded_stream.h"

namespace rasputin::client::backup {
namespace {

using log::v1::Event;

constexpr uint64_t kPackBytesMax = 512 << 10;
constexpr uint64_t kPendingBytesMax = 8 << 20;
// See Event for the position of a change.
constexpr size_t kGroupOffset = 11;
constexpr size_t kGroupEndBytes = 2;
constexpr char kBaselineEnd = 4;

void AppendToPack(absl::string_view batch, std::string* pack) {
  uint8_t head[11] = {
      static_cast<uint8_t>(api::BytesTag(log::v1::ReadResponse::kBatchesFieldNumber))};
  const uint8_t* const end =
      google::protobuf::io::CodedOutputStream::WriteVarint64ToArray(batch.size(), head + 1);
  pack->append(reinterpret_cast<const char*>(head), end - head).append(batch.data(), batch.size());
}

}  // namespace

std::optional<Event> EventOf(const Record& record) {
  Event event;
  if (!record.deleted()) {
    if (!event.ParseFromString(record.value())) return std::nullopt;
    return event;
  }
  const std::string& position = record.position();
  if (position.size() <= kGroupOffset + kGroupEndBytes) return std::nullopt;
  event.set_partition(PartitionOf(record));
  const std::string group =
      position.substr(kGroupOffset, position.size() - kGroupOffset - kGroupEndBytes);
  if (position.back() == kBaselineEnd) {
    event.mutable_baseline()->set_group(group);
  } else {
    event.mutable_position()->set_group(group);
  }
  return event;
}

BatchSpan SpanOfBatch(absl::string_view batch) {
  using log::v1::Batch;
  BatchSpan span;
  for (api::FlatFields field(batch); field.Next();) {
    if (field.tag() == api::NumberTag(Batch::kFirstOffsetFieldNumber)) span.first = field.number();
    if (field.tag() == api::BytesTag(Batch::kRecordsFieldNumber)) ++span.end;
  }
  span.end += span.first;
  return span;
}

absl::Status LogPacker::Add(const Record& record, RecordLanes* lanes) {
  const uint32_t partition = PartitionOf(record);
  if (last_ == pending_.end() || last_->first.second != partition ||
      last_->first.first != record.key()) {
    const auto [found, is_new] = pending_.try_emplace({record.key(), partition});
    last_ = found;
    if (is_new) bytes_ += sizeof(*found) + record.key().size();
  }
  Pending& pending = last_->second;
  if (const absl::string_view batch = api::FindBytes(record.value(), Event::kBatchFieldNumber);
      !batch.empty()) {
    const BatchSpan span = SpanOfBatch(batch);
    if (span.first != pending.end || pending.batches.size() + batch.size() > kPackBytesMax) {
      if (absl::Status status = Pass(last_->first, &pending, lanes); !status.ok()) return status;
    }
    AppendToPack(batch, &pending.batches);
    pending.end = span.end;
    bytes_ += batch.size();
  } else {
    const std::optional<Event> event = EventOf(record);
    if (!event.has_value()) return MalformedRecordError();
    const std::string name =
        event->has_baseline() ? event->baseline().group() + '\0' : event->position().group();
    if (pending.events.insert_or_assign(name, record).second)
      bytes_ += 2 * sizeof(record) + record.ByteSizeLong();
  }
  return bytes_ < kPendingBytesMax ? absl::OkStatus() : Flush(lanes);
}

absl::Status LogPacker::Flush(RecordLanes* lanes) {
  absl::Status status;
  for (auto& [place, pending] : pending_) {
    if (status.ok()) status = Pass(place, &pending, lanes);
  }
  pending_.clear();
  last_ = pending_.end();
  bytes_ = 0;
  return status;
}

absl::Status LogPacker::Pass(const Place& place, Pending* pending, RecordLanes* lanes) {
  const auto& [stream, partition] = place;
  const uint64_t lane = uint64_t{Checksum(0, stream)} + partition;
  absl::Status status;
  if (!pending->batches.empty()) {
    Record pack;
    pack.set_key(stream);
    pack.set_position(api::BigEndian(partition, 2) + std::string(kPackSuffix));
    pack.set_value(std::exchange(pending->batches, {}));
    status = lanes->Add(lane, std::move(pack));
  }
  for (auto& [group, event] : std::exchange(pending->events, {})) {
    if (status.ok()) status = lanes->Add(lane, std::move(event));
  }
  return status;
}

}  // namespace rasputin::client::backup
