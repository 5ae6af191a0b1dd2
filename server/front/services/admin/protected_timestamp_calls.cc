// See protected_timestamp_calls.h.

#include "server/front/services/admin/protected_timestamp_calls.h"

#include <algorithm>
#include <utility>

#include "rasputin/storage/v1/history.pb.h"
#include "server/front/calls/admin_message.h"
#include "server/front/calls/call_status.h"
#include "server/front/directory/meta_client.h"
#include "server/front/history/version_time.h"
#include "server/front/tasks/waits.h"

namespace rasputin::server {
namespace {

// The holder of what EndHolds leaves for backups. MergeGuard has the number 1.
constexpr uint64_t kSparingHolder = 2;

// [T-63] Lets `end` leave the history of the last `spared` if a backup polls the collection. The
// hold of the backup's node ends all the same, so another one stands in until the next poll is due.
void SpareBackups(const RangeCloser::Result& ranges, Duration spared, RangeCloser::Request* end) {
  storage::v1::HoldRequest stand_in;
  for (const auto& [holder, hold] : ranges.holds) {
    const uint64_t in_use_until = std::min(hold.in_use_until(), hold.until());
    const uint64_t in_use_ms = WholeMs(TimeBetween(ranges.floor, in_use_until));
    if (!hold.readers().backup() || in_use_ms <= stand_in.in_use_ms()) continue;
    stand_in.set_in_use_ms(in_use_ms);
    stand_in.mutable_readers()->set_store_id(hold.readers().store_id());
  }
  if (!stand_in.has_readers()) return;
  end->end_before -= std::min(end->end_before - 1, VersionsIn(spared));
  stand_in.set_holder(kSparingHolder);
  stand_in.set_sequence(ranges.floor);
  stand_in.set_from(end->end_before);
  stand_in.set_duration_ms(stand_in.in_use_ms());
  stand_in.mutable_readers()->set_backup(true);
  stand_in.set_late_samples(true);
  end->hold = [stand_in](uint64_t /*collection*/) { return stand_in; };
}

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
    shown.set_backup(hold.readers().backup());
  }
  std::stable_sort(all.pointer_begin(), all.pointer_end(), [](const auto* a, const auto* b) {
    return a->from_version() < b->from_version();
  });
  return OkResult(response);
}

}  // namespace

Task<CallResult> ProtectedTimestampCalls::ListHolds(OpenCall call,
                                                    admin::v1::ListHoldsRequest request) {
  const auto found = co_await Find(request.name(), call.deadline);
  if (!found.ok()) co_return ToCallResult(found, *router_);
  co_return ResultWithHolds<admin::v1::ListHoldsResponse>(found->ranges);
}

Task<CallResult> ProtectedTimestampCalls::EndHolds(OpenCall call,
                                                   admin::v1::EndHoldsRequest request) {
  const auto found = co_await Find(request.name(), call.deadline);
  if (!found.ok()) co_return ToCallResult(found, *router_);
  // All ranges are closed there, so a command that comes twice ends no later snapshot.
  RangeCloser::Request end;
  end.at = end.end_before = found->ranges.floor;
  SpareBackups(found->ranges, options_->history.renewal_period, &end);
  // All ranges get the command, even if the operator stops waiting.
  const auto ended =
      co_await Shield(&tasks_, closer_->CloseCollection(found->collection, end, call.deadline));
  if (!ended.ok()) co_return ToCallResult(ended, *router_);
  co_return ResultWithHolds<admin::v1::EndHoldsResponse>(found->ranges);
}

Task<AnswerOr<ProtectedTimestampCalls::Found>> ProtectedTimestampCalls::Find(std::string name,
                                                                             Instant deadline) {
  const auto collection = co_await meta_->ReadCollection(std::move(name), deadline);
  if (!collection.ok()) co_return collection;
  const RangeCloser::Request only_ask;
  auto closed = co_await closer_->CloseCollection(collection->id(), only_ask, deadline);
  if (!closed.ok()) co_return closed;
  co_return Found{collection->id(), std::move(*closed)};
}

}  // namespace rasputin::server
