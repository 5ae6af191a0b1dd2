// See leader_finder.h.

#include "server/front/routing/leader_finder.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/cord.h"

namespace rasputin::server {

using range::Outcome;
using range::RangeDescriptor;

// The state of one search.
struct LeaderFinder::Search {
  RangeId range;
  Instant deadline;
  bool briefly = true;
  Reported done;
  std::vector<StoreId> remaining;  // The members that are still to be asked, in order.
  std::optional<admin::v1::DescribeRangeResponse> first_report;
  RangeAnswer failure;  // The last failed answer.

  // Asks this store next, if it is still to be asked.
  void Prefer(StoreId store) {
    const auto it = std::find(remaining.begin(), remaining.end(), store);
    if (it != remaining.end()) std::rotate(remaining.begin(), it, it + 1);
  }
};

LeaderFinder::LeaderFinder(const FrontOptions& options, Dispatcher* dispatcher,
                           client::Router* router)
    : attempt_wait_(options.attempt_wait), dispatcher_(dispatcher), router_(router) {}

void LeaderFinder::Find(const ClockReading& now, const RangeDescriptor& range, Instant deadline,
                        bool briefly, Reported done) {
  auto search = std::make_shared<Search>();
  search->range = RangeId(range.range_id());
  search->deadline = deadline;
  search->briefly = briefly;
  search->done = std::move(done);
  for (const auto& replica : range.replicas()) {
    search->remaining.push_back(StoreId(replica.store_id()));
  }
  search->Prefer(dispatcher_->self());
  search->Prefer(StoreId(router_->Leader(range.range_id())));
  AskNext(now, std::move(search));
}

void LeaderFinder::AskNext(const ClockReading& now, std::shared_ptr<Search> search) {
  if (search->remaining.empty()) {
    RangeAnswer answer = std::move(search->failure);
    if (search->first_report.has_value()) answer.response.outcome = Outcome::kOk;
    return search->done(now, std::move(answer),
                        search->first_report.value_or(admin::v1::DescribeRangeResponse()));
  }
  RangeCall call;
  call.kind = ForwardKind::kDescribeRange;
  call.range = search->range;
  if (search->briefly) call.body = absl::Cord(kBriefly);
  call.store = search->remaining.front();
  call.repeatable = true;
  call.deadline = std::min(search->deadline, now.boot + attempt_wait_);
  search->remaining.erase(search->remaining.begin());
  dispatcher_->Send(now, std::move(call),
                    [this, search](const ClockReading& when, RangeAnswer answer) {
                      admin::v1::DescribeRangeResponse report;
                      if (answer.response.outcome == Outcome::kOk &&
                          report.ParseFromString(std::string(answer.response.body))) {
                        router_->Learn(report.range());
                        if (report.serving()) {
                          router_->LearnLeader(report.range().range_id(), report.store_id());
                          return search->done(when, RangeAnswer(), std::move(report));
                        }
                        search->Prefer(StoreId(report.leader_store_id()));
                        if (!search->first_report.has_value())
                          search->first_report = std::move(report);
                      } else {
                        search->failure = std::move(answer);
                      }
                      AskNext(when, search);
                    });
}

}  // namespace rasputin::server
