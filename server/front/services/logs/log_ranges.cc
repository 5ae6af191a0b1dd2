// See log_ranges.h.

#include "server/front/services/logs/log_ranges.h"

#include <glog/logging.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "google/rpc/status.pb.h"
#include "kv/format/wire.h"
#include "kv/log/log_keys.h"
#include "kv/log/log_reads.h"
#include "rasputin/v1/error.pb.h"
#include "server/front/calls/items.h"

namespace rasputin::server {
namespace {

using storage::v1::LogHead;
using storage::v1::LogRead;
using storage::v1::LogTrimCommand;

std::string FirstKeyOf(const LogRead& read) {
  switch (read.kind()) {
    case LogRead::KIND_HEAD:
      if (read.group().empty()) return kv::LogHeadKey(read.key());
      return kv::LogGroupKey(read.key(), read.group(), kv::LogRow::kPosition);
    case LogRead::KIND_PAGE:
      return kv::LogOffsetKey(read.key(), read.low());
    case LogRead::KIND_FIND:
      return kv::LogOffsetKey(read.key(), kv::LogProbeOffset(read.low(), read.high()));
    default:
      return read.key();
  }
}

LogAnswer Decode(RangeAnswer range) {
  LogAnswer answer;
  absl::Cord& body = range.response.body;
  if (kv::WireReader first(body);
      range.ok() && first.Next() && first.field() == storage::v1::LogResult::kResponseFieldNumber) {
    answer.response = body.Subcord(first.span().offset, first.span().size);
    body.RemovePrefix(first.span().offset + first.span().size);
  }
  ParseAnswer(/*mutates=*/false, &range, &answer.result);
  if (range.ok()) body.Clear();
  answer.range = std::move(range);
  return answer;
}

}  // namespace

void LogGroupRows::Add(const log::v1::DescribeResponse& page,
                       const storage::v1::LogResult& result) {
  for (const auto& one : page.partitions()) partitions[one.partition()].bounds = one;
  for (const auto& one : page.positions()) partitions[one.partition()].position = one.next_offset();
  for (const auto& one : page.baselines()) partitions[one.partition()].baseline = one.offset();
  for (const auto& one : page.claims()) {
    partitions[one.partition()].claim = one.number();
    partitions[one.partition()].lease_id = one.lease_id();
  }
  for (const auto& one : page.members()) members.push_back(one.lease_id());
  for (const auto& one : result.suspicions())
    partitions[one.partition()].suspicion = one.suspicion();
  for (const std::string& name : result.names()) {
    const kv::LogKeyParts key = kv::ParseLogKey(name).value_or(kv::LogKeyParts());
    if (key.row == kv::LogRow::kPosition || key.row == kv::LogRow::kClaim ||
        key.row == kv::LogRow::kSuspicion) {
      ++partitions[key.partition].resting_rows;
    }
  }
  floor = std::min(floor, result.floor());
}

bool LogGroupRows::HasBaselines(uint32_t count) const {
  return partitions.size() == count &&
         std::all_of(partitions.begin(), partitions.end(),
                     [](const auto& one) { return one.second.baseline.has_value(); });
}

CallResult RefuseOffset(uint64_t offset, const LogHead& head, std::optional<uint32_t> partition) {
  rasputin::v1::ErrorDetail detail;
  detail.set_reason(rasputin::v1::ERROR_REASON_OFFSET_OUT_OF_RANGE);
  detail.set_oldest_offset(head.oldest().offset());
  detail.set_end_offset(head.end().offset());
  google::rpc::Status status;
  status.set_code(static_cast<int>(absl::StatusCode::kOutOfRange));
  std::string place = absl::StrCat("offset ", offset);
  if (partition.has_value()) absl::StrAppend(&place, " of partition ", *partition);
  status.set_message(
      offset < detail.oldest_offset()
          ? absl::StrCat(place, " is trimmed; the oldest is ", detail.oldest_offset(),
                         ": read from there, or let the read skip trimmed records")
          : absl::StrCat(place, " lies beyond the end, which is ", detail.end_offset(),
                         ": check the stream and the partition"));
  CHECK(status.add_details()->PackFrom(detail));
  return {absl::StatusCode::kOutOfRange, status.message(), {}, status.SerializeAsString()};
}

LogRead LogRanges::NewRead(LogRead::Kind kind, const LogPartition& partition, uint64_t low,
                           uint64_t high) {
  LogRead read;
  read.set_kind(kind);
  read.set_key(partition.key);
  read.set_low(low);
  read.set_high(high);
  return read;
}

LogRead LogRanges::NewDescribe(const std::string& group, uint32_t end) const {
  LogRead read;
  read.set_kind(LogRead::KIND_DESCRIBE);
  read.set_group(group);
  read.set_partition_count(end);
  read.set_steps_max(options_->logs.steps_max);
  read.set_size_bytes(options_->logs.page_bytes);
  return read;
}

Task<LogAnswer> LogRanges::Send(RangeCall call) {
  call.repeatable = true;
  call.wants_descriptor = false;
  call.deadline = std::min(call.deadline, now().boot + options_->call_duration_max);
  RangeAnswer answer = co_await dispatcher_->Send(std::move(call));
  co_return Decode(std::move(answer));
}

Task<LogAnswer> LogRanges::Read(uint64_t collection, LogRead read, Instant deadline) {
  while (true) {
    RangeCall call = ItemRead(kv::Operation::kLogRead, collection, FirstKeyOf(read),
                              absl::Cord(read.SerializeAsString()), deadline);
    call.any_replica = read.any_state() || read.at() != 0 || read.staleness_max_ms() != 0;
    if (deadline == Instant::max()) call.awaits_majority_until = now().boot + kStreamMajorityWait;
    LogAnswer answer = co_await Send(std::move(call));
    if (read.kind() != LogRead::KIND_FIND || !answer.ok() || answer.result.has_found())
      co_return std::move(answer);
    read.set_low(answer.result.next_offset());
    read.set_high(answer.result.high());
  }
}

Task<LogAnswer> LogRanges::ReadHead(LogPartition partition, Instant deadline) {
  return Read(partition.collection, NewRead(LogRead::KIND_HEAD, partition), deadline);
}

Task<AnswerOr<LogGroupRows>> LogRanges::ReadGroup(LogPartition first, uint32_t end,
                                                  std::string group, Instant deadline,
                                                  uint64_t resting_before_ms) {
  LogRead read = NewDescribe(group, end);
  read.set_key(kv::LogHeadKey(first.key));
  read.set_time_ms(resting_before_ms);
  LogGroupRows rows;
  do {
    LogAnswer answer = co_await Read(first.collection, read, deadline);
    answer.range.response.body = std::move(answer.response);
    const auto page = DecodeAnswer<log::v1::DescribeResponse>(std::move(answer.range));
    if (!page.ok()) co_return page;
    rows.Add(*page, answer.result);
    read.set_key(answer.result.resume_key());
  } while (!read.key().empty());
  co_return std::move(rows);
}

Task<LogAnswer> LogRanges::MoveOldest(LogPartition partition, storage::v1::LogPoint oldest,
                                      Instant deadline, std::optional<uint64_t> expected_end) {
  LogTrimCommand trim;
  if (expected_end.has_value()) trim.set_expected_successor(*expected_end + 1);
  trim.set_partition_key(partition.key);
  *trim.mutable_before() = std::move(oldest);
  return Send(ItemWrite(kv::Operation::kLogTrim, partition.collection,
                        kv::LogHeadKey(partition.key), absl::Cord(trim.SerializeAsString()),
                        std::nullopt, deadline));
}

// The range of the head comes last, because it notes that the trim is finished.
Task<LogAnswer> LogRanges::Remove(LogPartition partition) {
  LogAnswer bounds = co_await ReadHead(partition, Instant::max());
  const LogHead& head = bounds.result.head();
  const uint64_t before = head.oldest().offset() - bounds.result.held_records();
  if (!bounds.ok() || before <= head.removed_before()) co_return std::move(bounds);
  LogTrimCommand trim;
  trim.set_partition_key(partition.key);
  trim.set_from_offset(head.removed_before());
  trim.mutable_before()->set_offset(before);
  while (true) {
    const std::string key = trim.from_offset() < trim.before().offset()
                                ? kv::LogOffsetKey(partition.key, trim.from_offset())
                                : kv::LogHeadKey(partition.key);
    RangeCall call = ItemWrite(kv::Operation::kLogRemove, partition.collection, key,
                               absl::Cord(trim.SerializeAsString()), std::nullopt, Instant::max());
    LogAnswer answer = co_await Send(std::move(call));
    if (!answer.ok() || answer.result.has_head()) co_return std::move(answer);
    trim.set_from_offset(answer.result.next_offset());
  }
}

}  // namespace rasputin::server
