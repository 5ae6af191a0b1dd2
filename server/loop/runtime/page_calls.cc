// Implements page_calls.h.

#include "server/loop/runtime/page_calls.h"

#include <chrono>
#include <optional>

#include "absl/status/status.h"
#include "api/console/data_question.h"
#include "api/console/question.h"
#include "rasputin/admin/v1/admin.pb.h"
#include "rasputin/keyspace/v1/keyspace.pb.h"
#include "server/os/clock/clock.h"

namespace rasputin::server {
namespace {

constexpr std::chrono::seconds kPageLoopWaitMax(1);
constexpr std::chrono::seconds kPageCallTimeout(4);

CallResult PageCallFailure(absl::StatusCode code, const char* sentence) {
  CallResult result;
  result.code = code;
  result.message = sentence;
  return result;
}

std::optional<Rpc> FrontMethodOfPage(const std::string& path) {
  const std::pair<const char*, Rpc> methods[] = {
      {api::RpcPathOf(api::ConsoleTopic::kRange), Rpc::kClusterDescribeRange},
      {api::RpcPathOf(api::ConsoleTopic::kCollections), Rpc::kCollectionListCollections},
      {api::RpcPathOf(api::ConsoleTopic::kRanges), Rpc::kDirectoryListRanges},
      {api::RpcPathOf(api::ConsoleTopic::kLoads), Rpc::kClusterListLoads},
      {api::kDataScanPath, Rpc::kKvScan},
      {api::kDataDumpPath, Rpc::kKeyspaceDump},
      {api::kDataStreamsPath, Rpc::kLogList},
      {api::kDataPartitionsPath, Rpc::kLogDescribe},
      {api::kDataRecordsPath, Rpc::kLogRead},
      {api::kDataObjectsPath, Rpc::kObjectList},
      {api::kDataObjectPath, Rpc::kObjectGet},
      {api::kDataMetricsPath, Rpc::kTimeseriesListMetrics},
      {api::kDataCellsPath, Rpc::kTimeseriesScan}};
  for (const auto& [known, method] : methods) {
    if (path == known) return method;
  }
  return std::nullopt;
}

// A keyspace may have its own users or certificates, which the console's address cannot check.
void WithholdIfOfKeyspace(const type::v1::RangeDescriptor& range,
                          google::protobuf::RepeatedPtrField<type::v1::HotKey>* keys) {
  const bool is_known = range.collection_id() != 0;
  if (is_known && range.collection_type() != type::v1::COLLECTION_TYPE_ETCD) return;
  for (type::v1::HotKey& hot : *keys) {
    hot.clear_collection();
    hot.clear_key();
    hot.clear_is_cut();
    hot.set_withheld(true);
  }
}

void WithholdKeysOfKeyspaces(admin::v1::DescribeRangeResponse* report) {
  WithholdIfOfKeyspace(report->range(), report->mutable_hot_keys());
}

void WithholdKeysOfKeyspaces(admin::v1::ListLoadsResponse* loads) {
  for (admin::v1::RangeActivity& one : *loads->mutable_ranges())
    WithholdIfOfKeyspace(one.route().range(), one.mutable_hot_keys());
}

template <typename Response>
PageCalls::Finish WithoutKeysOfKeyspaces(const PageCalls::Finish& finish) {
  return [finish](CallResult result) {
    if (result.code != absl::StatusCode::kOk) return finish(result);
    Response response;
    if (!response.ParseFromString(std::string(result.body))) {
      return finish(PageCallFailure(absl::StatusCode::kInternal,
                                    "The answer cannot be read. Ask another node."));
    }
    WithholdKeysOfKeyspaces(&response);
    result.body = absl::Cord(response.SerializeAsString());
    finish(result);
  };
}

// Joins the responses of a stream as Console::Done wants them. It deletes itself after Done.
class JoiningCompletion final : public CallCompletion {
 public:
  explicit JoiningCompletion(PageCalls::Finish finish) : finish_(std::move(finish)) {}

  bool Page(absl::Cord response) override {
    if (joined_.size() < api::kDataStreamBytesMax) joined_.Append(std::move(response));
    return true;
  }
  void Done(CallResult result) override {
    result.body.Prepend(joined_);
    finish_(result);
    delete this;
  }

 private:
  ~JoiningCompletion() = default;

  const PageCalls::Finish finish_;
  absl::Cord joined_;
};

}  // namespace

api::Console::Call PageCalls::port() {
  return [this](const std::string& path, std::string request, const api::Console::Done& done) {
    Start(path, absl::Cord(std::move(request)), [done](const CallResult& result) {
      if (result.code != absl::StatusCode::kOk) {
        return done(absl::Status(result.code, result.message));
      }
      done(std::string(result.body));
    });
  };
}

void PageCalls::Start(const std::string& path, const absl::Cord& request, const Finish& finish) {
  const std::optional<Rpc> method = FrontMethodOfPage(path);
  if (!method.has_value()) {
    if (inspect_(path, request, finish)) return;
    return finish(PageCallFailure(absl::StatusCode::kResourceExhausted,
                                  "This node has too many questions to answer. Ask again."));
  }
  if (*method == Rpc::kKeyspaceDump) return DumpIfOpen(request, finish);
  if (*method == Rpc::kClusterDescribeRange) {
    return Enqueue(
        {*method, request, WithoutKeysOfKeyspaces<admin::v1::DescribeRangeResponse>(finish)});
  }
  if (*method == Rpc::kClusterListLoads) {
    return Enqueue(
        {*method, request, WithoutKeysOfKeyspaces<admin::v1::ListLoadsResponse>(finish)});
  }
  Enqueue({*method, request, finish});
}

void PageCalls::DumpIfOpen(const absl::Cord& request, const Finish& finish) {
  const CallResult refusal = PageCallFailure(
      absl::StatusCode::kPermissionDenied,
      "This keyspace has its own users or certificates, which this address cannot check. Read it "
      "with a client of etcd.");
  keyspace::v1::DumpRequest dump;
  if (!dump.ParseFromString(std::string(request))) return finish(refusal);
  if (has_own_tls_ && has_own_tls_(dump.collection())) return finish(refusal);
  keyspace::v1::DescribeRequest describe;
  describe.set_collection(dump.collection());
  const auto on_described = [this, request, finish, refusal](const CallResult& result) {
    if (result.code != absl::StatusCode::kOk) return finish(result);
    keyspace::v1::DescribeResponse described;
    if (!described.ParseFromString(std::string(result.body)) || described.authenticates()) {
      return finish(refusal);
    }
    Enqueue({Rpc::kKeyspaceDump, request, finish});
  };
  Enqueue({Rpc::kKeyspaceDescribe, absl::Cord(describe.SerializeAsString()), on_described});
}

void PageCalls::Enqueue(Waiting call) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (waiting_.empty()) background_->AddAfter({}, [this] { EnterLoop(); });
  waiting_.push_back(std::move(call));
}

void PageCalls::EnterLoop() {
  const auto take = [this] {
    const std::lock_guard<std::mutex> lock(mutex_);
    return std::exchange(waiting_, {});
  };
  const bool entered = loop_->RunWithin(kPageLoopWaitMax, [&] {
    for (const Waiting& call : take()) StartInLoop(call);
  });
  if (entered) return;
  for (const Waiting& call : take()) {
    call.finish(PageCallFailure(absl::StatusCode::kUnavailable,
                                "The store of this node is busy. Ask again, or ask another node."));
  }
}

void PageCalls::StartInLoop(const Waiting& call) {
  if (!loop_->attached()) {
    return call.finish(PageCallFailure(absl::StatusCode::kUnavailable,
                                       "This node has no open store. Its page /readyz says why."));
  }
  const ClockReading now = ReadClocks();
  ClientCall started;
  started.method = call.method;
  started.request = call.request;
  started.deadline = now.boot + kPageCallTimeout;
  started.completion = new JoiningCompletion(call.finish);
  loop_->front()->Start(now, std::move(started));
}

}  // namespace rasputin::server
