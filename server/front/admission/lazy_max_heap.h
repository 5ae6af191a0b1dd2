// Finds the id with the greatest weight while weights keep changing.
//
// The heap costs nothing until it is built. After that the owner reports each increase of a weight.
// A decrease is noticed only when its entry reaches the top. The class is not thread-safe.

#ifndef RASPUTIN_SERVER_FRONT_ADMISSION_LAZY_MAX_HEAP_H_
#define RASPUTIN_SERVER_FRONT_ADMISSION_LAZY_MAX_HEAP_H_

#include <cstddef>
#include <cstdint>
#include <vector>

namespace rasputin::server {

class LazyMaxHeap {
 public:
  struct Entry {
    uint64_t weight = 0;
    uint64_t id = 0;
  };

  bool built() const { return built_; }
  // Builds the heap. `all` must hold every id whose weight is not 0.
  void Build(std::vector<Entry> all);
  // Reports that the weight of `id` has grown. Does nothing unless the heap is built.
  void Increase(uint64_t id, uint64_t weight);
  // Returns the entry with the greatest weight, or weight 0 if there is none. The higher id wins a
  // tie. `current_weight` maps an id to its present weight.
  template <typename CurrentWeight>
  Entry Top(const CurrentWeight& current_weight) {
    while (!heap_.empty()) {
      Entry top = heap_.front();
      const uint64_t now = current_weight(top.id);
      if (now == top.weight) return top;
      Pop();
      // A weight that has grown was reported, so it has another entry already.
      if (now > 0 && now < top.weight) Push({now, top.id});
    }
    return Entry();
  }
  // Returns to the state before Build.
  void Clear();

 private:
  void Push(Entry entry);
  void Pop();

  bool built_ = false;
  size_t entries_max_ = 0;
  std::vector<Entry> heap_;
};

}  // namespace rasputin::server

#endif  // RASPUTIN_SERVER_FRONT_ADMISSION_LAZY_MAX_HEAP_H_
