// Implements rasputin/pipeline.h over the pipeline of the C++ client.
//
// That one CHECKs that no callback waits for itself, so this file refuses such calls first.

#include "client/pipeline.h"

#include <memory>
#include <optional>
#include <type_traits>
#include <utility>

#include "client/c/src/call.h"
#include "client/c/src/key_messages.h"
#include "client/c/src/unread_errors.h"
#include "client/internal/exit_flush.h"
#include "client/status.h"

struct rasputin_pipeline : rasputin::client::c::Sender {
  rasputin_pipeline(const rasputin_client* client, const rasputin_pipeline_options* options)
      : call(client, options) {}

  rasputin::client::c::OwnedError Finish() override;
  void WarnOfUnreadError() {
    call.clients().Warn("nobody has read an error of a pipeline; flush it to handle that",
                        unread.Take());
  }

  rasputin::client::c::Call call;
  rasputin::client::c::UnreadErrors unread;
  std::optional<rasputin::client::Pipeline> operations;
  std::optional<rasputin::client::ExitFlush> at_exit;
};

namespace rasputin::client::c {
namespace {

// This thread is in a callback of that pipeline.
thread_local const rasputin_pipeline* calling_back = nullptr;

template <typename Request, typename Response>
rasputin_error* StartOperation(rasputin_pipeline* pipeline, Arguments* arguments,
                               void (Pipeline::*start)(Request, Pipeline::Callback<Response>),
                               Request request, rasputin_callback done, void* context) {
  constexpr Effect kEffect =
      std::is_same_v<Request, kv::v1::GetRequest> ? Effect::kReads : Effect::kWrites;
  arguments->NotNull(pipeline, "the pipeline");
  if (!arguments->status().ok()) return NewError(arguments->status());
  if (rasputin_error* error = pipeline->call.Interruption()) return error;
  if (pipeline->call.clients().closing) {
    rasputin_error* const error =
        NewError(absl::CancelledError("the client is being closed; make a new one"));
    error->cancelled = true;
    return error;
  }
  (*pipeline->operations.*start)(
      std::move(request), [pipeline, done, context](const absl::StatusOr<Response>& response) {
        const OwnedError error(pipeline->call.End(response.status(), kEffect));
        if (done == nullptr) {
          if (error != nullptr) pipeline->unread.Keep(*error);
          return;
        }
        rasputin_result result = response.ok() ? ResultOf(*response) : rasputin_result{};
        result.error = error.get();
        const rasputin_pipeline* const outer = std::exchange(calling_back, pipeline);
        done(context, &result);
        calling_back = outer;
      });
  return nullptr;
}

template <typename T>
const T& OptionsOfOperation(const T* options, Arguments* arguments) {
  if (options != nullptr) arguments->NoCall(options->call);
  return arguments->Options(options);
}

}  // namespace

extern "C" {

rasputin_error* rasputin_pipeline_new(rasputin_client* client,
                                      const rasputin_pipeline_options* options,
                                      rasputin_pipeline** pipeline) noexcept {
  auto made = std::make_unique<rasputin_pipeline>(client, options);
  Call& call = made->call;
  call.Out(pipeline, "the place for the pipeline");
  const rasputin_pipeline_options& given = call.Options(options);
  if (rasputin_error* error = call.Begin()) return error;
  PipelineOptions window;
  if (given.operations_max != 0) window.operations_max = given.operations_max;
  if (given.bytes_max != 0) window.bytes_max = given.bytes_max;
  window.cancellation = call.options().cancellation;
  window.deadline = call.named_timeout();
  window.unordered = given.unordered != 0;
  made->operations.emplace(call.keys().options(), window);
  made->at_exit.emplace(
      call.keys().options().logger, "", [] { return false; }, [] { return 0; },
      [self = made.get()] { self->WarnOfUnreadError(); });
  *pipeline = made.release();
  call.clients().senders.Add(*pipeline);
  return nullptr;
}

rasputin_error* rasputin_pipeline_get(rasputin_pipeline* pipeline, rasputin_bytes key,
                                      const rasputin_get_options* options, rasputin_callback done,
                                      void* context) noexcept {
  Arguments arguments;
  auto request = GetRequestOf(key, OptionsOfOperation(options, &arguments), &arguments);
  return StartOperation(pipeline, &arguments, &Pipeline::Get, std::move(request), done, context);
}

rasputin_error* rasputin_pipeline_set(rasputin_pipeline* pipeline, rasputin_bytes key,
                                      rasputin_bytes value, const rasputin_write_options* options,
                                      rasputin_callback done, void* context) noexcept {
  Arguments arguments;
  auto request = SetRequestOf(key, value, OptionsOfOperation(options, &arguments), &arguments);
  return StartOperation(pipeline, &arguments, &Pipeline::Set, std::move(request), done, context);
}

rasputin_error* rasputin_pipeline_compare_and_set(rasputin_pipeline* pipeline, rasputin_bytes key,
                                                  rasputin_bytes value,
                                                  rasputin_condition condition,
                                                  const rasputin_write_options* options,
                                                  rasputin_callback done, void* context) noexcept {
  Arguments arguments;
  auto request =
      CasRequestOf(key, value, condition, OptionsOfOperation(options, &arguments), &arguments);
  return StartOperation(pipeline, &arguments, &Pipeline::Cas, std::move(request), done, context);
}

rasputin_error* rasputin_pipeline_delete(rasputin_pipeline* pipeline, rasputin_bytes key,
                                         const rasputin_write_options* options,
                                         rasputin_callback done, void* context) noexcept {
  Arguments arguments;
  auto request = DeleteRequestOf(key, OptionsOfOperation(options, &arguments), &arguments);
  return StartOperation(pipeline, &arguments, &Pipeline::Delete, std::move(request), done, context);
}

rasputin_error* rasputin_pipeline_flush(rasputin_pipeline* pipeline) noexcept {
  if (pipeline == nullptr) return NewError(InvalidRequestError("the pipeline must not be null"));
  if (pipeline->call.IsInherited()) return pipeline->call.Interruption();
  if (calling_back == pipeline) {
    return NewError(UnmetConditionError(
        "a callback cannot flush its pipeline, because it would wait for itself"));
  }
  pipeline->operations->Flush();
  return pipeline->unread.Take().release();
}

uint64_t rasputin_pipeline_keep_error(rasputin_pipeline* pipeline,
                                      const rasputin_error* error) noexcept {
  if (pipeline == nullptr || error == nullptr || pipeline->call.IsInherited()) return 0;
  return pipeline->unread.Keep(*error);
}

void rasputin_pipeline_forget_error(rasputin_pipeline* pipeline, uint64_t number) noexcept {
  if (pipeline != nullptr && !pipeline->call.IsInherited()) pipeline->unread.Forget(number);
}

void rasputin_pipeline_free(rasputin_pipeline* pipeline) noexcept {
  if (pipeline == nullptr || pipeline->call.IsInherited() || calling_back == pipeline) return;
  pipeline->operations->Flush();
  pipeline->WarnOfUnreadError();
  pipeline->call.clients().senders.Free(pipeline);
}

}  // extern "C"
}  // namespace rasputin::client::c

rasputin::client::c::OwnedError rasputin_pipeline::Finish() {
  // A callback that closes the client must not block, and might wait for itself.
  if (rasputin::client::c::calling_back != nullptr) return nullptr;
  operations->Flush();
  return unread.Take();
}
