// See hold_calls.h.

#include "server/front/calls/hold_calls.h"

#include <algorithm>
#include <utility>

#include "range/types/formats.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/calls/admin_message.h"
#include "server/front/calls/call_status.h"
#include "server/front/history/version_time.h"

namespace rasputin::server {
namespace {

template <typename Response>
CallResult ResultWithHolds(const RangeCloser::Result& ranges) {
  Response response;
  auto& all = *response.mutable_holds();
  for (const auto& [holder, hold] : ranges.holds) {
    admin::v1::HistoryHold& shown = *all.Add();
    shown.set_store_id(hold.readers().store_id());
    shown.set_from_version(hold.from());
    shown.set_age_ms(WholeMs(TimeBetween(hold.from(), ranges.floor)));
    shown.set_remaining_ms(WholeMs(TimeBetween(ranges.floor, hold.until())));
    shown.set_released(hold.has_readers() && hold.in_use_until() <= ranges.floor);
    if (shown.released()) continue;
    shown.set_subscriptions(hold.readers().subscriptions());
    shown.set_scans(hold.readers().scans());
  }
  std::stable_sort(all.pointer_begin(), all.pointer_end(), [](const auto* a, const auto* b) {
    return a->from_version() < b->from_version();
  });
  return OkResult(response);
}

}  // namespace

bool HoldCalls::Failed(CallId id, const RangeAnswer& answer) {
  if (answer.response.outcome == range::Outcome::kOk) return false;
  calls_->Finish(id, ToCallResult(answer, *router_));
  return true;
}

void HoldCalls::Find(const ClockReading& now, CallId id, const std::string& name,
                     uint32_t cluster_version, Instant deadline, const Found& found) {
  const auto ask = [this, id, deadline, found](const ClockReading& when, const RangeAnswer& read,
                                               const type::v1::Collection& collection) {
    if (Failed(id, read)) return;
    const auto closed = [this, id, found, of = collection.id()](const ClockReading& then,
                                                                const RangeAnswer& answer,
                                                                const RangeCloser::Result& ranges) {
      if (!Failed(id, answer)) found(then, of, ranges);
    };
    closer_->Close(when, {{collection.id(), "", ""}}, {}, deadline, closed);
  };
  const auto look_up = [this, id, name, deadline, ask](const ClockReading& when,
                                                       const RangeAnswer& allowed) {
    if (!Failed(id, allowed)) meta_->ReadCollection(when, name, deadline, ask);
  };
  version_->Require(now, cluster_version, deadline, look_up);
}

void HoldCalls::List(const ClockReading& now, CallId id, const absl::Cord& request,
                     Instant deadline) {
  const auto wanted = DecodeRequest<admin::v1::ListHoldsRequest>(request);
  if (!wanted.ok()) return calls_->Finish(id, RefuseInvalid(wanted.status()));
  Find(now, id, wanted->name(), range::kTransactionsClusterVersion, deadline,
       [this, id](const ClockReading&, uint64_t, const RangeCloser::Result& ranges) {
         calls_->Finish(id, ResultWithHolds<admin::v1::ListHoldsResponse>(ranges));
       });
}

void HoldCalls::End(const ClockReading& now, CallId id, const absl::Cord& request,
                    Instant deadline) {
  const auto wanted = DecodeRequest<admin::v1::EndHoldsRequest>(request);
  if (!wanted.ok()) return calls_->Finish(id, RefuseInvalid(wanted.status()));
  const auto end = [this, id, deadline](const ClockReading& when, uint64_t collection,
                                        const RangeCloser::Result& ranges) {
    // All ranges are closed there, so a command that comes twice ends no later snapshot.
    RangeCloser::Request close;
    close.at = close.end_before = ranges.floor;
    const auto closed = [this, id, ranges](const ClockReading&, const RangeAnswer& answer,
                                           const RangeCloser::Result&) {
      if (Failed(id, answer)) return;
      calls_->Finish(id, ResultWithHolds<admin::v1::EndHoldsResponse>(ranges));
    };
    closer_->Close(when, {{collection, "", ""}}, std::move(close), deadline, closed);
  };
  Find(now, id, wanted->name(), range::kIntegrityClusterVersion, deadline, end);
}

}  // namespace rasputin::server
