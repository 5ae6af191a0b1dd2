// Implements rasputin/pipeline.h over the pipeline of the C++ client.
//
// That one CHECKs that no callback waits for itself, so this file refuses such calls first.

#include "client/pipeline.h"

#include <memory>
#include <optional>
#include <type_traits>
#include <utility>

#include "client/c/include/rasputin.h"
#include "client/c/src/call.h"
#include "client/c/src/key_messages.h"
#include "client/status.h"

struct rasputin_pipeline {
  rasputin_pipeline(const rasputin_client* client, const rasputin_pipeline_options* options)
      : call(client, options) {}

  rasputin::client::c::Call call;
  std::optional<rasputin::client::Pipeline> operations;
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
  if constexpr (kEffect == Effect::kWrites) {
    arguments->Require(request.idempotency_key().empty(),
                       "a pipeline takes no idempotency key; use a single call");
  }
  arguments->NotNull(pipeline, "the pipeline");
  arguments->Require(done != nullptr, "the callback must not be null");
  if (!arguments->status().ok()) return NewError(arguments->status());
  if (rasputin_error* error = pipeline->call.Interruption()) return error;
  (*pipeline->operations.*start)(
      std::move(request), [pipeline, done, context](const absl::StatusOr<Response>& response) {
        const OwnedError error(pipeline->call.End(response.status(), kEffect));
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
  made->operations.emplace(call.keys().options(), window);
  *pipeline = made.release();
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
  return nullptr;
}

void rasputin_pipeline_free(rasputin_pipeline* pipeline) noexcept {
  if (OwnedError(rasputin_pipeline_flush(pipeline)) == nullptr) delete pipeline;
}

}  // extern "C"
}  // namespace rasputin::client::c
