// Defines Pipeline, which sends many gets and writes without waiting for each [L-11].
//
// Operations on one key keep their order, as pipeline.h says. A pipeline is thread-safe.

#ifndef RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_PIPELINE_HPP_
#define RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_PIPELINE_HPP_

#include <atomic>
#include <cstddef>
#include <cstdint>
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
  bool unordered = false;
};

namespace detail {

// Leaves the error of one operation with its pipeline until the program reads it. Thread-safe.
class UnreadError {
 public:
  explicit UnreadError(const std::shared_ptr<rasputin_pipeline>& pipeline) : pipeline_(pipeline) {}

  void OnKept(rasputin_pipeline* pipeline, std::uint64_t number) {
    if (number_.exchange(number) == kRead) rasputin_pipeline_forget_error(pipeline, number);
  }
  void OnRead() {
    const std::uint64_t number = number_.exchange(kRead);
    if (number == 0 || number == kRead) return;
    rasputin_pipeline_forget_error(pipeline_.lock().get(), number);
  }

 private:
  static constexpr std::uint64_t kRead = ~std::uint64_t{0};

  const std::weak_ptr<rasputin_pipeline> pipeline_;
  std::atomic<std::uint64_t> number_{0};
};

}  // namespace detail

// The result of an operation of a pipeline. An error counts as read once `get` is called, or once
// the future has been moved into a plain std::future, where the pipeline cannot see it [L-39].
template <typename T>
class Future : public std::future<Result<T>> {
 public:
  Future() = default;
  Future(Future&&) = default;
  Future& operator=(Future&& other) noexcept {
    NoteIfTaken();
    unread_ = std::move(other.unread_);
    std::future<Result<T>>::operator=(std::move(other));
    return *this;
  }
  ~Future() { NoteIfTaken(); }

  // Waits for the result.
  Result<T> get() {
    if (unread_ != nullptr) unread_->OnRead();
    return std::future<Result<T>>::get();
  }

 private:
  friend class Pipeline;

  void NoteIfTaken() {
    if (unread_ != nullptr && !this->valid()) unread_->OnRead();
  }

  std::shared_ptr<detail::UnreadError> unread_;
};

// Starts operations, and waits while its window is full. The field `call` of their options must
// stay empty, because the pipeline's applies. Its destructor waits for all results, and logs an
// error that nobody has read.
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
    StartGet(key, options, {std::move(done)});
  }
  void Set(std::string_view key, std::string_view value, const WriteOptions& options,
           Callback<Outcome> done) {
    StartSet(key, value, options, {std::move(done)});
  }
  void CompareAndSet(std::string_view key, std::string_view value, const Condition& condition,
                     const WriteOptions& options, Callback<Outcome> done) {
    StartCompareAndSet(key, value, condition, options, {std::move(done)});
  }
  void Delete(std::string_view key, const WriteOptions& options, Callback<Outcome> done) {
    StartDelete(key, options, {std::move(done)});
  }

  // These four return a future instead. Dropping it neither waits nor ends the operation.
  Future<std::optional<Entry>> Get(std::string_view key, const GetOptions& options = {}) {
    Future<std::optional<Entry>> future;
    StartGet(key, options, Promise(&future));
    return future;
  }
  Future<Outcome> Set(std::string_view key, std::string_view value,
                      const WriteOptions& options = {}) {
    Future<Outcome> future;
    StartSet(key, value, options, Promise(&future));
    return future;
  }
  Future<Outcome> CompareAndSet(std::string_view key, std::string_view value,
                                const Condition& condition, const WriteOptions& options = {}) {
    Future<Outcome> future;
    StartCompareAndSet(key, value, condition, options, Promise(&future));
    return future;
  }
  Future<Outcome> Delete(std::string_view key, const WriteOptions& options = {}) {
    Future<Outcome> future;
    StartDelete(key, options, Promise(&future));
    return future;
  }

  // Waits for the results of all operations that were started before. It returns the first error
  // that nobody has read, with the number of further ones. In a callback it fails.
  Status Flush() { return detail::Check(rasputin_pipeline_flush(handle_.get())); }

 private:
  friend class Client;

  template <typename T>
  struct Receiver {
    Callback<T> done;
    std::shared_ptr<detail::UnreadError> unread{};  // Only a future has it.
  };

  struct PendingGet {
    Result<std::optional<Entry>> Convert(const rasputin_result& result) const {
      if (result.error != nullptr) return detail::From(*result.error);
      return detail::EntryOf(key, result);
    }

    rasputin_pipeline* pipeline;
    Receiver<std::optional<Entry>> receiver;
    std::string key;
  };

  struct PendingWrite {
    static Result<Outcome> Convert(const rasputin_result& result) {
      return detail::OutcomeOrError(result);
    }

    rasputin_pipeline* pipeline;
    Receiver<Outcome> receiver;
  };

  explicit Pipeline(std::shared_ptr<rasputin_pipeline> handle) : handle_(std::move(handle)) {}

  void StartGet(std::string_view key, const GetOptions& options,
                Receiver<std::optional<Entry>> receiver) {
    const rasputin_get_options plain = detail::ToC(options);
    auto* const pending = new PendingGet{handle_.get(), std::move(receiver), std::string(key)};
    Started(pending, rasputin_pipeline_get(handle_.get(), detail::Bytes(key), &plain,
                                           Deliver<PendingGet>, pending));
  }
  void StartSet(std::string_view key, std::string_view value, const WriteOptions& options,
                Receiver<Outcome> receiver) {
    const rasputin_write_options plain = detail::ToC(options);
    auto* const pending = new PendingWrite{handle_.get(), std::move(receiver)};
    Started(pending, rasputin_pipeline_set(handle_.get(), detail::Bytes(key), detail::Bytes(value),
                                           &plain, Deliver<PendingWrite>, pending));
  }
  void StartCompareAndSet(std::string_view key, std::string_view value, const Condition& condition,
                          const WriteOptions& options, Receiver<Outcome> receiver) {
    const rasputin_write_options plain = detail::ToC(options);
    auto* const pending = new PendingWrite{handle_.get(), std::move(receiver)};
    Started(pending, rasputin_pipeline_compare_and_set(handle_.get(), detail::Bytes(key),
                                                       detail::Bytes(value), detail::ToC(condition),
                                                       &plain, Deliver<PendingWrite>, pending));
  }
  void StartDelete(std::string_view key, const WriteOptions& options, Receiver<Outcome> receiver) {
    const rasputin_write_options plain = detail::ToC(options);
    auto* const pending = new PendingWrite{handle_.get(), std::move(receiver)};
    Started(pending, rasputin_pipeline_delete(handle_.get(), detail::Bytes(key), &plain,
                                              Deliver<PendingWrite>, pending));
  }

  // An error goes back to the pipeline, which logs it when it is freed.
  void AwaitResults() noexcept {
    if (handle_ == nullptr) return;
    rasputin_error* const error = rasputin_pipeline_flush(handle_.get());
    rasputin_pipeline_keep_error(handle_.get(), error);
    rasputin_error_free(error);
  }

  template <typename Pending>
  static void Deliver(void* context, const rasputin_result* result) noexcept {
    const std::unique_ptr<Pending> pending(static_cast<Pending*>(context));
    const auto& [done, unread] = pending->receiver;
    if (result->error != nullptr && (unread != nullptr || !done)) {
      const std::uint64_t number = rasputin_pipeline_keep_error(pending->pipeline, result->error);
      if (unread != nullptr) unread->OnKept(pending->pipeline, number);
    }
    if (done) done(pending->Convert(*result));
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
  Receiver<T> Promise(Future<T>* future) const {
    struct Shared : detail::UnreadError {
      using UnreadError::UnreadError;
      std::promise<Result<T>> promise;
    };
    auto shared = std::make_shared<Shared>(handle_);
    std::promise<Result<T>>* const promise = &shared->promise;
    static_cast<std::future<Result<T>>&>(*future) = promise->get_future();
    future->unread_ = shared;
    // The receiver keeps the promise alive. A function with a plain pointer needs no allocation.
    return {[promise](Result<T> result) { promise->set_value(std::move(result)); },
            std::move(shared)};
  }

  std::shared_ptr<rasputin_pipeline> handle_;
};

}  // namespace rasputin

#endif  // RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_PIPELINE_HPP_
