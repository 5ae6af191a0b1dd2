// See pipeline.h. This file joins the callers' threads to the thread that runs the dispatcher.

#include "client/pipeline.h"

#include <glog/logging.h>
#include <grpcpp/alarm.h>
#include <grpcpp/completion_queue.h>

#include <atomic>
#include <chrono>
#include <cstdint>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>
#include <vector>

#include "client/internal/delivery_time.h"
#include "client/internal/endpoints.h"
#include "client/internal/exit_flush.h"
#include "client/internal/fork_guard.h"
#include "client/internal/quiet_thread.h"
#include "client/internal/streams/dispatcher.h"
#include "client/internal/streams/pending_operation.h"
#include "client/internal/streams/window.h"
#include "client/limits.h"
#include "client/status.h"

namespace rasputin::client {

using kv::v1::PipelineOperation;

namespace {

ClientOptions WithDeadlineOf(const PipelineOptions& window, ClientOptions options) {
  options.deadline = window.deadline.value_or(DeliveryTimeOf(options));
  return options;
}

class PipelineThread {
 public:
  template <typename Response>
  using Callback = Pipeline::Callback<Response>;

  PipelineThread(const ClientOptions& options, const PipelineOptions& window)
      : limits_(options.limits),
        window_(window.operations_max, window.bytes_max, [this] { Wake(); }),
        dispatcher_(options, &queue_, &window_, window.cancellation, window.unordered),
        thread_(StartQuietThread("pipeline", [this] { Run(); })),
        exit_flush_(
            options.logger, "operations of a pipeline",
            [this] { return !InCallback() && window_.Unfinished() != 0; },
            [this] { return Unconfirmed(); }) {}

  ~PipelineThread() {
    window_.Close();
    thread_.join();
  }

  template <typename Request, typename Response>
  void Start(Request* (PipelineOperation::*field)(), Request* request, Callback<Response> done) {
    auto operation = std::make_unique<PendingOperation>();
    const RequestSizes sizes = SizesOf(*request);
    operation->size_bytes = sizes.request_bytes;
    operation->error = CheckLimits(sizes, limits_);
    Request* const kept = (operation->message.*field)();
    kept->Swap(request);
    operation->collection = &kept->collection();
    operation->key = &kept->key();
    operation->done.emplace<Callback<Response>>(std::move(done));
    window_.Add(std::move(operation), InCallback());
  }

  void Flush() {
    CHECK(!InCallback()) << "a callback must not flush or destroy its pipeline, "
                            "because it would wait for itself";
    window_.Flush();
  }

 private:
  bool InCallback() const { return std::this_thread::get_id() == thread_.get_id(); }

  // A callback that ends the program has its result.
  uint64_t Unconfirmed() const {
    const uint64_t count = window_.Unfinished();
    return InCallback() && count != 0 ? count - 1 : count;
  }

  void Wake() { alarm_.Set(&queue_, gpr_inf_past(GPR_CLOCK_MONOTONIC), &alarm_); }

  void Run() {
    std::vector<OperationPtr> added;
    while (window_.Exchange(&added)) {
      const std::optional<std::chrono::nanoseconds> wait = dispatcher_.Step(&added);
      if (!window_.BeginSleep()) {
        HandleEvent(gpr_inf_past(GPR_CLOCK_MONOTONIC));
      } else if (wait.has_value()) {
        HandleEvent(gpr_time_from_nanos(wait->count(), GPR_TIMESPAN));
      } else {
        HandleEvent(gpr_inf_future(GPR_CLOCK_MONOTONIC));
      }
    }
    while (!dispatcher_.Close()) HandleEvent(gpr_inf_future(GPR_CLOCK_MONOTONIC));
    queue_.Shutdown();
    while (HandleEvent(gpr_inf_future(GPR_CLOCK_MONOTONIC))) {
    }
  }

  // Returns false if no event came by the deadline.
  bool HandleEvent(gpr_timespec deadline) {
    void* tag = nullptr;
    bool ok = false;
    const bool came = queue_.AsyncNext(&tag, &ok, deadline) == grpc::CompletionQueue::GOT_EVENT;
    const bool woken = came && tag == &alarm_;
    window_.EndSleep(woken);
    if (came && !woken) dispatcher_.OnEvent(tag, ok);
    return came;
  }

  const ClientLimits limits_;
  grpc::CompletionQueue queue_;
  grpc::Alarm alarm_;
  Window window_;
  Dispatcher dispatcher_;
  std::thread thread_;
  const ExitFlush exit_flush_;
};

}  // namespace

// Nothing of gRPC starts before the first operation, so an unused pipeline survives a fork.
class Pipeline::Impl {
 public:
  Impl(ClientOptions options, const PipelineOptions& window)
      : options_(std::move(options)), window_(window) {
    CHECK(!options_.endpoints.empty()) << "a pipeline needs at least one endpoint";
    CHECK(window.operations_max > 0 && window.bytes_max > 0)
        << "the bounds in PipelineOptions must be positive";
    options_.endpoints = FullAddresses(options_.endpoints);
  }

  template <typename Request, typename Response>
  void Start(Request* (PipelineOperation::*field)(), Request* request, Callback<Response> done) {
    CHECK(done != nullptr) << "an operation needs a callback, which is told whether it failed";
    if (absl::Status usable = thread_.get_deleter().Check(); !usable.ok()) return done(usable);
    if (!started_) StartThread();
    thread_->Start(field, request, std::move(done));
  }

  void Flush() {
    if (started_ && thread_.get_deleter().Check().ok()) thread_->Flush();
  }

 private:
  void StartThread() {
    const std::lock_guard<std::mutex> lock(mutex_);
    NoteUseOfGrpc();
    const BlockedSignals blocked;  // The completion queue may start the threads of gRPC.
    if (thread_ == nullptr) thread_.reset(new PipelineThread(options_, window_));
    started_ = true;
  }

  ClientOptions options_;
  const PipelineOptions window_;
  std::mutex mutex_;
  std::atomic<bool> started_{false};
  ForkGuarded<PipelineThread> thread_;
};

Pipeline::Pipeline(const ClientOptions& options, const PipelineOptions& window)
    : impl_(std::make_unique<Impl>(WithDeadlineOf(window, options), window)) {}

Pipeline::~Pipeline() { Flush(); }

void Pipeline::Get(kv::v1::GetRequest request, Callback<kv::v1::GetResponse> done) {
  impl_->Start(&PipelineOperation::mutable_get, &request, std::move(done));
}

void Pipeline::Set(kv::v1::SetRequest request, Callback<kv::v1::SetResponse> done) {
  impl_->Start(&PipelineOperation::mutable_set, &request, std::move(done));
}

void Pipeline::Cas(kv::v1::CasRequest request, Callback<kv::v1::CasResponse> done) {
  impl_->Start(&PipelineOperation::mutable_cas, &request, std::move(done));
}

void Pipeline::Delete(kv::v1::DeleteRequest request, Callback<kv::v1::DeleteResponse> done) {
  impl_->Start(&PipelineOperation::mutable_delete_, &request, std::move(done));
}

void Pipeline::Flush() { impl_->Flush(); }

}  // namespace rasputin::client
