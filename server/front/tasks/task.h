// The result of a coroutine of the front end; README.md has the rules for writing one.
//
// A task begins when it is awaited, or after it was given to a TaskGroup. Destroying it cancels it:
// it never continues, and its local variables are destroyed. Nothing here is thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_TASKS_TASK_H_
#define RASPUTIN_SERVER_FRONT_TASKS_TASK_H_

#include <glog/logging.h>

#include <concepts>
#include <coroutine>
#include <cstdlib>
#include <optional>
#include <type_traits>
#include <utility>

#include "absl/strings/string_view.h"

namespace rasputin::server {

template <typename T>
class TaskResult {
 public:
  template <std::convertible_to<T> Value = T>
  void return_value(Value&& value) {
    value_.emplace(std::forward<Value>(value));
  }
  T Take() { return *std::move(value_); }

 private:
  std::optional<T> value_;
};

template <>
class TaskResult<void> {
 public:
  void return_void() {}
  void Take() {}
};

template <typename T = void>
class [[nodiscard]] Task {
 public:
  struct Frame;
  using Handle = std::coroutine_handle<Frame>;

  struct Return : std::suspend_always {
    std::coroutine_handle<> await_suspend(Handle ended) noexcept { return ended.promise().caller; }
  };
  struct Frame : TaskResult<T> {
    Task get_return_object() { return Task(Handle::from_promise(*this)); }
    std::suspend_always initial_suspend() { return {}; }
    Return final_suspend() noexcept { return {}; }
    void unhandled_exception() { std::abort(); }

    std::coroutine_handle<> caller = std::noop_coroutine();
    bool begun = false;
  };

  // A task that ends at once returns to its caller like a function. If it resumed the caller, a
  // loop would overflow the stack in builds without tail calls.
  struct Awaiter {
    bool await_ready() const {
      CHECK(handle && !std::exchange(handle.promise().begun, true)) << "a task is awaited once";
      handle.resume();
      return handle.done();
    }
    void await_suspend(std::coroutine_handle<> caller) const { handle.promise().caller = caller; }
    T await_resume() const { return handle.promise().Take(); }

    Handle handle;
  };

  Task(Task&& other) noexcept : handle_(std::exchange(other.handle_, nullptr)) {}
  ~Task() {
    if (handle_) handle_.destroy();
  }

  Awaiter operator co_await() const { return {handle_}; }

 private:
  friend class TaskGroup;

  explicit Task(Handle handle) : handle_(handle) {}

  Handle handle_;
};

}  // namespace rasputin::server

// The first type is left unchecked, because for a method it is the reference to the object.
template <typename T, typename First, typename... Others>
struct std::coroutine_traits<rasputin::server::Task<T>, First, Others...> {
  static_assert(!(... || (is_reference_v<Others> || is_same_v<Others, absl::string_view>)),
                "a coroutine outlives its arguments: take them by value, or borrow by pointer");
  using promise_type = typename rasputin::server::Task<T>::Frame;
};

template <typename T>
struct std::coroutine_traits<rasputin::server::Task<T>> {
  using promise_type = typename rasputin::server::Task<T>::Frame;
};

#endif  // RASPUTIN_SERVER_FRONT_TASKS_TASK_H_
