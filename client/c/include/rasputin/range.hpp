// Defines Range, through which scans, subscriptions and all other iterators deliver their items.
//
// A range can be read once, by one thread at a time. Destroying it ends its call.

#ifndef RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_RANGE_HPP_
#define RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_RANGE_HPP_

#include <cstddef>
#include <functional>
#include <iterator>
#include <memory>
#include <optional>
#include <utility>

#include "values.hpp"

namespace rasputin {

// A sequence for a range-based `for`. Each item is a Result, and an error is the last one.
template <typename T>
class Range {
 public:
  // An input iterator.
  class iterator {
   public:
    using iterator_category = std::input_iterator_tag;
    using value_type = Result<T>;
    using difference_type = std::ptrdiff_t;
    using pointer = Result<T>*;
    using reference = Result<T>&;

    iterator() = default;
    reference operator*() const { return *range_->current_; }
    pointer operator->() const { return &**this; }
    iterator& operator++() { return *this = range_->begin(); }
    void operator++(int) { ++*this; }
    bool operator==(const iterator& other) const { return range_ == other.range_; }
    bool operator!=(const iterator& other) const { return range_ != other.range_; }

   private:
    friend Range;
    explicit iterator(Range* range) : range_(range) {}

    Range* range_ = nullptr;
  };

  // Gives an item, an error, or nothing at the end.
  using Source = std::function<std::optional<Result<T>>()>;

  // Makes a range of the items of `source`. A test may use it to stand in for a client.
  explicit Range(Source source, Status opened = {})
      : source_(std::move(source)), opened_(std::move(opened)) {}
  Range(Range&&) = default;
  Range& operator=(Range&&) = default;

  // Says whether the call that made the range has succeeded. If not, its error is the only item.
  Status opened() const { return opened_; }

  // Waits for the next item. It gives nothing at the end, and after an error.
  std::optional<Result<T>> Next() {
    if (!source_) return std::nullopt;
    std::optional<Result<T>> item = source_();
    if (!item || !*item) source_ = nullptr;
    return item;
  }

  // Waits for the next item. So a second loop goes on where the first one was left.
  iterator begin() {
    current_ = Next();
    return iterator(current_ ? this : nullptr);
  }
  // Stands for the end.
  iterator end() { return {}; }

 private:
  Source source_;
  Status opened_;
  std::optional<Result<T>> current_;
};

namespace detail {

// Keeps the client alive for as long as one of its handles exists.
template <typename Handle>
std::shared_ptr<Handle> Share(ClientHandle client, Handle* handle, void (*release)(Handle*)) {
  return {handle, [client = std::move(client), release](Handle* ended) { release(ended); }};
}

// Takes over the error of the call that has opened `handle`.
template <typename T, typename Handle, typename Item>
Range<T> RangeOf(rasputin_error* opened, std::shared_ptr<Handle> handle,
                 rasputin_error* (*next)(Handle*, const Item**), T (*convert)(const Item&)) {
  const Status status = Check(opened);
  auto source = [status, handle = std::move(handle), next, convert]() -> std::optional<Result<T>> {
    if (!status) return Result<T>(status.error());
    const Item* item = nullptr;
    if (const Status read = Check(next(handle.get(), &item)); !read) return Result<T>(read.error());
    if (item == nullptr) return std::nullopt;
    return Result<T>(convert(*item));
  };
  return Range<T>(std::move(source), status);
}

}  // namespace detail

}  // namespace rasputin

#endif  // RASPUTIN_CLIENT_C_INCLUDE_RASPUTIN_RANGE_HPP_
