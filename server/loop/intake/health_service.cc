// Implements health_service.h by gRPC's health checking protocol.

#include "server/loop/intake/health_service.h"

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "grpc/health/v1/health.pb.h"
#include "server/front/ports/ports.h"

namespace rasputin::server {
namespace {

using grpc::health::v1::HealthCheckResponse;

// Probes ask for these names, which are no services. A node lives as long as it answers at all.
constexpr char kLivenessName[] = "liveness";
constexpr char kReadinessName[] = "readiness";

HealthCheckResponse HealthOf(bool serving) {
  HealthCheckResponse response;
  response.set_status(serving ? HealthCheckResponse::SERVING : HealthCheckResponse::NOT_SERVING);
  return response;
}

}  // namespace

HealthService::HealthService(const std::vector<std::string>& services)
    : names_(services.begin(), services.end()) {
  names_.insert({"", kLivenessName, kReadinessName});
}

void HealthService::Serve(ServerCall* call) {
  Review();
  if (call->path() == kListPath) return List(call);
  grpc::health::v1::HealthCheckRequest request;
  if (!request.ParseFromString(std::string(call->TakeRequest()))) {
    return call->Done({absl::StatusCode::kInvalidArgument, "not a HealthCheckRequest", {}, {}});
  }
  const bool known = names_.count(request.service()) > 0;
  const bool of_liveness = request.service() == kLivenessName;
  HealthCheckResponse response = HealthOf(serving_ || of_liveness);
  if (!known) response.set_status(HealthCheckResponse::SERVICE_UNKNOWN);
  const absl::Cord body(response.SerializeAsString());
  if (call->path() == kWatchPath) {
    if (known && !of_liveness) watchers_.insert(call);
    call->Page(body);
  } else if (known) {
    call->Done({absl::StatusCode::kOk, "", body, {}});
  } else {
    call->Done({absl::StatusCode::kNotFound, "no such service", {}, {}});
  }
}

void HealthService::List(ServerCall* call) const {
  if (!grpc::health::v1::HealthListRequest().ParseFromString(std::string(call->TakeRequest()))) {
    return call->Done({absl::StatusCode::kInvalidArgument, "not a HealthListRequest", {}, {}});
  }
  grpc::health::v1::HealthListResponse response;
  for (const std::string& name : names_)
    (*response.mutable_statuses())[name] = HealthOf(serving_ || name == kLivenessName);
  call->Done({absl::StatusCode::kOk, "", absl::Cord(response.SerializeAsString()), {}});
}

void HealthService::Review() {
  const bool serving = is_ready_();
  if (serving_.exchange(serving) == serving) return;
  const absl::Cord page(HealthOf(serving).SerializeAsString());
  for (ServerCall* call : watchers_) call->Page(page);
}

}  // namespace rasputin::server
