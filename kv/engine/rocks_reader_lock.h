// A reader-writer lock whose readers do not slow each other down.
//
// All readers of a std::shared_mutex write to one cache line. Here each thread has a mutex of its
// own, as long as there are enough, and the rare writer takes them all. The lock is not recursive.
// Use it with std::shared_lock and std::lock_guard. Thread-safe.

#ifndef RASPUTIN_KV_ENGINE_ROCKS_READER_LOCK_H_
#define RASPUTIN_KV_ENGINE_ROCKS_READER_LOCK_H_

#include <array>
#include <atomic>
#include <cstddef>
#include <mutex>

namespace rasputin::kv {

class ReaderLock {
 public:
  void lock_shared() { slots_[OwnSlot()].mutex.lock(); }
  void unlock_shared() { slots_[OwnSlot()].mutex.unlock(); }
  void lock() {
    for (Slot& slot : slots_) slot.mutex.lock();
  }
  void unlock() {
    for (Slot& slot : slots_) slot.mutex.unlock();
  }

 private:
  static constexpr size_t kSlots = 32;
  struct alignas(64) Slot {
    std::mutex mutex;
  };

  static size_t OwnSlot() {
    static std::atomic<size_t> threads{0};
    thread_local const size_t slot = threads++ % kSlots;
    return slot;
  }

  std::array<Slot, kSlots> slots_;
};

}  // namespace rasputin::kv

#endif  // RASPUTIN_KV_ENGINE_ROCKS_READER_LOCK_H_
