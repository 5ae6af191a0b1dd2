// Implements console_calls.h.

#include "client/cli/commands/monitoring/console_calls.h"

#include <glog/logging.h>

#include <chrono>
#include <optional>
#include <utility>

#include "api/console/data_question.h"
#include "api/console/question.h"
#include "client/cli/backup/keyspace_client.h"
#include "client/cli/context/exit_code.h"
#include "client/client.h"
#include "client/internal/tls/credentials.h"
#include "client/log.h"
#include "client/objects.h"
#include "client/timeseries.h"

namespace rasputin::client {
namespace {

// It is below the time for which the console lets a request wait.
constexpr std::chrono::seconds kConsoleCallTimeout(6);

absl::Status ExplainedForConsole(const absl::Status& error) {
  return {error.code(), HideTokens(ExplainError(error, false))};
}

template <typename Response>
absl::StatusOr<std::string> EncodedAnswer(const absl::StatusOr<Response>& answer) {
  if (answer.ok()) return answer->SerializeAsString();
  return ExplainedForConsole(answer.status());
}

template <typename Response>
absl::StatusOr<std::string> JoinedAnswers(const std::unique_ptr<Reader<Response>>& reader) {
  std::string joined;
  const absl::Status status = reader->ForEach([&joined](const Response& response) {
    CHECK(response.AppendToString(&joined));
    return joined.size() < api::kDataStreamBytesMax;
  });
  if (status.ok()) return joined;
  return ExplainedForConsole(status);
}

absl::StatusOr<std::string> AskCluster(Admin* admin, const std::string& path,
                                       const std::string& request) {
  if (path == api::RpcPathOf(api::ConsoleTopic::kProblems))
    return EncodedAnswer(admin->ListProblems());
  if (path == api::RpcPathOf(api::ConsoleTopic::kOverview))
    return EncodedAnswer(admin->GetOverview());
  admin::v1::ListCollectionsRequest page;
  if (path == api::RpcPathOf(api::ConsoleTopic::kCollections) && page.ParseFromString(request)) {
    return EncodedAnswer(admin->ListCollectionsPage(page));
  }
  admin::v1::GetHeatMapRequest heat;
  if (path == api::RpcPathOf(api::ConsoleTopic::kHeat) && heat.ParseFromString(request)) {
    return EncodedAnswer(admin->GetHeatMap(heat));
  }
  admin::v1::DescribeRangeRequest range;
  if (path == api::RpcPathOf(api::ConsoleTopic::kRange) && range.ParseFromString(request)) {
    return EncodedAnswer(admin->DescribeRange(range.range_id()));
  }
  admin::v1::ListRangesRequest ranges;
  if (path == api::RpcPathOf(api::ConsoleTopic::kRanges) && ranges.ParseFromString(request)) {
    return EncodedAnswer(admin->ListRangesPage(ranges));
  }
  admin::v1::ListLoadsRequest loads;
  if (path == api::RpcPathOf(api::ConsoleTopic::kLoads) && loads.ParseFromString(request)) {
    return EncodedAnswer(admin->ListLoads(loads.limit()));
  }
  return absl::UnimplementedError("`rasputin console` lacks this call. Report that as a bug.");
}

}  // namespace

// Makes the calls of data_question.h. It is thread-safe.
class ConsoleCalls::DataReader {
 public:
  DataReader(const ClientOptions& options, const CallOptions& call)
      : options_(options),
        keys_(Client(options).With(call)),
        logs_(Log(options).With(call)),
        objects_(Objects(options).With(call)),
        series_(Timeseries(options).With(call)) {
    options_.deadline = kConsoleCallTimeout;
  }

  // Returns nullopt for another path.
  std::optional<absl::StatusOr<std::string>> Read(const std::string& path,
                                                  const std::string& bytes) {
    const auto is = [&](const char* wanted, auto* request) {
      return path == wanted && request->ParseFromString(bytes);
    };
    if (kv::v1::ScanRequest r; is(api::kDataScanPath, &r)) return JoinedAnswers(keys_.OpenScan(r));
    if (keyspace::v1::DumpRequest r; is(api::kDataDumpPath, &r)) return EncodedAnswer(DumpPage(r));
    if (log::v1::ListRequest r; is(api::kDataStreamsPath, &r)) return EncodedAnswer(logs_.List(r));
    if (log::v1::DescribeRequest r; is(api::kDataPartitionsPath, &r)) {
      return EncodedAnswer(logs_.Describe(r));
    }
    if (log::v1::ReadRequest r; is(api::kDataRecordsPath, &r))
      return JoinedAnswers(logs_.OpenPartition(r));
    if (object::v1::ListRequest r; is(api::kDataObjectsPath, &r)) return EncodedAnswer(ListPage(r));
    if (object::v1::GetRequest r; is(api::kDataObjectPath, &r))
      return JoinedAnswers(objects_.OpenGet(r));
    if (timeseries::v1::ListMetricsRequest r; is(api::kDataMetricsPath, &r)) {
      return EncodedAnswer(series_.ListMetrics(r));
    }
    if (timeseries::v1::ScanRequest r; is(api::kDataCellsPath, &r))
      return EncodedAnswer(series_.Scan(r));
    return std::nullopt;
  }

 private:
  // The library would go on through all pages, so these two stop it after the first.
  absl::StatusOr<keyspace::v1::DumpResponse> DumpPage(keyspace::v1::DumpRequest request) const {
    std::optional<keyspace::v1::DumpResponse> first;
    const absl::Status status = backup::KeyspaceClient(options_, request.collection())
                                    .Dump(&request, [&first](const auto& page) {
                                      first = page;
                                      return absl::CancelledError();
                                    });
    if (first.has_value()) return *std::move(first);
    return status;
  }

  absl::StatusOr<object::v1::ListResponse> ListPage(object::v1::ListRequest request) {
    object::v1::ListResponse page;
    request.set_limit(api::kDataRowsMax + 1);
    const absl::Status status = objects_.List(request, [&page](const object::v1::ObjectInfo& info) {
      const bool fits = static_cast<size_t>(page.objects_size()) < api::kDataRowsMax;
      if (fits) *page.add_objects() = info;
      if (!fits) page.set_next_start(info.name());
      return fits;
    });
    if (status.ok()) return page;
    return status;
  }

  ClientOptions options_;
  Client keys_;
  Log logs_;
  Objects objects_;
  Timeseries series_;
};

ConsoleCalls::ConsoleCalls(const Admin& admin, const ClientOptions& options)
    : admin_(admin.With({kConsoleCallTimeout, &stop_})),
      data_(std::make_unique<DataReader>(options, CallOptions{kConsoleCallTimeout, &stop_})) {}

ConsoleCalls::~ConsoleCalls() {
  stop_.Cancel();
  lanes_.clear();
}

void ConsoleCalls::Start(const std::string& rpc_path, std::string request,
                         api::Console::Done done) {
  // The console limits how many calls wait.
  backup::WorkerPool& lane =
      lanes_.try_emplace(rpc_path, /*threads_max=*/1, "console").first->second;
  lane.Add([this, rpc_path, request = std::move(request), done = std::move(done)] {
    auto data = data_->Read(rpc_path, request);
    done(data.has_value() ? *std::move(data) : AskCluster(&admin_, rpc_path, request));
  });
}

}  // namespace rasputin::client
