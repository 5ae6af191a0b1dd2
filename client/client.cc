// See client.h.

#include "client/client.h"

#include <grpcpp/client_context.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/internal/attempts.h"
#include "client/internal/endpoints.h"
#include "client/internal/leader_cache.h"
#include "client/internal/repeat_status.h"
#include "client/internal/request_stamp.h"
#include "client/internal/session.h"
#include "client/status.h"
#include "rasputin/admin/v1/admin.grpc.pb.h"
#include "rasputin/kv/v1/kv.grpc.pb.h"

namespace rasputin::client {
namespace {

using Clock = std::chrono::steady_clock;
using Stub = kv::v1::KvService::Stub;

// How long a directory lookup may take, besides the time to connect, before the call simply goes to
// any node.
constexpr auto kLookupPatience = std::chrono::milliseconds(500);
// With less time left no round of a scan is begun.
constexpr auto kRoundTimeMin = std::chrono::milliseconds(50);

// A scan over as many attempts as it takes.
struct ScanRun {
  kv::v1::ScanRequest request;  // What is still to be read.
  const std::function<bool(const kv::v1::KeyValue&)>& row;
  uint64_t rows_left = 0;  // 0: no limit.
  uint64_t pages = 0;
};

// True: the scan has all that is wanted.
bool TakePage(const kv::v1::ScanResponse& page, ScanRun* scan) {
  for (const kv::v1::KeyValue& pair : page.rows()) {
    const bool stopped = !scan->row(pair);
    // What was delivered is not delivered again after a broken connection.
    scan->request.set_start(pair.key() + '\0');
    if (stopped || (scan->rows_left != 0 && --scan->rows_left == 0)) return true;
  }
  if (page.more() && page.resume_key() > scan->request.start()) {
    scan->request.set_start(page.resume_key());
  }
  ++scan->pages;
  return false;
}

grpc::Status ReadPages(Stub* stub, grpc::ClientContext* context, ScanRun* scan) {
  scan->request.set_limit(scan->rows_left);
  const std::unique_ptr<grpc::ClientReader<kv::v1::ScanResponse>> reader =
      stub->Scan(context, scan->request);
  kv::v1::ScanResponse page;
  while (reader->Read(&page)) {
    if (!TakePage(page, scan)) continue;
    context->TryCancel();
    reader->Finish();
    return grpc::Status::OK;
  }
  return reader->Finish();
}

// Any key of the batch will do: mostly all are in one range.
const std::string& FirstKey(const kv::v1::BatchRequest& request) {
  static const std::string* const none = new std::string();
  if (request.operations_size() == 0) return *none;
  const kv::v1::BatchOperation& first = request.operations(0);
  if (first.has_get()) return first.get().key();
  if (first.has_set()) return first.set().key();
  return first.has_cas() ? first.cas().key() : first.delete_().key();
}

// What has expired is executed by nobody any more.
bool MayStillBeExecuted(const absl::Status& status) {
  return OutcomeIsUnknown(status) && ReasonOf(status) != v1::ERROR_REASON_SESSION_EXPIRED;
}

// Any operation of a batch.
bool MayStillBeExecuted(const absl::Status& status, const kv::v1::BatchResponse& response) {
  if (!status.ok()) return MayStillBeExecuted(status);
  return std::any_of(response.results().begin(), response.results().end(), [](const auto& result) {
    return result.has_error() && MayStillBeExecuted(StatusOf(result.error()));
  });
}

// Applies StatusOfRepeat to each write of a repeated batch.
void KeepRefusedWritesUnknown(const kv::v1::BatchRequest& request,
                              kv::v1::BatchResponse* response) {
  for (int i = 0; i < std::min(request.operations_size(), response->results_size()); ++i) {
    if (request.operations(i).has_get() || !response->results(i).has_error()) continue;
    kv::v1::OperationError* error = response->mutable_results(i)->mutable_error();
    const absl::Status status = StatusOfRepeat(StatusOf(*error));
    error->set_code(static_cast<int32_t>(status.code()));
    error->set_message(std::string(status.message()));
    error->mutable_detail()->set_reason(ReasonOf(status));
  }
}

}  // namespace

class Client::Impl {
 public:
  explicit Impl(const ClientOptions& options)
      : options_(options),
        endpoints_(options.endpoints, options.certs_dir, options.token_file),
        session_(RandomId),
        seed_(RandomId()) {}

  // One attempt: `call` uses the stub and the context given.
  using Attempt = std::function<grpc::Status(Stub*, grpc::ClientContext*)>;
  enum class Kind { kRead, kMutation, kStream };

  // Repeats `attempt` until it succeeds, fails for good, or the deadline passes. Every call repeats
  // safely: reads by nature, mutations by their request id.
  absl::Status Call(Kind kind, const std::string& collection, const std::string& key,
                    const Attempt& attempt) {
    return CallUntil(Clock::now() + options_.deadline, kind, collection, key, attempt);
  }

  // In rounds of calls, each of which has the whole deadline and begins where the last one ended.
  // One in which nothing arrived is the last.
  absl::Status Scan(ScanRun scan) {
    const bool bounded = options_.deadline != ClientOptions().deadline;
    const Clock::time_point end =
        bounded ? std::min(options_.ends_at, Clock::now() + options_.deadline) : options_.ends_at;
    bool elsewhere = endpoints_.size() > 1;
    while (true) {
      const uint64_t pages = scan.pages;
      const absl::Status status = CallUntil(
          std::min(end, Clock::now() + options_.deadline), Kind::kStream, scan.request.collection(),
          scan.request.start(), [&](Stub* stub, grpc::ClientContext* context) {
            return ReadPages(stub, context, &scan);
          });
      if (status.ok()) return status;
      const bool mute =
          absl::IsDeadlineExceeded(status) && ReasonOf(status) == v1::ERROR_REASON_UNSPECIFIED;
      if (Clock::now() + kRoundTimeMin >= end) {
        return mute ? absl::DeadlineExceededError("the scan had not come to its end") : status;
      }
      if (scan.pages > pages) continue;
      if (!mute) return status;
      if (pages == 0 || !elsewhere) {
        return absl::DeadlineExceededError(
            absl::StrCat("nothing arrived for ", TimeText(options_.deadline)));
      }
      // The node went silent in the middle; the next one is asked once.
      elsewhere = false;
    }
  }

  template <typename Request>
  absl::Status Check(const Request& request) const {
    return CheckLimits(SizesOf(request), options_.limits);
  }

  Session& session() { return session_; }

 private:
  absl::Status CallUntil(Clock::time_point deadline, Kind kind, const std::string& collection,
                         const std::string& key, const Attempt& attempt) {
    AttemptOptions options;
    options.deadline = std::min(deadline, options_.ends_at);
    if (kind != Kind::kStream) options.attempt_time_max = options_.attempt_time_max;
    options.connect_time_max = options_.connect_time_max;
    options.mutation = kind == Kind::kMutation;
    options.seed = seed_.fetch_add(1);
    AttemptHooks hooks;
    LeaderCache::Route route;
    hooks.address = [&] {
      route = RouteFor(collection, key, options.deadline);
      return std::string(route.address);
    };
    hooks.learn = [this](const std::optional<v1::ErrorDetail>& detail, const std::string& address) {
      return leaders_.LearnFromError(detail, address, Clock::now());
    };
    hooks.call = [&](const std::shared_ptr<grpc::Channel>& channel, grpc::ClientContext* context) {
      grpc::Status status = attempt(kv::v1::KvService::NewStub(channel).get(), context);
      const bool answered = status.ok() || !status.error_details().empty();
      if (answered && route.wants_check && options_.look_up_leaders) {
        leaders_.Check(channel, collection, key);
      }
      return status;
    };
    return RunAttempts(options, &endpoints_, hooks);
  }

  // Waits for the directory only if the key's range is unknown.
  LeaderCache::Route RouteFor(const std::string& collection, const std::string& key,
                              Clock::time_point deadline) {
    const Clock::time_point now = Clock::now();
    leaders_.CollectChecks(now);
    const LeaderCache::Route route = leaders_.Find(collection, key, now);
    if (route.range_id != 0 || !options_.look_up_leaders) return route;
    LookUp(collection, key, deadline);
    return leaders_.Find(collection, key, now);
  }

  void LookUp(const std::string& collection, const std::string& key, Clock::time_point deadline) {
    const Clock::time_point begun = Clock::now();
    Clock::time_point until = std::min(deadline, begun + kLookupPatience);
    if (options_.connect_time_max.count() != 0) {
      until = std::min(until, begun + options_.connect_time_max);
    }
    const auto channel = endpoints_.Connect("", until);
    if (channel == nullptr) return;
    const Clock::time_point connected = Clock::now();
    grpc::ClientContext context;
    const auto patience =
        std::min<Clock::duration>(kLookupPatience + (connected - begun), deadline - connected);
    context.set_deadline(std::chrono::system_clock::now() + patience);
    admin::v1::LookupRangeRequest request;
    request.set_collection(collection);
    request.set_key(key);
    admin::v1::LookupRangeResponse response;
    const grpc::Status status =
        admin::v1::DirectoryService::NewStub(channel)->LookupRange(&context, request, &response);
    if (status.ok()) leaders_.Learn(collection, response, Clock::now());
    // The node may hang: the call itself goes to another one.
    if (status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED) endpoints_.Advance();
  }

  const ClientOptions options_;
  Endpoints endpoints_;
  Session session_;
  std::atomic<uint64_t> seed_;
  LeaderCache leaders_;
};

Client::Client(const ClientOptions& options) : impl_(std::make_unique<Impl>(options)) {}
Client::~Client() = default;

absl::StatusOr<kv::v1::GetResponse> Client::Get(const kv::v1::GetRequest& request) {
  const absl::Status within = impl_->Check(request);
  if (!within.ok()) return within;
  kv::v1::GetResponse response;
  const absl::Status status = impl_->Call(Impl::Kind::kRead, request.collection(), request.key(),
                                          [&](Stub* stub, grpc::ClientContext* context) {
                                            return stub->Get(context, request, &response);
                                          });
  if (!status.ok()) return status;
  return response;
}

absl::StatusOr<kv::v1::SetResponse> Client::Set(kv::v1::SetRequest request) {
  const absl::Status within = impl_->Check(request);
  if (!within.ok()) return within;
  kv::v1::SetResponse response;
  *request.mutable_request_id() = impl_->session().Begin(1, NowMs());
  const absl::Status status =
      impl_->Call(Impl::Kind::kMutation, request.collection(), request.key(),
                  [&](Stub* stub, grpc::ClientContext* context) {
                    return stub->Set(context, request, &response);
                  });
  impl_->session().Done(request.request_id());
  if (!status.ok()) return status;
  return response;
}

absl::StatusOr<kv::v1::CasResponse> Client::Cas(kv::v1::CasRequest request) {
  const absl::Status within = impl_->Check(request);
  if (!within.ok()) return within;
  kv::v1::CasResponse response;
  *request.mutable_request_id() = impl_->session().Begin(1, NowMs());
  const absl::Status status =
      impl_->Call(Impl::Kind::kMutation, request.collection(), request.key(),
                  [&](Stub* stub, grpc::ClientContext* context) {
                    return stub->Cas(context, request, &response);
                  });
  impl_->session().Done(request.request_id());
  if (!status.ok()) return status;
  return response;
}

absl::StatusOr<kv::v1::DeleteResponse> Client::Delete(kv::v1::DeleteRequest request) {
  const absl::Status within = impl_->Check(request);
  if (!within.ok()) return within;
  kv::v1::DeleteResponse response;
  *request.mutable_request_id() = impl_->session().Begin(1, NowMs());
  const absl::Status status =
      impl_->Call(Impl::Kind::kMutation, request.collection(), request.key(),
                  [&](Stub* stub, grpc::ClientContext* context) {
                    return stub->Delete(context, request, &response);
                  });
  impl_->session().Done(request.request_id());
  if (!status.ok()) return status;
  return response;
}

absl::StatusOr<kv::v1::BatchResponse> Client::Batch(kv::v1::BatchRequest request) {
  type::v1::RequestId id;
  absl::StatusOr<kv::v1::BatchResponse> response = Batch(std::move(request), &id);
  impl_->session().Done(id);
  return response;
}

absl::StatusOr<kv::v1::BatchResponse> Client::Batch(kv::v1::BatchRequest request,
                                                    type::v1::RequestId* id) {
  const absl::Status within = impl_->Check(request);
  if (!within.ok()) return within;
  kv::v1::BatchResponse response;
  const auto operations = static_cast<uint64_t>(std::max(request.operations_size(), 1));
  const bool repeats = id->client_id() != 0;
  if (!repeats) *id = impl_->session().Begin(operations, NowMs());
  *request.mutable_request_id() = *id;
  // Whichever node gets it divides it over the ranges.
  absl::Status status = impl_->Call(Impl::Kind::kMutation, request.collection(), FirstKey(request),
                                    [&](Stub* stub, grpc::ClientContext* context) {
                                      return stub->Batch(context, request, &response);
                                    });
  if (repeats) {
    status = StatusOfRepeat(status);
    KeepRefusedWritesUnknown(request, &response);
  }
  if (!MayStillBeExecuted(status, response)) {
    impl_->session().Done(*id);
    id->Clear();
  }
  if (!status.ok()) return status;
  return response;
}

absl::Status StatusOf(const kv::v1::OperationError& error) {
  CallError call;
  call.code = static_cast<absl::StatusCode>(error.code());
  call.message = error.message();
  if (error.has_detail()) call.detail = error.detail();
  return ToAbslStatus(call);
}

absl::Status Client::Scan(kv::v1::ScanRequest request,
                          const std::function<bool(const kv::v1::KeyValue&)>& row) {
  const absl::Status within = impl_->Check(request);
  if (!within.ok()) return within;
  const uint64_t limit = request.limit();
  return impl_->Scan({std::move(request), row, limit});
}

}  // namespace rasputin::client
