// See leader_finder.h.

#include "server/routing/leader_finder.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/cord.h"

namespace rasputin::server {

using range::Outcome;
using range::RangeDescriptor;

// A description being asked of the members of a range, one after the other.
struct LeaderFinder::Inquiry {
  RangeId range;
  Instant deadline;
  bool briefly = true;
  Reported done;
  std::vector<StoreId> left;  // To be asked, in this order.
  std::optional<admin::v1::DescribeRangeResponse> best;
  RangeAnswer failure;  // Of the last member that did not answer.

  // Asks this store next, if it is still to be asked.
  void Prefer(StoreId store) {
    const auto it = std::find(left.begin(), left.end(), store);
    if (it != left.end()) std::rotate(left.begin(), it, it + 1);
  }
};

LeaderFinder::LeaderFinder(const FrontOptions& options, Dispatcher* dispatcher,
                           client::Router* router)
    : attempt_wait_(options.attempt_wait), dispatcher_(dispatcher), router_(router) {}

void LeaderFinder::Find(const ClockReading& now, const RangeDescriptor& range, Instant deadline,
                        bool briefly, Reported done) {
  auto inquiry = std::make_shared<Inquiry>();
  inquiry->range = RangeId(range.range_id());
  inquiry->deadline = deadline;
  inquiry->briefly = briefly;
  inquiry->done = std::move(done);
  for (const auto& replica : range.replicas()) {
    inquiry->left.push_back(StoreId(replica.store_id()));
  }
  inquiry->Prefer(dispatcher_->self());
  inquiry->Prefer(StoreId(router_->Leader(range.range_id())));
  AskNext(now, std::move(inquiry));
}

void LeaderFinder::AskNext(const ClockReading& now, std::shared_ptr<Inquiry> inquiry) {
  if (inquiry->left.empty()) {
    RangeAnswer answer = std::move(inquiry->failure);
    if (inquiry->best.has_value()) answer.response.outcome = Outcome::kOk;
    return inquiry->done(now, std::move(answer),
                         inquiry->best.value_or(admin::v1::DescribeRangeResponse()));
  }
  RangeCall call;
  call.kind = ForwardKind::kDescribeRange;
  call.range = inquiry->range;
  if (inquiry->briefly) call.body = absl::Cord(kBriefly);
  call.store = inquiry->left.front();
  call.repeatable = true;
  call.deadline = std::min(inquiry->deadline, now.boot + attempt_wait_);
  inquiry->left.erase(inquiry->left.begin());
  dispatcher_->Send(now, std::move(call),
                    [this, inquiry](const ClockReading& when, RangeAnswer answer) {
                      admin::v1::DescribeRangeResponse report;
                      if (answer.response.outcome == Outcome::kOk &&
                          report.ParseFromString(std::string(answer.response.body))) {
                        router_->Learn(report.range());
                        if (report.serving()) {
                          router_->LearnLeader(report.range().range_id(), report.store_id());
                          return inquiry->done(when, RangeAnswer(), std::move(report));
                        }
                        inquiry->Prefer(StoreId(report.leader_store_id()));
                        if (!inquiry->best.has_value()) inquiry->best = std::move(report);
                      } else {
                        inquiry->failure = std::move(answer);
                      }
                      AskNext(when, inquiry);
                    });
}

}  // namespace rasputin::server
