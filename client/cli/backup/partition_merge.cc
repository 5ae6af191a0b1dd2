// See partition_merge.h. kv/log/README.md gives the bytes of the keys.

#include "client/cli/backup/partition_merge.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/match.h"
#include "absl/strings/string_view.h"
#include "api/wire/big_endian.h"
#include "client/cli/backup/item_copier.h"
#include "client/cli/backup/log_packer.h"

namespace rasputin::client::backup {
namespace {

constexpr size_t kOffsetKeyBytes = 8;

// Returns the lowest offset whose key is not below the bound.
uint64_t OffsetFrom(absl::string_view bound, absl::string_view prefix) {
  if (!absl::StartsWith(bound, prefix)) return bound < prefix ? 0 : UINT64_MAX;
  bound.remove_prefix(prefix.size());
  uint64_t offset = 0;
  for (size_t i = 0; i < kOffsetKeyBytes; ++i)
    offset = offset << 8 | (i < bound.size() ? static_cast<uint8_t>(bound[i]) : 0U);
  return bound.size() > kOffsetKeyBytes && offset != UINT64_MAX ? offset + 1 : offset;
}

}  // namespace

std::string PrefixOfPartition(absl::string_view stream, uint32_t partition) {
  return PrefixOfItem(stream) + api::BigEndian(partition, 2);
}

bool LacksTail(const LostSpans& spans, absl::string_view stream, uint32_t partition) {
  return spans.Has(PrefixOfPartition(stream, partition) + std::string(kOffsetKeyBytes, '\xff') +
                   '\0');
}

Record RecordOfEvent(const std::string& stream, const log::v1::Event& event) {
  Record record = MakeRecord(stream, 0, event);
  record.set_position(api::BigEndian(event.partition(), 2));
  return record;
}

PartitionMerge::PartitionMerge(const RebuildPass* pass, std::string stream,
                               const log::v1::Partition& live)
    : pass_(*pass),
      stream_(std::move(stream)),
      partition_(live.partition()),
      lacks_tail_(LacksTail(*pass->spans, stream_, partition_)),
      oldest_(live.oldest_offset()),
      end_(live.end_offset()),
      next_(lacks_tail_ ? 0 : oldest_) {
  const std::string prefix = PrefixOfPartition(stream_, partition_);
  if (!pass->spans->HasAny(prefix)) return;
  for (const LostSpans::Span& span : pass->spans->lost()) {
    const uint64_t first = OffsetFrom(span.start, prefix);
    const uint64_t end = span.end.empty() ? UINT64_MAX : OffsetFrom(span.end, prefix);
    if (first < end) lost_[end] = first;
  }
}

absl::Status PartitionMerge::AddSaved(Record* record, const TakeRecord& take) {
  std::optional<log::v1::Event> event = EventOf(*record);
  if (!event.has_value()) return MalformedRecordError();
  if (event->has_batch()) return AddBatch(&*event, take);
  if (!lacks_tail_) return absl::OkStatus();
  if (event->has_baseline() && record->deleted()) {
    saved_baselines_.erase(event->baseline().group());
  } else if (event->has_baseline()) {
    saved_baselines_.insert(event->baseline().group());
  } else if (!event->has_position()) {
    for (uint64_t* offset : {&next_, &passed_end_, &saved_end_})
      *offset = std::max(*offset, event->oldest_offset());
  }
  return take(record);
}

absl::Status PartitionMerge::AddBatch(log::v1::Event* event, const TakeRecord& take) {
  log::v1::Batch& batch = *event->mutable_batch();
  const uint64_t first = batch.first_offset();
  const uint64_t saved_end = first + batch.records_size();
  // What the backup skips was trimmed, but its rows may have survived.
  absl::Status status = lacks_tail_ && first > saved_end_ ? Trim(first, take) : absl::OkStatus();
  saved_end_ = std::max(saved_end_, saved_end);
  if (status.ok()) status = Reach(first, take);
  // A head that has survived on a lagging replica may end before the backup does.
  const uint64_t end = lacks_tail_ ? saved_end : std::min(saved_end, end_);
  if (!status.ok() || end <= next_) return status;
  auto& records = *batch.mutable_records();
  records.DeleteSubrange(static_cast<int>(end - first), static_cast<int>(saved_end - end));
  records.DeleteSubrange(0, static_cast<int>(next_ - first));
  batch.set_first_offset(next_);
  passed_end_ = next_ = end;
  event->set_partition(partition_);
  Record record = RecordOfEvent(stream_, *event);
  return take(&record);
}

absl::Status PartitionMerge::AddSurvivors(const TakeRecord& take) {
  const absl::Status status = Reach(end_, take);
  return status.ok() && passed_end_ < next_ ? Trim(next_, take) : status;
}

absl::Status PartitionMerge::Reach(uint64_t offset, const TakeRecord& take) {
  while (next_ < end_) {
    const auto lost = lost_.upper_bound(next_);
    const uint64_t stop = lost == lost_.end() ? end_ : std::min(lost->second, end_);
    if (next_ >= stop) {
      // Without a head, the partition may as well end here and keep its records.
      if (next_ >= offset || (lacks_tail_ && lost->first >= end_)) break;
      gap_ = {gap_.has_value() ? gap_->first : next_, std::min({lost->first, offset, end_})};
      next_ = gap_->end;
    } else if (next_ < oldest_) {
      // A trim has removed these rows from a surviving range, so no lower record is missed.
      next_ = std::min(oldest_, stop);
      gap_.reset();
    } else if (absl::Status status = CopyUpTo(stop, take); !status.ok()) {
      return status;
    }
  }
  return absl::OkStatus();
}

log::v1::ReadRequest PartitionMerge::ReadOf(uint64_t first, uint64_t count) const {
  log::v1::ReadRequest request;
  request.set_collection(pass_.source);
  request.set_stream(stream_);
  request.set_partition(partition_);
  request.set_from_offset(first);
  request.set_limit(count);
  return request;
}

absl::Status PartitionMerge::CopyUpTo(uint64_t stop, const TakeRecord& take) {
  if (!pass_.copies()) {
    passed_end_ = next_ = stop;
    return absl::OkStatus();
  }
  log::v1::Event event;
  event.set_partition(partition_);
  absl::Status taken;
  const auto pass_on = [&](const log::v1::ReadResponse& page) {
    for (const log::v1::Batch& batch : page.batches()) {
      *event.mutable_batch() = batch;
      Record record = RecordOfEvent(stream_, event);
      if (taken.ok()) taken = take(&record);
      passed_end_ = next_ = batch.first_offset() + batch.records_size();
    }
    return taken.ok();
  };
  absl::Status read = pass_.cluster->log.ReadPartition(ReadOf(next_, stop - next_), pass_on);
  if (!taken.ok() || next_ >= stop) return taken;
  if (absl::IsDataLoss(read)) return NoteHole(stop);
  return read.ok() ? absl::AbortedError("a damaged log has changed; repeat the command") : read;
}

// A row lies at its last offset, so it may begin before its range does. An earlier recovery may
// have left a hole too.
absl::Status PartitionMerge::NoteHole(uint64_t stop) {
  for (uint64_t missing = next_; missing + 1 < stop;) {
    const uint64_t middle = missing + (stop - missing) / 2;
    absl::Status read = pass_.cluster->log.ReadPartition(
        ReadOf(middle, 1), [](const log::v1::ReadResponse&) { return true; });
    if (!read.ok() && !absl::IsDataLoss(read)) return read;
    (read.ok() ? stop : missing) = middle;
  }
  lost_[stop] = next_;
  return absl::OkStatus();
}

absl::Status PartitionMerge::Trim(uint64_t before, const TakeRecord& take) {
  passed_end_ = std::max(passed_end_, before);
  next_ = std::max(next_, before);
  log::v1::Event event;
  event.set_partition(partition_);
  event.set_oldest_offset(before);
  Record record = RecordOfEvent(stream_, event);
  return take(&record);
}

}  // namespace rasputin::client::backup
