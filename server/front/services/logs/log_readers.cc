// See log_readers.h.

#include "server/front/services/logs/log_readers.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <list>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "api/checksum/crc32c.h"
#include "kv/format/wire.h"
#include "kv/log/log_keys.h"
#include "server/front/calls/call_status.h"
#include "server/front/history/positions.h"
#include "server/front/history/protected_timestamps.h"
#include "server/front/ports/history_name.h"
#include "server/front/ports/wait_tally.h"
#include "server/front/services/logs/log_lanes.h"
#include "server/front/services/logs/log_requests.h"

namespace rasputin::server {
namespace {

using log::v1::ReadResponse;

// A call has at most this many pages under way. All but the first ask for this part of the size.
constexpr uint32_t kLogPagesAtOnce = 8;
// This many partitions count as one more read against the node's limit.
constexpr size_t kLanesPerRead = 16;
// The idle partitions of a call are read about so often in each idle period, all together.
constexpr size_t kIdleReadsPerPeriod = 8;
// The first response waits at most this long for its protection, well within a client's attempt.
constexpr Duration kProtectionWaitMax = std::chrono::seconds(1);

}  // namespace

// Serves one call, and stands in the list of readers for as long as it lives.
class LogReaders::Reader {
 public:
  // The client's offsets were valid at `version`, or that is 0.
  Reader(LogReaders* all, const LogCall& call, log::v1::ReadRequest request, uint64_t version,
         const std::vector<SavedOffset>& saved)
      : all_(all),
        id_(call.id),
        collection_(call.collection),
        request_(std::move(request)),
        version_(version),
        lanes_(all->options_, all->router_, all->scheduler_, all->dispatcher_, all->ranges_, call,
               &request_, version),
        left_(request_.limit() == 0 ? kv::kLogTailOffset : request_.limit()) {
    for (const SavedOffset& one : saved) {
      Lane& lane = lanes_[one.partition - lanes_[0].partition];
      lane.saved = one.next_offset;
      lane.version = one.history.version;
    }
    all_->readers_[id_] = this;
    all_->load_ += Load();
    all_->counters_->logs.reads_open = all_->readers_.size();
  }
  ~Reader() {
    all_->readers_.erase(id_);
    all_->load_ -= Load();
    all_->counters_->logs.reads_open = all_->readers_.size();
  }

  Task<CallResult> Run() {
    failure_ = co_await lanes_.FindStarts();
    if (!HasFailed() && lanes_.NeedsProtection()) failure_ = co_await ProtectRecords();
    if (HasFailed()) co_return failure_;
    SendFirst();
    Schedule(0, lanes_.size());
    while (left_ > 0 && !HasFailed()) {
      if (!request_.follow() && due_.empty() && fetches_.empty()) break;
      if (held_) {
        if (protection_.has_value()) protection_->SetStalled(all_->now(), true);
        co_await all_->calls_->AwaitResume(id_);
        if (protection_.has_value()) protection_->SetStalled(all_->now(), false);
        held_ = false;
        continue;
      }
      if (protection_.has_value() && !lanes_.HasFirstRecords()) protection_.reset();
      BeginFetches();
      if (const auto fetch = NextFetched(); fetch != fetches_.end()) {
        Deliver(fetch);
        continue;
      }
      // Several partitions are read too rarely to give an idle client its responses.
      const Instant idle_at = lanes_.size() > 1 && fetches_.empty()
                                  ? sent_at_ + all_->options_->logs.idle_period
                                  : Instant::max();
      const bool has_news = co_await news_.Wait(idle_at);
      if (!has_news) Send(lanes_[0], absl::Cord());
    }
    co_return failure_;
  }

  WaitTally::Entry DescribeWait(Instant now) const {
    WaitTally::Entry wait{admin::v1::WAITER_LOG_READER, "new records", collection_};
    if (held_ && now - sent_at_ > std::chrono::seconds(1)) {
      wait.waits_for = "its client to read what was sent";
      wait.waited = now - sent_at_;
    } else {
      if (!fetches_.empty() && fetches_.front().lane->has_records())
        wait.waits_for = "the next page of records";
      wait.idle = true;
    }
    return wait;
  }

 private:
  using Lane = LogLanes::Lane;
  struct Fetch {
    explicit Fetch(Lane* of) : lane(of) {}

    Lane* const lane;
    bool has_begun = false;
    std::optional<RefusalOr<LogAnswer>> page;
  };
  using Fetches = std::list<Fetch>;

  size_t Load() const { return 1 + lanes_.size() / kLanesPerRead; }
  bool HasFailed() const { return failure_.code != absl::StatusCode::kOk; }
  void Fail(CallResult failure) {
    if (!HasFailed()) failure_ = std::move(failure);
    news_.NotifyAll();
  }

  // [C-63] Without a protected timestamp the read goes on too, and fails if a trim overtakes it.
  Task<CallResult> ProtectRecords() {
    const bool resumes = !request_.places().empty();
    const auto count = static_cast<uint32_t>(lanes_.size());
    std::vector<CollectionInterval> stream = {
        {collection_, kv::LogPartitionKey(request_.stream(), 0),
         kv::LogPartitionEnd(kv::LogPartitionKey(request_.stream(), count - 1))}};
    protection_.emplace(all_->protections_, ProtectionFor::kScan, std::move(stream),
                        all_->options_->history.snapshot_hold);
    const uint64_t from = resumes ? std::min(version_, all_->store_->ClockVersion(all_->now())) : 0;
    const AnswerOr<uint64_t> taken =
        co_await protection_->Take(from, all_->now().boot + kProtectionWaitMax);
    if (!taken.ok()) protection_.reset();
    if (resumes) co_return CallResult();
    co_return co_await lanes_.FindStarts();  // A trim may have come meanwhile.
  }

  // Queues or watches the lanes [first, end). Neighbours that were never used share one watch.
  void Schedule(size_t first, size_t end) {
    while (first < end) {
      Lane& lane = lanes_[first];
      size_t behind = first + 1;
      if (lane.has_records()) {
        due_.push_back(&lane);
      } else if (request_.follow()) {
        while (lane.end == 0 && behind < end && lanes_[behind].end == 0) ++behind;
        tasks_.Spawn(behind == first + 1 ? Watch(&lane) : WatchUnused(first, behind));
      }
      first = behind;
    }
  }

  // The frames of the other steps are large, and idle readers many.
  Task<> Watch(Lane* lane) {
    const RangeAnswer change =
        co_await all_->items_->AwaitChange(id_, collection_, lanes_.HeadKey(*lane),
                                           std::max<uint64_t>(lane->floor, 1), NextIdleRead());
    if (!change.ok() && !IsNotExecuted(change.outcome()))
      co_return Fail(ToCallResult(change, *all_->router_));
    due_.push_back(lane);
    news_.NotifyAll();
  }

  Task<> WatchUnused(size_t first, size_t end) {
    const RefusalOr<size_t> middle = co_await lanes_.AwaitUse(first, end, NextIdleRead());
    if (!middle.ok()) co_return Fail(middle.refusal);
    Schedule(first, *middle);
    Schedule(*middle, end);
    news_.NotifyAll();
  }

  Instant NextIdleRead() const {
    const auto periods = static_cast<int64_t>(1 + lanes_.size() / kIdleReadsPerPeriod);
    return all_->now().boot + periods * all_->options_->logs.idle_period;
  }

  void BeginFetches() {
    for (; !due_.empty() && fetches_.size() < kLogPagesAtOnce; due_.pop_front())
      fetches_.emplace_back(due_.front());
    uint64_t size_bytes = all_->options_->logs.page_bytes;
    for (Fetch& fetch : fetches_) {
      if (!std::exchange(fetch.has_begun, true)) tasks_.Spawn(Fill(&fetch, size_bytes));
      size_bytes = all_->options_->logs.page_bytes / kLogPagesAtOnce;
    }
  }

  Task<> Fill(Fetch* fetch, uint64_t size_bytes) {
    RefusalOr<LogAnswer> page = co_await lanes_.NextPage(fetch->lane, left_, size_bytes);
    fetch->page.emplace(std::move(page));
    news_.NotifyAll();
  }

  // Without `follow`, the partitions come one after another.
  Fetches::iterator NextFetched() {
    for (auto fetch = fetches_.begin(); fetch != fetches_.end(); ++fetch) {
      if (fetch->page.has_value()) return fetch;
      if (!request_.follow()) break;
    }
    return fetches_.end();
  }

  // With `follow`, the partition then waits behind the others.
  void Deliver(Fetches::iterator fetch) {
    Lane& lane = *fetch->lane;
    RefusalOr<LogAnswer>& page = *fetch->page;
    if (!page.ok()) return Fail(std::move(page.refusal));
    if (page->response.empty()) {
      PassEmptyPage(&lane, page->result.head());
    } else if (const uint64_t count = page->result.next_offset() - lane.next; count <= left_) {
      all_->counters_->logs.records_read += count;
      all_->counters_->logs.bytes_read += page->response.size();
      lane.skips_before = 0;
      Advance(&lane, count, std::move(page->response));
    }  // Otherwise other partitions have used up a part of the limit, and the page is read again.
    if (left_ == 0 || HasFailed()) return;
    fetches_.erase(fetch);
    if (request_.follow()) {
      Schedule(lanes_.IndexOf(lane), lanes_.IndexOf(lane) + 1);
    } else if (lane.has_records()) {
      fetches_.emplace_front(&lane);
    }
  }

  // The leader has no record at the next offset, and the newest head says why. A response is sent
  // only if trimmed records are skipped, or if an idle client is due one.
  void PassEmptyPage(Lane* lane, const storage::v1::LogHead& head) {
    if (const uint64_t kept = std::min(head.oldest().offset(), lane->until); lane->next < kept) {
      // Skipped offsets count against a limit, so the read would seem to have reached the end.
      const uint64_t owed = request_.limit() == 0 ? lane->skips_before : 0;
      if (!request_.skip_trimmed() && kept > owed)
        return Fail(lanes_.Refuse(*lane, std::max(lane->next, owed), head));
      return Advance(lane, std::min(kept - lane->next, left_), absl::Cord());
    }
    if (lane->next < lane->end) {
      return Fail(RefuseCall(
          absl::StatusCode::kDataLoss, rasputin::v1::ERROR_REASON_DATA_LOSS,
          absl::StrCat("the record at offset ", lane->next, " of partition ", lane->partition,
                       " is missing although it was not trimmed, as may happen after a forced "
                       "recovery: read from a later offset, or restore a backup")));
    }
    if (all_->now().boot - sent_at_ >= all_->options_->logs.idle_period / 2)
      Send(*lane, absl::Cord());
  }

  void Advance(Lane* lane, uint64_t count, absl::Cord batches) {
    left_ -= count;
    lane->next += count;
    lane->end = std::max(lane->end, lane->next);
    Send(*lane, std::move(batches));
  }

  void SendFirst() {
    if (!request_.all_partitions()) return Send(lanes_[0], absl::Cord());
    ReadResponse first;
    for (size_t i = 0; i < lanes_.size(); ++i) {
      log::v1::Place* place = first.add_places();
      place->set_partition(lanes_[i].partition);
      place->set_next_offset(lanes_[i].next);
      place->set_end_offset(lanes_[i].end);
    }
    // The other fields describe a partition, as in every response.
    Send(lanes_[0], absl::Cord(first.SerializeAsString()));
  }

  void Send(const Lane& lane, absl::Cord response) {
    std::string fields;
    kv::AppendNumberField(ReadResponse::kNextOffsetFieldNumber, lane.next, &fields);
    kv::AppendNumberField(ReadResponse::kEndOffsetFieldNumber, lane.end, &fields);
    if (request_.all_partitions())
      kv::AppendNumberField(ReadResponse::kPartitionFieldNumber, lane.partition, &fields);
    HistoryName name = all_->positions_->NameOf(collection_, lanes_.OldestVersion());
    name.stream = api::Crc32c(request_.stream());
    if (const std::string history = name.ToString(); !history.empty()) {
      kv::AppendBytesField(ReadResponse::kHistoryFieldNumber, history, &fields);
    }
    response.Append(fields);
    sent_at_ = all_->now().boot;
    held_ = !all_->calls_->Page(id_, std::move(response));
  }

  LogReaders* const all_;
  const CallId id_;
  const uint64_t collection_;
  const log::v1::ReadRequest request_;
  const uint64_t version_;
  LogLanes lanes_;
  uint64_t left_;  // The call ends after this many more offsets.
  // A lane that is not finished is in one of these lists, or is watched.
  std::list<Lane*> due_;
  Fetches fetches_;
  std::optional<ProtectedTimestamps::Protection> protection_;
  CallResult failure_;
  Instant sent_at_;
  bool held_ = false;  // The client has not yet taken what was sent.
  Condition news_{all_->scheduler_};
  TaskGroup tasks_{all_->scheduler_};
};

Task<CallResult> LogReaders::Read(OpenCall open) {
  log::v1::ReadRequest request;
  const RefusalOr<LogCall> call = co_await AcceptLogCall(items_, std::move(open), &request);
  if (!call.ok()) co_return call.refusal;
  const absl::StatusOr<HistoryName> origin = HistoryName::Parse(request.history());
  if (!origin.ok()) co_return RefuseInvalid(origin.status());
  const auto saved = ParseSavedOffsets(request, call->options.partitions());
  if (!saved.ok()) co_return RefuseInvalid(saved.status());
  CallResult checked = co_await CheckHistory(&*call, &request, *origin);
  for (size_t i = 0; i < saved->size() && checked.code == absl::StatusCode::kOk; ++i)
    checked = co_await CheckHistory(&*call, &request, (*saved)[i].history);
  if (checked.code != absl::StatusCode::kOk) co_return checked;
  co_await positions_->Prepare();
  if (const absl::Status places = CheckLogPlaces(request, call->options.partitions()); !places.ok())
    co_return RefuseInvalid(places);
  const absl::Status in_past =
      protections_->CheckNotAhead(now(), std::max(request.at(), request.at_least_version()));
  if (!in_past.ok()) co_return RefuseChecked(in_past);
  if (load_ >= options_->logs.reads_max) {
    co_return RefuseCall(absl::StatusCode::kResourceExhausted,
                         rasputin::v1::ERROR_REASON_OVERLOADED,
                         absl::StrCat("this node serves ", readers_.size(),
                                      " reads of streams, which is its limit: ask another node"));
  }
  Reader reader(this, *call, std::move(request), origin->version, *saved);
  co_return co_await reader.Run();
}

Task<CallResult> LogReaders::CheckHistory(const LogCall* call, const log::v1::ReadRequest* request,
                                          HistoryName name) {
  const Instant soon =
      std::min(call->deadline, now().boot + options_->subscriptions.unavailable_after);
  const RangeAnswer answer =
      co_await positions_->Check(name, request->collection(), call->collection, soon);
  if (!answer.ok()) co_return ToCallResult(answer, *router_);
  if (name.epoch.count == 0 || name.stream == api::Crc32c(request->stream()))
    co_return CallResult();
  co_return RefuseOtherHistory(
      "the position belongs to another stream, or is cut short: pass one of this stream, whole");
}

void LogReaders::CountWaits(const ClockReading& now, WaitTally* tally) const {
  size_t examined = 0;
  for (const auto& [id, reader] : readers_) {
    if (++examined > WaitTally::kExaminedMax) break;
    tally->Add(reader->DescribeWait(now.boot));
  }
  tally->AddUnexamined(admin::v1::WAITER_LOG_READER, readers_.size());
}

}  // namespace rasputin::server
