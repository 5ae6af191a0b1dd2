// See leader_finder.h.

#include "server/front/routing/leader_finder.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/cord.h"

namespace rasputin::server {

Task<AnswerOr<LeaderFinder::Report>> LeaderFinder::Find(range::RangeDescriptor range,
                                                        Instant deadline, bool briefly) {
  std::vector<StoreId> remaining;
  for (const auto& replica : range.replicas()) remaining.emplace_back(replica.store_id());
  const auto ask_next = [&remaining](StoreId store) {
    const auto it = std::find(remaining.begin(), remaining.end(), store);
    if (it != remaining.end()) std::rotate(remaining.begin(), it, it + 1);
  };
  ask_next(dispatcher_->self());
  ask_next(StoreId(router_->Leader(range.range_id())));

  std::optional<Report> first;
  RangeAnswer failure;
  while (!remaining.empty()) {
    RangeCall call;
    call.kind = ForwardKind::kDescribeRange;
    call.range = RangeId(range.range_id());
    if (briefly) call.body = absl::Cord(kBriefly);
    call.store = remaining.front();
    call.repeatable = true;
    call.deadline = std::min(deadline, now().boot + options_->attempt_wait);
    remaining.erase(remaining.begin());
    AnswerOr<Report> report = co_await dispatcher_->Ask<Report>(std::move(call));
    if (!report.ok()) {
      failure = std::move(report);
      continue;
    }
    router_->Learn(report->range());
    if (report->serving()) {
      router_->LearnLeader(report->range().range_id(), report->store_id());
      co_return std::move(*report);
    }
    ask_next(StoreId(report->leader_store_id()));
    if (!first.has_value()) first = std::move(*report);
  }
  if (first.has_value()) co_return *std::move(first);
  co_return failure;
}

}  // namespace rasputin::server
