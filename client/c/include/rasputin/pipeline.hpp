// Defines Pipeline, which sends many gets and writes without waiting for each [L-11].
//
// Operations that are under way together are executed in any order. A pipeline is thread-safe.

#ifndef RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_PIPELINE_HPP_
#define RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_PIPELINE_HPP_

#include <cstddef>
#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "keys.hpp"
#include "pipeline.h"

namespace rasputin {

// The options of a pipeline. See rasputin_pipeline_options.
struct PipelineOptions {
  CallOptions call{};
  std::size_t operations_max = 0;
  std::size_t bytes_max = 0;
};

// Starts operations, and waits while its window is full. The field `call` of their options must
// stay empty, because the pipeline's applies. Its destructor waits for all results.
class Pipeline {
 public:
  // A callback is called once. That happens on the pipeline's thread, or at once if the operation
  // is refused. It may start operations, but must not block, throw or destroy the pipeline. So it
  // must not hold the last std::shared_ptr to it either.
  template <typename T>
  using Callback = std::function<void(Result<T>)>;

  Pipeline(Pipeline&&) = default;
  // These two wait for all results. Callbacks may still use the pipeline meanwhile.
  Pipeline& operator=(Pipeline&& other) noexcept {
    AwaitResults();
    handle_ = std::move(other.handle_);
    return *this;
  }
  ~Pipeline() { AwaitResults(); }

  // These four start an operation, and pass its result to `done`.
  void Get(std::string_view key, const GetOptions& options, Callback<std::optional<Entry>> done) {
    const rasputin_get_options plain = detail::ToC(options);
    auto* const pending = new PendingGet{std::string(key), std::move(done)};
    Started(pending, rasputin_pipeline_get(handle_.get(), detail::Bytes(key), &plain,
                                           Deliver<PendingGet>, pending));
  }
  void Set(std::string_view key, std::string_view value, const WriteOptions& options,
           Callback<Outcome> done) {
    const rasputin_write_options plain = detail::ToC(options);
    auto* const pending = new PendingWrite{std::move(done)};
    Started(pending, rasputin_pipeline_set(handle_.get(), detail::Bytes(key), detail::Bytes(value),
                                           &plain, Deliver<PendingWrite>, pending));
  }
  void CompareAndSet(std::string_view key, std::string_view value, const Condition& condition,
                     const WriteOptions& options, Callback<Outcome> done) {
    const rasputin_write_options plain = detail::ToC(options);
    auto* const pending = new PendingWrite{std::move(done)};
    Started(pending, rasputin_pipeline_compare_and_set(handle_.get(), detail::Bytes(key),
                                                       detail::Bytes(value), detail::ToC(condition),
                                                       &plain, Deliver<PendingWrite>, pending));
  }
  void Delete(std::string_view key, const WriteOptions& options, Callback<Outcome> done) {
    const rasputin_write_options plain = detail::ToC(options);
    auto* const pending = new PendingWrite{std::move(done)};
    Started(pending, rasputin_pipeline_delete(handle_.get(), detail::Bytes(key), &plain,
                                              Deliver<PendingWrite>, pending));
  }

  // These four return a future instead. Dropping it neither waits nor ends the operation.
  std::future<Result<std::optional<Entry>>> Get(std::string_view key,
                                                const GetOptions& options = {}) {
    std::future<Result<std::optional<Entry>>> future;
    Get(key, options, Promise(&future));
    return future;
  }
  std::future<Result<Outcome>> Set(std::string_view key, std::string_view value,
                                   const WriteOptions& options = {}) {
    std::future<Result<Outcome>> future;
    Set(key, value, options, Promise(&future));
    return future;
  }
  std::future<Result<Outcome>> CompareAndSet(std::string_view key, std::string_view value,
                                             const Condition& condition,
                                             const WriteOptions& options = {}) {
    std::future<Result<Outcome>> future;
    CompareAndSet(key, value, condition, options, Promise(&future));
    return future;
  }
  std::future<Result<Outcome>> Delete(std::string_view key, const WriteOptions& options = {}) {
    std::future<Result<Outcome>> future;
    Delete(key, options, Promise(&future));
    return future;
  }

  // Waits for the results of all operations that were started before. It does not report their
  // errors. In a callback it fails.
  Status Flush() { return detail::Check(rasputin_pipeline_flush(handle_.get())); }

 private:
  friend class Client;

  struct PendingGet {
    Result<std::optional<Entry>> Convert(const rasputin_result& result) const {
      if (result.error != nullptr) return detail::From(*result.error);
      return detail::EntryOf(key, result);
    }

    std::string key;
    Callback<std::optional<Entry>> done;
  };

  struct PendingWrite {
    static Result<Outcome> Convert(const rasputin_result& result) {
      return detail::OutcomeOrError(result);
    }

    Callback<Outcome> done;
  };

  explicit Pipeline(std::shared_ptr<rasputin_pipeline> handle) : handle_(std::move(handle)) {}

  void AwaitResults() noexcept {
    if (handle_ != nullptr) rasputin_error_free(rasputin_pipeline_flush(handle_.get()));
  }

  template <typename Pending>
  static void Deliver(void* context, const rasputin_result* result) noexcept {
    const std::unique_ptr<Pending> pending(static_cast<Pending*>(context));
    if (pending->done) pending->done(pending->Convert(*result));
  }

  template <typename Pending>
  static void Started(Pending* pending, rasputin_error* refusal) {
    if (refusal == nullptr) return;
    rasputin_result result{};
    result.error = refusal;
    Deliver<Pending>(pending, &result);
    rasputin_error_free(refusal);
  }

  template <typename T>
  static Callback<T> Promise(std::future<Result<T>>* future) {
    const auto promise = std::make_shared<std::promise<Result<T>>>();
    *future = promise->get_future();
    return [promise](Result<T> result) { promise->set_value(std::move(result)); };
  }

  std::shared_ptr<rasputin_pipeline> handle_;
};

}  // namespace rasputin

#endif  // RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_PIPELINE_HPP_
