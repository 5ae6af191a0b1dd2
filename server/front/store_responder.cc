// See store_responder.h.

#include "server/front/store_responder.h"

#include <glog/logging.h>

#include <cstddef>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "api/text/reason.h"
#include "api/wire/big_endian.h"
#include "server/front/load_report.h"
#include "server/front/ports/replica_report.h"
#include "server/front/range_changes/member_change.h"

namespace rasputin::server {

using range::Outcome;
using range::Response;

namespace {

constexpr size_t kDecisionsReported = 100;

template <typename Message>
Response Success(const Message& message) {
  Response response;
  response.body = absl::Cord(message.SerializeAsString());
  return response;
}

}  // namespace

StoreResponder::StoreResponder(const FrontOptions* options, StorePort* store,
                               const DecisionLog* decisions, ClusterVersion* version,
                               RealTimeOrder* order, const Coordinator* coordinator,
                               TicketQueues* tickets, const RevisionPins* pins,
                               AutopilotReports autopilot,
                               OnPermissionsChange on_permissions_change)
    : options_(options),
      store_(store),
      decisions_(decisions),
      version_(version),
      order_(order),
      coordinator_(coordinator),
      tickets_(tickets),
      pins_(pins),
      autopilot_(std::move(autopilot)),
      on_permissions_change_(std::move(on_permissions_change)) {}

Response StoreResponder::Answer(const ClockReading& now, ForwardKind kind,
                                const range::RangeRequest& request, StoreId target) {
  switch (kind) {
    case ForwardKind::kStoreStatus:
      return request.body.empty() ? DescribeStatus(now) : DescribeHeadroom();
    case ForwardKind::kStoreLoad:
      return DescribeLoad(now);
    case ForwardKind::kPlan:
      return DescribePlan(now, request.range);
    case ForwardKind::kDescribeRange:
      return DescribeRange(now, request.range, request.body);
    case ForwardKind::kTransferLease:
      return TransferLease(now, request.range, target);
    case ForwardKind::kPermissions:
      return ConfirmPermissions(request.body);
    case ForwardKind::kRecordVersion:
      return RecordVersion(now, request.body);
    case ForwardKind::kAttemptStatus:
      return coordinator_->DescribeAttempt(request.body);
    case ForwardKind::kCollectionChanged:
      return order_->OnAnnounced(request.body);
    case ForwardKind::kPinnedRevision:
      return NameLowestPin(request.body);
    case ForwardKind::kRange:
    case ForwardKind::kChangeReplicas:
    case ForwardKind::kTurn:
    case ForwardKind::kInquiry:
      break;
  }
  LOG(FATAL) << "this kind cannot be answered at once: " << static_cast<int>(kind);
}

void StoreResponder::AnswerLater(const ClockReading& now, ForwardKind kind,
                                 const range::RangeRequest& request,
                                 range::Completion* completion) {
  if (kind == ForwardKind::kTurn) return tickets_->Submit(now, request.body, completion);
  const std::optional<range::ReplicaChange> change = DecodeReplicaChange(request.body);
  if (!change.has_value()) {
    return completion->Done(
        range::Refuse(Outcome::kInvalidArgument, "the step is not known to this version"));
  }
  store_->ChangeReplicas(now, request.range, request.generation, *change, completion);
}

std::optional<Response> StoreResponder::Defer(const ClockReading& now,
                                              const range::RangeRequest& request) {
  return tickets_->reservations().Defer(now.boot, request);
}

Response StoreResponder::DescribeStatus(const ClockReading& now) const {
  const ReplicaCounts counts = store_->CountReplicas(now);
  admin::v1::StoreStatus status;
  status.set_reachable(true);
  status.set_replicas(counts.replicas);
  status.set_leaders(counts.serving);
  status.set_program(options_->program);
  *status.mutable_load() = ReportTotals(now, *options_, store_);
  status.mutable_load()->set_lacks_data(options_->lacks_data && options_->lacks_data());
  *status.mutable_version() = version_->Describe(now);
  if (options_->security) *status.mutable_security() = options_->security();
  for (const auto& [name, value] : options_->settings.flags) {
    type::v1::Setting* flag = status.add_flags();
    flag->set_name(name);
    flag->set_value(value);
  }
  return Success(status);
}

Response StoreResponder::DescribeHeadroom() const {
  admin::v1::StoreStatus status;
  autopilot_.headroom(status.mutable_load());
  return Success(status);
}

Response StoreResponder::DescribeLoad(const ClockReading& now) {
  type::v1::StoreLoad load = ReportLoad(now, *options_, store_);
  autopilot_.headroom(&load);
  load.set_lacks_data(options_->lacks_data && options_->lacks_data());
  for (auto& decision : decisions_->Newest(kDecisionsReported)) {
    *load.add_decisions() = std::move(decision);
  }
  for (auto& request : autopilot_.colocation_requests(now)) {
    *load.add_merge_wishes() = std::move(request);
  }
  return Success(load);
}

Response StoreResponder::DescribePlan(const ClockReading& now, RangeId range) const {
  const std::optional<admin::v1::GetPlanResponse> plan = autopilot_.plan(now);
  if (!plan.has_value()) return range::Refuse(Outcome::kNotLeader);
  if (!range.IsSet()) return Success(*plan);
  admin::v1::GetPlanResponse filtered;
  filtered.set_controller_store_id(plan->controller_store_id());
  for (const auto& move : plan->planned()) {
    if (move.range_id() == range.value()) *filtered.add_planned() = move;
  }
  for (const auto& move : plan->under_way()) {
    if (move.range_id() == range.value()) *filtered.add_under_way() = move;
  }
  for (auto& decision : decisions_->OfRange(range.value())) {
    *filtered.add_done() = std::move(decision);
  }
  return Success(filtered);
}

Response StoreResponder::DescribeRange(const ClockReading& now, RangeId range,
                                       const absl::Cord& body) {
  const bool briefly = !body.empty();
  const std::optional<ReplicaSummary> replica = store_->FindReplica(now, range);
  if (!replica.has_value()) return NoReplica(range);
  admin::v1::DescribeRangeResponse report =
      ReportReplica(StoreId(store_->manifest().store_id()), *replica);
  const RangeId described(replica->descriptor.range_id());
  std::vector<type::v1::Decision> decisions;
  if (!briefly) decisions = decisions_->OfRange(described.value());
  if (auto review = store_->DescribeLoad(now, described, briefly); review.has_value()) {
    if (!briefly) {
      const std::optional<type::v1::Decision> obstacle = autopilot_.why_not_merged(now, *review);
      if (obstacle.has_value()) DecisionLog::PutNotTaken(*obstacle, &decisions);
    }
    report.set_approximate_bytes(review->load.size_bytes());
    *report.mutable_load() = std::move(review->load);
    *report.mutable_thresholds() = std::move(review->thresholds);
    *report.mutable_operations() = {review->operations.begin(), review->operations.end()};
    if (body == absl::string_view(kWithHotKeys)) {
      *report.mutable_hot_keys() = {review->hot_keys.begin(), review->hot_keys.end()};
    }
  }
  for (auto& decision : decisions) *report.add_decisions() = std::move(decision);
  Response response = Success(report);
  if (replica->halted) response.reason = api::Reason::kHalted;
  response.message = api::PhraseOf(response.reason);
  return response;
}

Response StoreResponder::TransferLease(const ClockReading& now, RangeId range, StoreId target) {
  const std::optional<ReplicaSummary> replica = store_->FindReplica(now, range);
  if (!replica.has_value()) return NoReplica(range);
  if (!replica->serving) {
    Response response = range::Refuse(Outcome::kNotLeader);
    response.leader_store = replica->leader_store;
    return response;
  }
  const absl::Status begun = store_->TransferLease(now, range, target);
  if (!begun.ok()) return range::Refuse(Outcome::kFailedPrecondition, std::string(begun.message()));
  return Response();
}

Response StoreResponder::RecordVersion(const ClockReading& now, const absl::Cord& body) {
  admin::v1::StoreVersion wanted;
  if (!wanted.ParseFromString(std::string(body))) {
    return range::Refuse(Outcome::kInvalidArgument, "the versions cannot be read");
  }
  version_->Save(wanted);
  return Success(version_->Describe(now));
}

Response StoreResponder::ConfirmPermissions(const absl::Cord& change) const {
  storage::v1::AccessPosition position;
  if (!position.ParseFromString(std::string(change)))
    return range::Refuse(Outcome::kInvalidArgument);
  return Success(on_permissions_change_(position));
}

Response StoreResponder::NameLowestPin(const absl::Cord& keyspace) const {
  Response response;
  if (const auto revision = pins_->Lowest(api::ReadBigEndian(std::string(keyspace)))) {
    response.body = api::BigEndian(*revision, sizeof(*revision));
  }
  return response;
}

Response StoreResponder::NoReplica(RangeId range) const {
  const auto absorbed = store_->FindAbsorbed(range);
  if (!absorbed.has_value()) {
    return range::Refuse(Outcome::kNotFound, "the store holds no replica of the range");
  }
  Response response = range::Refuse(
      Outcome::kNotFound,
      absl::StrCat("range ", range.value(), " was absorbed by range ", absorbed->left_range_id()));
  range::RangeDescriptor& left = response.descriptors.emplace_back();
  left.set_range_id(absorbed->left_range_id());
  left.set_generation(absorbed->generation());
  left.set_start_key(absorbed->start_key());
  left.set_end_key(absorbed->end_key());
  return response;
}

}  // namespace rasputin::server
