// See log_lanes.h.

#include "server/front/services/logs/log_lanes.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/cord.h"
#include "kv/history/history_start.h"
#include "kv/log/log_keys.h"
#include "rasputin/storage/v1/changes.pb.h"
#include "server/front/calls/call_status.h"
#include "server/front/calls/items.h"
#include "server/front/history/protected_timestamps.h"
#include "server/front/ports/history_name.h"

namespace rasputin::server {
namespace {

using storage::v1::LogHead;
using storage::v1::LogRead;

// This many partitions are searched for a time side by side.
constexpr size_t kTimeSearchesAtOnce = 16;

bool IsRefusal(const CallResult& result) { return result.code != absl::StatusCode::kOk; }

bool OutlastsRetention(const log::v1::ReadRequest& read,
                       const type::v1::CollectionOptions& options) {
  const bool has_retention = options.retention_ms() != 0 || options.retention_bytes() != 0;
  return has_retention && read.all_partitions() && options.partitions() > 1 &&
         !read.skip_trimmed() && read.at() == 0;
}

}  // namespace

LogLanes::LogLanes(const FrontOptions* options, api::Router* router, Scheduler* scheduler,
                   Dispatcher* dispatcher, LogRanges* ranges, const LogCall& call,
                   const log::v1::ReadRequest* request, uint64_t version)
    : options_(options),
      router_(router),
      scheduler_(scheduler),
      dispatcher_(dispatcher),
      ranges_(ranges),
      collection_(call.collection),
      deadline_(call.deadline),
      request_(*request),
      outlasts_retention_(OutlastsRetention(*request, call.options)),
      lanes_(request->all_partitions() ? call.options.partitions() : 1) {
  uint32_t partition = request->partition();
  for (Lane& lane : lanes_) {
    lane.partition = partition++;
    lane.version = version;
  }
}

LogPartition LogLanes::PlaceOf(const Lane& lane) const {
  return {collection_, kv::LogPartitionKey(request_.stream(), lane.partition)};
}

std::string LogLanes::HeadKey(const Lane& lane) const { return kv::LogHeadKey(PlaceOf(lane).key); }

uint64_t LogLanes::OldestVersion() const {
  return std::ranges::min_element(lanes_, {}, &Lane::version)->version;
}

CallResult LogLanes::Refuse(const Lane& lane, uint64_t offset, const LogHead& head) const {
  return size() == 1 ? RefuseOffset(offset, head) : RefuseOffset(offset, head, lane.partition);
}

void LogLanes::ChooseState(LogRead* read) const {
  read->set_group(request_.from_group());
  read->set_at(request_.at());
  read->set_staleness_max_ms(request_.staleness_max_ms());
  read->set_at_least_version(request_.at_least_version());
}

Task<CallResult> LogLanes::FindStarts() {
  CallResult failure;
  if (size() == 1) {
    failure = co_await StartAlone(&lanes_[0], /*may_be_stale=*/true);
  } else {
    LogRead read = ranges_->NewDescribe("", 0);
    ChooseState(&read);
    RefusalOr<LogGroupRows> rows = co_await Describe(std::move(read), 0, size());
    if (!rows.ok()) co_return rows.refusal;
    const Rows unused;
    for (size_t i = 0; i < size() && !IsRefusal(failure); ++i) {
      const auto found = rows->partitions.find(lanes_[i].partition);
      failure = Start(&lanes_[i], found == rows->partitions.end() ? unused : found->second);
      // A description may be stale, and may have read a position later than its head.
      if (IsRefusal(failure)) failure = co_await StartAlone(&lanes_[i], /*may_be_stale=*/false);
    }
  }
  TaskGroup searches(scheduler_);
  for (size_t i = 0; request_.has_from_time_ms() && i < size() && !IsRefusal(failure); ++i) {
    if (!lanes_[i].has_records()) continue;
    searches.Spawn(FindTime(&lanes_[i], &failure));
    co_await searches.AwaitAtMost(kTimeSearchesAtOnce - 1);
  }
  co_await searches.Join();
  // The first response names the end at which the call stops, even if a later one was seen.
  for (Lane& lane : lanes_) lane.end = std::min(lane.end, lane.until);
  co_return failure;
}

bool LogLanes::NeedsProtection() const {
  if (!outlasts_retention_) return false;
  uint64_t ahead = 0;
  for (const Lane& lane : lanes_) {
    if (!lane.has_records()) continue;
    if (lane.next < lane.first_oldest || (lane.next == lane.first_oldest && ahead > 0)) return true;
    ahead += lane.end - lane.next;
    if (!request_.follow() && request_.limit() != 0 && ahead >= request_.limit()) break;
  }
  return false;
}

bool LogLanes::HasFirstRecords() const {
  return std::ranges::any_of(
      lanes_, [](const Lane& lane) { return lane.next < std::min(lane.first_end, lane.until); });
}

CallResult LogLanes::Start(Lane* lane, const Rows& rows) const {
  const uint64_t oldest = rows.bounds.oldest_offset();
  const uint64_t end = rows.bounds.end_offset();
  const auto refuse = [&](uint64_t offset) {
    LogHead head;
    head.mutable_oldest()->set_offset(oldest);
    head.mutable_end()->set_offset(end);
    return Refuse(*lane, offset, head);
  };
  lane->until = request_.follow() ? kv::kLogTailOffset : end;
  lane->first_oldest = oldest;
  lane->first_end = end;
  lane->skips_before = 0;
  uint64_t offset = oldest;
  if (!request_.places().empty()) {
    const log::v1::Place& place = request_.places(static_cast<int>(lane->partition));
    offset = place.next_offset();
    if (!request_.follow() && place.end_offset() > end) return refuse(place.end_offset());
    if (!request_.follow()) lane->until = place.end_offset();
  } else if (lane->saved.has_value()) {
    offset = *lane->saved;
  } else if (request_.has_from_offset()) {
    offset = request_.from_offset();
  } else if (request_.from_end()) {
    offset = end;
  } else if (request_.has_from_group() && rows.position != 0) {
    // A range of cluster version 15 describes all groups even if only heads are asked for.
    offset = rows.position;
  } else if (request_.has_from_group()) {  // [C-60]
    lane->skips_before = rows.baseline.value_or(end);
    offset = std::min(oldest, lane->skips_before);
  }
  if (offset > end) return refuse(offset);
  // The protection of the broken call may still keep the records, which their page will show.
  const bool may_be_held = outlasts_retention_ && !request_.places().empty();
  if (offset < std::min(oldest, lane->until) && !may_be_held) {
    if (!request_.skip_trimmed()) return refuse(offset);
    offset = std::min(oldest, lane->until);
  }
  lane->next = offset;
  return CallResult();
}

Task<CallResult> LogLanes::StartAlone(Lane* lane, bool may_be_stale) {
  LogRead read = LogRanges::NewRead(LogRead::KIND_HEAD, PlaceOf(*lane));
  ChooseState(&read);
  if (!may_be_stale) read.clear_staleness_max_ms();
  while (true) {
    const RefusalOr<LogAnswer> answer = co_await Ask(lane, read);
    if (!answer.ok()) co_return answer.refusal;
    const storage::v1::LogResult& result = answer->result;
    Rows rows;
    rows.bounds.set_oldest_offset(result.head().oldest().offset());
    rows.bounds.set_end_offset(result.head().end().offset());
    rows.position = result.next_offset();
    if (result.baseline_successor() != 0) rows.baseline = result.baseline_successor() - 1;
    CallResult started = Start(lane, rows);
    if (!IsRefusal(started) || read.staleness_max_ms() == 0) co_return std::move(started);
    read.clear_staleness_max_ms();  // The client may come from a replica that was further.
  }
}

Task<> LogLanes::FindTime(Lane* lane, CallResult* failure) {
  LogRead find = LogRanges::NewRead(LogRead::KIND_FIND, PlaceOf(*lane), lane->next, lane->end);
  find.set_time_ms(request_.from_time_ms());
  // A replica that lags behind this head would take its missing records for trimmed ones.
  if (request_.staleness_max_ms() != 0) find.set_at(lane->floor);
  RefusalOr<LogAnswer> first = co_await Ask(lane, std::move(find));
  if (first.ok()) {
    lane->next = first->result.found().offset();
  } else {
    *failure = std::move(first.refusal);
  }
}

Task<RefusalOr<LogGroupRows>> LogLanes::Describe(LogRead read, size_t first, size_t end) {
  read.set_key(HeadKey(lanes_[first]));
  read.set_partition_count(static_cast<uint32_t>(end));
  read.set_only_heads(read.group().empty());
  LogGroupRows rows;
  do {
    LogAnswer answer = co_await ranges_->Read(collection_, read, deadline_);
    answer.range.response.body = std::move(answer.response);
    const auto page = DecodeAnswer<log::v1::DescribeResponse>(std::move(answer.range));
    if (!page.ok()) co_return ToCallResult(page, *router_);
    rows.Add(*page, answer.result);
    read.set_key(answer.result.resume_key());
    for (; first < end && (read.key().empty() || HeadKey(lanes_[first]) < read.key()); ++first) {
      Lane& lane = lanes_[first];
      const auto found = rows.partitions.find(lane.partition);
      const uint64_t known = found == rows.partitions.end() ? 0 : found->second.bounds.end_offset();
      CallResult learnt = Learn(answer.result, known, &lane);
      if (IsRefusal(learnt)) co_return std::move(learnt);
    }
  } while (!read.key().empty());
  co_return std::move(rows);
}

// Any replica may supply records that are known to exist. Only the leader's page may be empty.
Task<RefusalOr<LogAnswer>> LogLanes::NextPage(Lane* lane, uint64_t records, uint64_t size_bytes) {
  const uint64_t high = lane->next + std::min(records, lane->until - lane->next);
  LogRead read = LogRanges::NewRead(LogRead::KIND_PAGE, PlaceOf(*lane), lane->next, high);
  read.set_size_bytes(size_bytes);
  read.set_with_trimmed(request_.at() != 0 || outlasts_retention_);
  read.set_any_state(lane->next < lane->end);
  while (true) {
    RefusalOr<LogAnswer> page = co_await Ask(lane, read);
    if (!page.ok() || !page->response.empty()) co_return std::move(page);
    if (read.any_state()) {
      read.set_any_state(false);
    } else if (page->result.has_head()) {
      co_return std::move(page);
    } else {
      co_return co_await Ask(lane, LogRanges::NewRead(LogRead::KIND_HEAD, PlaceOf(*lane)));
    }
  }
}

// A watch of an interval searches its rows [T-23], which is cheap only for unused partitions.
Task<RefusalOr<size_t>> LogLanes::AwaitUse(size_t first, size_t end, Instant until) {
  storage::v1::WatchRead watch;
  watch.set_start(kv::LogOffsetKey(PlaceOf(lanes_[first]).key, 0));
  watch.set_end(HeadKey(lanes_[end - 1]) + '\0');
  uint64_t floor = lanes_[first].floor;
  for (size_t i = first; i < end; ++i) floor = std::min(floor, lanes_[i].floor);
  watch.set_after(std::max<uint64_t>(floor, 1));
  // The first question does not wait, because it may find the end of the range.
  for (Duration wait{}; scheduler_->now().boot < until; wait = options_->logs.idle_period / 2) {
    watch.set_wait_us(std::chrono::ceil<std::chrono::microseconds>(wait).count());
    RangeCall call = ItemRead(kv::Operation::kWatch, collection_, watch.start(),
                              absl::Cord(watch.SerializeAsString()),
                              scheduler_->now().boot + wait + 2 * options_->attempt_wait);
    call.wants_descriptor = false;
    call.extra_wait = std::max<Duration>(wait - range::kWaitMax, Duration::zero());
    RangeAnswer answer = co_await dispatcher_->Send(std::move(call));
    storage::v1::WatchResult result;
    ParseAnswer(/*mutates=*/false, &answer, &result);
    if (IsNotExecuted(answer.outcome())) {
      co_await scheduler_->Sleep(options_->logs.idle_period /
                                 8);  // The read finds out whether that lasts.
      break;
    }
    if (!answer.ok()) co_return ToCallResult(answer, *router_);
    if (!result.range_end().empty()) {
      const size_t cut = kv::ParseLogKey(result.range_end()).value_or(kv::LogKeyParts()).partition;
      co_return std::clamp(cut, first + 1, end - 1);
    }
    if (result.changed()) break;
  }
  const RefusalOr<LogGroupRows> rows = co_await Describe(ranges_->NewDescribe("", 0), first, end);
  if (!rows.ok()) co_return rows.refusal;
  co_return end;
}

Task<RefusalOr<LogAnswer>> LogLanes::Ask(Lane* lane, LogRead read) {
  LogAnswer answer = co_await ranges_->Read(collection_, std::move(read), deadline_);
  if (!answer.ok()) co_return ToCallResult(answer.range, *router_);
  if (answer.result.has_head()) {
    CallResult learnt = Learn(answer.result, answer.result.head().end().offset(), lane);
    if (IsRefusal(learnt)) co_return std::move(learnt);
  }
  co_return std::move(answer);
}

CallResult LogLanes::Learn(const storage::v1::LogResult& result, uint64_t end, Lane* lane) {
  const auto start = kv::HistoryStart::Of(result.start_cause(), result.start_version());
  if (lane->version != 0 && start.Disowns(lane->version))
    return RefuseOtherHistory(start.Refuse(lane->version, 0).message);
  // Not the highest time counts, which a fast clock could put beyond a later recovery.
  lane->version = std::max(result.read_at(), result.floor());
  lane->end = std::max(lane->end, end);
  lane->floor = std::max(lane->floor, result.floor());
  return CallResult();
}

}  // namespace rasputin::server
