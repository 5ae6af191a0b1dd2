// The C++ client of TimeseriesService, which records and queries metrics.
//
// timeseries.proto describes the calls, and client.h their errors. Programs that measure often use
// a TimeseriesRecorder, which counts in memory. Blocking; thread-safe.

#ifndef RASPUTIN_CLIENT_TIMESERIES_H_
#define RASPUTIN_CLIENT_TIMESERIES_H_

#include <cstdint>
#include <functional>
#include <memory>

#include "absl/status/statusor.h"
#include "client/call_options.h"
#include "client/client_options.h"
#include "rasputin/timeseries/v1/timeseries.pb.h"
#include "rasputin/type/v1/request.pb.h"

namespace rasputin::client {

class Timeseries {
 public:
  explicit Timeseries(const ClientOptions& options);
  ~Timeseries();
  Timeseries(const Timeseries&) = delete;
  Timeseries& operator=(const Timeseries&) = delete;
  Timeseries(Timeseries&& other) noexcept;

  // Returns an object that shares the connections and request ids of this one, and applies
  // `options` to all its calls. It is cheap, and may outlive this one.
  Timeseries With(const CallOptions& options) const;
  const ClientOptions& options() const;

  // Sets the request id, and repeats the call until the deadline. Check the answer's `refusals`.
  absl::StatusOr<timeseries::v1::RecordResponse> Record(timeseries::v1::RecordRequest request);
  // Lets the caller go on after the deadline. `id` is empty at first. While the outcome is unknown,
  // it names the request, which may be sent again with it. Otherwise it is empty again.
  absl::StatusOr<timeseries::v1::RecordResponse> Record(timeseries::v1::RecordRequest request,
                                                        type::v1::RequestId* id);
  // Returns the points of all pages in one response.
  absl::StatusOr<timeseries::v1::QueryResponse> Query(const timeseries::v1::QueryRequest& request);
  // Returns one page.
  absl::StatusOr<timeseries::v1::ScanResponse> Scan(const timeseries::v1::ScanRequest& request);
  absl::StatusOr<timeseries::v1::ListMetricsResponse> ListMetrics(
      const timeseries::v1::ListMetricsRequest& request);
  // Deletes all portions, each within the deadline, and adds up their counts. `progress` gets the
  // number of series so far. After an error, some series may be gone, and the call may be repeated.
  absl::StatusOr<timeseries::v1::DeleteSeriesResponse> DeleteSeries(
      timeseries::v1::DeleteSeriesRequest request,
      const std::function<void(uint64_t series)>& progress = {});

 private:
  class Impl;
  explicit Timeseries(std::unique_ptr<Impl> impl);

  std::unique_ptr<Impl> impl_;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_TIMESERIES_H_
