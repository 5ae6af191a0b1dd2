// See log_ranges.h.

#include "server/front/calls/log/log_ranges.h"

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
  answer.range = std::move(range);
  if (!answer.ok()) return answer;
  absl::Cord body = std::exchange(answer.range.response.body, {});
  if (kv::WireReader first(body);
      first.Next() && first.field() == storage::v1::LogResult::kResponseFieldNumber) {
    answer.response = body.Subcord(first.span().offset, first.span().size);
    body.RemovePrefix(first.span().offset + first.span().size);
  }
  if (!answer.result.ParseFromString(std::string(body))) {
    answer.range.response.outcome = range::Outcome::kDataLoss;
    answer.range.response.message =
        "the answer of a range cannot be read: see the log of its leader";
  }
  return answer;
}

void AddGroupPage(LogAnswer* answer, LogGroupRows* rows) {
  answer->range.response.body = std::move(answer->response);
  const auto page = DecodeRangeAnswer<log::v1::DescribeResponse>(&answer->range);
  for (const auto& one : page.partitions()) rows->partitions[one.partition()].bounds = one;
  for (const auto& one : page.positions())
    rows->partitions[one.partition()].position = one.next_offset();
  for (const auto& one : page.claims()) {
    rows->partitions[one.partition()].claim = one.number();
    rows->partitions[one.partition()].lease_id = one.lease_id();
  }
  for (const auto& one : page.members()) rows->members.push_back(one.lease_id());
  for (const auto& one : answer->result.suspicions())
    rows->partitions[one.partition()].suspicion = one.suspicion();
  for (const std::string& name : answer->result.names()) {
    const std::optional<kv::LogKeyParts> key = kv::ParseLogKey(name);
    if (key.has_value() && key->row != kv::LogRow::kHead && key->row != kv::LogRow::kMember)
      ++rows->partitions[key->partition].resting_rows;
  }
  rows->floor = std::min(rows->floor, answer->result.floor());
}

}  // namespace

CallResult RefuseOffset(uint64_t offset, const LogHead& head) {
  rasputin::v1::ErrorDetail detail;
  detail.set_reason(rasputin::v1::ERROR_REASON_OFFSET_OUT_OF_RANGE);
  detail.set_oldest_offset(head.oldest().offset());
  detail.set_end_offset(head.end().offset());
  google::rpc::Status status;
  status.set_code(static_cast<int>(absl::StatusCode::kOutOfRange));
  status.set_message(
      offset < detail.oldest_offset()
          ? absl::StrCat("offset ", offset, " is trimmed; the oldest is ", detail.oldest_offset(),
                         ": read from there, or let the read skip trimmed records")
          : absl::StrCat("offset ", offset, " lies beyond the end, which is ", detail.end_offset(),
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

Instant LogRanges::StepDeadline(const ClockReading& now, Instant deadline) const {
  return std::min(deadline, now.boot + items_->options().call_duration_max);
}

void LogRanges::Send(const ClockReading& now, RangeCall call, Done done) {
  call.repeatable = true;
  call.wants_descriptor = false;
  call.deadline = StepDeadline(now, call.deadline);
  items_->Send(now, std::move(call),
               [done = std::move(done)](const ClockReading& when, RangeAnswer answer) {
                 done(when, Decode(std::move(answer)));
               });
}

void LogRanges::Read(const ClockReading& now, uint64_t collection, LogRead read, Instant deadline,
                     Done done) {
  RangeCall call = ItemRead(kv::Operation::kLogRead, collection, FirstKeyOf(read),
                            absl::Cord(read.SerializeAsString()), deadline);
  call.any_replica = read.any_state() || read.at() != 0 || read.staleness_max_ms() != 0;
  if (read.kind() != LogRead::KIND_FIND) return Send(now, std::move(call), std::move(done));
  Send(
      now, std::move(call),
      [this, collection, read, deadline, done](const ClockReading& when, LogAnswer answer) mutable {
        if (!answer.ok() || answer.result.has_found()) return done(when, std::move(answer));
        read.set_low(answer.result.next_offset());
        read.set_high(answer.result.high());
        Read(when, collection, read, deadline, done);
      });
}

void LogRanges::ReadHead(const ClockReading& now, const LogPartition& partition, Instant deadline,
                         Done done) {
  Read(now, partition.collection, NewRead(LogRead::KIND_HEAD, partition), deadline,
       std::move(done));
}

void LogRanges::ReadGroup(const ClockReading& now, const LogPartition& first, uint32_t end,
                          const std::string& group, Instant deadline, const GroupDone& done,
                          uint64_t resting_before_ms) {
  LogRead read;
  read.set_kind(LogRead::KIND_DESCRIBE);
  read.set_key(kv::LogHeadKey(first.key));
  read.set_group(group);
  read.set_time_ms(resting_before_ms);
  read.set_partition_count(end);
  read.set_steps_max(items_->options().logs.steps_max);
  read.set_size_bytes(items_->options().logs.page_bytes);
  ReadGroupPages(now, first.collection, std::move(read), deadline, std::make_shared<LogGroupRows>(),
                 done);
}

void LogRanges::ReadGroupPages(const ClockReading& now, uint64_t collection, LogRead read,
                               Instant deadline, const std::shared_ptr<LogGroupRows>& rows,
                               const GroupDone& done) {
  Done on_page = [=, this](const ClockReading& when, LogAnswer page) mutable {
    AddGroupPage(&page, rows.get());
    if (!page.ok() || page.result.resume_key().empty()) return done(when, page, *rows);
    read.set_key(page.result.resume_key());
    ReadGroupPages(when, collection, read, deadline, rows, done);
  };
  Read(now, collection, std::move(read), deadline, std::move(on_page));
}

void LogRanges::MoveOldest(const ClockReading& now, const LogPartition& partition,
                           const storage::v1::LogPoint& oldest, Instant deadline, Done done) {
  LogTrimCommand trim;
  trim.set_partition_key(partition.key);
  *trim.mutable_before() = oldest;
  Send(now,
       ItemWrite(kv::Operation::kLogTrim, partition.collection, kv::LogHeadKey(partition.key),
                 absl::Cord(trim.SerializeAsString()), std::nullopt, deadline),
       std::move(done));
}

// The range of the head comes last, because it notes that the trim is finished.
void LogRanges::Remove(const ClockReading& now, const LogPartition& partition, const LogHead& head,
                       Done done) {
  LogTrimCommand trim;
  trim.set_partition_key(partition.key);
  trim.set_from_offset(head.removed_before());
  trim.mutable_before()->set_offset(head.oldest().offset());
  const std::string key = trim.from_offset() < trim.before().offset()
                              ? kv::LogOffsetKey(partition.key, trim.from_offset())
                              : kv::LogHeadKey(partition.key);
  auto go_on = [this, partition, rest = head, done = std::move(done)](const ClockReading& when,
                                                                      LogAnswer answer) mutable {
    if (!answer.ok() || answer.result.has_head()) return done(when, std::move(answer));
    rest.set_removed_before(answer.result.next_offset());
    Remove(when, partition, rest, done);
  };
  Send(now,
       ItemWrite(kv::Operation::kLogRemove, partition.collection, key,
                 absl::Cord(trim.SerializeAsString()), std::nullopt, Instant::max()),
       std::move(go_on));
}

}  // namespace rasputin::server
