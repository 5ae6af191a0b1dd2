// See change_calls.h.

#include "server/front/calls/change_calls.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "range/types/formats.h"
#include "rasputin/change/v1/change.pb.h"
#include "server/front/calls/call_status.h"
#include "server/front/calls/collection_checks.h"
#include "server/front/calls/strict_request.h"
#include "server/front/ports/history_name.h"
#include "server/front/ports/keyspace_rows.h"

namespace rasputin::server {
namespace {

using range::Outcome;
using type::v1::Collection;

absl::Status Check(const ChangeContext& context, const std::string& start, const std::string& end) {
  // The end may be the successor of the longest key.
  const uint64_t limit = context.front_options->limits.key_bytes_max;
  if (start.size() > limit || end.size() > limit + 1) {
    return absl::InvalidArgumentError(absl::StrCat(
        "the key has ", std::max(start.size(), end.size()), " bytes; the limit is ", limit));
  }
  if (!end.empty() && end <= start) {
    return absl::InvalidArgumentError("the interval is empty: `end` must lie after its first key");
  }
  return absl::OkStatus();
}

}  // namespace

ChangeCalls::ChangeCalls(const ChangeContext& context, CallTable* calls, MetaClient* meta,
                         ClusterVersion* cluster_version, const client::Router* router)
    : context_(context),
      calls_(calls),
      meta_(meta),
      cluster_version_(cluster_version),
      router_(router),
      subscriptions_(
          &context_,
          [calls](CallId id, absl::Cord page) { return calls->Page(id, std::move(page)); },
          [this](CallId id, const RangeAnswer& failure) { Finish(id, failure); }),
      watches_(&context_, [this](CallId id, const RangeAnswer& answer) { Finish(id, answer); }) {}

void ChangeCalls::Subscribe(const ClockReading& now, CallId id, const absl::Cord& request,
                            Instant deadline) {
  change::v1::SubscribeRequest wanted;
  absl::Status valid = ParseRequest(std::string(request), &wanted);
  if (valid.ok()) valid = Check(context_, wanted.start(), wanted.end());
  const absl::StatusOr<HistoryName> origin = HistoryName::Parse(wanted.history());
  valid.Update(origin.status());
  if (!valid.ok()) return calls_->Finish(id, RefuseInvalid(valid));
  // The other cluster may lack the collection, which must not look like a drop.
  if (const auto why = origin->WhyForeignTo(context_.holds->NameOf(0))) {
    return calls_->Finish(id, RefuseOtherHistory(*why));
  }
  auto begin = [this, id, wanted, origin = *origin, deadline](const ClockReading& when,
                                                              const Collection& collection) {
    const HistoryName present = context_.holds->NameOf(collection.id());
    if (const auto why = origin.WhyForeignTo(present)) {
      return calls_->Finish(id, RefuseOtherHistory(*why));
    }
    Subscriptions::Request subscription;
    subscription.interval = IntervalOf(collection, wanted.start(), wanted.end());
    subscription.after = wanted.after();
    subscription.by_key = wanted.by_key();
    subscription.keys_only = wanted.keys_only();
    subscription.retention_ms = collection.options().history_retention_ms();
    if (context_.holds->GivesNames()) subscription.history = present.ToString();
    IfReached(when, id, subscription.interval, wanted.after(), deadline,
              [this, id, subscription, deadline](const ClockReading& then) {
                subscriptions_.Start(then, id, subscription, deadline);
              });
  };
  Prepare(now, id, wanted.collection(), deadline, std::move(begin));
}

void ChangeCalls::Watch(const ClockReading& now, CallId id, const absl::Cord& request,
                        Instant deadline) {
  change::v1::WatchRequest wanted;
  absl::Status valid = ParseRequest(std::string(request), &wanted);
  const bool one_key = wanted.end().empty() && !wanted.to_end();
  if (wanted.to_end() && !wanted.end().empty()) {
    valid.Update(absl::InvalidArgumentError("`end` and `to_end` are both set: set only one"));
  } else if (one_key && wanted.key().empty()) {
    valid.Update(absl::InvalidArgumentError(
        "the key is empty: name a key, or set `to_end` to watch the whole collection"));
  }
  if (valid.ok()) valid = Check(context_, wanted.key(), wanted.end());
  const absl::StatusOr<HistoryName> origin = HistoryName::Parse(wanted.history());
  valid.Update(origin.status());
  if (!valid.ok()) return calls_->Finish(id, RefuseInvalid(valid));
  if (one_key) wanted.set_end(wanted.key() + '\0');
  auto begin = [this, id, wanted, origin = *origin, deadline](const ClockReading& when,
                                                              const Collection& collection) {
    const CollectionInterval interval = IntervalOf(collection, wanted.key(), wanted.end());
    if (origin.WhyForeignTo(context_.holds->NameOf(collection.id())).has_value()) {
      return watches_.StartForeign(when, id, interval, deadline);
    }
    IfReached(when, id, interval, wanted.after(), deadline,
              [this, id, interval, after = wanted.after(), deadline](const ClockReading& then) {
                watches_.Start(then, id, interval, after, deadline);
              });
  };
  Prepare(now, id, wanted.collection(), deadline, std::move(begin));
}

void ChangeCalls::IfReached(const ClockReading& now, CallId id, const CollectionInterval& interval,
                            uint64_t after, Instant deadline,
                            std::function<void(const ClockReading&)> start) {
  context_.holds->CheckPosition(
      now, interval, after, std::min(deadline, now.boot + context_.options().unavailable_after),
      [this, id, start = std::move(start)](const ClockReading& when, const RangeAnswer& answer) {
        if (answer.response.outcome != Outcome::kOk) return Finish(id, answer);
        if (calls_->Contains(id)) start(when);
      });
}

void ChangeCalls::Prepare(const ClockReading& now, CallId id, const std::string& name,
                          Instant deadline, Begin begin) {
  auto found = [this, id, begin = std::move(begin)](const ClockReading& when, RangeAnswer answer,
                                                    Collection collection) {
    if (answer.response.outcome != Outcome::kOk) return Finish(id, answer);
    if (!IsOfUsers(collection.type())) {
      return calls_->Finish(id, RefuseOtherType(collection, type::v1::COLLECTION_TYPE_KV));
    }
    if (!MaySeeRows(calls_->CallerOf(id), collection)) {
      return calls_->Finish(
          id, RefuseCall(absl::StatusCode::kPermissionDenied,
                         rasputin::v1::ERROR_REASON_PERMISSION_DENIED, kKeyspaceRowsDenied));
    }
    if (calls_->Contains(id)) begin(when, collection);
  };
  cluster_version_->Require(
      now, range::kTransactionsClusterVersion, deadline,
      [this, id, name, deadline, found](const ClockReading& when, RangeAnswer answer) {
        if (answer.response.outcome != Outcome::kOk) return Finish(id, answer);
        meta_->FindCollection(when, name, deadline, found);
      });
}

void ChangeCalls::Finish(CallId id, const RangeAnswer& answer) {
  calls_->Finish(id, ToCallResult(answer, *router_));
}

void ChangeCalls::Cancel(CallId id) {
  subscriptions_.Cancel(id);
  watches_.Cancel(id);
}

}  // namespace rasputin::server
