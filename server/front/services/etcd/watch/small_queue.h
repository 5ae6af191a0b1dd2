// A queue that holds no memory before its first element, and little after its last.
//
// An empty std::deque takes 576 bytes, which is too much for each of very many streams. The class
// is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_SERVICES_ETCD_WATCH_SMALL_QUEUE_H_
#define RASPUTIN_SERVER_FRONT_SERVICES_ETCD_WATCH_SMALL_QUEUE_H_

#include <cstddef>
#include <utility>
#include <vector>

namespace rasputin::server {

template <typename T>
class SmallQueue {
 public:
  bool empty() const { return elements_.empty(); }
  size_t size() const { return elements_.size() - taken_; }
  T& front() { return elements_[taken_]; }
  T& back() { return elements_.back(); }

  void Push(T element) { elements_.push_back(std::move(element)); }
  T Pop() {
    T element = std::move(elements_[taken_++]);
    if (2 * taken_ >= elements_.size()) {
      elements_.erase(elements_.begin(), elements_.begin() + static_cast<ptrdiff_t>(taken_));
      taken_ = 0;
    }
    if (empty() && elements_.capacity() * sizeof(T) > kKeptBytesMax) elements_ = std::vector<T>();
    return element;
  }
  void Clear() { *this = SmallQueue(); }

 private:
  static constexpr size_t kKeptBytesMax = 128;

  std::vector<T> elements_;
  size_t taken_ = 0;  // This many of the first elements have left.
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_SERVICES_ETCD_WATCH_SMALL_QUEUE_H_
