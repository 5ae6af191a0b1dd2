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

namespace rasputin::server {
namespace {

// One transaction takes or gives up at most so many claims, and one call makes at most so many.
constexpr size_t kClaimsAtOnce = 256;
constexpr int kClaimRoundsMax = 8;
constexpr size_t kDeliveriesMax = 32;
// No further partition is read once the records are estimated to have this size.
constexpr uint64_t kDeliveredBytesWanted = 2 << 20;
// This leaves room for the cursor below gRPC's default limit.
constexpr uint64_t kDeliveredBytesMax = (4 << 20) - (64 << 10);

// The first members take the remainder, as in client/log_group_member.cc. Returns nullopt for a
// lease that is no member.
std::optional<uint32_t> ShareOfLease(uint64_t lease_id, const log::v1::DescribeResponse& group,
                                     uint32_t partitions) {
  const auto members = static_cast<uint32_t>(group.members_size());
  uint32_t rank = 0;
  for (const log::v1::Member& member : group.members()) {
    if (member.lease_id() == lease_id) return (partitions + members - 1 - rank) / members;
    ++rank;
  }
  return std::nullopt;
}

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
        cursor_(PollCursor::Decode(request_.cursor(), Owner(), partitions)) {}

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
  using Group = log::v1::DescribeResponse;
  using Span = PollCursor::Span;
  // The description includes every change up to the version `floor`.
  using Described = std::function<void(const ClockReading& now, const Group&, uint64_t floor)>;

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
  template <typename Request>
  Request NewRequest() const {
    Request request;
    request.set_collection(request_.collection());
    request.set_stream(request_.stream());
    return request;
  }

  // Reads bounds, positions and claims of the partitions [first, end). Partition 0 has the members.
  void Describe(const ClockReading& now, uint32_t first, uint32_t end, const Described& then) {
    storage::v1::LogRead read;
    read.set_kind(storage::v1::LogRead::KIND_DESCRIBE);
    read.set_key(kv::LogHeadKey(PartitionKey(first)));
    read.set_group(request_.group());
    read.set_partition_count(end);
    read.set_steps_max(parts_.items->options().logs.steps_max);
    read.set_size_bytes(parts_.items->options().logs.page_bytes);
    DescribeRest(now, read, std::make_shared<Group>(), ~uint64_t{0}, then);
  }

  void DescribeRest(const ClockReading& now, const storage::v1::LogRead& read,
                    const std::shared_ptr<Group>& group, uint64_t floor, const Described& then) {
    const auto on_page = [this, read, group, floor, then](const ClockReading& when,
                                                          LogAnswer page) {
      page.range.response.body = std::move(page.response);
      group->MergeFrom(DecodeRangeAnswer<Group>(&page.range));
      if (!page.ok()) return End(ToCallResult(page.range, parts_.items->router()));
      const uint64_t lowest = std::min(floor, page.result.floor());
      if (page.result.resume_key().empty()) return then(when, *group, lowest);
      storage::v1::LogRead rest = read;
      rest.set_key(page.result.resume_key());
      DescribeRest(when, rest, group, lowest, then);
    };
    parts_.ranges->Read(now, call_.collection, read, call_.deadline, IfOpen(on_page));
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
    Describe(now, 0, 1, [this](const ClockReading& when, const Group& group, uint64_t) {
      const std::optional<uint32_t> share = ShareOfLease(request_.lease_id(), group, partitions_);
      if (!share.has_value()) return Join(when);
      const Duration period = cursor_.claims < *share ? wait_ / 2 : 6 * wait_;
      // A time in the future gives a huge age.
      const uint64_t age_ms = WallMs(when) - cursor_.balanced_at_ms;
      if (cursor_.claims > *share ||
          age_ms >= static_cast<uint64_t>(period / std::chrono::milliseconds(1))) {
        return Balance(when);
      }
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
    Describe(now, 0, partitions_, [this](const ClockReading& when, const Group& group, uint64_t) {
      const std::optional<uint32_t> share = ShareOfLease(request_.lease_id(), group, partitions_);
      if (!share.has_value()) return Join(when);
      std::vector<uint32_t> own;
      for (const log::v1::Claim& claim : group.claims()) {
        if (claim.lease_id() == request_.lease_id()) own.push_back(claim.partition());
      }
      const LogGroups::Claims changes = ChangesFor(group, own, *share);
      if (!changes.empty() && ++claim_rounds_ <= kClaimRoundsMax) {
        LogGroups::Call change = call_;
        change.id = parts_.inner->Open(
            call_.id, IfDone([this](const ClockReading& later) { Balance(later); }));
        return parts_.groups->ChangeClaims(when, change, request_, changes);
      }
      cursor_.balanced_at_ms = WallMs(when);
      cursor_.Divide(own, [this](uint32_t partition) {
        const range::RangeDescriptor* range = RangeOfHead(partition);
        return range == nullptr ? 0 : range->range_id();
      });
      BeginSearch(when, *share);
    });
  }

  // A member gives up its highest partitions, and takes the lowest free ones.
  LogGroups::Claims ChangesFor(const Group& group, const std::vector<uint32_t>& own,
                               size_t share) const {
    std::vector<uint64_t> numbers(partitions_);
    for (const log::v1::Claim& claim : group.claims())
      numbers.at(claim.partition()) = claim.number();
    LogGroups::Claims changes;
    for (size_t i = own.size(); i > share && changes.size() < kClaimsAtOnce; --i)
      changes[own[i - 1]] = numbers[own[i - 1]];
    for (uint32_t i = 0;
         i < partitions_ && own.size() + changes.size() < share && changes.size() < kClaimsAtOnce;
         ++i) {
      if (numbers[i] == 0) changes[i] = 0;
    }
    return changes;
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
                      [=](const ClockReading& when, const Group& group, uint64_t floor) {
                        if (!AddBacklogs(group)) span->idle_at = std::max<uint64_t>(floor, 1);
                        CollectFrom(when, index + 1, left - 1);
                      });
    }
    if (!backlogs_.empty()) return ReadRecords(now);
    if (now.boot >= until_) return Answer();
    Search(now);
  }

  // Returns true if there were any.
  bool AddBacklogs(const Group& group) {
    std::map<uint32_t, const log::v1::Partition*> bounds;
    for (const log::v1::Partition& one : group.partitions()) bounds[one.partition()] = &one;
    std::map<uint32_t, uint64_t> positions;
    for (const log::v1::Position& one : group.positions())
      positions[one.partition()] = one.next_offset();
    const size_t before = backlogs_.size();
    for (const log::v1::Claim& claim : group.claims()) {
      if (claim.lease_id() != request_.lease_id()) continue;
      const log::v1::Partition* found = bounds[claim.partition()];
      AddBacklog(claim, found == nullptr ? log::v1::Partition::default_instance() : *found,
                 positions[claim.partition()]);
    }
    return backlogs_.size() > before;
  }

  // A position outside the bounds counts as a backlog, so that its read gives the error.
  void AddBacklog(const log::v1::Claim& claim, const log::v1::Partition& bounds,
                  uint64_t position) {
    const uint64_t end = bounds.end_offset();
    const bool skips = position <= end && (position == 0 || request_.skip_trimmed());
    const uint64_t from = skips ? std::max(position, bounds.oldest_offset()) : position;
    if (from == end) return;
    Backlog& backlog = backlogs_[TurnOf(claim.partition())];
    backlog.progress.set_partition(claim.partition());
    backlog.progress.set_claim(claim.number());
    backlog.progress.set_expected_offset(position);
    backlog.from = from;
    backlog.skips_trimmed = skips;
    const uint64_t record_bytes =
        1 + bounds.size_bytes() / std::max<uint64_t>(end - bounds.oldest_offset(), 1);
    backlog.records = std::min(end - from, 1 + InnerCalls::kPagesBytes / record_bytes);
    if (request_.limit() != 0)
      backlog.records = std::min<uint64_t>(backlog.records, request_.limit());
    backlog.bytes = backlog.records * record_bytes;
  }

  void ReadRecords(const ClockReading& now) {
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
      const auto then = [this, own = &backlog](const ClockReading&, CallResult result) {
        const bool is_overtaken =
            own->skips_trimmed && result.code == absl::StatusCode::kOutOfRange;
        if (result.code != absl::StatusCode::kOk && !is_overtaken) return End(std::move(result));
        own->pages = std::move(result.body);
        if (--unanswered_ == 0) Answer();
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
