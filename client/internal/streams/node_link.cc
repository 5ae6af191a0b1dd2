// See node_link.h.

#include "client/internal/streams/node_link.h"

#include <glog/logging.h>
#include <grpcpp/client_context.h>

#include <algorithm>
#include <limits>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/internal/channels.h"
#include "client/internal/cluster_header.h"
#include "client/internal/grpc_error.h"
#include "client/internal/request_stamp.h"
#include "client/internal/streams/channel_pool.h"

namespace rasputin::client {
namespace {

using kv::v1::PipelineRequest;
using kv::v1::PipelineResponse;
using kv::v1::PipelineResult;

constexpr size_t kMessageOperationsMax = 256;
constexpr size_t kMessageBytesMax = 256 << 10;  // A larger operation has a message of its own.
constexpr size_t kSingleCallsMax = 128;

// The node gets less time than the client waits, so that its reason for giving up still arrives.
uint32_t TimeoutMs(std::chrono::nanoseconds wait) {
  const auto timeout = std::chrono::duration_cast<std::chrono::milliseconds>(wait - wait / 8);
  return static_cast<uint32_t>(
      std::clamp<int64_t>(timeout.count(), 1, std::numeric_limits<uint32_t>::max()));
}

std::string PoolKeyOf(const Credentials& credentials, const std::string& address,
                      const ClientInterceptors& interceptors) {
  return absl::StrCat(address, " ", credentials.token, " ", credentials.folder.chain_pem, " ",
                      credentials.folder.authorities_pem, IdentityOf(interceptors));
}

std::shared_ptr<grpc::Channel> TakeChannel(const Credentials& credentials,
                                           const std::string& address,
                                           const ClientInterceptors& interceptors) {
  static auto* const kPool = new ChannelPool<grpc::Channel>;
  return kPool->Take(PoolKeyOf(credentials, address, interceptors),
                     std::chrono::steady_clock::now(),
                     [&] { return NewChannelWith(credentials, address, interceptors); });
}

std::shared_ptr<LearnedChannel> TakeLearnedChannel(const Credentials& credentials,
                                                   const std::string& address,
                                                   const Referral& referral,
                                                   const ClientInterceptors& interceptors) {
  static auto* const kPool = new ChannelPool<LearnedChannel>;
  return kPool->Take(
      absl::StrCat(referral.cluster_id, " ", PoolKeyOf(credentials, address, interceptors)),
      std::chrono::steady_clock::now(), [&] {
        return std::make_shared<LearnedChannel>(credentials, address, referral, interceptors);
      });
}

}  // namespace

struct NodeLink::Tag {
  enum Kind { kWritten, kRead, kStreamEnded, kCallEnded };
  NodeLink* link;
  Kind kind;
};

struct NodeLink::Stream {
  explicit Stream(NodeLink* link)
      : written_tag{link, Tag::kWritten},
        read_tag{link, Tag::kRead},
        ended_tag{link, Tag::kStreamEnded} {}

  Tag written_tag;
  Tag read_tag;
  Tag ended_tag;
  grpc::ClientContext context;
  std::unique_ptr<grpc::ClientAsyncReaderWriter<PipelineRequest, PipelineResponse>> call;
  PipelineResponse response;
  grpc::Status status;
  std::optional<Clock::time_point> writing_since;
  std::optional<Clock::time_point> last_heard;
  bool closing = false;  // The stream takes no more messages.
  bool ended = false;
};

// The completion queue owns a call until it ends.
struct NodeLink::SingleCall : Tag {
  explicit SingleCall(NodeLink* owner) : Tag{owner, kCallEnded} {}

  OperationPtr operation;
  grpc::ClientContext context;
  PipelineResult result;
  grpc::Status status;
};

NodeLink::NodeLink(const std::string& address, CredentialsPtr credentials, const Shared& shared,
                   const Referral* referral)
    : address_(address),
      credentials_(std::move(credentials)),
      shared_(shared),
      learned_(referral == nullptr
                   ? nullptr
                   : TakeLearnedChannel(*credentials_, address, *referral, shared.interceptors)),
      channel_(learned_ != nullptr ? learned_->channel()
                                   : TakeChannel(*credentials_, address, shared.interceptors)),
      stub_(channel_) {}

NodeLink::~NodeLink() { CHECK(stream_ == nullptr && single_calls_.empty()); }

bool NodeLink::IsReady(Clock::time_point now) {
  if (stream_ != nullptr) return !stream_->closing;
  if (std::exchange(connected_as_of_, now) != now) {
    connected_ = learned_ != nullptr
                     ? learned_->IsReady()
                     : channel_->GetState(/*try_to_connect=*/true) == GRPC_CHANNEL_READY;
  }
  return connected_;
}

bool NodeLink::IsFailing() const {
  return channel_->GetState(/*try_to_connect=*/false) == GRPC_CHANNEL_TRANSIENT_FAILURE;
}

void NodeLink::Enqueue(OperationPtr operation) { queued_.push_back(std::move(operation)); }

OperationPtr NodeLink::Dequeue() {
  OperationPtr operation = std::move(queued_.front());
  queued_.pop_front();
  return operation;
}

void NodeLink::ReturnQueue() {
  while (!queued_.empty()) shared_.listener->OnNotSent(Dequeue());
}

void NodeLink::Send(Clock::time_point now) {
  while (!queued_.empty()) {
    if (now >= queued_.front()->send_by || !IsReady(now)) {
      shared_.listener->OnNotSent(Dequeue());
    } else if (queued_.front()->travels_alone) {
      if (single_calls_.size() == kSingleCallsMax) return;
      Call(Dequeue(), now);
    } else {
      if (stream_ != nullptr && stream_->writing_since.has_value()) return;
      Write(TakeBatch(now), now);
    }
  }
}

NodeLink::Clock::time_point NodeLink::AttemptEnd(const PendingOperation& operation,
                                                 Clock::time_point now) const {
  if (shared_.attempt_time_max.count() == 0) return operation.deadline;
  return std::min(operation.deadline, now + shared_.attempt_time_max);
}

std::vector<OperationPtr> NodeLink::TakeBatch(Clock::time_point now) {
  std::vector<OperationPtr> batch;
  batch.reserve(std::min(queued_.size(), kMessageOperationsMax));
  batch.push_back(Dequeue());
  size_t bytes = batch.front()->size_bytes;
  const Clock::time_point end = AttemptEnd(*batch.front(), now);
  while (!queued_.empty() && batch.size() < kMessageOperationsMax) {
    const PendingOperation& next = *queued_.front();
    bytes += next.size_bytes;
    if (bytes > kMessageBytesMax || next.travels_alone || now >= next.send_by) break;
    // A message has one timeout, so its operations must have about the same time left.
    if (std::chrono::abs(AttemptEnd(next, now) - end) > (end - now) / 8) break;
    batch.push_back(Dequeue());
  }
  // The node combines the writes to a range best if their sequences are consecutive.
  const auto before = [](const OperationPtr& a, const OperationPtr& b) {
    return std::make_pair(a->range_id, a->message.operation_case()) <
           std::make_pair(b->range_id, b->message.operation_case());
  };
  if (!std::is_sorted(batch.begin(), batch.end(), before)) {
    std::stable_sort(batch.begin(), batch.end(), before);
  }
  return batch;
}

// The new writes of a message share the client id and the time, so that the node can combine them.
void NodeLink::IssueRequestIds(const std::vector<OperationPtr>& batch) {
  const auto writes = std::count_if(batch.begin(), batch.end(),
                                    [](const OperationPtr& one) { return one->NeedsRequestId(); });
  if (writes == 0) return;
  const size_t session = shared_.sessions->WithRoomFor(static_cast<size_t>(writes));
  const uint64_t now_ms = NowMs();
  for (const OperationPtr& operation : batch) {
    if (!operation->NeedsRequestId()) continue;
    operation->session = session;
    shared_.sessions->Begin(session, now_ms, operation->MutableRequestId());
  }
}

void NodeLink::Write(std::vector<OperationPtr> batch, Clock::time_point now) {
  IssueRequestIds(batch);
  // The request only borrows the operations. gRPC has encoded it when its Write returns.
  PipelineRequest request;
  Clock::time_point first_end = Clock::time_point::max();
  for (OperationPtr& operation : batch) {
    const Clock::time_point end = AttemptEnd(*operation, now);
    first_end = std::min(first_end, end);
    operation->message.set_id(next_id_);
    request.mutable_operations()->UnsafeArenaAddAllocated(&operation->message);
    attempts_.emplace(next_id_++, Attempt{std::move(operation), now, end});
  }
  request.set_timeout_ms(TimeoutMs(first_end - now));
  first_end_ = std::min(first_end_, first_end);

  const bool opens = stream_ == nullptr;
  if (opens) {
    stream_ = std::make_unique<Stream>(this);
    if (learned_ == nullptr) BindToCluster(shared_.cluster_id, &stream_->context);
    // The headers leave with the first message, and the start of the call has no event.
    stream_->context.set_initial_metadata_corked(true);
    stream_->call = stub_.AsyncPipeline(&stream_->context, shared_.queue, nullptr);
  }
  stream_->writing_since = now;
  stream_->call->Write(request, &stream_->written_tag);
  if (opens) stream_->call->Read(&stream_->response, &stream_->read_tag);
  request.mutable_operations()->UnsafeArenaExtractSubrange(0, request.operations_size(), nullptr);
}

void NodeLink::Call(OperationPtr operation, Clock::time_point now) {
  if (operation->NeedsRequestId()) {
    operation->session = shared_.sessions->WithRoomFor(1);
    shared_.sessions->Begin(*operation->session, NowMs(), operation->MutableRequestId());
  }
  auto* const call = new SingleCall(this);
  single_calls_.insert(call);
  Tag* const tag = call;
  call->context.set_deadline(std::chrono::system_clock::now() +
                             (AttemptEnd(*operation, now) - now));
  if (learned_ == nullptr) BindToCluster(shared_.cluster_id, &call->context);
  call->operation = std::move(operation);
  const kv::v1::PipelineOperation& message = call->operation->message;
  if (message.has_get()) {
    stub_.AsyncGet(&call->context, message.get(), shared_.queue)
        ->Finish(call->result.mutable_get(), &call->status, tag);
  } else if (message.has_set()) {
    stub_.AsyncSet(&call->context, message.set(), shared_.queue)
        ->Finish(call->result.mutable_set(), &call->status, tag);
  } else if (message.has_cas()) {
    stub_.AsyncCas(&call->context, message.cas(), shared_.queue)
        ->Finish(call->result.mutable_cas(), &call->status, tag);
  } else {
    stub_.AsyncDelete(&call->context, message.delete_(), shared_.queue)
        ->Finish(call->result.mutable_delete_(), &call->status, tag);
  }
}

void NodeLink::OnEvent(void* tag, bool ok, Clock::time_point now) {
  Tag* const event = static_cast<Tag*>(tag);
  NodeLink* const link = event->link;
  std::unique_ptr<Stream>& stream = link->stream_;
  switch (event->kind) {
    case Tag::kCallEnded:
      return link->OnCallEnded(std::unique_ptr<SingleCall>(static_cast<SingleCall*>(event)));
    case Tag::kRead:
      return link->OnRead(ok, now);
    case Tag::kWritten:
      stream->writing_since.reset();
      if (!ok) stream->closing = true;  // The read will fail too, and asks for the reason.
      break;
    case Tag::kStreamEnded:
      link->OnStreamEnded();
      break;
  }
  if (stream->ended && !stream->writing_since.has_value()) stream.reset();
}

void NodeLink::OnRead(bool ok, Clock::time_point now) {
  if (!ok) {
    stream_->closing = true;
    return stream_->call->Finish(&stream_->status, &stream_->ended_tag);
  }
  stream_->last_heard = now;
  for (PipelineResult& result : *stream_->response.mutable_results()) {
    auto attempt = attempts_.extract(result.id());
    if (!attempt.empty()) Deliver(std::move(attempt.mapped().operation), &result);
  }
  stream_->call->Read(&stream_->response, &stream_->read_tag);
}

void NodeLink::Deliver(OperationPtr operation, PipelineResult* result) {
  if (operation->IsAnsweredBy(*result)) {
    return shared_.listener->OnResponse(*this, std::move(operation), result);
  }
  CallError error;
  if (result->error().code() == 0) {
    error.message = absl::StrCat(address_, " sent a result of another kind; check its version");
  } else {
    error.code = static_cast<absl::StatusCode>(result->error().code());
    error.message = result->error().message();
    if (result->error().has_detail()) error.detail = result->error().detail();
  }
  shared_.listener->OnError(*this, std::move(operation), error);
}

void NodeLink::OnStreamEnded() {
  stream_->ended = true;
  const grpc::StatusCode code = stream_->status.error_code();
  std::vector<Attempt> unanswered = TakeAttempts(Clock::time_point::max());
  // A node that does not admit the caller first answers all it took (docs/reference/grpc.md).
  const CallError error = stream_->status.ok() ? CallError() : ErrorOf(stream_->status);
  const bool unheard = !stream_->last_heard.has_value();
  if ((code == grpc::StatusCode::UNAUTHENTICATED && (error.detail.has_value() || unheard)) ||
      (code == grpc::StatusCode::UNIMPLEMENTED && unheard)) {
    for (Attempt& attempt : unanswered) {
      shared_.listener->OnError(*this, std::move(attempt.operation), error);
    }
    return;
  }
  // So has one that takes a right away. That right need not concern the other operations.
  if (code == grpc::StatusCode::PERMISSION_DENIED && error.detail.has_value()) {
    for (Attempt& attempt : unanswered) {
      attempt.operation->travels_alone = true;
      shared_.listener->OnNotSent(std::move(attempt.operation));
    }
    return;
  }
  // Any other refusal concerns one message, and the others may have been executed. So it counts as
  // a break. Single calls then find out whom it concerns, and spare the next stream.
  const bool refused = code != grpc::StatusCode::UNAVAILABLE && code != grpc::StatusCode::CANCELLED;
  const CallError broken{absl::StatusCode::kUnavailable, stream_->status.error_message(), {}};
  for (Attempt& attempt : unanswered) {
    attempt.operation->travels_alone = refused;
    shared_.listener->OnError(*this, std::move(attempt.operation), broken);
  }
}

void NodeLink::OnCallEnded(std::unique_ptr<SingleCall> call) {
  single_calls_.erase(call.get());
  if (call->status.ok()) return Deliver(std::move(call->operation), &call->result);
  const CallError error = ErrorOf(call->status);
  shared_.listener->OnError(*this, std::move(call->operation), error);
  if (!error.detail.has_value()) ReturnQueue();  // The node may hang.
}

std::vector<NodeLink::Attempt> NodeLink::TakeAttempts(Clock::time_point time) {
  if (time < first_end_) return {};
  first_end_ = Clock::time_point::max();
  std::vector<uint64_t> ids;
  for (const auto& [id, attempt] : attempts_) {
    if (attempt.ends <= time) {
      ids.push_back(id);
    } else {
      first_end_ = std::min(first_end_, attempt.ends);
    }
  }
  std::sort(ids.begin(), ids.end());
  std::vector<Attempt> taken;
  for (const uint64_t id : ids) taken.push_back(std::move(attempts_.extract(id).mapped()));
  return taken;
}

void NodeLink::Expire(Clock::time_point now) {
  for (OperationPtr& operation : queued_) {
    if (now >= operation->send_by) shared_.listener->OnNotSent(std::move(operation));
  }
  queued_.erase(std::remove(queued_.begin(), queued_.end(), nullptr), queued_.end());

  std::vector<Attempt> overdue = TakeAttempts(now);
  if (overdue.empty()) return;
  // A node that has sent nothing, or read nothing, for a whole attempt loses all its operations.
  if (stream_->last_heard < overdue.back().sent || stream_->writing_since == overdue.back().sent) {
    Close();
    for (Attempt& other : TakeAttempts(Clock::time_point::max())) {
      overdue.push_back(std::move(other));
    }
  }
  const CallError late{
      absl::StatusCode::kDeadlineExceeded, absl::StrCat(address_, " did not answer in time"), {}};
  for (Attempt& attempt : overdue) {
    shared_.listener->OnError(*this, std::move(attempt.operation), late);
  }
}

void NodeLink::Cancel() {
  Close();
  for (SingleCall* call : single_calls_) call->context.TryCancel();
  for (Attempt& attempt : TakeAttempts(Clock::time_point::max())) {
    shared_.listener->OnNotSent(std::move(attempt.operation));
  }
  ReturnQueue();
}

bool NodeLink::Close() {
  if (stream_ == nullptr) return true;
  stream_->closing = true;
  stream_->context.TryCancel();
  return false;
}

}  // namespace rasputin::client
