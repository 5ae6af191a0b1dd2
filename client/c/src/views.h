// Shows the messages of the C++ client as the structs of the C interface, without copying bytes.
//
// A view points into its message and into Lists, so both must outlive it. Not thread-safe.

#ifndef RASPUTIN_CLIENT_C_SRC_VIEWS_H_
#define RASPUTIN_CLIENT_C_SRC_VIEWS_H_

#include <algorithm>
#include <cstddef>
#include <memory>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "client/c/include/rasputin.h"
#include "client/c/src/arguments.h"
#include "client/c/src/errors.h"

namespace rasputin::client::c {

inline rasputin_bytes ViewOf(const std::string& bytes) { return {bytes.c_str(), bytes.size()}; }

// Owns the arrays and the errors that views point to.
class Lists {
 public:
  // Sets `first` and `count` to a new array, for which `view` converts each of `items`.
  template <typename Items, typename T, typename View>
  T* Add(const Items& items, const T** first, size_t* count, const View& view) {
    static_assert(std::is_trivial_v<T>);
    *count = static_cast<size_t>(items.size());
    *first = nullptr;
    if (*count == 0) return nullptr;
    T* const array = new T[*count];
    owned_.emplace_back(array, [](void* ended) { delete[] static_cast<T*>(ended); });
    std::transform(items.begin(), items.end(), array, view);
    *first = array;
    return array;
  }

  // Does the same for a map, and orders the pairs by name.
  void AddPairs(const Labels& labels, const rasputin_pair** first, size_t* count) {
    rasputin_pair* const pairs = Add(labels, first, count, [](const auto& label) {
      return rasputin_pair{ViewOf(label.first), ViewOf(label.second)};
    });
    std::sort(pairs, pairs + *count, [](const rasputin_pair& a, const rasputin_pair& b) {
      return absl::string_view(a.name.data, a.name.size) <
             absl::string_view(b.name.data, b.name.size);
    });
  }

  // Takes an error over.
  const rasputin_error* Keep(rasputin_error* error) {
    owned_.emplace_back(
        error, [](void* ended) { rasputin_error_free(static_cast<rasputin_error*>(ended)); });
    return error;
  }

 private:
  std::vector<std::unique_ptr<void, void (*)(void*)>> owned_;
};

// A view that owns all it points to. The program gets a pointer to `Plain`, and hands it back.
template <typename Plain, typename Message>
struct Held : Plain {
  explicit Held(Message kept) : Plain{}, message(std::move(kept)) {}

  static void Free(Plain* plain) { delete static_cast<Held*>(plain); }

  Message message;
  Lists lists;
};

}  // namespace rasputin::client::c

#endif  // RASPUTIN_CLIENT_C_SRC_VIEWS_H_
