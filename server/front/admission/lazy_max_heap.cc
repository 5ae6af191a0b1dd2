// See lazy_max_heap.h.

#include "server/front/admission/lazy_max_heap.h"

#include <algorithm>
#include <tuple>
#include <utility>

namespace rasputin::server {
namespace {

// Each increase adds an entry. When the heap has grown by this factor, it is cleared, and the owner
// builds it again.
constexpr size_t kGrowthMax = 4;
constexpr size_t kEntriesMin = 1024;

bool Lighter(const LazyMaxHeap::Entry& a, const LazyMaxHeap::Entry& b) {
  return std::tie(a.weight, a.id) < std::tie(b.weight, b.id);
}

}  // namespace

void LazyMaxHeap::Build(std::vector<Entry> all) {
  heap_ = std::move(all);
  std::make_heap(heap_.begin(), heap_.end(), Lighter);
  entries_max_ = kGrowthMax * heap_.size() + kEntriesMin;
  built_ = true;
}

void LazyMaxHeap::Increase(uint64_t id, uint64_t weight) {
  if (!built_) return;
  Push({weight, id});
  if (heap_.size() > entries_max_) Clear();
}

void LazyMaxHeap::Clear() {
  built_ = false;
  heap_.clear();
}

void LazyMaxHeap::Push(Entry entry) {
  heap_.push_back(entry);
  std::push_heap(heap_.begin(), heap_.end(), Lighter);
}

void LazyMaxHeap::Pop() {
  std::pop_heap(heap_.begin(), heap_.end(), Lighter);
  heap_.pop_back();
}

}  // namespace rasputin::server
