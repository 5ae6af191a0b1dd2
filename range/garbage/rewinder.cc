// See rewinder.h.

#include "range/garbage/rewinder.h"

#include <chrono>
#include <utility>

#include "range/replica/future_versions.h"
#include "range/replica/replica.h"

namespace rasputin::range {
namespace {

constexpr consensus::Duration kRoundInterval = std::chrono::milliseconds(500);

}  // namespace

void Rewinder::Run(const ClockReading& now) {
  if (now.boot < NextDeadline()) return;
  const VersionClock& clock = *replicas_->context().versions;
  const auto& all = replicas_->all();
  for (auto it = all.upper_bound(last_); it != all.end() && clock.IsConfirmed(); ++it) {
    const Replica& replica = *it->second;
    if (!clock.IsInFuture(replica.scope().floor) || !replicas_->Leads(it->first)) continue;
    Request request;
    request.range = last_ = it->first;
    request.generation = Generation(replica.descriptor().generation());
    request.operation = kv::Operation::kClose;
    request.first_key = replica.descriptor().start_key();
    request.body = RewindBody();
    request.completion = this;
    waits_ = true;
    return intake_->Submit(now, std::move(request));
  }
  last_ = RangeId();
  due_ = now.boot + kRoundInterval;
}

}  // namespace rasputin::range
