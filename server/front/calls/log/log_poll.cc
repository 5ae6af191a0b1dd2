// See log_poll.h.

#include "server/front/calls/log/log_poll.h"

#include <glog/logging.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <functional>
#include <iterator>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "client/route/full_key.h"
#include "kv/format/wire.h"
#include "kv/log/log_keys.h"
#include "rasputin/storage/v1/changes.pb.h"
#include "server/front/calls/call_status.h"
#include "server/front/calls/client_lease_calls.h"
#include "server/front/calls/log/poll_cursor.h"
#include "server/front/calls/log/suspicion.h"

namespace rasputin::server {
namespace {

// One transaction takes or gives up at most so many claims, and one call makes at most so many.
constexpr size_t kClaimsAtOnce = 256;
constexpr int kClaimRoundsMax = 8;
// A member reads all claims at least once in so many waits for records.
constexpr int kWaitsPerBalance = 6;
constexpr size_t kDeliveriesMax = 32;
// No further partition is read once the records are estimated to have this size.
constexpr uint64_t kDeliveredBytesWanted = 2 << 20;
// This leaves room for the cursor below gRPC's default limit.
constexpr uint64_t kDeliveredBytesMax = (4 << 20) - (64 << 10);

// The first members take the remainder, as in client/log_group_member.cc. Returns nullopt for a
// lease that is no member.
std::optional<uint32_t> ShareOfLease(uint64_t lease_id, const LogGroupRows& group,
                                     uint32_t partitions) {
  const auto members = static_cast<uint32_t>(group.members.size());
  uint32_t rank = 0;
  for (const uint64_t member : group.members) {
    if (member == lease_id) return (partitions + members - 1 - rank) / members;
    ++rank;
  }
  return std::nullopt;
}

uint64_t WholeMsOf(Duration duration) { return duration / std::chrono::milliseconds(1); }

Suspicion SuspicionOf(const LogGroupRows::Partition& rows) { return {rows.suspicion, rows.next()}; }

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
  uint64_t records = 0;  // So many are to be read, with about so many bytes.
  uint64_t bytes = 0;
  bool skips_trimmed = false;
  uint32_t failures = 0;
  absl::Cord pages;
};

class MemberPoll : public std::enable_shared_from_this<MemberPoll> {
 public:
  MemberPoll(const ClockReading& now, const PollParts& parts, const LogGroups::Call& call,
             uint32_t partitions, log::v1::PollRequest request)
      : parts_(parts),
        call_(call),
        partitions_(partitions),
        request_(std::move(request)),
        wait_(parts.items->options().logs.idle_period / 2),
        until_(now.boot + std::min(wait_, (call.deadline - now.boot) / 2)),
        cursor_(PollCursor::Decode(request_.cursor(), Owner(), partitions)),
        repeat_balances_(IsBalanceOlder(now, kWaitsPerBalance * wait_)) {}

  void Start(const ClockReading& now) {
    parts_.leases->Ask(
        now,
        LeaseRanges::ReadFor(parts_.items->calls().CallerOf(call_.id),
                             storage::v1::ClientLeaseRead::KIND_DESCRIBE, request_.lease_id()),
        call_.deadline,
        IfOpen([this](const ClockReading& when, const RangeAnswer& answer,
                      const LeaseRanges::Result& lease) {
          CallResult verdict = JudgeLease(answer, lease, parts_.items->router());
          if (verdict.code != absl::StatusCode::kOk) return End(std::move(verdict));
          NotePositions(when);
        }));
  }

 private:
  using Group = LogGroupRows;
  using Span = PollCursor::Span;
  using Described = std::function<void(const ClockReading& now, const Group&)>;

  template <typename Then>
  struct Guarded {
    template <typename... Arguments>
    void operator()(Arguments&&... arguments) const {
      if (!poll->ended_ && poll->parts_.items->calls().Contains(poll->call_.id))
        then(std::forward<Arguments>(arguments)...);
    }

    std::shared_ptr<MemberPoll> poll;
    Then then;
  };
  // Returns a callback that keeps the object alive, and runs `then` if the client still waits.
  template <typename Then>
  Guarded<Then> IfOpen(Then then) {
    return {shared_from_this(), std::move(then)};
  }
  // Returns the callback of an inner call, whose failure ends the poll.
  InnerCalls::Done IfDone(Dispatcher::Timer then) {
    return IfOpen([this, then = std::move(then)](const ClockReading& now, CallResult result) {
      if (result.code != absl::StatusCode::kOk) return End(std::move(result));
      then(now);
    });
  }

  std::string Owner() const {
    return absl::StrCat(call_.collection, "/", request_.lease_id(), "/", request_.group(), "/",
                        request_.stream());
  }
  std::string PartitionKey(uint32_t partition) const {
    return kv::LogPartitionKey(request_.stream(), partition);
  }
  const range::RangeDescriptor* RangeOfHead(uint32_t partition) const {
    return parts_.items->router().Locate(
        client::FullKey(call_.collection, kv::LogHeadKey(PartitionKey(partition))));
  }
  uint64_t WallMs(const ClockReading& now) const { return parts_.items->ClockVersion(now) >> 16; }
  // A time in the future gives a huge age.
  bool IsBalanceOlder(const ClockReading& now, Duration age) const {
    return WallMs(now) - cursor_.balanced_at_ms >= WholeMsOf(age);
  }
  template <typename Request>
  Request NewRequest() const {
    Request request;
    request.set_collection(request_.collection());
    request.set_stream(request_.stream());
    return request;
  }

  // Reads bounds, positions and claims of the partitions [first, end). Partition 0 has the members.
  void Describe(const ClockReading& now, uint32_t first, uint32_t end, const Described& then) {
    const auto done = [this, then](const ClockReading& when, const LogAnswer& last,
                                   const Group& group) {
      if (!last.ok()) return End(ToCallResult(last.range, parts_.items->router()));
      then(when, group);
    };
    parts_.ranges->ReadGroup(now, {call_.collection, PartitionKey(first)}, end, request_.group(),
                             call_.deadline, IfOpen(done));
  }

  void Change(const ClockReading& now, const LogGroups::Changes& changes, Dispatcher::Timer then) {
    LogGroups::Call change = call_;
    change.id = parts_.inner->Open(call_.id, IfDone(std::move(then)));
    parts_.groups->ChangePartitions(now, change, request_, changes);
  }

  void NotePositions(const ClockReading& now) {
    unanswered_ = request_.processed_size();
    if (unanswered_ == 0) return CheckShare(now);
    for (const log::v1::Progress& progress : request_.processed()) {
      auto set = NewRequest<log::v1::SetPositionRequest>();
      set.set_group(request_.group());
      set.set_partition(progress.partition());
      set.set_claim(progress.claim());
      set.set_expected_offset(progress.expected_offset());
      set.set_next_offset(progress.next_offset());
      parts_.inner->Call(now, call_.id, Method::kLogSetPosition, set, call_.deadline,
                         IfDone([this](const ClockReading& when) {
                           if (--unanswered_ == 0) CheckShare(when);
                         }));
    }
  }

  // Most calls only count the members. All claims are read now and then all the same, because the
  // cursor knows nothing of a claim whose call has failed.
  void CheckShare(const ClockReading& now) {
    if (request_.leaving()) return End(CallResult());
    // A slow member polls again before it has taken all deliveries. The others come first then.
    if (!request_.processed().empty())
      cursor_.next = (request_.processed().rbegin()->partition() + 1) % partitions_;
    Describe(now, 0, 1, [this](const ClockReading& when, const Group& group) {
      const std::optional<uint32_t> share = ShareOfLease(request_.lease_id(), group, partitions_);
      if (!share.has_value()) return Join(when);
      const Duration period = cursor_.claims < *share ? wait_ / 2 : kWaitsPerBalance * wait_;
      if (cursor_.claims > *share || IsBalanceOlder(when, period)) return Balance(when);
      BeginSearch(when, *share);
    });
  }

  void Join(const ClockReading& now) {
    auto join = NewRequest<log::v1::JoinRequest>();
    join.set_group(request_.group());
    join.set_lease_id(request_.lease_id());
    parts_.inner->Call(now, call_.id, Method::kLogJoin, join, call_.deadline,
                       IfDone([this](const ClockReading& when) { Balance(when); }));
  }

  void Balance(const ClockReading& now) {
    Describe(now, 0, partitions_, [this](const ClockReading& when, const Group& group) {
      const std::optional<uint32_t> share = ShareOfLease(request_.lease_id(), group, partitions_);
      if (!share.has_value()) return Join(when);
      std::vector<uint32_t> own;
      for (const auto& [partition, rows] : group.partitions) {
        if (rows.lease_id == request_.lease_id()) own.push_back(partition);
      }
      const LogGroups::Changes changes = ChangesFor(when, group, own, *share);
      if (!changes.empty() && ++claim_rounds_ <= kClaimRoundsMax)
        return Change(when, changes, [this](const ClockReading& later) { Balance(later); });
      cursor_.balanced_at_ms = WallMs(when);
      cursor_.Divide(own, [this](uint32_t partition) {
        const range::RangeDescriptor* range = RangeOfHead(partition);
        return range == nullptr ? 0 : range->range_id();
      });
      const std::optional<uint32_t> suspect = ChooseSuspect(when, group, own);
      if (!suspect.has_value()) return BeginSearch(when, *share);
      if (!repeat_balances_) return Answer();
      DeliverAlone(when, *suspect, group.partitions.at(*suspect));
    });
  }

  // A member gives up its highest partitions, and takes the lowest free ones. It also removes the
  // suspicions that its progress has settled.
  LogGroups::Changes ChangesFor(const ClockReading& now, const Group& group,
                                const std::vector<uint32_t>& own, size_t share) const {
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
    size_t claims = own.size();
    for (uint32_t i = 0; i < partitions_ && claims < share && changes.size() < kClaimsAtOnce; ++i) {
      const auto found = group.partitions.find(i);
      const Group::Partition& rows = found == group.partitions.end() ? unused : found->second;
      if (rows.claim != 0) continue;
      Suspicion suspicion = SuspicionOf(rows);
      if (IsReadable(rows)) suspicion.Claim(BacklogOf(i, rows).records, WallMs(now));
      changes[i] = {0, false, rows.suspicion.has_value(), suspicion.row()};
      ++claims;
    }
    return changes;
  }

  // Returns whether the member can get records of the partition.
  bool IsReadable(const Group::Partition& rows) const {
    return rows.next() < rows.bounds.end_offset() &&
           (rows.position == rows.next() || SkipsTrimmed(rows));
  }
  bool SkipsTrimmed(const Group::Partition& rows) const {
    return rows.position <= rows.bounds.end_offset() &&
           (rows.position == 0 || request_.skip_trimmed());
  }
  bool IsSuspect(const Group::Partition& rows) const {
    return IsReadable(rows) && SuspicionOf(rows).comes_alone();
  }

  // [C-40] Returns the partition whose records now come alone. For one whose pause ends soon, it
  // shortens the wait. A delivery in hand comes again first: if its response was lost and the
  // member got others instead, it would be blamed for what those do.
  std::optional<uint32_t> ChooseSuspect(const ClockReading& now, const Group& group,
                                        const std::vector<uint32_t>& own) {
    const bool is_busy = std::any_of(own.begin(), own.end(), [&](uint32_t partition) {
      const Group::Partition& rows = group.partitions.at(partition);
      return IsReadable(rows) && !IsSuspect(rows);
    });
    std::map<std::tuple<bool, uint64_t, uint32_t>, uint32_t> due;
    for (const uint32_t partition : own) {
      const Group::Partition& rows = group.partitions.at(partition);
      if (!IsSuspect(rows)) continue;
      const Suspicion suspicion = SuspicionOf(rows);
      const Duration pause = std::chrono::milliseconds(
          suspicion.PauseLeftMs(WallMs(now), is_busy ? rows.claim >> 16 : 0, WholeMsOf(wait_)));
      if (pause < kWaitsPerBalance * wait_) cursor_.balanced_at_ms = 0;
      until_ = std::min(until_, now.boot + pause);
      if (pause == Duration::zero())
        due[{suspicion.in_hand() == 0, suspicion.failed_ms(), TurnOf(partition)}] = partition;
    }
    if (due.empty()) return std::nullopt;
    return due.begin()->second;
  }

  // The note follows the read, so that records which cannot be read are not blamed.
  void DeliverAlone(const ClockReading& now, uint32_t partition, const Group::Partition& rows) {
    CHECK(backlogs_.empty()) << "[C-40]";
    Suspicion suspicion = SuspicionOf(rows);
    Backlog* const backlog = &(backlogs_[0] = BacklogOf(partition, rows));
    backlog->records = std::min(backlog->records, suspicion.RecordsMax());
    backlog->failures = suspicion.failures();
    const bool is_noted = suspicion.in_hand() == backlog->records;
    suspicion.Deliver(backlog->records);
    const LogGroups::Changes note = {{partition, {rows.claim, false, true, suspicion.row()}}};
    ReadRecords(now, [this, backlog, is_noted, note](const ClockReading& when) {
      if (is_noted || backlog->pages.empty()) return Answer();
      Change(when, note, [this](const ClockReading&) { Answer(); });
    });
  }

  void BeginSearch(const ClockReading& now, uint32_t share) {
    if (cursor_.claims < share) until_ = std::min(until_, now.boot + wait_ / 2);
    watched_.resize(cursor_.spans.size());
    Search(now);
  }

  // Idle spans are asked for news even if another has records, which would otherwise starve them.
  void Search(const ClockReading& now) {
    const auto is_idle = [](const Span& span) { return span.idle_at != 0; };
    waits_ = now.boot < until_ && std::all_of(cursor_.spans.begin(), cursor_.spans.end(), is_idle);
    CHECK_EQ(unanswered_, 0u);
    for (size_t i = 0; i < cursor_.spans.size(); ++i) {
      if (is_idle(cursor_.spans[i]) && !watched_[i]) Watch(now, i);
    }
    if (!waits_ && unanswered_ == 0) return Collect(now);
    if (!waits_ || std::exchange(has_timer_, true)) return;
    parts_.items->dispatcher().After(now, until_ - now.boot, IfOpen([this](const ClockReading&) {
                                       if (waits_) Answer();
                                     }));
  }

  // The head alone needs no search at the leader [T-23], but an interval does not report heads.
  void Watch(const ClockReading& now, size_t index) {
    const Span& span = cursor_.spans[index];
    const std::string last_head = kv::LogHeadKey(PartitionKey(span.end - 1));
    std::string start = span.end - span.first == 1 ? last_head : PartitionKey(span.first);
    const range::RangeDescriptor* range = RangeOfHead(span.first);
    if (range != nullptr && range->collection_id() == call_.collection)
      start = std::max(start, std::string(client::UserKeyOf(range->start_key())));
    const Duration wait = waits_ ? until_ - now.boot : Duration::zero();
    storage::v1::WatchRead watch;
    watch.set_start(start);
    watch.set_end(last_head + '\0');
    watch.set_after(span.idle_at);
    watch.set_wait_us(std::chrono::ceil<std::chrono::microseconds>(wait).count());
    RangeCall call = ItemRead(kv::Operation::kWatch, call_.collection, start,
                              absl::Cord(watch.SerializeAsString()), call_.deadline);
    call.wants_descriptor = false;
    call.extra_wait = std::max<Duration>(wait - range::kWaitMax, Duration::zero());
    if (waits_) call.deadline = std::min(call.deadline, until_ + wait_);
    watched_[index] = true;
    if (!waits_) ++unanswered_;
    parts_.items->Send(
        now, std::move(call),
        IfOpen([this, index, is_awaited = !waits_](const ClockReading& when, RangeAnswer answer) {
          OnWatch(when, index, is_awaited, std::move(answer));
        }));
  }

  void OnWatch(const ClockReading& now, size_t index, bool is_awaited, RangeAnswer answer) {
    watched_[index] = false;
    const auto result = DecodeRangeAnswer<storage::v1::WatchResult>(&answer);
    const range::Outcome outcome = answer.response.outcome;
    if (outcome != range::Outcome::kOk && !IsNotExecuted(outcome))
      return End(ToCallResult(answer, parts_.items->router()));
    const bool was_split = !result.range_end().empty();
    if (was_split) {  // The next call divides the partitions anew.
      cursor_.balanced_at_ms = 0;
      until_ = now.boot;
    }
    const bool has_news = outcome != range::Outcome::kOk || result.changed() || was_split;
    if (has_news) cursor_.spans[index].idle_at = 0;
    if (is_awaited ? --unanswered_ == 0 : waits_ && has_news) return Collect(now);
    if (waits_ && now.boot < until_) Watch(now, index);
  }

  // Returns how many partitions have their turn before this one.
  uint32_t TurnOf(uint32_t partition) const {
    return (partition + partitions_ - cursor_.next) % partitions_;
  }

  void Collect(const ClockReading& now) {
    waits_ = false;
    const auto first = std::find_if(cursor_.spans.begin(), cursor_.spans.end(),
                                    [this](const Span& span) { return span.end > cursor_.next; });
    CollectFrom(now, first - cursor_.spans.begin(), cursor_.spans.size());
  }

  // Describes those of the next `left` spans that may have records, until there are enough.
  void CollectFrom(const ClockReading& now, size_t index, size_t left) {
    for (; left > 0; ++index, --left) {
      Span* const span = &cursor_.spans[index % cursor_.spans.size()];
      if (span->idle_at != 0) continue;
      const bool is_full =
          backlogs_.size() >= kDeliveriesMax &&
          std::next(backlogs_.begin(), kDeliveriesMax - 1)->first < TurnOf(span->first);
      if (is_full) break;
      return Describe(now, span->first, span->end,
                      [=, this](const ClockReading& when, const Group& group) {
                        if (!AddBacklogs(group)) span->idle_at = std::max<uint64_t>(group.floor, 1);
                        CollectFrom(when, index + 1, left - 1);
                      });
    }
    if (!backlogs_.empty()) return ReadRecords(now, [this](const ClockReading&) { Answer(); });
    if (now.boot >= until_) return Answer();
    Search(now);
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

  // A position outside the bounds counts as a backlog, so that its read gives the error.
  Backlog BacklogOf(uint32_t partition, const Group::Partition& rows) const {
    const log::v1::Partition& bounds = rows.bounds;
    const uint64_t end = bounds.end_offset();
    const bool skips = SkipsTrimmed(rows);
    const uint64_t from = skips ? rows.next() : rows.position;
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

  void ReadRecords(const ClockReading& now, const Dispatcher::Timer& done) {
    uint64_t bytes = 0;
    for (auto& [turn, backlog] : backlogs_) {
      if (unanswered_ == kDeliveriesMax || bytes >= kDeliveredBytesWanted) break;
      bytes += backlog.bytes;
      ++unanswered_;
      auto read = NewRequest<log::v1::ReadRequest>();
      read.set_partition(backlog.progress.partition());
      read.set_from_offset(backlog.from);
      read.set_limit(backlog.records);
      // The read does not skip by itself, because a delivery has no gap. The next call does.
      const auto then = [this, own = &backlog, done](const ClockReading& when, CallResult result) {
        const bool is_overtaken =
            own->skips_trimmed && result.code == absl::StatusCode::kOutOfRange;
        if (result.code != absl::StatusCode::kOk && !is_overtaken) return End(std::move(result));
        own->pages = std::move(result.body);
        if (--unanswered_ == 0) done(when);
      };
      parts_.inner->Call(now, call_.id, Method::kLogRead, read, call_.deadline, IfOpen(then));
    }
  }

  void Answer() {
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
    End(std::move(result));
  }

  void End(CallResult result) {
    CHECK(!std::exchange(ended_, true));
    backlogs_.clear();  // Timers and watches keep the object for a while.
    parts_.inner->Finish(call_.id, std::move(result));
  }

  const PollParts parts_;
  const LogGroups::Call call_;
  const uint32_t partitions_;
  const log::v1::PollRequest request_;
  const Duration wait_;
  Instant until_;  // Without records, the call is answered then.
  PollCursor cursor_;
  // The same request would read all claims again, and so find the note of a lone delivery.
  const bool repeat_balances_;
  int claim_rounds_ = 0;
  size_t unanswered_ = 0;      // The present step waits for so many answers.
  std::vector<bool> watched_;  // Says for each span whether a watch is under way.
  bool waits_ = false;         // All spans are idle, and the first news ends the wait.
  bool has_timer_ = false;
  std::map<uint32_t, Backlog> backlogs_;  // The key is the partition's turn.
  bool ended_ = false;
};

}  // namespace

void StartPoll(const ClockReading& now, const PollParts& parts, const LogGroups::Call& call,
               uint32_t partitions, const log::v1::PollRequest& request) {
  std::make_shared<MemberPoll>(now, parts, call, partitions, request)->Start(now);
}

}  // namespace rasputin::server
