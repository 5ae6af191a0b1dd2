// See health_check.h.

#include "client/internal/health_check.h"

namespace rasputin::client {
namespace {

std::shared_ptr<grpc::CompletionQueue> NewQueueOfChecks() {
  return {new grpc::CompletionQueue, [](grpc::CompletionQueue* queue) {
            queue->Shutdown();
            void* tag = nullptr;
            for (bool ok = false; queue->Next(&tag, &ok);) {
            }
            delete queue;
          }};
}

}  // namespace

HealthCheck::HealthCheck(const std::shared_ptr<grpc::Channel>& channel,
                         std::chrono::nanoseconds timeout, const Cancellation* cancellation,
                         const HealthCheck* beside)
    : queue_(beside != nullptr ? beside->queue_ : NewQueueOfChecks()),
      hook_(cancellation, [this] { context_.TryCancel(); }) {
  context_.set_deadline(std::chrono::system_clock::now() + timeout);
  // gRPC renews a connection that has failed only while some call waits for it.
  context_.set_wait_for_ready(true);
  grpc::Slice empty;
  call_ = grpc::GenericStub(channel).PrepareUnaryCall(&context_, method_,
                                                      grpc::ByteBuffer(&empty, 1), queue_.get());
  call_->StartCall();
  call_->Finish(&answer_, &status_, this);
}

HealthCheck::~HealthCheck() {
  if (!ended_) context_.TryCancel();
  Await();
}

bool HealthCheck::EndsWithin(std::chrono::nanoseconds time) {
  return EndsBy(std::chrono::system_clock::now() + time);
}

const grpc::Status& HealthCheck::Await() {
  EndsBy(std::chrono::system_clock::time_point::max());
  return status_;
}

bool HealthCheck::SaysServing() {
  grpc::Slice bytes;
  // These bytes encode the status SERVING.
  return Await().ok() && answer_.DumpToSingleSlice(&bytes).ok() &&
         std::string(bytes.begin(), bytes.end()) == "\x08\x01";
}

bool HealthCheck::EndsBy(std::chrono::system_clock::time_point deadline) {
  void* tag = nullptr;
  bool ok = false;
  while (!ended_ && queue_->AsyncNext(&tag, &ok, deadline) == grpc::CompletionQueue::GOT_EVENT) {
    static_cast<HealthCheck*>(tag)->ended_ = true;
  }
  return ended_;
}

}  // namespace rasputin::client
