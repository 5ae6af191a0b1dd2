// Answers what other stores ask of this one: its status and load, the state of a replica, the
// placement plan, the permissions in force, and requests to transfer a lease or change members.
//
// ForwardKind describes each request. This store's own calls get their answers here too. The class
// is not responsible for delivering or relaying requests (server/front/routing/dispatcher.h). It
// keeps no state of its own and is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_STORE_RESPONDER_H_
#define RASPUTIN_SERVER_FRONT_STORE_RESPONDER_H_

#include <functional>
#include <optional>
#include <vector>

#include "absl/strings/cord.h"
#include "range/types/request.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "server/front/autopilot/decision_log.h"
#include "server/front/directory/cluster_version.h"
#include "server/front/history/real_time_order.h"
#include "server/front/ports/ports.h"
#include "server/front/routing/front_options.h"
#include "server/front/routing/revision_pins.h"
#include "server/front/routing/store_request_handler.h"
#include "server/front/transactions/coordinator.h"
#include "server/front/transactions/ticket_queues.h"

namespace rasputin::server {

// The state of server/front/autopilot that appears in answers. All functions must be set.
struct AutopilotReports {
  // See PlacementController::Describe.
  std::function<std::optional<admin::v1::GetPlanResponse>(const ClockReading&)> plan;
  // See Autopilot::WhyNotMerged.
  std::function<std::optional<type::v1::Decision>(const ClockReading&, const range::RangeReview&)>
      why_not_merged;
  // See Autopilot::ListColocationRequests.
  std::function<std::vector<type::v1::MergeWish>(const ClockReading&)> colocation_requests;
  // See HeadroomWatch::Report.
  std::function<void(type::v1::StoreLoad*)> headroom;
};

class StoreResponder final : public StoreRequestHandler {
 public:
  // See PermissionsFollower::OnChange.
  using OnPermissionsChange =
      std::function<storage::v1::AccessPosition(const storage::v1::AccessPosition&)>;

  // All pointers must outlive the responder.
  StoreResponder(const FrontOptions* options, StorePort* store, const DecisionLog* decisions,
                 ClusterVersion* version, RealTimeOrder* order, const Coordinator* coordinator,
                 TicketQueues* tickets, const RevisionPins* pins, AutopilotReports autopilot,
                 OnPermissionsChange on_permissions_change);

  range::Response Answer(const ClockReading& now, ForwardKind kind,
                         const range::RangeRequest& request, StoreId target) override;
  void AnswerLater(const ClockReading& now, ForwardKind kind, const range::RangeRequest& request,
                   range::Completion* completion) override;
  std::optional<range::Response> Defer(const ClockReading& now,
                                       const range::RangeRequest& request) override;

 private:
  range::Response DescribeStatus(const ClockReading& now) const;
  range::Response DescribeHeadroom() const;
  range::Response DescribeLoad(const ClockReading& now);
  // If `range` is set, the answer covers only that range.
  range::Response DescribePlan(const ClockReading& now, RangeId range) const;
  range::Response DescribeRange(const ClockReading& now, RangeId range, const absl::Cord& body);
  range::Response TransferLease(const ClockReading& now, RangeId range, StoreId target);
  range::Response RecordVersion(const ClockReading& now, const absl::Cord& body);
  range::Response ConfirmPermissions(const absl::Cord& change) const;
  range::Response NameLowestPin(const absl::Cord& keyspace) const;
  // Returns kNotFound, and names the range that absorbed `range` if the store knows of one.
  range::Response NoReplica(RangeId range) const;

  const FrontOptions* const options_;
  StorePort* const store_;
  const DecisionLog* const decisions_;
  ClusterVersion* const version_;
  RealTimeOrder* const order_;
  const Coordinator* const coordinator_;
  TicketQueues* const tickets_;
  const RevisionPins* const pins_;
  const AutopilotReports autopilot_;
  const OnPermissionsChange on_permissions_change_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_STORE_RESPONDER_H_
