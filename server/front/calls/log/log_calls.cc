// See log_calls.h.

#include "server/front/calls/log/log_calls.h"

#include <glog/logging.h>

#include <algorithm>
#include <cstdint>
#include <initializer_list>
#include <optional>
#include <set>
#include <string>
#include <type_traits>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "kv/format/item_key.h"
#include "kv/log/log_keys.h"
#include "rasputin/log/v1/log.pb.h"
#include "rasputin/storage/v1/log.pb.h"
#include "server/front/calls/call_status.h"
#include "server/front/calls/log/group_monitor.h"
#include "server/front/calls/log/log_appends.h"
#include "server/front/calls/log/log_groups.h"
#include "server/front/calls/log/log_poll.h"
#include "server/front/calls/log/log_ranges.h"
#include "server/front/calls/log/log_readers.h"
#include "server/front/calls/log/log_retention.h"
#include "server/front/calls/log/retention_limits.h"
#include "server/front/calls/strict_request.h"
#include "server/front/history/holds.h"
#include "server/front/ports/history_name.h"
#include "server/front/transactions/log_positions.h"

namespace rasputin::server {
namespace {

namespace log_v1 = log::v1;
using storage::v1::LogHead;
using storage::v1::LogRead;

constexpr uint32_t kListedMax = 1000;
// This exceeds every valid request besides an append and a poll.
constexpr uint64_t kRequestBytesMax = 8 << 10;
constexpr uint64_t kPollBytesMax = 64 << 10;

absl::Status Require(bool holds, absl::string_view message) {
  return holds ? absl::OkStatus() : absl::InvalidArgumentError(message);
}

absl::Status FirstError(std::initializer_list<absl::Status> checks) {
  absl::Status first;
  for (const absl::Status& check : checks) first.Update(check);
  return first;
}

template <typename Request>
absl::Status CheckPlace(const Request& request, uint32_t partitions) {
  return FirstError(
      {CheckItemName("stream", request.stream()), CheckPartition(request.partition(), partitions)});
}

absl::Status CheckLease(uint64_t lease_id) {
  return Require(lease_id != 0, "lease_id is 0: get a client lease from LeaseService.Grant");
}

absl::Status Check(const log_v1::ReadRequest& read, uint32_t partitions) {
  const int states =
      (read.at() != 0) + (read.staleness_max_ms() != 0) + (read.at_least_version() != 0);
  return FirstError({
      CheckPlace(read, partitions),
      read.has_from_group() ? CheckGroupName(read.from_group()) : absl::OkStatus(),
      Require(read.has_from_end() == read.from_end(), "from_end is false: leave it out instead"),
      Require(states <= 1, "give only one of at, staleness_max_ms and at_least_version"),
      Require(read.at() == 0 || !read.follow(), "give either at or follow"),
  });
}

absl::Status Check(const log_v1::TrimRequest& trim, uint32_t partitions) {
  return FirstError(
      {CheckPlace(trim, partitions),
       Require(!trim.beyond_end() || trim.before() <= kLogOffsetMax,
               absl::StrCat("before is ", trim.before(), "; the limit is ", kLogOffsetMax))});
}

absl::Status Check(const log_v1::DescribeRequest& describe, uint32_t partitions) {
  const kv::LogKeyParts token = kv::ParseLogPosition(describe.page_token());
  const bool is_token = token.offset == kv::kLogTailOffset && token.partition < partitions;
  return FirstError({
      CheckItemName("stream", describe.stream()),
      describe.group().empty() ? absl::OkStatus() : CheckGroupName(describe.group()),
      Require(describe.page_token().empty() || is_token,
              "page_token is not the next_page_token of a description"),
  });
}

absl::Status Check(const log_v1::ListRequest& list, uint32_t /*partitions*/) {
  const std::string& longer =
      list.prefix().size() > list.after().size() ? list.prefix() : list.after();
  return longer.empty() ? absl::OkStatus() : CheckItemName("stream", longer);
}

absl::Status Check(const log_v1::SetPositionRequest& set, uint32_t partitions) {
  return FirstError({CheckPlace(set, partitions), CheckGroupName(set.group())});
}

absl::Status Check(const log_v1::JoinRequest& join, uint32_t /*partitions*/) {
  return FirstError({CheckItemName("stream", join.stream()), CheckGroupName(join.group()),
                     CheckLease(join.lease_id())});
}

absl::Status Check(const log_v1::ClaimRequest& claim, uint32_t partitions) {
  return FirstError(
      {CheckPlace(claim, partitions), CheckGroupName(claim.group()), CheckLease(claim.lease_id())});
}

absl::Status Check(const log_v1::ReleaseRequest& release, uint32_t partitions) {
  return FirstError(
      {CheckPlace(release, partitions), CheckGroupName(release.group()),
       Require(release.claim() != 0, "claim is 0: give the number that Claim has answered")});
}

absl::Status Check(const log_v1::PollRequest& poll, uint32_t partitions) {
  absl::Status status = FirstError({CheckItemName("stream", poll.stream()),
                                    CheckGroupName(poll.group()), CheckLease(poll.lease_id())});
  std::set<uint32_t> seen;
  for (const log_v1::Progress& one : poll.processed()) {
    status.Update(FirstError({
        CheckPartition(one.partition(), partitions),
        Require(one.claim() != 0 && one.next_offset() > one.expected_offset(),
                "`processed` has an entry that no delivery had: pass its `progress` unchanged"),
        Require(seen.insert(one.partition()).second,
                "`processed` names a partition twice: pass only the deliveries of the last poll"),
    }));
  }
  return status;
}

}  // namespace

class LogCalls::Impl {
 public:
  Impl(const StorePort* store, const ClusterVersion* version, Items* items, InnerCalls* inner,
       Coordinator* coordinator, LeaseRanges* leases, const Holds* holds,
       RecordLogCounters* counters)
      : items_(items),
        holds_(holds),
        ranges_(items),
        groups_(items, coordinator, leases, version),
        appends_(items, inner, counters),
        readers_(items, &ranges_, counters),
        monitor_(store, items, &ranges_),
        poll_parts_{items, inner, &ranges_, &groups_, leases} {}

  LogAppends& appends() { return appends_; }
  GroupMonitor& monitor() { return monitor_; }
  LogReaders& readers() { return readers_; }

  // Positions are exempt from the quota, so that readers can work a full collection off.
  template <typename Request>
  void Start(const ClockReading& now, CallId id, const absl::Cord& encoded, Instant deadline) {
    constexpr uint64_t kBytesMax =
        std::is_same_v<Request, log_v1::PollRequest> ? kPollBytesMax : kRequestBytesMax;
    Request request;
    const absl::Status parsed =
        encoded.size() <= kBytesMax
            ? ParseRequest(std::string(encoded), &request)
            : absl::InvalidArgumentError(absl::StrCat("the request has ", encoded.size(),
                                                      " bytes; the limit is ", kBytesMax));
    if (Refuses(id, parsed)) return;
    const auto then = [this, id, request, deadline](const ClockReading& when,
                                                    const Items::Collection& collection) {
      const Call call{
          id, deadline, collection.id(), collection.options().partitions(),
          RetentionLimits::OfWarnings(collection.options(), items_->ClockVersion(when) >> 16)};
      if (!Refuses(id, Check(request, call.partitions))) Serve(when, call, request);
    };
    items_->Resolve(now, id, request.collection(), type::v1::COLLECTION_TYPE_LOG, AddsData::kNo,
                    ranges_.StepDeadline(now, deadline), then);
  }

 private:
  struct Call {
    CallId id;
    Instant deadline;
    uint64_t collection;
    uint32_t partitions;
    RetentionLimits warnings;
  };

  bool Refuses(CallId id, const absl::Status& status) {
    if (!status.ok()) items_->calls().Finish(id, RefuseChecked(status));
    return !status.ok();
  }

  void Answer(CallId id, const google::protobuf::Message& response) {
    CallResult result;
    result.body.Append(response.SerializeAsString());
    items_->calls().Finish(id, std::move(result));
  }

  // Returns a callback that passes a failure on to the client, and else runs `then`.
  LogRanges::Done IfOk(const Call& call, LogRanges::Done then) {
    return [this, id = call.id, then = std::move(then)](const ClockReading& now, LogAnswer answer) {
      if (!answer.ok()) return items_->Finish(id, answer.range);
      if (items_->calls().Contains(id)) then(now, std::move(answer));
    };
  }

  template <typename GroupRequest>
  void Serve(const ClockReading& now, const Call& call, const GroupRequest& request) {
    LogGroups::Call change{call.id, call.deadline, call.collection, std::nullopt};
    if (request.has_request_id()) {
      const absl::StatusOr<kv::RequestId> id = items_->TakeRequestId(call.id, request.request_id());
      if (Refuses(call.id, id.status())) return;
      change.request_id = *id;
    }
    groups_.Start(now, change, request);
  }

  void Serve(const ClockReading& now, const Call& call, const log_v1::PollRequest& request) {
    StartPoll(now, poll_parts_, {call.id, call.deadline, call.collection, std::nullopt},
              call.partitions, request);
  }

  void Serve(const ClockReading& now, const Call& call, const log_v1::ReadRequest& request) {
    const absl::StatusOr<HistoryName> origin = HistoryName::Parse(request.history());
    if (Refuses(call.id, origin.status())) return;
    HistoryName present = holds_->NameOf(call.collection);
    if (const auto why = origin->WhyForeignTo(present)) {
      return items_->calls().Finish(call.id, RefuseOtherHistory(*why));
    }
    if (Refuses(call.id,
                holds_->CheckNotAhead(now, std::max(request.at(), request.at_least_version()))))
      return;
    if (!holds_->GivesNames()) present = {};
    present.version = origin->version;
    readers_.Start(now, call.id,
                   {call.collection, kv::LogPartitionKey(request.stream(), request.partition())},
                   request, present, call.deadline);
  }

  // The end is checked here and not by the command. A late copy of a refused command could
  // otherwise trim records that were appended after the refusal.
  void Serve(const ClockReading& now, const Call& call, const log_v1::TrimRequest& request) {
    const LogPartition partition{call.collection,
                                 kv::LogPartitionKey(request.stream(), request.partition())};
    const auto on_found = [this, call, partition](const ClockReading& when,
                                                  const LogAnswer& answer) {
      Trim(when, call, partition, answer.result.found());
    };
    const auto on_head = [this, call, request, partition, on_found](const ClockReading& when,
                                                                    const LogAnswer& answer) {
      const LogHead& head = answer.result.head();
      const uint64_t before = request.before();
      if (before <= head.oldest().offset()) return AnswerTrim(call.id, head);
      if (before > head.end().offset() && !request.beyond_end()) {
        return items_->calls().Finish(call.id, RefuseOffset(before, head));
      }
      ranges_.Read(when, call.collection,
                   LogRanges::NewRead(LogRead::KIND_FIND, partition, before, before), call.deadline,
                   IfOk(call, on_found));
    };
    ranges_.ReadHead(now, partition, call.deadline, IfOk(call, on_head));
  }

  // The rows go after the answer. If that fails, retention finishes it.
  void Trim(const ClockReading& now, const Call& call, const LogPartition& partition,
            const storage::v1::LogPoint& oldest) {
    const auto then = [this, call, partition](const ClockReading& when, const LogAnswer& answer) {
      AnswerTrim(call.id, answer.result.head());
      ranges_.Remove(when, partition, answer.result.head(),
                     [](const ClockReading&, const LogAnswer&) {});
    };
    ranges_.MoveOldest(now, partition, oldest, call.deadline, IfOk(call, then));
  }

  void AnswerTrim(CallId id, const LogHead& head) {
    log_v1::TrimResponse response;
    response.set_oldest_offset(head.oldest().offset());
    Answer(id, response);
  }

  void Serve(const ClockReading& now, const Call& call, const log_v1::DescribeRequest& request) {
    if (Refuses(call.id, holds_->CheckNotAhead(now, request.at()))) return;
    LogRead read;
    read.set_kind(LogRead::KIND_DESCRIBE);
    read.set_key(std::max(kv::LogHeadKey(kv::LogPartitionKey(request.stream(), 0)),
                          kv::ItemKey(request.stream(), request.page_token())));
    read.set_group(request.group());
    read.set_at(request.at());
    read.set_partition_count(call.partitions);
    read.set_steps_max(items_->options().logs.steps_max);
    read.set_size_bytes(items_->options().logs.page_bytes);
    Describe(now, call, request.stream(), read, {});
  }

  void Describe(const ClockReading& now, const Call& call, const std::string& stream, LogRead read,
                absl::Cord page) {
    const auto then = [this, call, stream, read, page](const ClockReading& when,
                                                       const LogAnswer& answer) mutable {
      page.Append(answer.response);
      read.set_key(answer.result.resume_key());
      const std::optional<kv::ItemKeyParts> rest = kv::ParseItemKey(read.key());
      if (rest.has_value() && page.size() < read.size_bytes())
        return Describe(when, call, stream, read, page);
      RangeAnswer whole = answer.range;
      whole.response.body = page;
      auto response = DecodeRangeAnswer<log_v1::DescribeResponse>(&whole);
      if (whole.response.outcome != range::Outcome::kOk) return items_->Finish(call.id, whole);
      response.set_partition_count(call.partitions);
      if (rest.has_value()) response.set_next_page_token(std::string(rest->position));
      if (read.at() != 0) return Answer(call.id, response);
      ExpiryMarker(&ranges_, call.collection, call.warnings)
          .Mark(when, stream, std::move(response), [this, id = call.id](const auto& marked) {
            if (items_->calls().Contains(id)) Answer(id, marked);
          });
    };
    ranges_.Read(now, call.collection, read, call.deadline, IfOk(call, then));
  }

  void Serve(const ClockReading& now, const Call& call, const log_v1::ListRequest& request) {
    LogRead read;
    read.set_kind(LogRead::KIND_LIST);
    read.set_key(kv::ItemKey(std::max(request.prefix(), request.after() + '\0')));
    read.set_prefix(request.prefix());
    const uint32_t limit =
        request.limit() == 0 ? kListedMax : std::min(request.limit(), kListedMax);
    List(now, call, read, limit, std::make_shared<log_v1::ListResponse>());
  }

  void List(const ClockReading& now, const Call& call, LogRead read, uint32_t left,
            const std::shared_ptr<log_v1::ListResponse>& page) {
    read.set_steps_max(std::min(left, items_->options().logs.steps_max));
    const auto then = [this, call, read, left, page](const ClockReading& when,
                                                     const LogAnswer& answer) mutable {
      page->mutable_streams()->MergeFrom(answer.result.names());
      page->set_more(!answer.result.resume_key().empty());
      left -= static_cast<uint32_t>(answer.result.names_size());
      if (left == 0 || !page->more()) return Answer(call.id, *page);
      read.set_key(answer.result.resume_key());
      List(when, call, read, left, page);
    };
    ranges_.Read(now, call.collection, read, call.deadline, IfOk(call, then));
  }

  Items* const items_;
  const Holds* const holds_;
  LogRanges ranges_;
  LogGroups groups_;
  LogAppends appends_;
  LogReaders readers_;
  GroupMonitor monitor_;
  const PollParts poll_parts_;
};

LogCalls::LogCalls(const StorePort* store, const ClusterVersion* version, Items* items,
                   InnerCalls* inner, Upkeep* upkeep, Coordinator* coordinator, LeaseRanges* leases,
                   const Holds* holds, RecordLogCounters* counters)
    : impl_(std::make_unique<Impl>(store, version, items, inner, coordinator, leases, holds,
                                   counters)) {
  upkeep->SetJob(type::v1::COLLECTION_TYPE_LOG,
                 LogRetentionJob(items, counters, &impl_->monitor()));
}

LogCalls::~LogCalls() = default;

void LogCalls::Start(const ClockReading& now, CallId id, Method method, absl::Cord request,
                     Instant deadline) {
  switch (method) {
    case Method::kLogAppend:
    case Method::kLogProduce:
      return impl_->appends().Start(now, id, method, std::move(request), deadline);
    case Method::kLogPoll:
      return impl_->Start<log_v1::PollRequest>(now, id, request, deadline);
    case Method::kLogRead:
      return impl_->Start<log_v1::ReadRequest>(now, id, request, deadline);
    case Method::kLogTrim:
      return impl_->Start<log_v1::TrimRequest>(now, id, request, deadline);
    case Method::kLogDescribe:
      return impl_->Start<log_v1::DescribeRequest>(now, id, request, deadline);
    case Method::kLogList:
      return impl_->Start<log_v1::ListRequest>(now, id, request, deadline);
    case Method::kLogSetPosition:
      return impl_->Start<log_v1::SetPositionRequest>(now, id, request, deadline);
    case Method::kLogJoin:
      return impl_->Start<log_v1::JoinRequest>(now, id, request, deadline);
    case Method::kLogClaim:
      return impl_->Start<log_v1::ClaimRequest>(now, id, request, deadline);
    case Method::kLogRelease:
      return impl_->Start<log_v1::ReleaseRequest>(now, id, request, deadline);
    default:
      LOG(FATAL) << "not a method of LogService: " << static_cast<int>(method);
  }
}

void LogCalls::Resume(const ClockReading& now, CallId id) { impl_->readers().Resume(now, id); }

void LogCalls::Cancel(CallId id) { impl_->readers().Cancel(id); }

void LogCalls::CountWaits(const ClockReading& now, WaitTally* tally) const {
  impl_->readers().CountWaits(now, tally);
}

void LogCalls::ReportGroups(const ClockReading& now, inspection::v1::StoreHealth* health) const {
  impl_->monitor().Report(now, health);
}

bool LogCalls::Run(const ClockReading& now) { return impl_->appends().Run(now); }

bool LogCalls::HasWork() const { return impl_->appends().HasWork(); }

}  // namespace rasputin::server
