// See log_readers.h.

#include "server/front/services/logs/log_readers.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string>
#include <utility>

#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "kv/format/wire.h"
#include "kv/history/history_start.h"
#include "kv/log/log_keys.h"
#include "server/front/calls/call_status.h"
#include "server/front/history/holds.h"
#include "server/front/ports/history_name.h"
#include "server/front/ports/wait_tally.h"
#include "server/front/services/logs/log_requests.h"

namespace rasputin::server {

using log::v1::ReadResponse;
using storage::v1::LogHead;
using storage::v1::LogRead;

// Serves one call, and stands in the list of readers for as long as it lives.
class LogReaders::Reader : FrontContext {
 public:
  // Responses carry `history`. Its version is that of the client's offset, or 0.
  Reader(LogReaders* all, const LogCall& call, log::v1::ReadRequest request, HistoryName history)
      : FrontContext(*all),
        all_(all),
        id_(call.id),
        deadline_(call.deadline),
        partition_{call.collection, kv::LogPartitionKey(request.stream(), request.partition())},
        request_(std::move(request)),
        history_(std::move(history)) {
    all_->readers_[id_] = this;
    counters_->logs.reads_open = all_->readers_.size();
  }
  ~Reader() {
    all_->readers_.erase(id_);
    counters_->logs.reads_open = all_->readers_.size();
  }

  Task<CallResult> Run() {
    const RefusalOr<uint64_t> start = co_await FindStart();
    if (!start.ok()) co_return start.refusal;
    // The first response names the end at which the call stops, even if a search has seen a later
    // one.
    end_ = std::min(end_, until_);
    next_ = *start;
    if (request_.limit() != 0) until_ = next_ + std::min(request_.limit(), until_ - next_);
    Send(absl::Cord());
    while (next_ < until_) {
      if (held_) co_await calls_->AwaitResume(id_);
      held_ = false;
      // The wait stands here, because the frames of the steps below are large, and readers many.
      if (next_ >= end_) {
        const RangeAnswer change = co_await AwaitAppend();
        if (!change.ok() && !IsNotExecuted(change.outcome()))
          co_return ToCallResult(change, *router_);
      }
      const CallResult sent = co_await SendNext();
      if (sent.code != absl::StatusCode::kOk) co_return sent;
    }
    co_return CallResult();
  }

  WaitTally::Entry DescribeWait(Instant now) const {
    WaitTally::Entry wait{admin::v1::WAITER_LOG_READER, "new records", partition_.collection};
    if (held_ && now - sent_at_ > std::chrono::seconds(1)) {
      wait.waits_for = "its client to read what was sent";
      wait.waited = now - sent_at_;
    } else {
      if (next_ < end_) wait.waits_for = "the next page of records";
      wait.idle = true;
    }
    return wait;
  }

 private:
  // Returns the offset of the first record, and sets `until_`.
  Task<RefusalOr<uint64_t>> FindStart() {
    LogRead read = LogRanges::NewRead(LogRead::KIND_HEAD, partition_);
    read.set_group(request_.from_group());
    read.set_at(request_.at());
    read.set_staleness_max_ms(request_.staleness_max_ms());
    read.set_at_least_version(request_.at_least_version());
    while (true) {
      const RefusalOr<LogAnswer> answer = co_await Ask(read);
      if (!answer.ok()) co_return answer.refusal;
      const LogHead& head = answer->result.head();
      const uint64_t oldest = head.oldest().offset();
      const uint64_t end = head.end().offset();
      const bool is_stale = read.staleness_max_ms() != 0;
      until_ = request_.follow() ? kv::kLogTailOffset : end;
      if (request_.has_from_time_ms()) {
        LogRead find = LogRanges::NewRead(LogRead::KIND_FIND, partition_, oldest, end);
        find.set_time_ms(request_.from_time_ms());
        // A replica that lags behind this head would take its missing records for trimmed ones.
        if (is_stale) find.set_at(floor_);
        const RefusalOr<LogAnswer> first = co_await Ask(std::move(find));
        if (!first.ok()) co_return first.refusal;
        co_return first->result.found().offset();
      }
      uint64_t offset = request_.from_end() ? end : oldest;
      if (request_.has_from_offset()) offset = request_.from_offset();
      if (const uint64_t position = answer->result.next_offset(); position != 0) offset = position;
      if (offset > end && is_stale) {  // The client may come from a replica that was further.
        read.clear_staleness_max_ms();
        continue;
      }
      if (offset > end || (offset < oldest && !request_.skip_trimmed()))
        co_return RefuseOffset(offset, head);
      co_return std::max(offset, oldest);
    }
  }

  Task<RangeAnswer> AwaitAppend() {
    return all_->items_->AwaitChange(id_, partition_.collection, kv::LogHeadKey(partition_.key),
                                     std::max<uint64_t>(floor_, 1),
                                     now().boot + options_->logs.idle_period);
  }

  // Sends the batches at `next_`, and moves that behind them. Without any, it sends a response only
  // if it has skipped trimmed records, or if an idle client is due one.
  Task<CallResult> SendNext() {
    RefusalOr<LogAnswer> page = co_await NextPage();
    if (!page.ok()) co_return page.refusal;
    if (!page->response.empty()) {
      counters_->logs.records_read += page->result.next_offset() - next_;
      counters_->logs.bytes_read += page->response.size();
      next_ = page->result.next_offset();
      end_ = std::max(end_, next_);
      Send(std::move(page->response));
      co_return CallResult();
    }
    // The leader has no record at the next offset, and the newest head says why.
    if (!page->result.has_head()) {
      page = co_await Ask(LogRanges::NewRead(LogRead::KIND_HEAD, partition_));
      if (!page.ok()) co_return page.refusal;
    }
    const LogHead& head = page->result.head();
    const bool skips = next_ < head.oldest().offset();
    if (skips) {
      if (!request_.skip_trimmed()) co_return RefuseOffset(next_, head);
      next_ = std::min(head.oldest().offset(), until_);
    } else if (next_ < end_) {
      co_return RefuseCall(
          absl::StatusCode::kDataLoss, rasputin::v1::ERROR_REASON_DATA_LOSS,
          absl::StrCat("the record at offset ", next_,
                       " is missing although it was not trimmed, as may happen after a forced "
                       "recovery: read from a later offset, or restore a backup"));
    }
    if (skips || now().boot - sent_at_ >= options_->logs.idle_period / 2) Send(absl::Cord());
    co_return CallResult();
  }

  // Any replica may supply records that are known to exist. Only the leader's page may be empty.
  Task<RefusalOr<LogAnswer>> NextPage() {
    LogRead read = LogRanges::NewRead(LogRead::KIND_PAGE, partition_, next_, until_);
    read.set_size_bytes(options_->logs.page_bytes);
    read.set_with_trimmed(request_.at() != 0 && !request_.follow());
    if (next_ < end_) {
      read.set_any_state(true);
      RefusalOr<LogAnswer> page = co_await Ask(read);
      if (!page.ok() || !page->response.empty()) co_return std::move(page);
      read.set_any_state(false);
    }
    co_return co_await Ask(std::move(read));
  }

  // Learns from the head that an answer may have. It refuses the answer if the head's range has
  // begun a new history meanwhile [T-40].
  Task<RefusalOr<LogAnswer>> Ask(LogRead read) {
    LogAnswer answer =
        co_await all_->ranges_->Read(partition_.collection, std::move(read), deadline_);
    if (!answer.ok()) co_return ToCallResult(answer.range, *router_);
    if (const storage::v1::LogResult& result = answer.result; result.has_head()) {
      const auto start = kv::HistoryStart::Of(result.start_cause(), result.start_version());
      if (history_.version != 0 && start.Disowns(history_.version))
        co_return RefuseOtherHistory(start.Refuse(history_.version, 0).message);
      // Not the highest time counts, which a fast clock could put beyond a later recovery.
      history_.version = std::max(result.read_at(), result.floor());
      end_ = std::max(end_, result.head().end().offset());
      floor_ = std::max(floor_, result.floor());
    }
    co_return std::move(answer);
  }

  void Send(absl::Cord batches) {
    std::string offsets;
    kv::AppendNumberField(ReadResponse::kNextOffsetFieldNumber, next_, &offsets);
    kv::AppendNumberField(ReadResponse::kEndOffsetFieldNumber, end_, &offsets);
    if (const std::string history = history_.ToString(); !history.empty()) {
      kv::AppendBytesField(ReadResponse::kHistoryFieldNumber, history, &offsets);
    }
    batches.Append(offsets);
    sent_at_ = now().boot;
    held_ = !calls_->Page(id_, std::move(batches));
  }

  LogReaders* const all_;
  const CallId id_;
  const Instant deadline_;
  const LogPartition partition_;
  const log::v1::ReadRequest request_;
  HistoryName history_;  // The offsets were valid at its version.
  uint64_t next_ = 0;
  uint64_t until_ = 0;  // The call ends at this offset.
  uint64_t end_ = 0;    // The partition has reached this offset.
  uint64_t floor_ = 0;  // It had got no further at this version.
  Instant sent_at_;
  bool held_ = false;  // The client has not yet taken what was sent.
};

Task<CallResult> LogReaders::Read(OpenCall open) {
  log::v1::ReadRequest request;
  const RefusalOr<LogCall> call = co_await AcceptLogCall(items_, std::move(open), &request);
  if (!call.ok()) co_return call.refusal;
  const absl::StatusOr<HistoryName> origin = HistoryName::Parse(request.history());
  if (!origin.ok()) co_return RefuseInvalid(origin.status());
  HistoryName history = holds_->NameOf(call->collection);
  if (const auto why = origin->WhyForeignTo(history)) co_return RefuseOtherHistory(*why);
  const absl::Status in_past =
      holds_->CheckNotAhead(now(), std::max(request.at(), request.at_least_version()));
  if (!in_past.ok()) co_return RefuseChecked(in_past);
  if (readers_.size() >= options_->logs.reads_max) {
    co_return RefuseCall(absl::StatusCode::kResourceExhausted,
                         rasputin::v1::ERROR_REASON_OVERLOADED,
                         absl::StrCat("this node serves ", readers_.size(),
                                      " reads of streams, which is its limit: ask another node"));
  }
  history.version = origin->version;
  Reader reader(this, *call, std::move(request), std::move(history));
  co_return co_await reader.Run();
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
