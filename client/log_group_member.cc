// See log_group_member.h.

#include "client/log_group_member.h"

#include <algorithm>
#include <limits>
#include <map>

#include "client/internal/position_watch.h"
#include "client/log_member.h"

namespace rasputin::client {
namespace {

using log::v1::DescribeResponse;

template <typename Request>
Request RequestOfGroup(const LogGroupOptions& options) {
  Request request;
  request.set_collection(options.collection);
  request.set_stream(options.stream);
  request.set_group(options.group);
  return request;
}

// Returns whether a partition that no other member has claimed is unread below its end in `first`.
// So is one whose position is out of range, because a poll must report that.
bool HasUnreadRecords(const DescribeResponse& first, const DescribeResponse& now, uint64_t lease_id,
                      bool skip_trimmed) {
  std::map<uint32_t, uint64_t> ends, positions, baselines;
  for (const auto& one : first.partitions()) ends[one.partition()] = one.end_offset();
  for (const auto& one : now.positions()) positions[one.partition()] = one.next_offset();
  for (const auto& one : now.baselines()) baselines[one.partition()] = one.offset();
  for (const log::v1::Claim& claim : now.claims()) {
    if (claim.lease_id() != lease_id) ends.erase(claim.partition());
  }
  return std::any_of(now.partitions().begin(), now.partitions().end(), [&](const auto& one) {
    const auto end = ends.find(one.partition());
    if (end == ends.end()) return false;
    const uint64_t oldest = one.oldest_offset();
    const uint64_t baseline = baselines.emplace(one.partition(), oldest).first->second;
    uint64_t next = positions[one.partition()];
    if (next == 0) next = std::min(baseline, oldest);
    if (skip_trimmed) next = std::max(next, oldest);
    return next < end->second || next > one.end_offset();
  });
}

// Removes the records below `offset`, which must leave one.
void DropRecordsBelow(uint64_t offset, log::v1::ReadResponse* records) {
  auto& batches = *records->mutable_batches();
  const auto is_later = [&](const log::v1::Batch& batch) { return batch.first_offset() > offset; };
  batches.erase(batches.begin(), std::find_if(batches.begin(), batches.end(), is_later) - 1);
  log::v1::Batch& first = batches[0];
  first.mutable_records()->DeleteSubrange(0, static_cast<int>(offset - first.first_offset()));
  first.set_first_offset(offset);
}

// Calls the handler until it has taken all records, and returns false if some must come again.
absl::StatusOr<bool> HandleDelivery(Log* log, const LogGroupOptions& options,
                                    const LogHandler& handler, const WaitOptions& wait,
                                    LogMember::Delivery* whole) {
  txn::v1::LogPosition position = whole->position;
  log::v1::ReadResponse records;
  records.mutable_batches()->Swap(&whole->batches);
  records.set_partition(position.partition());
  records.set_next_offset(position.next_offset());
  records.set_end_offset(position.next_offset());
  while (true) {
    const PositionWatch watch(position);
    LogDelivery delivery{records, position, /*committed=*/false, whole->failures};
    if (absl::Status handled = handler(&delivery); !handled.ok()) return handled;
    const uint64_t next = delivery.position.next_offset();
    if (watch.FallsShortOf(next) || next <= records.batches(0).first_offset()) return false;
    if (!delivery.committed) {
      auto request = RequestOfGroup<log::v1::SetPositionRequest>(options);
      request.set_partition(position.partition());
      request.set_claim(position.claim());
      request.set_next_offset(next);
      const auto stored = log->SetPosition(request);
      if (!stored.ok()) return stored.status();
      if (!stored->success()) return false;  // The claim has ended.
    }
    if (next >= position.next_offset()) return true;
    if (wait.IsOver()) return false;
    DropRecordsBelow(next, &records);
    position.set_expected_offset(next);
  }
}

}  // namespace

absl::Status RunLogGroupMember(Client* client, Log* log, const LogGroupOptions& options,
                               const LogHandler& handler, const WaitOptions& wait) {
  const auto describe = RequestOfGroup<log::v1::DescribeRequest>(options);
  const absl::StatusOr<DescribeResponse> first = log->Describe(describe);
  if (!first.ok()) return first.status();
  const uint32_t limit = options.limit == 0 ? std::numeric_limits<uint32_t>::max() : options.limit;
  LogMember member(*client, *log,
                   {options.collection, options.stream, options.group, options.lease_ttl,
                    options.skip_trimmed, limit, options.processing_timeout});
  bool has_ended = false;
  const auto may_poll = [&](uint64_t lease_id) -> absl::StatusOr<bool> {
    if (options.follow) return true;
    const absl::StatusOr<DescribeResponse> now = log->Describe(describe);
    if (!now.ok()) return now.status();
    // A group begins with its first poll, also in a stream without records.
    const bool has_begun = lease_id != 0 || !now->baselines().empty();
    has_ended = has_begun && !HasUnreadRecords(*first, *now, lease_id, options.skip_trimmed);
    return !has_ended;
  };
  for (LogMember::Delivery delivery; !wait.IsOver();) {
    const absl::StatusOr<bool> found = member.NextWhile(may_poll, &delivery, wait);
    if (has_ended || wait.IsOver()) break;
    if (!found.ok()) return found.status();
    if (!*found) return absl::DeadlineExceededError("the client's `ends_at` has come; raise it");
    const absl::StatusOr<bool> taken = HandleDelivery(log, options, handler, wait, &delivery);
    if (!taken.ok()) return taken.status();
    // This keeps the member from marking the delivery as processed.
    if (!*taken) PositionWatch::NoteGiven(delivery.position);
  }
  return absl::OkStatus();
}

}  // namespace rasputin::client
