// See log_poll.h. MemberPoll::Run is one poll, and its steps follow it in their order.

#include "server/front/services/logs/log_poll.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <iterator>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "api/route/full_key.h"
#include "kv/format/wire.h"
#include "kv/log/log_keys.h"
#include "rasputin/storage/v1/changes.pb.h"
#include "server/front/calls/call_status.h"
#include "server/front/services/leases/client_lease_calls.h"
#include "server/front/services/logs/group_suspicions.h"
#include "server/front/services/logs/log_requests.h"
#include "server/front/services/logs/poll_cursor.h"
#include "server/front/services/logs/suspicion.h"

namespace rasputin::server {
namespace {

// One transaction takes or gives up at most this many claims, and one call makes at most this many.
constexpr size_t kClaimsAtOnce = 256;
constexpr int kClaimRoundsMax = 8;
// A member reads all claims at least once in this many waits for records.
constexpr int kWaitsPerBalance = 6;
constexpr size_t kDeliveriesMax = 32;
// No further partition is read once the records are estimated to have this size.
constexpr uint64_t kDeliveredBytesWanted = 2 << 20;
// This leaves room for the cursor below gRPC's default limit.
constexpr uint64_t kDeliveredBytesMax = (4 << 20) - (64 << 10);

uint64_t WholeMsOf(Duration duration) { return duration / std::chrono::milliseconds(1); }

// A partition of the member in which the group has not reached the end.
struct Backlog {
  // Returns the field `deliveries` for the pages that were read, or nothing if they are empty.
  absl::Cord Encode() const {
    log::v1::Progress behind = progress;
    absl::Cord delivery;
    for (kv::WireReader field(pages); field.Next();) {
      if (field.field() == log::v1::ReadResponse::kNextOffsetFieldNumber)
        behind.set_next_offset(field.number());
      if (field.field() != log::v1::ReadResponse::kBatchesFieldNumber) continue;
      std::string head;
      kv::AppendBytesHeader(log::v1::Delivery::kBatchesFieldNumber, field.span().size, &head);
      delivery.Append(head);
      delivery.Append(pages.Subcord(field.span().offset, field.span().size));
    }
    if (delivery.empty()) return delivery;
    std::string fields;
    kv::AppendBytesField(log::v1::Delivery::kProgressFieldNumber, behind.SerializeAsString(),
                         &fields);
    if (failures != 0)
      kv::AppendNumberField(log::v1::Delivery::kFailuresFieldNumber, failures, &fields);
    delivery.Append(fields);
    fields.clear();
    kv::AppendBytesHeader(log::v1::PollResponse::kDeliveriesFieldNumber, delivery.size(), &fields);
    delivery.Prepend(fields);
    return delivery;
  }

  log::v1::Progress progress;
  uint64_t from = 0;
  uint64_t records = 0;  // This many are to be read, with about this many bytes.
  uint64_t bytes = 0;
  bool skips_trimmed = false;
  uint32_t failures = 0;
  absl::Cord pages;
};

class MemberPoll {
 public:
  MemberPoll(const FrontOptions* options, StorePort* store, api::Router* router,
             Scheduler* scheduler, Dispatcher* dispatcher, CallTable* calls, const PollParts& uses,
             const LogCall& call, log::v1::PollRequest request)
      : options_(options),
        store_(store),
        router_(router),
        scheduler_(scheduler),
        dispatcher_(dispatcher),
        calls_(calls),
        uses_(uses),
        call_(call),
        partitions_(call.options.partitions()),
        request_(std::move(request)),
        wait_(options_->logs.idle_period / 2),
        until_(scheduler_->now().boot +
               std::min(wait_, (call.deadline - scheduler_->now().boot) / 2)),
        cursor_(PollCursor::Decode(request_.cursor(), Owner(), partitions_)),
        repeat_balances_(IsBalanceOlder(kWaitsPerBalance * wait_)) {}

  // A step that fails does not return; see Fail.
  Task<CallResult> Run() {
    co_await CheckLease();
    co_await NotePositions();
    if (request_.leaving()) co_return CallResult();
    // A slow member polls again before it has taken all deliveries. The others come first then.
    if (!request_.processed().empty())
      cursor_.next = (request_.processed().rbegin()->partition() + 1) % partitions_;

    std::optional<uint32_t> share = ShareIn(co_await Describe(0, 1));
    if (!share.has_value() || IsBalanceDue(*share)) {
      const Group group = co_await Balance(/*is_member=*/share.has_value());
      share = ShareIn(group);
      if (const std::optional<uint32_t> suspect = ChooseSuspect(group); suspect.has_value()) {
        if (repeat_balances_) co_await DeliverAlone(*suspect, &group);
        co_return Answer();
      }
    }

    if (cursor_.claims < *share) until_ = std::min(until_, scheduler_->now().boot + wait_ / 2);
    co_await Search();
    co_await ReadRecords();
    co_return Answer();
  }

 private:
  using Group = LogGroupRows;
  using Rivals = std::map<uint32_t, std::string>;
  using Span = PollCursor::Span;

  // Ends the call, which cancels all tasks of this poll. So it never returns.
  Task<> Fail(CallResult error) {
    calls_->Finish(call_.id, std::move(error));
    co_await scheduler_->SleepUntil(Instant::max());
  }
  Task<> Require(Task<CallResult> step) {
    CallResult result = co_await step;
    if (result.code != absl::StatusCode::kOk) co_await Fail(std::move(result));
  }

  Task<> CheckLease() {
    const auto read =
        LeaseRanges::ReadFor(calls_->CallerOf(call_.id),
                             storage::v1::ClientLeaseRead::KIND_DESCRIBE, request_.lease_id());
    const AnswerOr<LeaseRanges::Result> lease = co_await uses_.leases->Ask(read, call_.deadline);
    CallResult verdict = JudgeLease(lease, *router_);
    if (verdict.code != absl::StatusCode::kOk) co_await Fail(std::move(verdict));
  }

  Task<> NotePositions() {
    TaskGroup notes(scheduler_);
    for (const log::v1::Progress& progress : request_.processed()) {
      auto set = NewRequest<log::v1::SetPositionRequest>();
      set.set_group(request_.group());
      set.set_partition(progress.partition());
      set.set_claim(progress.claim());
      set.set_expected_offset(progress.expected_offset());
      set.set_next_offset(progress.next_offset());
      notes.Spawn(Require(uses_.inner->Call(call_.id, Rpc::kLogSetPosition, set, call_.deadline)));
    }
    co_await notes.Join();
  }

  // Reads bounds, positions and claims of the partitions [first, end). Partition 0 has the members.
  Task<Group> Describe(uint32_t first, uint32_t end) {
    const LogPartition from{call_.collection, PartitionKey(first)};
    AnswerOr<Group> group =
        co_await uses_.ranges->ReadGroup(from, end, request_.group(), call_.deadline);
    if (!group.ok()) co_await Fail(ToCallResult(group, *router_));
    co_return std::move(*group);
  }

  // The first members take the remainder. Returns nullopt if the lease is no member.
  std::optional<uint32_t> ShareIn(const Group& group) const {
    const auto members = static_cast<uint32_t>(group.members.size());
    uint32_t rank = 0;
    for (const uint64_t member : group.members) {
      if (member == request_.lease_id()) return (partitions_ + members - 1 - rank) / members;
      ++rank;
    }
    return std::nullopt;
  }

  // Most calls only count the members. All claims are read now and then all the same, because the
  // cursor knows nothing of a claim whose call has failed.
  bool IsBalanceDue(uint32_t share) const {
    const Duration period = cursor_.claims < share ? wait_ / 2 : kWaitsPerBalance * wait_;
    return cursor_.claims > share || IsBalanceOlder(period);
  }

  // Joins the group if necessary, brings the member's claims to its share, and notes them in the
  // cursor. Returns all rows of the group, in which the lease is a member.
  Task<Group> Balance(bool is_member) {
    for (int rounds = 0;;) {
      if (!is_member) co_await Join();
      Group group = co_await Describe(0, partitions_);
      const std::optional<uint32_t> share = ShareIn(group);
      is_member = share.has_value();
      if (!is_member) continue;
      if (!group.HasBaselines(partitions_) && uses_.groups->StoresBaselines()) {
        co_await Require(uses_.groups->Begin(call_, request_.stream(), request_.group()));
        continue;
      }
      const std::vector<uint32_t> own = OwnPartitions(group);
      const LogGroups::Changes changes = ChangesFor(group, own, *share);
      if (changes.empty() || ++rounds > kClaimRoundsMax) {
        cursor_.balanced_at_ms = WallMs();
        cursor_.Divide(own, [this](uint32_t partition) {
          const range::RangeDescriptor* range = RangeOfHead(partition);
          return range == nullptr ? 0 : range->range_id();
        });
        co_return std::move(group);
      }
      const Rivals none;
      co_await Change(changes, none);
    }
  }

  // Returns false if a row was not as expected, so that nothing has changed.
  Task<bool> Change(LogGroups::Changes changes, Rivals rivals) {
    RefusalOr<txn::v1::CommitResponse> commit =
        co_await uses_.groups->ChangePartitions(call_, request_, changes, rivals);
    if (!commit.ok()) co_await Fail(std::move(commit.refusal));
    co_return commit->success();
  }

  Task<> Join() {
    auto join = NewRequest<log::v1::JoinRequest>();
    join.set_group(request_.group());
    join.set_lease_id(request_.lease_id());
    return Require(uses_.inner->Call(call_.id, Rpc::kLogJoin, join, call_.deadline));
  }

  // A member gives up its highest partitions, and takes the lowest free ones. It also removes the
  // suspicions that its progress has settled.
  LogGroups::Changes ChangesFor(const Group& group, const std::vector<uint32_t>& own,
                                size_t share) const {
    LogGroups::Changes changes;
    for (size_t i = own.size(); i > 0 && changes.size() < kClaimsAtOnce; --i) {
      const Group::Partition& rows = group.partitions.at(own[i - 1]);
      Suspicion suspicion = SuspicionOf(rows);
      const bool releases = i > share;
      if (releases) suspicion.Release();
      if (releases || rows.suspicion.has_value() != suspicion.row().has_value())
        changes[own[i - 1]] = {rows.claim, releases, rows.suspicion.has_value(), suspicion.row()};
    }
    const Group::Partition unused;
    const GroupSuspicions suspects(group);
    size_t claims = own.size();
    for (uint32_t i = 0; i < partitions_ && claims < share && changes.size() < kClaimsAtOnce; ++i) {
      const auto found = group.partitions.find(i);
      const Group::Partition& rows = found == group.partitions.end() ? unused : found->second;
      if (rows.claim != 0) continue;
      Suspicion suspicion = SuspicionOf(rows);
      if (Isolates() && IsReadable(rows))
        suspicion.Claim(BacklogOf(i, rows).records, WallMs(), suspects.CausesBeside(i, suspicion));
      changes[i] = {0, false, rows.suspicion.has_value(), suspicion.row()};
      ++claims;
    }
    return changes;
  }

  // [C-40] Returns the partition whose records now come alone. For one whose pause ends soon, it
  // shortens the wait. A delivery in hand comes again first: if its response was lost and the
  // member got others instead, it would be blamed for what those do.
  std::optional<uint32_t> ChooseSuspect(const Group& group) {
    const std::vector<uint32_t> own = OwnPartitions(group);
    const bool is_busy = std::any_of(own.begin(), own.end(), [&](uint32_t partition) {
      const Group::Partition& rows = group.partitions.at(partition);
      return IsReadable(rows) && !IsSuspect(rows);
    });
    const GroupSuspicions suspects(group);
    const uint64_t stuck_before_ms =
        WallMs() - std::min(WallMs(), WholeMsOf(options_->logs.stall_duration));
    std::map<std::tuple<bool, uint64_t, uint32_t>, uint32_t> due;
    for (const uint32_t partition : own) {
      const Group::Partition& rows = group.partitions.at(partition);
      if (!IsSuspect(rows)) continue;
      const Suspicion suspicion = SuspicionOf(rows);
      Duration pause = std::chrono::milliseconds(
          suspicion.PauseLeftMs(WallMs(), is_busy ? rows.claim >> 16 : 0, WholeMsOf(wait_)));
      if (suspects.MustWait(suspicion, stuck_before_ms)) pause = std::max(pause, wait_ / 2);
      if (pause < kWaitsPerBalance * wait_) cursor_.balanced_at_ms = 0;
      until_ = std::min(until_, scheduler_->now().boot + pause);
      if (pause == Duration::zero())
        due[{suspicion.in_hand() == 0, suspicion.failed_ms(), TurnOf(partition)}] = partition;
    }
    if (due.empty()) return std::nullopt;
    return due.begin()->second;
  }

  // The note follows the read, so that records which cannot be read are not blamed.
  Task<> DeliverAlone(uint32_t partition, const Group* group) {
    CHECK(backlogs_.empty()) << "[C-40]";
    const Group::Partition& rows = group->partitions.at(partition);
    Suspicion suspicion = SuspicionOf(rows);
    Backlog& backlog = backlogs_[0] = BacklogOf(partition, rows);
    backlog.records = std::min(backlog.records, suspicion.RecordsMax());
    backlog.failures = suspicion.failures();
    co_await ReadBacklog(&backlog);
    if (suspicion.in_hand() == backlog.records || backlog.pages.empty()) co_return;
    const Rivals rivals = GroupSuspicions(*group).RivalsOf(partition, suspicion);
    suspicion.Deliver(backlog.records, WallMs());
    const LogGroups::Changes note = {{partition, {rows.claim, false, true, suspicion.row()}}};
    const bool is_noted = co_await Change(note, rivals);
    if (!is_noted) backlogs_.clear();
  }

  // Looks for backlogs until there are some, or the time is up.
  Task<> Search() {
    do {
      if (scheduler_->now().boot < until_ && std::ranges::all_of(cursor_.spans, IsIdle)) {
        const bool has_news = co_await AwaitNews();
        if (!has_news) co_return;
      } else {
        co_await AskForNews();
      }
      co_await Collect();
    } while (backlogs_.empty() && scheduler_->now().boot < until_);
  }

  // Returns false if no span has had news in time. The watches of the others stay under way.
  Task<bool> AwaitNews() {
    for (Span& span : cursor_.spans) {
      if (watched_.insert(span.first).second) watches_.Spawn(KeepWatching(&span));
    }
    waits_ = true;
    const bool has_news = co_await news_.Wait(until_);
    waits_ = false;
    co_return has_news;
  }

  Task<> KeepWatching(Span* span) {
    while (waits_ && IsIdle(*span) && scheduler_->now().boot < until_) {
      co_await Watch(span, until_ - scheduler_->now().boot);
    }
    watched_.erase(span->first);
    if (!IsIdle(*span)) news_.NotifyAll();
  }

  // Idle spans are asked for news even if another has records, which would otherwise starve them.
  Task<> AskForNews() {
    TaskGroup questions(scheduler_);
    for (Span& span : cursor_.spans) {
      if (IsIdle(span) && !watched_.contains(span.first))
        questions.Spawn(Watch(&span, Duration::zero()));
    }
    co_await questions.Join();
  }

  // Waits at the leader of an idle span. With news, the span is idle no longer.
  Task<> Watch(Span* span, Duration wait) {
    const Promise<RangeAnswer> promise = PostWatch(span, wait);
    RangeAnswer* const answer = co_await promise.Peek(Instant::max());
    storage::v1::WatchResult result;
    ParseAnswer(/*mutates=*/false, answer, &result);
    if (!answer->ok() && !IsNotExecuted(answer->outcome()))
      co_await Fail(ToCallResult(*answer, *router_));
    const bool was_split = !result.range_end().empty();
    if (was_split) {  // The next call divides the partitions anew.
      cursor_.balanced_at_ms = 0;
      until_ = scheduler_->now().boot;
    }
    if (!answer->ok() || result.changed() || was_split) span->idle_at = 0;
  }

  Promise<RangeAnswer> PostWatch(const Span* span, Duration wait) const {
    // The head alone needs no search at the leader [T-23], but an interval does not report heads.
    const std::string last_head = kv::LogHeadKey(PartitionKey(span->end - 1));
    std::string start = span->end - span->first == 1 ? last_head : PartitionKey(span->first);
    const range::RangeDescriptor* range = RangeOfHead(span->first);
    if (range != nullptr && range->collection_id() == call_.collection)
      start = std::max(start, std::string(api::UserKeyOf(range->start_key())));
    storage::v1::WatchRead watch;
    watch.set_start(start);
    watch.set_end(last_head + '\0');
    watch.set_after(span->idle_at);
    watch.set_wait_us(std::chrono::ceil<std::chrono::microseconds>(wait).count());
    RangeCall call = ItemRead(kv::Operation::kWatch, call_.collection, start,
                              absl::Cord(watch.SerializeAsString()), call_.deadline);
    call.wants_descriptor = false;
    call.extra_wait = std::max<Duration>(wait - range::kWaitMax, Duration::zero());
    if (wait > Duration::zero()) call.deadline = std::min(call.deadline, until_ + wait_);
    return dispatcher_->Post(std::move(call));
  }

  // Describes the spans that may have records, in their turn, until there are enough backlogs.
  Task<> Collect() {
    std::vector<Span>& spans = cursor_.spans;
    size_t first = 0;
    while (first < spans.size() && spans[first].end <= cursor_.next) ++first;
    for (size_t i = 0; i < spans.size(); ++i) {
      Span& span = spans[(first + i) % spans.size()];
      if (IsIdle(span)) continue;
      const bool is_full =
          backlogs_.size() >= kDeliveriesMax &&
          std::next(backlogs_.begin(), kDeliveriesMax - 1)->first < TurnOf(span.first);
      if (is_full) break;
      const Group group = co_await Describe(span.first, span.end);
      if (!AddBacklogs(group)) span.idle_at = std::max<uint64_t>(group.floor, 1);
    }
  }

  // Returns true if there were any.
  bool AddBacklogs(const Group& group) {
    const size_t before = backlogs_.size();
    for (const auto& [partition, rows] : group.partitions) {
      if (rows.lease_id != request_.lease_id() || IsSuspect(rows)) continue;
      Backlog backlog = BacklogOf(partition, rows);
      if (backlog.records != 0) backlogs_[TurnOf(partition)] = std::move(backlog);
    }
    return backlogs_.size() > before;
  }

  Task<> ReadRecords() {
    TaskGroup reads(scheduler_);
    uint64_t bytes = 0;
    for (auto& [turn, backlog] : backlogs_) {
      if (reads.size() == kDeliveriesMax || bytes >= kDeliveredBytesWanted) break;
      bytes += backlog.bytes;
      reads.Spawn(ReadBacklog(&backlog));
    }
    co_await reads.Join();
  }

  Task<> ReadBacklog(Backlog* backlog) {
    auto read = NewRequest<log::v1::ReadRequest>();
    read.set_partition(backlog->progress.partition());
    read.set_from_offset(backlog->from);
    read.set_limit(backlog->records);
    CallResult result = co_await uses_.inner->Call(call_.id, Rpc::kLogRead, read, call_.deadline);
    // The read does not skip by itself, because a delivery has no gap. The next call does.
    const bool is_overtaken =
        backlog->skips_trimmed && result.code == absl::StatusCode::kOutOfRange;
    if (result.code == absl::StatusCode::kOk || is_overtaken) {
      backlog->pages = std::move(result.body);
    } else {
      co_await Fail(std::move(result));
    }
  }

  CallResult Answer() {
    CallResult result;
    for (const auto& [turn, backlog] : backlogs_) {
      absl::Cord delivery = backlog.Encode();
      if (delivery.empty()) continue;
      if (result.body.size() + delivery.size() > kDeliveredBytesMax) break;
      result.body.Append(std::move(delivery));
      cursor_.next = (backlog.progress.partition() + 1) % partitions_;
    }
    log::v1::PollResponse response;
    response.set_cursor(cursor_.Encode(Owner()));
    result.body.Append(response.SerializeAsString());
    return result;
  }

  std::vector<uint32_t> OwnPartitions(const Group& group) const {
    std::vector<uint32_t> own;
    for (const auto& [partition, rows] : group.partitions) {
      if (rows.lease_id == request_.lease_id()) own.push_back(partition);
    }
    return own;
  }

  // A position outside the bounds counts as a backlog, so that its read gives the error.
  Backlog BacklogOf(uint32_t partition, const Group::Partition& rows) const {
    const log::v1::Partition& bounds = rows.bounds;
    const uint64_t end = bounds.end_offset();
    const bool skips = SkipsTrimmed(rows);
    const uint64_t from = skips ? rows.next() : rows.owed().value_or(0);
    Backlog backlog;
    backlog.progress.set_partition(partition);
    backlog.progress.set_claim(rows.claim);
    backlog.progress.set_expected_offset(rows.position);
    backlog.from = from;
    backlog.skips_trimmed = skips;
    const uint64_t record_bytes =
        1 + bounds.size_bytes() / std::max<uint64_t>(end - bounds.oldest_offset(), 1);
    backlog.records = std::min(end - from, 1 + InnerCalls::kPagesBytes / record_bytes);
    if (request_.limit() != 0)
      backlog.records = std::min<uint64_t>(backlog.records, request_.limit());
    backlog.bytes = backlog.records * record_bytes;
    return backlog;
  }

  // Returns whether the member can get records of the partition.
  bool IsReadable(const Group::Partition& rows) const {
    return rows.next() < rows.bounds.end_offset() &&
           (rows.position == rows.next() || SkipsTrimmed(rows));
  }
  // [C-60]
  bool SkipsTrimmed(const Group::Partition& rows) const {
    if (rows.position > rows.bounds.end_offset()) return false;
    if (request_.skip_trimmed()) return true;
    return rows.position == 0 && rows.next() <= rows.baseline.value_or(kv::kLogTailOffset);
  }
  bool Isolates() const { return !call_.options.no_record_isolation(); }
  // Without isolation a stored row counts as settled, so the next balance removes it.
  Suspicion SuspicionOf(const Group::Partition& rows) const {
    return {Isolates() ? rows.suspicion : std::nullopt, rows.next()};
  }
  bool IsSuspect(const Group::Partition& rows) const {
    return IsReadable(rows) && SuspicionOf(rows).comes_alone();
  }

  static bool IsIdle(const Span& span) { return span.idle_at != 0; }
  // Returns how many partitions have their turn before this one.
  uint32_t TurnOf(uint32_t partition) const {
    return (partition + partitions_ - cursor_.next) % partitions_;
  }
  std::string Owner() const {
    return absl::StrCat(call_.collection, "/", request_.lease_id(), "/", request_.group(), "/",
                        request_.stream());
  }
  std::string PartitionKey(uint32_t partition) const {
    return kv::LogPartitionKey(request_.stream(), partition);
  }
  const range::RangeDescriptor* RangeOfHead(uint32_t partition) const {
    return router_->Locate(api::FullKey(call_.collection, kv::LogHeadKey(PartitionKey(partition))));
  }
  uint64_t WallMs() const { return store_->ClockVersion(scheduler_->now()) >> 16; }
  // A time in the future gives a huge age.
  bool IsBalanceOlder(Duration age) const {
    return WallMs() - cursor_.balanced_at_ms >= WholeMsOf(age);
  }
  template <typename Request>
  Request NewRequest() const {
    Request request;
    request.set_collection(request_.collection());
    request.set_stream(request_.stream());
    return request;
  }

  const FrontOptions* const options_;
  StorePort* const store_;
  api::Router* const router_;
  Scheduler* const scheduler_;
  Dispatcher* const dispatcher_;
  CallTable* const calls_;
  const PollParts uses_;
  const LogCall call_;
  const uint32_t partitions_;
  const log::v1::PollRequest request_;
  const Duration wait_;
  Instant until_;  // Without records, the call is answered then.
  PollCursor cursor_;
  // The same request would read all claims again, and so find the note of a lone delivery.
  const bool repeat_balances_;
  std::map<uint32_t, Backlog> backlogs_;  // The key is the partition's turn.
  bool waits_ = false;                    // All spans are idle, and the first news ends the wait.
  Condition news_{scheduler_};
  std::set<uint32_t> watched_;  // It has the first partition of each span in `watches_`.
  TaskGroup watches_{scheduler_};
};

}  // namespace

Task<CallResult> LogPolls::Poll(OpenCall open) {
  log::v1::PollRequest request;
  const RefusalOr<LogCall> call = co_await AcceptLogCall(uses_.items, std::move(open), &request);
  if (!call.ok()) co_return call.refusal;
  MemberPoll poll(options_, store_, router_, scheduler_, dispatcher_, calls_, uses_, *call,
                  std::move(request));
  co_return co_await poll.Run();
}

}  // namespace rasputin::server
