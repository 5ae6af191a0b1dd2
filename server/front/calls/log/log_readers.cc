// See log_readers.h.

#include "server/front/calls/log/log_readers.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kv/format/wire.h"
#include "kv/history/history_start.h"
#include "kv/log/log_keys.h"
#include "server/front/calls/call_status.h"
#include "server/front/ports/wait_tally.h"

namespace rasputin::server {

using log::v1::ReadResponse;
using storage::v1::LogHead;
using storage::v1::LogRead;

void LogReaders::Start(const ClockReading& now, CallId id, LogPartition partition,
                       const log::v1::ReadRequest& request, const HistoryName& history,
                       Instant deadline) {
  if (readers_.size() >= items_->options().logs.reads_max) {
    return End(
        id, RefuseCall(absl::StatusCode::kResourceExhausted, rasputin::v1::ERROR_REASON_OVERLOADED,
                       absl::StrCat("this node serves ", readers_.size(),
                                    " reads of streams, which is its limit: ask another node")));
  }
  Reader& reader = readers_[id];
  counters_->reads_open = readers_.size();
  reader.id = id;
  reader.partition = std::move(partition);
  reader.request = request;
  reader.history = history;
  reader.deadline = deadline;
  AskHead(now, reader);
}

void LogReaders::CountWaits(const ClockReading& now, WaitTally* tally) const {
  size_t examined = 0;
  for (const auto& [id, reader] : readers_) {
    if (++examined > WaitTally::kExaminedMax) break;
    WaitTally::Entry wait{admin::v1::WAITER_LOG_READER, "new records", reader.partition.collection};
    if (reader.held && now.boot - reader.sent_at > std::chrono::seconds(1)) {
      wait.waits_for = "its client to read what was sent";
      wait.waited = now.boot - reader.sent_at;
    } else {
      if (reader.next < reader.end) wait.waits_for = "the next page of records";
      wait.idle = true;
    }
    tally->Add(wait);
  }
  tally->AddUnexamined(admin::v1::WAITER_LOG_READER, readers_.size());
}

void LogReaders::Ask(const ClockReading& now, const Reader& reader, LogRead read, Step step) {
  ranges_->Read(now, reader.partition.collection, std::move(read), reader.deadline,
                [this, id = reader.id, step](const ClockReading& when, LogAnswer answer) {
                  const auto found = readers_.find(id);
                  if (found == readers_.end()) return;
                  if (!answer.ok()) return End(id, ToCallResult(answer.range, items_->router()));
                  Reader& waiting = found->second;
                  if (answer.result.has_head()) {
                    if (!StaysInHistory(&waiting, answer.result)) return;
                    waiting.end = std::max(waiting.end, answer.result.head().end().offset());
                    waiting.floor = std::max(waiting.floor, answer.result.floor());
                  }
                  (this->*step)(when, &waiting, std::move(answer));
                });
}

bool LogReaders::StaysInHistory(Reader* reader, const storage::v1::LogResult& result) {
  uint64_t& valid_at = reader->history.version;
  const auto start = kv::HistoryStart::Of(result.start_cause(), result.start_version());
  if (valid_at != 0 && start.Disowns(valid_at)) {
    End(reader->id, RefuseOtherHistory(start.Refuse(valid_at, 0).message));
    return false;
  }
  // Not the highest time counts, which a fast clock could put beyond a later recovery.
  valid_at = std::max(result.read_at(), result.floor());
  return true;
}

void LogReaders::AskHead(const ClockReading& now, const Reader& reader) {
  LogRead read = LogRanges::NewRead(LogRead::KIND_HEAD, reader.partition);
  read.set_group(reader.request.from_group());
  read.set_at(reader.request.at());
  read.set_staleness_max_ms(reader.request.staleness_max_ms());
  read.set_at_least_version(reader.request.at_least_version());
  Ask(now, reader, std::move(read), &LogReaders::OnHead);
}

void LogReaders::OnHead(const ClockReading& now, Reader* reader, LogAnswer answer) {
  log::v1::ReadRequest& request = reader->request;
  const LogHead& head = answer.result.head();
  const uint64_t oldest = head.oldest().offset();
  const uint64_t end = head.end().offset();
  const bool is_stale = request.staleness_max_ms() != 0;
  reader->until = request.follow() ? kv::kLogTailOffset : end;
  if (request.has_from_time_ms()) {
    LogRead find = LogRanges::NewRead(LogRead::KIND_FIND, reader->partition, oldest, end);
    find.set_time_ms(request.from_time_ms());
    // A replica that lags behind this head would take its missing records for trimmed ones.
    if (is_stale) find.set_at(reader->floor);
    return Ask(now, *reader, std::move(find), &LogReaders::OnFound);
  }
  uint64_t offset = request.from_end() ? end : oldest;
  if (request.has_from_offset()) offset = request.from_offset();
  if (const uint64_t position = answer.result.next_offset(); position != 0) offset = position;
  if (offset > end && is_stale) {  // The client may come from a replica that was further.
    request.clear_staleness_max_ms();
    return AskHead(now, *reader);
  }
  if (offset > end || (offset < oldest && !request.skip_trimmed())) {
    return End(reader->id, RefuseOffset(offset, head));
  }
  Begin(now, reader, std::max(offset, oldest));
}

void LogReaders::OnFound(const ClockReading& now, Reader* reader, LogAnswer answer) {
  Begin(now, reader, answer.result.found().offset());
}

void LogReaders::Begin(const ClockReading& now, Reader* reader, uint64_t offset) {
  // The first response names the end at which the call stops, even if a search has seen a later
  // one.
  reader->end = std::min(reader->end, reader->until);
  reader->next = offset;
  if (const uint64_t limit = reader->request.limit(); limit != 0) {
    reader->until = offset + std::min(limit, reader->until - offset);
  }
  Send(now, reader, {});
}

void LogReaders::GoOn(const ClockReading& now, Reader* reader) {
  if (reader->next < reader->end) return AskPage(now, *reader, /*any_state=*/true);
  const auto then = [this, id = reader->id](const ClockReading& when, const RangeAnswer& answer) {
    const auto found = readers_.find(id);
    if (found == readers_.end()) return;
    if (answer.response.outcome != range::Outcome::kOk && !IsNotExecuted(answer.response.outcome)) {
      return End(id, ToCallResult(answer, items_->router()));
    }
    AskPage(when, found->second, /*any_state=*/false);
  };
  items_->AwaitChange(now, reader->id, reader->partition.collection,
                      kv::LogHeadKey(reader->partition.key), std::max<uint64_t>(reader->floor, 1),
                      now.boot + items_->options().logs.idle_period, then);
}

void LogReaders::AskPage(const ClockReading& now, const Reader& reader, bool any_state) {
  LogRead read =
      LogRanges::NewRead(LogRead::KIND_PAGE, reader.partition, reader.next, reader.until);
  read.set_size_bytes(items_->options().logs.page_bytes);
  read.set_any_state(any_state);
  Ask(now, reader, std::move(read), any_state ? &LogReaders::OnAnyPage : &LogReaders::OnPage);
}

void LogReaders::OnAnyPage(const ClockReading& now, Reader* reader, LogAnswer answer) {
  if (answer.response.empty()) return AskPage(now, *reader, /*any_state=*/false);
  OnPage(now, reader, std::move(answer));
}

void LogReaders::OnPage(const ClockReading& now, Reader* reader, LogAnswer answer) {
  if (answer.response.empty()) {
    if (answer.result.has_head()) return OnMissing(now, reader, std::move(answer));
    return Ask(now, *reader, LogRanges::NewRead(LogRead::KIND_HEAD, reader->partition),
               &LogReaders::OnMissing);
  }
  counters_->records_read += answer.result.next_offset() - reader->next;
  counters_->bytes_read += answer.response.size();
  reader->next = answer.result.next_offset();
  reader->end = std::max(reader->end, reader->next);
  Send(now, reader, std::move(answer.response));
}

void LogReaders::OnMissing(const ClockReading& now, Reader* reader, LogAnswer answer) {
  const LogHead& head = answer.result.head();
  if (reader->next < head.oldest().offset()) {
    if (!reader->request.skip_trimmed()) return End(reader->id, RefuseOffset(reader->next, head));
    reader->next = std::min(head.oldest().offset(), reader->until);
    return Send(now, reader, {});
  }
  if (reader->next < reader->end) {
    return End(
        reader->id,
        RefuseCall(absl::StatusCode::kDataLoss, rasputin::v1::ERROR_REASON_DATA_LOSS,
                   absl::StrCat(
                       "the record at offset ", reader->next,
                       " is missing although it was not trimmed, as may happen "
                       "after a forced recovery: read from a later offset, or restore a backup")));
  }
  if (now.boot - reader->sent_at < items_->options().logs.idle_period / 2) return GoOn(now, reader);
  Send(now, reader, {});
}

void LogReaders::Send(const ClockReading& now, Reader* reader, absl::Cord batches) {
  std::string offsets;
  kv::AppendNumberField(ReadResponse::kNextOffsetFieldNumber, reader->next, &offsets);
  kv::AppendNumberField(ReadResponse::kEndOffsetFieldNumber, reader->end, &offsets);
  if (const std::string history = reader->history.ToString(); !history.empty()) {
    kv::AppendBytesField(ReadResponse::kHistoryFieldNumber, history, &offsets);
  }
  batches.Append(offsets);
  reader->sent_at = now.boot;
  reader->held = !items_->calls().Page(reader->id, std::move(batches));
  if (reader->next >= reader->until) return End(reader->id, CallResult());
  if (!reader->held) GoOn(now, reader);
}

void LogReaders::Resume(const ClockReading& now, CallId id) {
  const auto found = readers_.find(id);
  if (found != readers_.end() && std::exchange(found->second.held, false))
    GoOn(now, &found->second);
}

void LogReaders::End(CallId id, CallResult result) {
  Cancel(id);
  items_->calls().Finish(id, std::move(result));
}

void LogReaders::Cancel(CallId id) {
  readers_.erase(id);
  counters_->reads_open = readers_.size();
}

}  // namespace rasputin::server
