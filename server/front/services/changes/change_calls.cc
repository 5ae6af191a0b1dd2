// See change_calls.h.

#include "server/front/services/changes/change_calls.h"

#include <algorithm>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "api/route/full_key.h"
#include "range/types/formats.h"
#include "server/front/calls/collection_checks.h"
#include "server/front/directory/cluster_version.h"
#include "server/front/directory/meta_client.h"
#include "server/front/ports/feed_position.h"
#include "server/front/ports/history_name.h"
#include "server/front/ports/keyspace_rows.h"
#include "server/front/routing/dispatcher.h"

namespace rasputin::server {
namespace {

using type::v1::Collection;

absl::Status CheckChangeBounds(const std::string& start, const std::string& end, uint64_t limit) {
  // The end may be the successor of the longest key.
  if (start.size() > limit || end.size() > limit + 1) {
    return absl::InvalidArgumentError(absl::StrCat(
        "the key has ", std::max(start.size(), end.size()), " bytes; the limit is ", limit));
  }
  if (!end.empty() && end <= start) {
    return absl::InvalidArgumentError("the interval is empty: `end` must lie after its first key");
  }
  return absl::OkStatus();
}

absl::Status CheckWatchBounds(const change::v1::WatchRequest& request, uint64_t limit) {
  if (request.to_end() && !request.end().empty()) {
    return absl::InvalidArgumentError("`end` and `to_end` are both set: set only one");
  }
  if (!request.to_end() && request.end().empty() && request.key().empty()) {
    return absl::InvalidArgumentError(
        "the key is empty: name a key, or set `to_end` to watch the whole collection");
  }
  return CheckChangeBounds(request.key(), request.end(), limit);
}

// Returns where the client wants to begin. The version is 0 for "now".
absl::StatusOr<FeedPosition> RequestedPosition(const change::v1::SubscribeRequest& request) {
  if (!request.name().empty() && (request.after() != 0 || !request.history().empty())) {
    return absl::InvalidArgumentError(
        "a named subscriber goes on at its stored position: give `name` without `after` and "
        "`history`");
  }
  if (!request.position().empty()) {
    if (request.after() == 0 && request.history().empty())
      return FeedPosition::Parse(request.position());
    return absl::InvalidArgumentError("give `position` without `after` and `history`");
  }
  absl::StatusOr<HistoryName> name = HistoryName::Parse(request.history());
  if (!name.ok()) return name.status();
  name->version = request.after();
  return FeedPosition{*name};
}

// Returns a range of the interval that has lost its majority, or else no id. The directory stands
// for a range that is not known.
RangeId FindRangeWithoutMajority(const ClockReading& now, const CollectionInterval& interval,
                                 const api::Router& router, const Dispatcher& dispatcher) {
  const std::string end =
      api::FullKey(interval.collection + (interval.end.empty() ? 1 : 0), interval.end);
  for (std::string key = api::FullKey(interval.collection, interval.start); key < end;) {
    const range::RangeDescriptor* const range = router.Locate(key);
    const RangeId id(range == nullptr ? api::kMetaRangeId : range->range_id());
    if (dispatcher.LacksMajority(now, id)) return id;
    if (range == nullptr || range->end_key().empty()) break;
    key = range->end_key();
  }
  return RangeId();
}

}  // namespace

ChangeCalls::ChangeCalls(PartList* parts, const FrontOptions* options, StorePort* store,
                         FrontCounters* counters, api::Router* router, Dispatcher* dispatcher,
                         MetaClient* meta, CallTable* calls, ProtectedTimestamps* protections,
                         RealTimeOrder* order, ClusterVersion* version, Positions* positions,
                         NamedSubscribers* named)
    : FrontPart(parts),
      options_(options),
      router_(router),
      dispatcher_(dispatcher),
      meta_(meta),
      calls_(calls),
      protections_(protections),
      version_(version),
      positions_(positions),
      named_(named),
      subscriptions_(
          ChangeContext(options, store, counters, router, parts->scheduler, dispatcher, protections,
                        order),
          positions,
          [this](CallId id, absl::Cord page) { return calls_->Page(id, std::move(page)); },
          [this](CallId id, const RangeAnswer& failure) {
            calls_->Finish(id, ToCallResult(failure, *router_));
          }),
      watches_(ChangeContext(options, store, counters, router, parts->scheduler, dispatcher,
                             protections, order)) {}

Task<CallResult> ChangeCalls::Subscribe(OpenCall call, change::v1::SubscribeRequest request) {
  const absl::Cleanup leave = [this, id = call.id] { subscriptions_.Remove(id); };
  const CallResult begun = co_await BeginSubscription(call.id, std::move(request), call.deadline);
  if (begun.code != absl::StatusCode::kOk) co_return begun;
  // From here on, the subscriptions write the responses and finish the call.
  while (true) {
    co_await calls_->AwaitResume(call.id);
    subscriptions_.OnReady(call.id);
  }
}

Task<CallResult> ChangeCalls::BeginSubscription(CallId id, change::v1::SubscribeRequest request,
                                                Instant deadline) {
  absl::Status valid =
      CheckChangeBounds(request.start(), request.end(), options_->limits.key_bytes_max);
  const absl::StatusOr<FeedPosition> from = RequestedPosition(request);
  valid.Update(from.status());
  if (!valid.ok()) co_return RefuseInvalid(valid);
  // The other cluster may lack the collection, which must not look like a drop.
  RangeAnswer answer = positions_->CheckCluster(from->history);
  if (!answer.ok()) co_return ToCallResult(answer, *router_);
  const auto collection = co_await FindCollection(id, request.collection(), deadline);
  if (!collection.ok()) co_return collection.refusal;
  if (request.previous() && collection->type() != type::v1::COLLECTION_TYPE_KV) {
    co_return RefuseInvalid(absl::InvalidArgumentError(
        "only a collection of the type kv has `previous`: leave it out"));
  }
  Subscriptions::Request wanted;
  wanted.interval = IntervalOf(*collection, request.start(), request.end());
  const RangeId lost = FindRangeWithoutMajority(now(), wanted.interval, *router_, *dispatcher_);
  if (lost.IsSet() && deadline == Instant::max()) deadline = now().boot + kStreamMajorityWait;
  const Instant soon = std::min(deadline, now().boot + options_->subscriptions.unavailable_after);
  answer = co_await positions_->Check(from->history, request.collection(), collection->id(), soon);
  if (answer.ok() && request.previous())
    answer = co_await version_->Require(range::kChangeIndexVersion, soon);
  wanted.from = *from;
  wanted.from.claim = 0;  // [T-125] Other streams, which may have other keys, cannot acknowledge.
  const bool is_named = !request.name().empty();
  if (answer.ok() && is_named) {
    const auto admitted = co_await named_->Admit(id, request, *collection, *from, soon);
    answer = admitted;
    wanted.from = *admitted;
  }
  wanted.also_held = JournalIntervalOf(*collection);
  wanted.by_key = request.by_key();
  wanted.parts = {request.keys_only(), request.previous()};
  wanted.late_samples = request.late_samples();
  wanted.hides_baselines =
      collection->type() == type::v1::COLLECTION_TYPE_LOG && !request.baselines();
  wanted.retention_ms = collection->options().history_retention_ms();
  if (answer.ok())
    answer = co_await CheckPosition(wanted.interval, wanted.from.history.version, deadline);
  if (answer.ok()) answer = co_await subscriptions_.Add(id, std::move(wanted), deadline);
  // The call may have waited behind another one's command, and so have no answer of the range.
  if (lost.IsSet() && !answer.ok() && !answer.range.IsSet()) {
    answer.range = lost;
    dispatcher_->ExplainFailure(now(), &answer);
  }
  if (is_named) NamedSubscribers::AdviseIfGone(&answer);
  co_return ToCallResult(answer, *router_);
}

Task<CallResult> ChangeCalls::Watch(OpenCall call, change::v1::WatchRequest request) {
  const uint64_t after = request.after();
  RefusalOr<WatchTarget> target = co_await FindTarget(call.id, std::move(request), call.deadline);
  if (!target.ok()) co_return target.refusal;
  const Task<RangeAnswer> watch =
      target->is_foreign
          ? watches_.AnswerForeign(std::move(target->interval), call.deadline)
          : watches_.Await(call.id, std::move(target->interval), after, call.deadline);
  const RangeAnswer answer = co_await watch;
  co_return ToCallResult(answer, *router_);
}

Task<RefusalOr<ChangeCalls::WatchTarget>> ChangeCalls::FindTarget(CallId id,
                                                                  change::v1::WatchRequest request,
                                                                  Instant deadline) {
  absl::Status valid = CheckWatchBounds(request, options_->limits.key_bytes_max);
  const absl::StatusOr<HistoryName> origin = HistoryName::Parse(request.history());
  valid.Update(origin.status());
  if (!valid.ok()) co_return RefuseInvalid(valid);
  if (request.end().empty() && !request.to_end()) request.set_end(request.key() + '\0');
  const auto collection = co_await FindCollection(id, request.collection(), deadline);
  if (!collection.ok()) co_return collection.refusal;
  WatchTarget target;
  target.interval = IntervalOf(*collection, request.key(), request.end());
  target.is_foreign = origin->IsForeignTo(protections_->NameOf(collection->id()));
  if (target.is_foreign) co_return target;
  const RangeAnswer reached = co_await CheckPosition(target.interval, request.after(), deadline);
  if (!reached.ok()) co_return ToCallResult(reached, *router_);
  co_return target;
}

Task<RefusalOr<Collection>> ChangeCalls::FindCollection(CallId id, std::string name,
                                                        Instant deadline) {
  const Instant until =
      std::min(meta_->LookupDeadline(deadline), now().boot + options_->call_duration_max);
  AnswerOr<Collection> collection = co_await meta_->FindCollection(std::move(name), until);
  if (!collection.ok()) co_return ToCallResult(collection, *router_);
  if (!IsOfUsers(collection->type())) {
    co_return RefuseOtherType(*collection, type::v1::COLLECTION_TYPE_KV);
  }
  if (!MaySeeRows(calls_->CallerOf(id), *collection)) {
    co_return RefuseCall(absl::StatusCode::kPermissionDenied,
                         rasputin::v1::ERROR_REASON_PERMISSION_DENIED, kKeyspaceRowsDenied);
  }
  co_return std::move(*collection);
}

Task<RangeAnswer> ChangeCalls::CheckPosition(CollectionInterval interval, uint64_t after,
                                             Instant deadline) {
  deadline = std::min(deadline, now().boot + options_->subscriptions.unavailable_after);
  return protections_->CheckPosition(std::move(interval), after, deadline);
}

}  // namespace rasputin::server
