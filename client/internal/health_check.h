// One call of gRPC's health service, which waits for its channel to connect.
//
// gRPC makes progress on a connection only while some thread waits for it. So checks can share a
// queue, and then a wait for one serves them all. Checks that share a queue belong to one thread.

#ifndef RASPUTIN_CLIENT_INTERNAL_HEALTH_CHECK_H_
#define RASPUTIN_CLIENT_INTERNAL_HEALTH_CHECK_H_

#include <grpcpp/channel.h>
#include <grpcpp/client_context.h>
#include <grpcpp/completion_queue.h>
#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/support/byte_buffer.h>
#include <grpcpp/support/status.h>

#include <chrono>
#include <memory>
#include <string>

#include "client/cancellation.h"

namespace rasputin::client {

class HealthCheck {
 public:
  // Begins the call. Unless `beside` is null, it uses the queue of that check.
  HealthCheck(const std::shared_ptr<grpc::Channel>& channel, std::chrono::nanoseconds timeout,
              const Cancellation* cancellation, const HealthCheck* beside = nullptr);
  // Cancels the call if it is under way.
  ~HealthCheck();

  bool EndsWithin(std::chrono::nanoseconds time);
  // Waits for the end of the call. Any health that the node reports is OK.
  const grpc::Status& Await();
  // Waits likewise, and returns whether the node has reported SERVING.
  bool SaysServing();

 private:
  bool EndsBy(std::chrono::system_clock::time_point deadline);

  // Interceptors point into this text until the call has ended.
  const std::string method_ = "/grpc.health.v1.Health/Check";
  const std::shared_ptr<grpc::CompletionQueue> queue_;
  grpc::ClientContext context_;
  const Cancellation::Hook hook_;
  grpc::ByteBuffer answer_;
  grpc::Status status_;
  std::unique_ptr<grpc::GenericClientAsyncResponseReader> call_;
  bool ended_ = false;
};

}  // namespace rasputin::client

#endif  // RASPUTIN_CLIENT_INTERNAL_HEALTH_CHECK_H_
