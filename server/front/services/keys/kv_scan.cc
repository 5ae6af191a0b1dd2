// See kv_scan.h.

#include "server/front/services/keys/kv_scan.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "client/route/full_key.h"
#include "kv/format/waiter_key.h"
#include "kv/format/wire.h"
#include "kv/pairs/request_parser.h"
#include "server/front/calls/call_status.h"

namespace rasputin::server {
namespace {

// A scan without rows tells its client how far it has come after this time, or after a quarter of
// what is left until its deadline.
constexpr Duration kScanSilenceMax = std::chrono::milliseconds(100);

Instant NextReportOfScan(Instant now, Instant deadline) {
  return now + (std::clamp(deadline, now, now + 4 * kScanSilenceMax) - now) / 4;
}

// Returns a key close below the end of a scan. The very last one would have 8 KiB.
std::string KeyNearEnd(const kv::v1::ScanRequest& scan, size_t key_bytes_max) {
  constexpr size_t kPaddingBytes = 8;
  std::string key = scan.end();
  if (!key.empty() && key.back() == '\0') {
    key.pop_back();
  } else {
    if (!key.empty()) --key.back();
    key.resize(std::min(key.size() + kPaddingBytes, key_bytes_max), '\xff');
  }
  return std::max(key, scan.start());
}

bool EndsBeforeScan(const range::RangeDescriptor& range, uint64_t collection,
                    absl::string_view end) {
  return client::CollectionOf(range.end_key()) == collection &&
         (end.empty() || client::UserKeyOf(range.end_key()) < end);
}

// [T-29] Only the bound towards which a scan moves is the same in all of its calls.
bool AsksForWaiters(const kv::v1::ScanRequest& scan) {
  return scan.reverse() ? absl::EndsWith(scan.start(), kv::kQueueBegin)
                        : absl::EndsWith(scan.end(), kv::kQueueEnd);
}

}  // namespace

KvScan::KvScan(const FrontContext& context, KvSender* sender, Holds* holds, const OpenCall& call,
               kv::v1::ScanRequest request, uint64_t collection, bool read_index)
    : FrontContext(context),
      sender_(sender),
      holds_(holds),
      id_(call.id),
      deadline_(call.deadline),
      collection_(collection),
      read_index_(read_index),
      request_(std::move(request)),
      without_waiters_(!AsksForWaiters(request_)) {}

Task<CallResult> KvScan::Run() {
  // From this time on, a page without rows is sent as well.
  Instant reports_at = NextReportOfScan(now().boot, deadline_);
  if (request_.snapshot()) {
    NewHold();
    const AnswerOr<uint64_t> snapshot = co_await TakeHold();
    if (!snapshot.ok()) co_return ToCallResult(snapshot, *router_);
    request_.clear_snapshot();
    request_.set_at(*snapshot);
  }
  const bool reverse = request_.reverse();
  std::string covered_start = request_.start();  // The first key that the next response covers.
  while (true) {
    RangeAnswer answer = co_await ReadPage();
    if (!answer.ok()) co_return ToCallResult(answer, *router_);
    absl::Cord page = std::move(answer.response.body);
    const auto read = kv::SummarizeScanPage(page);
    if (!read.ok()) {
      co_return RefuseCall(absl::StatusCode::kDataLoss, rasputin::v1::ERROR_REASON_DATA_LOSS,
                           std::string(read.status().message()));
    }
    const std::string end = request_.end();
    const bool more = Advance(*read, answer.descriptor, &page);
    const bool last = !more || (request_.limit() != 0 && read->rows >= request_.limit());
    const bool sends_page = read->rows > 0 || last || now().boot >= reports_at;
    const std::string& reached = reverse ? request_.end() : request_.start();
    bool ready = true;
    // Most empty pages are not sent. The next response must not claim to cover their keys, because
    // they may have been written by the time that the next page is read.
    if (sends_page) {
      reports_at = NextReportOfScan(now().boot, deadline_);
      kv::SetCovered(more && reverse ? reached : covered_start, more && !reverse ? reached : end,
                     &page);
      ready = calls_->Page(id_, std::move(page));
    } else if (client::FullKey(collection_, reached) !=
               (reverse ? answer.descriptor.start_key() : answer.descriptor.end_key())) {
      ++counters_->empty_pages;
    }
    if (last) co_return CallResult();
    covered_start = request_.start();
    if (request_.limit() != 0) request_.set_limit(request_.limit() - read->rows);
    // A scan of one page needs no hold, and so no log entry.
    HoldRest();
    if (!ready) co_await AwaitClient();
  }
}

// A reverse scan begins near its end, and moves up while the range that answers ends too early.
Task<RangeAnswer> KvScan::ReadPage() {
  const bool reverse = request_.reverse();
  std::string key =
      client::FullKey(collection_, reverse ? KeyNearEnd(request_, options_->limits.key_bytes_max)
                                           : request_.start());
  while (true) {
    RangeAnswer answer = co_await sender_->Send(CallForPage(std::move(key)));
    holds_->Explain(now(), hold_.has_value() ? &*hold_ : nullptr, request_.at(), &answer);
    if (!answer.ok() || !reverse || !EndsBeforeScan(answer.descriptor, collection_, request_.end()))
      co_return answer;
    key = answer.descriptor.end_key();
  }
}

RangeCall KvScan::CallForPage(std::string full_key) const {
  RangeCall call;
  call.operation = kv::Operation::kScan;
  std::string body = request_.SerializeAsString();
  if (without_waiters_) kv::AppendNumberField(kv::kWithoutWaitersField, 1, &body);
  call.body = absl::Cord(std::move(body));
  call.first_key = std::move(full_key);
  call.read_index = read_index_;
  call.repeatable = true;
  call.wants_descriptor = true;
  call.deadline =
      deadline_ == Instant::max() ? now().boot + options_->call_duration_max : deadline_;
  call.any_replica = request_.at() != 0 || request_.staleness_max_ms() != 0;
  call.staleness_max_ms = request_.staleness_max_ms();
  return call;
}

bool KvScan::Advance(const kv::ScanPageSummary& read, const range::RangeDescriptor& range,
                     absl::Cord* page) {
  if (request_.reverse()) {
    if (read.more) request_.set_end(read.resume_key);
    return read.more;
  }
  if (read.more) {
    request_.set_start(read.resume_key);
    return true;
  }
  // The range is exhausted. The scan continues at its end, if that is within the scan's bounds.
  if (!EndsBeforeScan(range, collection_, request_.end())) return false;
  const absl::string_view next = client::UserKeyOf(range.end_key());
  request_.set_start(std::string(next));
  kv::SetMore(next, page);
  return true;
}

Task<> KvScan::AwaitClient() {
  if (hold_.has_value()) hold_->SetStalled(now(), true);
  co_await calls_->AwaitResume(id_);
  if (hold_.has_value()) hold_->SetStalled(now(), false);
}

void KvScan::HoldRest() {
  if (request_.at() == 0 || hold_.has_value() || hold_refused_) return;
  // Client libraries ask for one page at a time, and hold their snapshot themselves. A hold for
  // each page would write to all ranges that the scan has yet to read.
  constexpr uint64_t kUnheldRowsMax = 1000;
  if (request_.limit() != 0 && request_.limit() <= kUnheldRowsMax) return;
  NewHold();
  holding_.Spawn(TakeHoldMeanwhile());
}

void KvScan::NewHold() {
  std::vector<CollectionInterval> rest = {{collection_, request_.start(), request_.end()}};
  hold_.emplace(holds_, HoldFor::kScan, std::move(rest), options_->history.snapshot_hold);
}

Task<AnswerOr<uint64_t>> KvScan::TakeHold() {
  return hold_->Take(request_.at(), std::min(deadline_, now().boot + options_->call_duration_max));
}

// The pages go on meanwhile. After a failure, the next one tries again if that can help.
Task<> KvScan::TakeHoldMeanwhile() {
  const AnswerOr<uint64_t> held = co_await TakeHold();
  if (held.ok()) co_return;
  hold_.reset();
  hold_refused_ = !IsNotExecuted(held.outcome());
}

}  // namespace rasputin::server
