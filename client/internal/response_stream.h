// One stream of responses from one node.
//
// It uses a completion queue, because a blocking read has no time limit. The request leaves when
// the object is made. Not thread-safe.

#ifndef RASPUTIN_CLIENT_INTERNAL_RESPONSE_STREAM_H_
#define RASPUTIN_CLIENT_INTERNAL_RESPONSE_STREAM_H_

#include <grpcpp/client_context.h>
#include <grpcpp/completion_queue.h>
#include <grpcpp/impl/codegen/proto_utils.h>
#include <grpcpp/impl/rpc_method.h>
#include <grpcpp/support/async_stream.h>

#include <chrono>
#include <cstdint>
#include <memory>
#include <utility>

#include "client/cancellation.h"
#include "client/internal/caller.h"
#include "client/internal/cluster_header.h"

namespace rasputin::client {

template <typename Response>
class ResponseStream {
 public:
  using Deadline = std::chrono::system_clock::time_point;

  ResponseStream(const Caller::Channel& channel, const char* path,
                 const google::protobuf::MessageLite& request, const Cancellation* cancellation,
                 uint64_t cluster_id, Deadline deadline = Deadline::max())
      : channel_(channel), hook_(cancellation, [this] { context_.TryCancel(); }) {
    context_.set_deadline(deadline);
    BindToCluster(cluster_id, &context_);
    reader_.reset(grpc::internal::ClientAsyncReaderFactory<Response>::Create(
        channel.get(), &queue_, {path, grpc::internal::RpcMethod::SERVER_STREAMING}, &context_,
        request, /*start=*/true, this));
  }

  ~ResponseStream() {
    context_.TryCancel();
    if (!started_) Await(gpr_inf_future(GPR_CLOCK_MONOTONIC));
    if (!finished_) Finish();
    queue_.Shutdown();
    while (Await(gpr_inf_future(GPR_CLOCK_MONOTONIC))) {
    }
  }

  // The end of the stream counts as a failure. It must not be called again after one.
  grpc::Status Read(std::chrono::nanoseconds patience, Response* response) {
    const gpr_timespec until = gpr_time_add(gpr_now(GPR_CLOCK_MONOTONIC),
                                            gpr_time_from_nanos(patience.count(), GPR_TIMESPAN));
    if (std::exchange(started_, true) || Await(until)) {
      reader_->Read(response, this);
      if (Await(until)) return grpc::Status::OK;
    }
    grpc::Status status = Finish();
    if (silent_) {
      return {grpc::StatusCode::DEADLINE_EXCEEDED,
              "the node sent nothing: it may hang, or a range may have no leader"};
    }
    complete_ = status.ok();
    if (complete_) return {grpc::StatusCode::UNAVAILABLE, "the node has ended the stream"};
    return status;
  }

  // Returns whether Read has failed only because the node has sent all.
  bool complete() const { return complete_; }
  const Caller::Channel& channel() const { return channel_; }

 private:
  // Returns whether the one operation under way has succeeded in time.
  bool Await(gpr_timespec until) {
    void* tag = nullptr;
    bool ok = false;
    if (queue_.AsyncNext(&tag, &ok, until) != grpc::CompletionQueue::TIMEOUT) return ok;
    silent_ = true;
    context_.TryCancel();
    queue_.Next(&tag, &ok);
    return false;
  }

  grpc::Status Finish() {
    finished_ = true;
    grpc::Status status;
    reader_->Finish(&status, this);
    Await(gpr_inf_future(GPR_CLOCK_MONOTONIC));
    return status;
  }

  const Caller::Channel channel_;
  grpc::CompletionQueue queue_;
  grpc::ClientContext context_;
  std::unique_ptr<grpc::ClientAsyncReader<Response>> reader_;
  const Cancellation::Hook hook_;
  bool started_ = false;
  bool silent_ = false;
  bool finished_ = false;
  bool complete_ = false;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_RESPONSE_STREAM_H_
