// See client.h.

#include "client/client.h"

#include <grpcpp/client_context.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <tuple>
#include <utility>

#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "api/route/prefix.h"
#include "client/internal/attempts.h"
#include "client/internal/batch_results.h"
#include "client/internal/caller.h"
#include "client/internal/change_calls.h"
#include "client/internal/lasting_stream.h"
#include "client/internal/position_watch.h"
#include "client/internal/repeat_status.h"
#include "client/internal/request_stamp.h"
#include "client/internal/scan_stream.h"
#include "client/internal/session.h"
#include "client/status.h"
#include "rasputin/change/v1/change.grpc.pb.h"
#include "rasputin/kv/v1/kv.grpc.pb.h"
#include "rasputin/lease/v1/lease.grpc.pb.h"
#include "rasputin/lock/v1/lock.grpc.pb.h"
#include "rasputin/txn/v1/txn.grpc.pb.h"

namespace rasputin::client {
namespace {

using Clock = std::chrono::steady_clock;
using Stub = kv::v1::KvService::Stub;
using TxnStub = txn::v1::TxnService::Stub;
using ChangeStub = change::v1::ChangeService::Stub;
using LeaseStub = lease::v1::LeaseService::Stub;
using LockStub = lock::v1::LockService::Stub;

// The answer of a far node may miss a wait for a lock that is shorter than this [L-13].
constexpr auto kFarLockTime = std::chrono::seconds(1);
// A shorter watch might end before a node can answer.
constexpr auto kWatchWaitMin = std::chrono::milliseconds(200);
// If it has ended so all the same, the node may be far, and gets this long [L-13].
constexpr auto kFarWatchWait = std::chrono::seconds(2);
// A node holds a wait for a turn this long.
constexpr auto kTurnWaitTime = std::chrono::seconds(2);

void NarrowToPrefix(const std::string& prefix, std::string* start, std::string* end) {
  if (*start < prefix) *start = prefix;
  const std::string behind = api::EndOfPrefix(prefix);
  if (end->empty() || (!behind.empty() && behind < *end)) *end = behind;
}

// A call that goes on must move a bound, which no prefix may accompany.
template <typename Span>
void ReplacePrefixByBounds(Span* span) {
  if (span->prefix().empty()) return;
  NarrowToPrefix(span->prefix(), span->mutable_start(), span->mutable_end());
  span->clear_prefix();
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
bool MayStillBeExecuted(const absl::StatusOr<kv::v1::BatchResponse>& response) {
  if (!response.ok()) return MayStillBeExecuted(response.status());
  const auto& results = response->results();
  return std::any_of(results.begin(), results.end(), [](const auto& result) {
    return result.has_error() && MayStillBeExecuted(StatusOf(result.error()));
  });
}

template <typename Request>
bool ReadsThePast(const Request& request) {
  return request.at() != 0 || request.staleness_max_ms() != 0;
}

const std::string& KeyOf(const txn::v1::Operation& operation) {
  if (operation.has_get()) return operation.get().key();
  if (operation.has_add()) return operation.add().key();
  return operation.has_set() ? operation.set().key() : operation.delete_().key();
}

CallPlan PlanOfMutation() {
  CallPlan plan;
  plan.mutation = true;
  return plan;
}

absl::Status AfterPartialDeletion(const absl::Status& error) {
  absl::Status longer(error.code(), absl::StrCat("some keys may be gone already, and the deletion "
                                                 "may be repeated; its last step failed: ",
                                                 error.message()));
  error.ForEachPayload(
      [&longer](absl::string_view url, const absl::Cord& value) { longer.SetPayload(url, value); });
  return longer;
}

// Aims at the leader of the primary [T-11] or of the pivot [T-96]. A collection whose id is unknown
// comes first, so that it is looked up for the next time.
CallPlan PlanOfCommit(const txn::v1::CommitRequest& request, const Caller& caller) {
  CallPlan plan;
  std::tuple<bool, uint64_t, absl::string_view> lowest;
  const auto consider = [&](const std::string& collection, const std::string& key, bool writes) {
    const decltype(lowest) rank{!writes, caller.CollectionId(collection), key};
    if (plan.key != nullptr && rank >= lowest) return;
    lowest = rank;
    plan.collection = &collection;
    plan.key = &key;
    plan.mutation = writes;
  };
  const bool has_pivot = request.within_run() && !request.operations().empty();
  for (const auto& one : request.comparisons()) {
    if (!one.has_unchanged() && !has_pivot) consider(one.collection(), one.key(), false);
  }
  for (const auto* branch : {&request.operations(), &request.otherwise()}) {
    for (const auto& one : *branch) consider(one.collection(), KeyOf(one), !one.has_get());
  }
  plan.mutation |= !request.positions().empty() || !request.appends().empty();
  // An idempotency key alone is a question. With anything else, a success uses it up.
  plan.mutation |= !request.idempotency_key().empty() && plan.key != nullptr;
  // Others wait for the commit that has a turn.
  plan.queues = plan.mutation && request.turn().empty();
  return plan;
}

}  // namespace

class Client::Impl {
 public:
  template <typename AnyStub, typename Request, typename Response>
  using Method = grpc::Status (AnyStub::*)(grpc::ClientContext*, const Request&, Response*);

  explicit Impl(const ClientOptions& options)
      : caller_(options), session_(std::make_shared<Session>(RandomId)) {}
  Impl(const Impl& other, const CallOptions& options)
      : caller_(other.caller_.With(options)), session_(other.session_) {}

  template <typename AnyStub, typename Request, typename Response>
  absl::StatusOr<Response> Call(const CallPlan& plan, Method<AnyStub, Request, Response> method,
                                const Request& request) {
    Response response;
    const absl::Status status = caller_.Exchange(
        plan, request, [&](const Caller::Channel& channel, grpc::ClientContext* context) {
          return (AnyStub(channel).*method)(context, request, &response);
        });
    if (!status.ok()) return status;
    return response;
  }

  // Writes one key under a new request id.
  template <typename Request, typename Response>
  absl::StatusOr<Response> Write(Method<Stub, Request, Response> method, Request* request) {
    if (const absl::Status within = Check(*request); !within.ok()) return within;
    return CallWithId({&request->collection(), &request->key(), /*mutation=*/true}, method,
                      request);
  }

  template <typename AnyStub, typename Request, typename Response>
  absl::StatusOr<Response> CallWithId(const CallPlan& plan,
                                      Method<AnyStub, Request, Response> method, Request* request) {
    *request->mutable_request_id() = session_->Begin(1, NowMs());
    absl::StatusOr<Response> response = Call(plan, method, *request);
    session_->Done(request->request_id());
    return response;
  }

  template <typename Request>
  absl::Status Check(const Request& request) const {
    return CheckLimits(SizesOf(request), options().limits);
  }

  const ClientOptions& options() const { return caller_.options(); }
  const Caller& caller() const { return caller_; }
  Session& session() { return *session_; }

 private:
  const Caller caller_;
  const std::shared_ptr<Session> session_;
};

Client::Client(const ClientOptions& options) : impl_(std::make_unique<Impl>(options)) {}
Client::Client(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Client::Client(Client&& other) noexcept = default;
Client::~Client() = default;

Client Client::With(const CallOptions& options) const {
  return Client(std::make_unique<Impl>(*impl_, options));
}

const ClientOptions& Client::options() const { return impl_->options(); }
const Cancellation* Client::cancellation() const { return impl_->caller().cancellation(); }

absl::StatusOr<kv::v1::GetResponse> Client::Get(const kv::v1::GetRequest& request) {
  const absl::Status within = impl_->Check(request);
  if (!within.ok()) return within;
  CallPlan plan{&request.collection(), &request.key()};
  plan.follower = ReadsThePast(request);
  plan.stale = request.staleness_max_ms() != 0;
  return impl_->Call(plan, &Stub::Get, request);
}

absl::StatusOr<kv::v1::SetResponse> Client::Set(kv::v1::SetRequest request) {
  return impl_->Write(&Stub::Set, &request);
}

absl::StatusOr<kv::v1::CasResponse> Client::Cas(kv::v1::CasRequest request) {
  return impl_->Write(&Stub::Cas, &request);
}

absl::StatusOr<kv::v1::DeleteResponse> Client::Delete(kv::v1::DeleteRequest request) {
  return impl_->Write(&Stub::Delete, &request);
}

absl::StatusOr<int64_t> Client::Add(std::string key, int64_t amount,
                                    const std::string& collection) {
  kv::v1::AddOperation add;
  add.set_key(std::move(key));
  add.set_amount(amount);
  const absl::StatusOr<kv::v1::AddResponse> response = Add(std::move(add), collection);
  if (!response.ok()) return response.status();
  return response->sum();
}

absl::StatusOr<kv::v1::AddResponse> Client::Add(kv::v1::AddOperation add,
                                                const std::string& collection) {
  return Add(std::move(add), collection, "");
}

absl::StatusOr<kv::v1::AddResponse> Client::Add(kv::v1::AddOperation add,
                                                const std::string& collection,
                                                const std::string& idempotency_key) {
  txn::v1::CommitRequest request;
  request.set_idempotency_key(idempotency_key);
  txn::v1::Operation* const operation = request.add_operations();
  operation->set_collection(collection);
  operation->mutable_add()->Swap(&add);
  const absl::StatusOr<txn::v1::CommitResponse> response = Commit(std::move(request));
  if (!response.ok()) return response.status();
  if (response->results_size() == 1 && response->results(0).has_add())
    return response->results(0).add();
  return OutcomeUnknownError("the node has answered an add without its sum; read the key");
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
  const auto operations = static_cast<uint64_t>(std::max(request.operations_size(), 1));
  const bool repeats = id->client_id() != 0;
  if (!repeats) *id = impl_->session().Begin(operations, NowMs());
  *request.mutable_request_id() = *id;
  BatchResults results(&request, repeats);
  // Whichever node gets it divides it over the ranges.
  CallPlan plan{&request.collection(), &FirstKey(request), results.writes()};
  plan.divisible = true;
  const absl::Status status = impl_->caller().Exchange(
      plan, request, [&](const Caller::Channel& channel, grpc::ClientContext* context) {
        kv::v1::BatchResponse answer;
        const grpc::Status sent = Stub(channel).Batch(context, request, &answer);
        return results.OnAttempt(sent, std::move(answer));
      });
  absl::StatusOr<kv::v1::BatchResponse> response = std::move(results).Conclude(status);
  if (!MayStillBeExecuted(response)) {
    impl_->session().Done(*id);
    id->Clear();
  }
  return response;
}

absl::Status StatusOf(const kv::v1::OperationError& error) {
  return ToAbslStatus(ErrorOfOperation(error));
}

std::unique_ptr<Reader<kv::v1::ScanResponse>> Client::OpenScan(kv::v1::ScanRequest request) {
  ReplacePrefixByBounds(&request);
  return OpenScanStream(impl_->caller(), std::move(request), options().ends_at);
}

absl::Status Client::Scan(kv::v1::ScanRequest request,
                          const std::function<bool(const kv::v1::KeyValue&)>& row) {
  uint64_t read_version = 0;
  return Scan(std::move(request), row, &read_version);
}

absl::Status Client::Scan(kv::v1::ScanRequest request,
                          const std::function<bool(const kv::v1::KeyValue&)>& row,
                          uint64_t* read_version) {
  *read_version = 0;
  return OpenScan(std::move(request))->ForEach([&](const kv::v1::ScanResponse& page) {
    *read_version = page.read_version();
    return std::all_of(page.rows().begin(), page.rows().end(), std::cref(row));
  });
}

absl::StatusOr<uint64_t> Client::Count(kv::v1::ScanRequest request) {
  if (request.limit() == 0) {
    request.set_count_only(true);
    request.clear_reverse();
  } else {
    request.set_keys_only(true);
  }
  uint64_t count = 0;
  const auto add = [&count](const kv::v1::ScanResponse& page) {
    count += page.count() + static_cast<uint64_t>(page.rows_size());
    return true;
  };
  if (absl::Status read = OpenScan(std::move(request))->ForEach(add); !read.ok()) return read;
  return count;
}

absl::StatusOr<uint64_t> Client::DeleteInterval(
    const txn::v1::Interval& interval, const std::function<void(uint64_t deleted)>& progress) {
  if (interval.start().empty() && interval.end().empty() && interval.prefix().empty()) {
    return InvalidRequestError(
        "this would delete all keys; give a prefix, a start or an end, or drop the collection");
  }
  kv::v1::DeleteIntervalRequest request;
  request.set_collection(interval.collection());
  request.set_start(interval.start());
  request.set_end(interval.end());
  request.set_prefix(interval.prefix());
  ReplacePrefixByBounds(&request);
  // The first call only fixes a version.
  auto step = impl_->CallWithId(PlanOfSnapshot(options()), &Stub::DeleteInterval, &request);
  if (!step.ok()) return AsNotExecuted(step.status());
  uint64_t count = 0;
  while (!step->continuation().empty()) {
    request.set_continuation(step->continuation());
    step = impl_->CallWithId(PlanOfMutation(), &Stub::DeleteInterval, &request);
    if (!step.ok()) return AfterPartialDeletion(step.status());
    count += step->deleted();
    if (progress != nullptr) progress(count);
  }
  return count;
}

absl::StatusOr<txn::v1::CommitResponse> Client::Commit(txn::v1::CommitRequest request) {
  type::v1::RequestId id;
  absl::StatusOr<txn::v1::CommitResponse> response = Commit(std::move(request), &id);
  impl_->session().Done(id);
  return response;
}

absl::StatusOr<txn::v1::CommitResponse> Client::Commit(txn::v1::CommitRequest request,
                                                       type::v1::RequestId* id) {
  for (const auto& position : request.positions()) PositionWatch::NoteGiven(position);
  if (const absl::Status within = impl_->Check(request); !within.ok()) return within;
  request.clear_request_id();
  auto& appends = *request.mutable_appends();
  const auto is_empty = [](const txn::v1::LogAppend& append) { return append.records().empty(); };
  appends.erase(std::remove_if(appends.begin(), appends.end(), is_empty), appends.end());
  const CallPlan plan = PlanOfCommit(request, impl_->caller());
  if (!plan.mutation) return impl_->Call(plan, &TxnStub::Commit, request);
  const bool repeats = id->client_id() != 0;
  if (!repeats) *id = impl_->session().Begin(1, NowMs());
  *request.mutable_request_id() = *id;
  absl::StatusOr<txn::v1::CommitResponse> response = impl_->Call(plan, &TxnStub::Commit, request);
  if (response.ok() && response->success() && !response->repeated()) {
    for (const auto& position : request.positions()) PositionWatch::NoteCommitted(position);
  }
  if (repeats && !response.ok()) response = StatusOfRepeat(response.status());
  if (!MayStillBeExecuted(response.status())) {
    impl_->session().Done(*id);
    id->Clear();
  }
  return response;
}

absl::StatusOr<txn::v1::AwaitTurnResponse> Client::AwaitTurn(
    const txn::v1::AwaitTurnRequest& request, const WaitOptions& wait) {
  txn::v1::AwaitTurnResponse response;
  const auto attempt = [&](const Caller::Channel& channel, grpc::ClientContext* context) {
    const bool is_short = wait.until - Clock::now() < kTurnWaitTime;
    grpc::Status status = TxnStub(channel).AwaitTurn(context, request, &response);
    // The wait has ended, and the node is not to blame.
    return is_short && status.error_code() == grpc::DEADLINE_EXCEEDED ? grpc::Status::OK : status;
  };
  CallPlan plan = PlanOfWaiting(options(), wait);
  plan.time_added = kTurnWaitTime;
  if (absl::Status status = impl_->caller().Call(plan, attempt); !status.ok()) return status;
  return response;
}

absl::StatusOr<txn::v1::SnapshotResponse> Client::Snapshot(
    const txn::v1::SnapshotRequest& request) {
  txn::v1::SnapshotRequest bounded = request;
  for (txn::v1::Interval& one : *bounded.mutable_intervals()) ReplacePrefixByBounds(&one);
  return impl_->Call(PlanOfSnapshot(options()), &TxnStub::Snapshot, bounded);
}

absl::Status Client::Subscribe(
    change::v1::SubscribeRequest request,
    const std::function<bool(const change::v1::SubscribeResponse&)>& take,
    const WaitOptions& wait) {
  if (!request.name().empty()) {
    return InvalidRequestError(
        "a named subscriber must acknowledge its batches; use OpenSubscription for that");
  }
  ReplacePrefixByBounds(&request);
  return OpenChanges(impl_->caller(), std::move(request), wait)->ForEach(take);
}

std::unique_ptr<Subscription> Client::OpenSubscription(change::v1::SubscribeRequest request,
                                                       const WaitOptions& wait) {
  ReplacePrefixByBounds(&request);
  const bool from_now = request.after() == 0 && request.position().empty();
  auto changes = OpenChanges(impl_->caller(), std::move(request), wait);
  if (from_now) changes->Begin().IgnoreError();  // The reader keeps it.
  return changes;
}

absl::StatusOr<change::v1::Subscriber> Client::CreateSubscriber(
    change::v1::CreateSubscriberRequest request) {
  if (absl::Status valid = CheckPositionText(request.position()); !valid.ok()) return valid;
  ReplacePrefixByBounds(&request);
  const auto response =
      impl_->CallWithId(PlanOfMutation(), &ChangeStub::CreateSubscriber, &request);
  if (!response.ok()) return response.status();
  return response->subscriber();
}

absl::StatusOr<change::v1::ListSubscribersResponse> Client::ListSubscribers(
    const std::string& collection) {
  change::v1::ListSubscribersRequest request;
  request.set_collection(collection);
  return impl_->Call(CallPlan(), &ChangeStub::ListSubscribers, request);
}

absl::StatusOr<bool> Client::RemoveSubscriber(change::v1::RemoveSubscriberRequest request) {
  const auto response =
      impl_->CallWithId(PlanOfMutation(), &ChangeStub::RemoveSubscriber, &request);
  if (!response.ok()) return response.status();
  return response->found();
}

absl::StatusOr<change::v1::WatchResponse> Client::Watch(change::v1::WatchRequest request,
                                                        const WaitOptions& wait) {
  if (!request.prefix().empty()) {
    NarrowToPrefix(request.prefix(), request.mutable_key(), request.mutable_end());
    request.set_to_end(request.end().empty());
    request.clear_prefix();
  }
  const bool is_short = wait.until < Clock::now() + kFarWatchWait;
  const Clock::time_point until = std::max(wait.until, Clock::now() + kWatchWaitMin);
  auto answer = RunWatch(impl_->caller(), request, {wait.cancellation, until});
  const absl::Status& status = answer.status();
  if (!is_short || !(absl::IsDeadlineExceeded(status) || absl::IsUnavailable(status)))
    return answer;
  // "From now on" must not begin again, which could hide a change.
  request.set_after(std::max<uint64_t>(request.after(), 1));
  return RunWatch(impl_->caller(), request, {wait.cancellation, Clock::now() + kFarWatchWait});
}

absl::StatusOr<uint64_t> Client::GrantLease(std::chrono::milliseconds ttl) {
  lease::v1::GrantRequest request;
  request.set_ttl_ms(static_cast<uint64_t>(std::max<int64_t>(ttl.count(), 0)));
  // A lease whose answer is lost has no keys and ends by itself, so repeating does no harm.
  const auto response = impl_->Call(CallPlan(), &LeaseStub::Grant, request);
  if (!response.ok()) return response.status();
  return response->lease_id();
}

absl::StatusOr<std::chrono::milliseconds> Client::KeepLeaseAlive(uint64_t lease_id,
                                                                 const WaitOptions& wait) {
  lease::v1::KeepAliveRequest request;
  request.set_lease_id(lease_id);
  CallPlan plan;
  plan.wait = wait;
  // A silent node must not use up the rest of a short lease.
  plan.attempt_time_max =
      std::min<Clock::duration>(options().deadline, wait.until - Clock::now()) / 3;
  const auto response = impl_->Call(plan, &LeaseStub::KeepAlive, request);
  if (!response.ok()) return response.status();
  return std::chrono::milliseconds(response->ttl_ms());
}

absl::Status Client::RevokeLease(uint64_t lease_id) {
  lease::v1::RevokeRequest request;
  request.set_lease_id(lease_id);
  return impl_->Call(PlanOfMutation(), &LeaseStub::Revoke, request).status();
}

absl::StatusOr<lease::v1::GetResponse> Client::GetLease(uint64_t lease_id,
                                                        const std::string& page_token) {
  lease::v1::GetRequest request;
  request.set_page_token(page_token);
  request.set_lease_id(lease_id);
  return impl_->Call(CallPlan(), &LeaseStub::Get, request);
}

absl::StatusOr<lease::v1::ListResponse> Client::ListLeases(const lease::v1::ListRequest& request) {
  return impl_->Call(CallPlan(), &LeaseStub::List, request);
}

absl::StatusOr<lock::v1::AcquireResponse> Client::AcquireLock(
    const lock::v1::AcquireRequest& request, const WaitOptions& wait) {
  lock::v1::AcquireResponse response;
  const auto attempt = [&](const Caller::Channel& channel, grpc::ClientContext* context) {
    const bool is_short = !request.no_wait() && wait.until - Clock::now() < kFarLockTime;
    grpc::Status status = LockStub(channel).Acquire(context, request, &response);
    // The wait has ended, and the node is not to blame.
    if (is_short && status.error_code() == grpc::DEADLINE_EXCEEDED) return grpc::Status::OK;
    return status;
  };
  const absl::Status status = impl_->caller().Call(PlanOfWaiting(options(), wait), attempt);
  if (!status.ok()) return status;
  return response;
}

absl::Status Client::ReleaseLock(const lock::v1::ReleaseRequest& request) {
  return impl_->Call(PlanOfMutation(), &LockStub::Release, request).status();
}

}  // namespace rasputin::client
