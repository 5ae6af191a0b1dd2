// See kv_scan.h.

#include "server/front/services/keys/kv_scan.h"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "api/route/full_key.h"
#include "kv/format/waiter_key.h"
#include "kv/format/wire.h"
#include "kv/pairs/request_parser.h"
#include "kv/pairs/state_machine.h"
#include "rasputin/txn/v1/txn.pb.h"
#include "server/front/calls/call_status.h"
#include "server/front/calls/conflict_key.h"

namespace rasputin::server {
namespace {

// A scan without rows tells its client how far it has come after this time, or after a quarter of
// what is left until its deadline.
constexpr Duration kScanSilenceMax = std::chrono::milliseconds(100);
// A small result is gathered for this long, or for a quarter of what is left until the deadline.
constexpr Duration kGatheringMax = std::chrono::milliseconds(500);
// A client that has missed the last pages notices that within its attempt timeout of 3 s.
constexpr Duration kKeptAfterLastPage = std::chrono::seconds(6);
// A program that wants only the first rows has left by this time.
constexpr Duration kShortScanMax = std::chrono::seconds(3);

Instant WithinQuarter(Instant now, Duration wait, Instant deadline) {
  return now + (std::clamp(deadline, now, now + 4 * wait) - now) / 4;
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
  return api::CollectionOf(range.end_key()) == collection &&
         (end.empty() || api::UserKeyOf(range.end_key()) < end);
}

// [T-29] Only the bound towards which a scan moves is the same in all of its calls.
bool AsksForWaiters(const kv::v1::ScanRequest& scan) {
  return scan.reverse() ? absl::EndsWith(scan.start(), kv::kQueueBegin)
                        : absl::EndsWith(scan.end(), kv::kQueueEnd);
}

}  // namespace

KvScan::KvScan(const FrontOptions* options, FrontCounters* counters, api::Router* router,
               Scheduler* scheduler, CallTable* calls, KvSender* sender,
               ProtectedTimestamps* protections, InnerCalls* inner, const OpenCall& call,
               kv::v1::ScanRequest request, uint64_t collection, bool read_index, bool ranges_count)
    : options_(options),
      counters_(counters),
      router_(router),
      scheduler_(scheduler),
      calls_(calls),
      sender_(sender),
      protections_(protections),
      inner_(inner),
      id_(call.id),
      deadline_(call.deadline),
      collection_(collection),
      each_page_(request.each_page()),
      counts_(request.count_only()),
      request_(std::move(request)),
      without_waiters_(!AsksForWaiters(request_)),
      read_index_(read_index) {
  request_.clear_each_page();  // A range reads only one page.
  if (!counts_) return;
  request_.set_keys_only(true);
  request_.set_count_only(ranges_count);
}

Task<CallResult> KvScan::Run() {
  reports_at_ = WithinQuarter(scheduler_->now().boot, kScanSilenceMax, deadline_);
  const bool keeps_snapshot = request_.snapshot();
  if (each_page_ || request_.at() != 0 || request_.staleness_max_ms() != 0)
    co_return co_await SendPages();
  if (!keeps_snapshot) {
    auto reading = request_.count_only() ? CountAtOnce() : ReadAtOnce();
    auto whole = co_await reading;
    if (!whole.ok()) co_return whole.refusal;
    if (whole->has_value()) {
      Send(std::move(**whole));
      co_return CallResult();
    }
  }
  NewProtection();
  if (keeps_snapshot) protection_->LingerFor(Duration::max());
  const RangeAnswer taken = co_await TakeSnapshot();
  if (!taken.ok()) {
    CallResult refusal = ToCallResult(taken, *router_);
    if (!keeps_snapshot)
      refusal.message.insert(0, "a long scan needs a snapshot, unless it has each_page: ");
    co_return refusal;
  }
  const CallResult result = co_await SendPages();
  // Old values make each write more expensive.
  if (result.code == absl::StatusCode::kOk) {
    protection_->LingerFor(keeps_snapshot
                               ? Duration::max()
                               : std::min(kKeptAfterLastPage, options_->history.snapshot_hold));
  }
  co_return result;
}

Task<RefusalOr<std::optional<absl::Cord>>> KvScan::ReadAtOnce() {
  const Instant gives_up_at = WithinQuarter(scheduler_->now().boot, kGatheringMax, deadline_);
  const uint64_t limit = request_.limit();
  const uint64_t rows_max = kv::PageRowsMax(request_.page_rows_max());
  const uint64_t bytes_max = kv::PageBytesMax(request_.page_bytes_max());
  std::vector<Piece> pieces;
  uint64_t rows = 0;
  uint64_t bytes = 0;
  while (true) {
    RefusalOr<Piece> read = co_await ReadChunk();
    if (!read.ok()) co_return read.refusal;
    if (read->last && pieces.empty()) {
      kv::SetCovered(read->start, read->end, &read->page);
      co_return std::optional(std::move(read->page));
    }
    const Piece& piece = pieces.emplace_back(std::move(*read));
    rows += piece.rows;
    if (piece.rows > 0) bytes += piece.page.size();
    // The confirmation relies on leases, so it would not do for a read index.
    if (read_index_ || rows > rows_max || (bytes > bytes_max && rows > 1)) break;
    if (piece.last) {
      std::optional<absl::Cord> whole = co_await Confirm(&pieces);
      if (whole.has_value()) co_return whole;
      break;
    }
    if ((rows == rows_max && !piece.ends_range) || scheduler_->now().boot >= gives_up_at) break;
  }
  if (request_.reverse()) {
    request_.set_end(pieces.front().end);
  } else {
    request_.set_start(pieces.front().start);
  }
  request_.set_limit(limit);
  co_return std::optional<absl::Cord>();
}

// Only keys can be confirmed, so a small count that one page does not finish lists them.
Task<RefusalOr<std::optional<absl::Cord>>> KvScan::CountAtOnce() {
  RefusalOr<Piece> first = co_await ReadChunk();
  if (!first.ok()) co_return first.refusal;
  if (first->last) {
    kv::SetCovered(first->start, first->end, &first->page);
    co_return std::optional(std::move(first->page));
  }
  request_.set_start(first->start);
  if (read_index_ || first->rows > kv::PageRowsMax(request_.page_rows_max()))
    co_return std::optional<absl::Cord>();
  request_.set_count_only(false);
  auto whole = co_await ReadAtOnce();
  request_.set_count_only(true);
  co_return whole;
}

Task<std::optional<absl::Cord>> KvScan::Confirm(const std::vector<Piece>* pieces) {
  kv::v1::ScanResponse whole;
  for (const Piece& piece : *pieces) {
    whole.clear_more();
    whole.clear_resume_key();
    if (!whole.MergeFromString(std::string(piece.page))) co_return std::nullopt;
  }
  const bool reverse = request_.reverse();
  whole.mutable_covered()->set_start((reverse ? pieces->back() : pieces->front()).start);
  whole.mutable_covered()->set_end((reverse ? pieces->front() : pieces->back()).end);

  txn::v1::CommitRequest check;
  check.set_within_run(true);
  txn::v1::Comparison& comparison = *check.add_comparisons();
  comparison.set_collection(request_.collection());
  comparison.set_key(whole.covered().start());
  txn::v1::IntervalContent& content = *comparison.mutable_interval();
  content.set_end(whole.covered().end());
  for (int i = 0; i < whole.rows_size(); ++i) {
    const kv::v1::KeyValue& row = whole.rows(reverse ? whole.rows_size() - 1 - i : i);
    txn::v1::KeyVersion& seen = *content.add_rows();
    seen.set_key(row.key());
    seen.set_version(row.version());
  }
  // Whatever keeps the check from succeeding, the snapshot gives the answer or the error.
  const Instant deadline = WithinQuarter(scheduler_->now().boot, kGatheringMax, deadline_);
  const CallResult result = co_await inner_->Call(id_, Rpc::kTxnCommit, check, deadline);
  txn::v1::CommitResponse checked;
  if (result.code != absl::StatusCode::kOk || !checked.ParseFromString(std::string(result.body)) ||
      !checked.success()) {
    co_return std::nullopt;
  }
  whole.set_read_version(checked.read_version());
  co_return absl::Cord(whole.SerializeAsString());
}

// The version of the first page cannot serve as the snapshot, because a closed window keeps
// nothing.
Task<RangeAnswer> KvScan::TakeSnapshot() {
  if (request_.at_least_version() != 0) {
    CollectionInterval keys = {collection_, request_.start(), request_.end()};
    const RangeAnswer passed = co_await protections_->Close(
        std::move(keys), request_.at_least_version(), DeadlineOfStep());
    if (!passed.ok()) co_return passed;
  }
  const AnswerOr<uint64_t> snapshot = co_await protection_->Take(0, DeadlineOfStep());
  if (!snapshot.ok()) co_return snapshot;
  request_.set_at(*snapshot);
  request_.clear_snapshot();
  request_.clear_at_least_version();
  // A snapshot passes through the log, so a quorum has confirmed it.
  request_.clear_consistency();
  read_index_ = false;
  co_return RangeAnswer();
}

Task<CallResult> KvScan::SendPages() {
  while (true) {
    RefusalOr<Piece> piece = co_await ReadChunk();
    if (!piece.ok()) co_return piece.refusal;
    bool ready = true;
    // Most empty pages are not sent. The next response must not claim to cover their keys, because
    // they may have been written by the time that the next page is read.
    if (piece->rows > 0 || piece->last || scheduler_->now().boot >= reports_at_) {
      reports_at_ = WithinQuarter(scheduler_->now().boot, kScanSilenceMax, deadline_);
      kv::SetCovered(piece->start, piece->end, &piece->page);
      ready = Send(std::move(piece->page));
    } else if (!piece->ends_range) {
      ++counters_->empty_pages;
    }
    // A scan of one page needs no protected timestamp, and so no log entry.
    if (!piece->last) ProtectRest(/*is_slow=*/!ready);
    // The protection lasts until the last page has left, because a break until then needs it.
    if (!ready && (!piece->last || protection_.has_value())) co_await AwaitClient();
    if (!piece->last) continue;
    if (protection_.has_value()) protection_->LingerFor(options_->history.snapshot_hold);
    co_return CallResult();
  }
}

Task<RefusalOr<KvScan::Piece>> KvScan::ReadChunk() {
  RangeAnswer answer = co_await ReadPage();
  if (answer.outcome() == range::Outcome::kLocked) {
    co_return ToCallResult(answer, *router_,
                           ConflictIn(request_.collection(), request_.start(), request_.end()));
  }
  if (!answer.ok()) co_return ToCallResult(answer, *router_);
  Piece piece{
      .page = std::move(answer.response.body), .start = request_.start(), .end = request_.end()};
  const auto read = kv::SummarizeScanPage(piece.page);
  if (!read.ok()) {
    co_return RefuseCall(absl::StatusCode::kDataLoss, rasputin::v1::ERROR_REASON_DATA_LOSS,
                         std::string(read.status().message()));
  }
  const range::RangeDescriptor& range = answer.descriptor;
  const bool more = Advance(*read, range, &piece.page);
  piece.rows = read->rows;
  piece.last = !more || (request_.limit() != 0 && piece.rows >= request_.limit());
  if (more && request_.reverse()) {
    piece.start = request_.end();
    piece.ends_range = api::FullKey(collection_, piece.start) == range.start_key();
  } else if (more) {
    piece.end = request_.start();
    piece.ends_range = api::FullKey(collection_, piece.end) == range.end_key();
  }
  large_slice_ |= request_.count_only() && more && !piece.ends_range;
  if (!piece.last && request_.limit() != 0) request_.set_limit(request_.limit() - piece.rows);
  co_return piece;
}

// A reverse scan begins near its end, and moves up while the range that answers ends too early.
Task<RangeAnswer> KvScan::ReadPage() {
  const bool reverse = request_.reverse();
  std::string key =
      api::FullKey(collection_, reverse ? KeyNearEnd(request_, options_->limits.key_bytes_max)
                                        : request_.start());
  while (true) {
    RangeAnswer answer = co_await sender_->Send(CallForPage(std::move(key)));
    protections_->Explain(scheduler_->now(), protection_.has_value() ? &*protection_ : nullptr,
                          request_.at(), &answer);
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
  if (large_slice_ && request_.count_only()) kv::AppendNumberField(kv::kLargeSliceField, 1, &body);
  call.body = absl::Cord(std::move(body));
  call.first_key = std::move(full_key);
  call.renames = renames_;
  call.read_index = read_index_;
  call.repeatable = true;
  call.wants_descriptor = true;
  call.deadline = deadline_ == Instant::max() ? scheduler_->now().boot + options_->call_duration_max
                                              : deadline_;
  if (deadline_ == Instant::max())
    call.awaits_majority_until = scheduler_->now().boot + kStreamMajorityWait;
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
  const absl::string_view next = api::UserKeyOf(range.end_key());
  request_.set_start(std::string(next));
  kv::SetMore(next, page);
  return true;
}

bool KvScan::Send(absl::Cord page) {
  if (counts_) kv::ReplaceRowsByCount(&page);
  return calls_->Page(id_, std::move(page));
}

Task<> KvScan::AwaitClient() {
  if (protection_.has_value()) protection_->SetStalled(scheduler_->now(), true);
  co_await calls_->AwaitResume(id_);
  if (protection_.has_value()) protection_->SetStalled(scheduler_->now(), false);
}

void KvScan::ProtectRest(bool is_slow) {
  if (request_.at() == 0 || protection_.has_value() || protection_refused_) return;
  // A short scan ends before a protection would be in place. Transactions send many of them.
  const bool is_short = request_.limit() != 0 && request_.limit() <= kv::kPageRowsMax;
  if (is_short && !is_slow) return;
  NewProtection();
  protecting_.Spawn(ProtectMeanwhile());
}

// If this node dies, a slow reader notices that only when it has used up the pages that it has.
void KvScan::NewProtection() {
  const HistoryOptions& history = options_->history;
  std::vector<CollectionInterval> rest = {{collection_, request_.start(), request_.end()}};
  protection_.emplace(protections_, ProtectionFor::kScan, std::move(rest),
                      std::max(history.subscription_hold, history.snapshot_hold));
  protection_->LingerFor(history.snapshot_hold);
  protecting_.Spawn(PrepareForLateResume());
}

// The reader also notices a break late. Each stop of a node makes one, and so does the age of a
// connection with TLS.
Task<> KvScan::PrepareForLateResume() {
  co_await scheduler_->Sleep(kShortScanMax);
  if (protection_.has_value()) protection_->LingerFor(Duration::max());
}

Instant KvScan::DeadlineOfStep() const {
  return std::min(deadline_, scheduler_->now().boot + options_->call_duration_max);
}

// The pages go on meanwhile. After a failure, the next one tries again if that can help.
Task<> KvScan::ProtectMeanwhile() {
  const AnswerOr<uint64_t> held = co_await protection_->Take(request_.at(), DeadlineOfStep());
  if (held.ok()) co_return;
  protection_.reset();
  protection_refused_ = !IsNotExecuted(held.outcome());
}

}  // namespace rasputin::server
