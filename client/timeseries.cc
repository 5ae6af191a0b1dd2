// See timeseries.h.

#include "client/timeseries.h"

#include <grpcpp/client_context.h>

#include <chrono>
#include <memory>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "api/timeseries/series.h"
#include "client/internal/caller.h"
#include "client/internal/repeat_status.h"
#include "client/internal/request_stamp.h"
#include "client/internal/session.h"
#include "client/status.h"
#include "rasputin/timeseries/v1/timeseries.grpc.pb.h"

namespace rasputin::client {

using TimeseriesStub = timeseries::v1::TimeseriesService::Stub;

class Timeseries::Impl {
 public:
  explicit Impl(const ClientOptions& options)
      : caller(options), session(std::make_shared<Session>(RandomId)) {}
  Impl(const Impl& other, const CallOptions& options)
      : caller(other.caller.With(options)), session(other.session) {}

  // A read of many pages may need all of its time in one attempt.
  static CallPlan PlanOfLongRead() {
    CallPlan plan;
    plan.attempt_time_max = std::chrono::nanoseconds::zero();
    return plan;
  }

  template <typename Request, typename Response>
  absl::StatusOr<Response> Call(const CallPlan& plan,
                                grpc::Status (TimeseriesStub::*method)(grpc::ClientContext*,
                                                                       const Request&, Response*),
                                const Request& request) {
    Response response;
    const absl::Status status = caller.Exchange(
        plan, request, [&](const Caller::Channel& channel, grpc::ClientContext* context) {
          return (TimeseriesStub(channel).*method)(context, request, &response);
        });
    if (!status.ok()) return status;
    return response;
  }

  const Caller caller;
  const std::shared_ptr<Session> session;
};

Timeseries::Timeseries(const ClientOptions& options) : impl_(std::make_unique<Impl>(options)) {}
Timeseries::Timeseries(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Timeseries::Timeseries(Timeseries&& other) noexcept = default;
Timeseries::~Timeseries() = default;

Timeseries Timeseries::With(const CallOptions& options) const {
  return Timeseries(std::make_unique<Impl>(*impl_, options));
}

const ClientOptions& Timeseries::options() const { return impl_->caller.options(); }

absl::StatusOr<timeseries::v1::RecordResponse> Timeseries::Record(
    timeseries::v1::RecordRequest request) {
  type::v1::RequestId id;
  absl::StatusOr<timeseries::v1::RecordResponse> response = Record(std::move(request), &id);
  impl_->session->Done(id);
  return response;
}

absl::StatusOr<timeseries::v1::RecordResponse> Timeseries::Record(
    timeseries::v1::RecordRequest request, type::v1::RequestId* id) {
  // The cells of a request may lie in any ranges. Mostly all are in that of the first.
  CallPlan plan;
  plan.mutation = true;
  std::string key;
  if (!request.cells().empty()) {
    absl::StatusOr<std::string> series = api::SeriesKey(request.cells(0));
    if (!series.ok()) return InvalidRequestError(std::string(series.status().message()));
    key = *std::move(series);
    plan.collection = &request.collection();
    plan.key = &key;
  }
  const bool repeats = id->client_id() != 0;
  if (!repeats) *id = impl_->session->Begin(1, NowMs());
  *request.mutable_request_id() = *id;
  absl::StatusOr<timeseries::v1::RecordResponse> response =
      impl_->Call(plan, &TimeseriesStub::Record, request);
  if (repeats && !response.ok()) response = StatusOfRepeat(response.status());
  if (!OutcomeIsUnknown(response.status()) ||
      ReasonOf(response.status()) == v1::ERROR_REASON_SESSION_EXPIRED) {
    impl_->session->Done(*id);
    id->Clear();
  }
  return response;
}

absl::StatusOr<timeseries::v1::QueryResponse> Timeseries::Query(
    const timeseries::v1::QueryRequest& request) {
  timeseries::v1::QueryResponse all;
  const auto attempt = [&](const Caller::Channel& channel, grpc::ClientContext* context) {
    all.Clear();
    TimeseriesStub stub(channel);
    const auto reader = stub.Query(context, request);
    for (timeseries::v1::QueryResponse page; reader->Read(&page);) all.MergeFrom(page);
    return reader->Finish();
  };
  if (absl::Status status = impl_->caller.Call(Impl::PlanOfLongRead(), attempt); !status.ok())
    return status;
  return all;
}

absl::StatusOr<timeseries::v1::ScanResponse> Timeseries::Scan(
    const timeseries::v1::ScanRequest& request) {
  return impl_->Call({}, &TimeseriesStub::Scan, request);
}

absl::StatusOr<timeseries::v1::ListMetricsResponse> Timeseries::ListMetrics(
    const timeseries::v1::ListMetricsRequest& request) {
  return impl_->Call(Impl::PlanOfLongRead(), &TimeseriesStub::ListMetrics, request);
}

absl::StatusOr<timeseries::v1::DeleteSeriesResponse> Timeseries::DeleteSeries(
    timeseries::v1::DeleteSeriesRequest request,
    const std::function<void(uint64_t series)>& progress) {
  CallPlan plan = Impl::PlanOfLongRead();
  plan.mutation = !request.dry_run();
  timeseries::v1::DeleteSeriesResponse all;
  do {
    const auto portion = impl_->Call(plan, &TimeseriesStub::DeleteSeries, request);
    if (!portion.ok()) return portion.status();
    all.set_series(all.series() + portion->series());
    all.set_cells(all.cells() + portion->cells());
    request.set_page_token(portion->next_page_token());
    if (progress) progress(all.series());
  } while (!request.page_token().empty());
  return all;
}

}  // namespace rasputin::client
