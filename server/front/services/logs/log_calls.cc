// See log_calls.h.

#include "server/front/services/logs/log_calls.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <optional>
#include <utility>

#include "absl/status/status.h"
#include "kv/format/item_key.h"
#include "kv/log/log_keys.h"
#include "rasputin/storage/v1/log.pb.h"
#include "server/front/calls/admin_message.h"
#include "server/front/calls/call_status.h"
#include "server/front/history/protected_timestamps.h"
#include "server/front/services/logs/log_requests.h"

namespace rasputin::server {
namespace {

using storage::v1::LogHead;
using storage::v1::LogRead;

constexpr uint32_t kListedMax = 1000;
constexpr Duration kMarkingTimeMax = std::chrono::seconds(1);

CallResult TrimResult(const LogHead& head) {
  log::v1::TrimResponse response;
  response.set_oldest_offset(head.oldest().offset());
  return OkResult(response);
}

}  // namespace

LogCalls::LogCalls(PartList* parts, const FrontOptions* options, StoreId self, StorePort* store,
                   FrontCounters* counters, api::Router* router, Dispatcher* dispatcher,
                   ClusterVersion* version, CallTable* calls, Items* items, InnerCalls* inner,
                   Upkeep* upkeep, Coordinator* coordinator, LeaseRanges* leases,
                   ProtectedTimestamps* protections, Positions* positions)
    : FrontPart(parts),
      options_(options),
      store_(store),
      router_(router),
      items_(items),
      protections_(protections),
      ranges_(parts, options, dispatcher),
      appends_(parts, options, counters, router, dispatcher, calls, items, inner),
      saved_batches_(parts, options, router, dispatcher, items, &ranges_),
      readers_(parts, options, store, counters, router, dispatcher, calls, items, &ranges_,
               protections, positions),
      groups_(parts, router, version, calls, items, &ranges_, coordinator, leases),
      polls_(parts, options, store, router, dispatcher, calls,
             {items, inner, &ranges_, &groups_, leases}),
      monitor_(parts, options, self, store, &ranges_),
      lopsided_(parts, options, router, &ranges_),
      retention_(parts, options, store, counters, upkeep, &ranges_, &groups_, &monitor_,
                 &lopsided_) {}

Task<CallResult> LogCalls::Trim(OpenCall open) {
  log::v1::TrimRequest request;
  const RefusalOr<LogCall> call = co_await AcceptLogCall(items_, std::move(open), &request);
  if (!call.ok()) co_return call.refusal;
  const LogPartition partition{call->collection,
                               kv::LogPartitionKey(request.stream(), request.partition())};
  const LogAnswer bounds = co_await ranges_.ReadHead(partition, call->deadline);
  if (!bounds.ok()) co_return ToCallResult(bounds.range, *router_);
  const LogHead& head = bounds.result.head();
  const uint64_t before = request.before();
  if (before <= head.oldest().offset()) co_return TrimResult(head);
  // The end is checked here and not by the command. A late copy of a refused command could
  // otherwise trim records that were appended after the refusal.
  if (before > head.end().offset() && !request.beyond_end()) co_return RefuseOffset(before, head);

  const LogRead find = LogRanges::NewRead(LogRead::KIND_FIND, partition, before, before);
  const LogAnswer oldest = co_await ranges_.Read(call->collection, find, call->deadline);
  if (!oldest.ok()) co_return ToCallResult(oldest.range, *router_);
  const LogAnswer moved =
      co_await ranges_.MoveOldest(partition, oldest.result.found(), call->deadline);
  if (!moved.ok()) co_return ToCallResult(moved.range, *router_);
  // The rows go after the answer. If that fails, retention finishes it.
  tasks_.Spawn(ranges_.Remove(partition));
  co_return TrimResult(moved.result.head());
}

Task<CallResult> LogCalls::Describe(OpenCall open) {
  log::v1::DescribeRequest request;
  const RefusalOr<LogCall> call = co_await AcceptLogCall(items_, std::move(open), &request);
  if (!call.ok()) co_return call.refusal;
  const absl::Status in_past = protections_->CheckNotAhead(now(), request.at());
  if (!in_past.ok()) co_return RefuseChecked(in_past);
  const auto limits = RetentionLimits::OfWarnings(call->options, store_->ClockVersion(now()) >> 16);

  LogRead read = ranges_.NewDescribe(request.group(), call->options.partitions());
  read.set_key(std::max(kv::LogHeadKey(kv::LogPartitionKey(request.stream(), 0)),
                        kv::ItemKey(request.stream(), request.page_token())));
  read.set_at(request.at());
  RangeAnswer whole;
  std::optional<kv::ItemKeyParts> rest;
  do {
    const LogAnswer part = co_await ranges_.Read(call->collection, read, call->deadline);
    if (!part.ok()) co_return ToCallResult(part.range, *router_);
    whole.response.body.Append(part.response);
    read.set_key(part.result.resume_key());
    rest = kv::ParseItemKey(read.key());
  } while (rest.has_value() && whole.response.body.size() < read.size_bytes());

  auto page = DecodeAnswer<log::v1::DescribeResponse>(std::move(whole));
  if (!page.ok()) co_return ToCallResult(page, *router_);
  page->set_partition_count(call->options.partitions());
  if (rest.has_value()) page->set_next_page_token(std::string(rest->position));
  if (request.at() == 0) co_await MarkExpiring(call->collection, request.stream(), limits, &*page);
  co_return OkResult(*page);
}

Task<> LogCalls::MarkExpiring(uint64_t collection, std::string stream, RetentionLimits limits,
                              log::v1::DescribeResponse* page) {
  if (limits.time_ms == 0 && limits.size_bytes == 0) co_return;
  std::map<std::pair<uint32_t, absl::string_view>, uint64_t> owed;
  for (const auto& one : page->baselines()) owed[{one.partition(), one.group()}] = one.offset();
  for (const auto& one : page->positions())
    owed[{one.partition(), one.group()}] = one.next_offset();
  std::map<uint32_t, uint64_t> slowest;
  for (const auto& [place, offset] : owed) {
    uint64_t& position = slowest.try_emplace(place.first, offset).first->second;
    position = std::min(position, offset);
  }
  // The groups of the last partition may go on in the next page.
  if (!page->next_page_token().empty() && !page->partitions().empty())
    slowest[page->partitions().rbegin()->partition()] = 0;
  TaskGroup marks(scheduler_);
  for (log::v1::Partition& one : *page->mutable_partitions()) {
    const auto position = slowest.find(one.partition());
    if (position == slowest.end() || position->second >= one.end_offset()) continue;
    marks.Spawn(
        MarkPartition({collection, kv::LogPartitionKey(stream, one.partition())}, limits, &one));
  }
  co_await marks.Join();
}

Task<> LogCalls::MarkPartition(LogPartition partition, RetentionLimits limits,
                               log::v1::Partition* marked) {
  const Instant deadline = now().boot + kMarkingTimeMax;
  const LogAnswer head = co_await ranges_.ReadHead(partition, deadline);
  const std::optional<LogRead> find = limits.SearchIn(partition, head.result.head());
  if (!head.ok() || !find.has_value()) co_return;
  const LogAnswer kept = co_await ranges_.Read(partition.collection, *find, deadline);
  marked->set_expiring_before(std::min(kept.result.found().offset(), marked->end_offset()));
}

Task<CallResult> LogCalls::List(OpenCall open) {
  log::v1::ListRequest request;
  const RefusalOr<LogCall> call = co_await AcceptLogCall(items_, std::move(open), &request);
  if (!call.ok()) co_return call.refusal;
  LogRead read;
  read.set_kind(LogRead::KIND_LIST);
  read.set_key(kv::ItemKey(std::max(request.prefix(), request.after() + '\0')));
  read.set_prefix(request.prefix());
  uint32_t left = request.limit() == 0 ? kListedMax : std::min(request.limit(), kListedMax);
  log::v1::ListResponse page;
  do {
    read.set_steps_max(std::min(left, options_->logs.steps_max));
    const LogAnswer part = co_await ranges_.Read(call->collection, read, call->deadline);
    if (!part.ok()) co_return ToCallResult(part.range, *router_);
    page.mutable_streams()->MergeFrom(part.result.names());
    page.set_more(!part.result.resume_key().empty());
    left -= static_cast<uint32_t>(part.result.names_size());
    read.set_key(part.result.resume_key());
  } while (left != 0 && page.more());
  co_return OkResult(page);
}

}  // namespace rasputin::server
